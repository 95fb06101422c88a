/* SPDX-License-Identifier: Apache-2.0 */
/* calls: counts the system calls or instructions of a piece of code, by tracing a child process that runs it. */
#ifndef PAXSHM_BENCH_HARNESS_CALLS_H
#define PAXSHM_BENCH_HARNESS_CALLS_H

/* Forks a child that runs work(prepare(with)), and returns the number of system calls in work(). prepare() returns NULL
 * if it fails. Errors: -EPERM if this process may not trace, -ECHILD if the child did not finish. */
long calls_count(void *(*prepare)(const void *with), void (*work)(void *prepared), const void *with);

/* Like calls_count(), but counts user-mode instructions, including a few of its own. Single-stepping is slow (100,000 a
 * second at most), so it gives up with -ETIMEDOUT after `most` instructions. */
long calls_steps(void *(*prepare)(const void *with), void (*work)(void *prepared), const void *with, long most);

#endif
