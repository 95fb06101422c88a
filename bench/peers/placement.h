/* SPDX-License-Identifier: Apache-2.0 */
/*
 * placement: where the servers and programs of all peers run.
 *
 *	free       where the scheduler puts them, or as --pin says
 *	busy       the same, while a thread computes on each core, as the ranks of a job do
 *	one core   all on the first core, which shows the total work
 *	wire       the same, and the second core delays all packets (wire.h), which shows the critical path
 *
 * Their cores are kept awake meanwhile: waking a halted core of a virtual machine takes from 10 us to milliseconds.
 */
#ifndef PAXSHM_BENCH_PEERS_PLACEMENT_H
#define PAXSHM_BENCH_PEERS_PLACEMENT_H

#include "bench/peers/peer.h"

enum placement { PLACEMENT_FREE, PLACEMENT_BUSY, PLACEMENT_ONE_CORE, PLACEMENT_WIRE, PLACEMENTS };

extern const char *const placement_names[PLACEMENTS];

/* Switches to a placement. Use them in the order of the enum, because a process that was pinned to one core stays
 * there. PLACEMENT_WIRE needs wire_open(). Returns 0, or prints an error and returns -errno. */
int placement_begin(enum placement placement, uint64_t delay_ns);
void placement_end(void);

/* Pins all threads of the process as the current placement demands. `core` is its core under --pin. */
void placement_put(pid_t pid, int core);
void placement_put_servers(const struct peer_status *status);

/* Returns how many cores the servers and programs may use in the current placement. */
unsigned placement_cores(void);

#endif
