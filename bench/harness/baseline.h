/* SPDX-License-Identifier: Apache-2.0 */
/*
 * baseline: what a program would use in place of a path of paxshm, measured by plans for crews. Peers are
 * processes, and sleep in the kernel while they wait. A path can beat these; floor.h has what it cannot.
 *
 *	tcp      a byte to another process over TCP on the loopback and back
 *	unix     the same over a UNIX socket
 *	futex    a word handed to another process that sleeps on it, and back: two wake-ups
 *	wake     from just before FUTEX_WAKE to running in the process that was woken: one wake-up
 *	mutex    lock and unlock of a robust, process-shared pthread mutex that nobody else wants
 *	ticket   a fair lock between processes that sleep: from release to running in the next owner
 *	loads    two loads from random lines of a table, the second's place known by the first
 *
 * A cluster of one, as the agent without consensus, is a limit too: see throughput.c.
 *
 * Used by: the cases, tests.
 */
#ifndef PAXSHM_BENCH_HARNESS_BASELINE_H
#define PAXSHM_BENCH_HARNESS_BASELINE_H

#include <pthread.h>

#include "bench/harness/worker.h"

struct crew_plan baseline_tcp(enum place place);
struct crew_plan baseline_unix(enum place place);
struct crew_plan baseline_futex(enum place place);

/* In a worker of baseline_tcp() or baseline_unix(): its connected socket, or -1. */
int baseline_socket(const struct worker *w);

/* One of these two when everybody has slept for a while before each: `rest_ns` must live as long as the crew. */
struct crew_plan baseline_rested(struct crew_plan plan, const char *name, const uint64_t *rest_ns);

struct crew_plan baseline_wake(void);
struct crew_plan baseline_mutex(void);
void baseline_mutex_init(struct worker *w, pthread_mutex_t *mutex); /* robust, for processes that share its memory */
struct crew_plan baseline_ticket(unsigned processes);

/* `bytes`: of the table; it is made of shared memory, as ours is. Must live as long as the crew. */
struct crew_plan baseline_loads(const size_t *bytes);

/* One measurement of what takes less than a microsecond covers so many in a row: reading the clock
 * costs as much as one of them. Of pairs of acquire and release it covers more: what is left of the clock in
 * each would flatter the ratio of two that both take less than twenty nanoseconds. */
#define BASELINE_BATCH 16u
#define BASELINE_PAIRS 256u

/* One value for a batch that took `ns`: picoseconds of each. */
void baseline_saw_batch(struct worker *w, uint64_t ns, unsigned batch);

/* For tests: a random cycle through all n places: next[i] follows i. */
void baseline_cycle(uint32_t *next, uint32_t n, uint64_t seed);

#endif
