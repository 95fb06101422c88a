/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sandbox: a private machine for programs that run with nothing set. It has its own account, home directory, processes
 * and loopback network, and its files are in memory. So they touch no real pool, and nothing outlasts the sandbox.
 */
#ifndef PAXSHM_BENCH_HARNESS_SANDBOX_H
#define PAXSHM_BENCH_HARNESS_SANDBOX_H

#define SANDBOX_HOME "/run/home/bench"
#define SANDBOX_TMPDIR "/run/tmp"

/* Calls `function` in the first process of a new sandbox, which adopts all orphans. Its working directory is an empty
 * file system. It can report only through shared memory. Returns 0, or -errno if there can be no sandbox. */
int sandbox_run(void (*function)(void *context), void *context);

/* Makes each sync of this process's future descendants take `ms` milliseconds, as on a busy file server. Any number of
 * them may wait at once, up to 32. Returns 0 or -errno; it needs Linux 5.0. */
int sandbox_delay_syncs(unsigned ms);

/* Returns the number of syncs that have been delayed. */
unsigned sandbox_syncs(void);

#endif
