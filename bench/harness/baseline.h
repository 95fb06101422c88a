/* SPDX-License-Identifier: Apache-2.0 */
/*
 * baseline: plans for worker groups that measure what a program could use instead of paxshm. Their processes sleep in
 * the kernel while they wait, so paxshm can beat these baselines. It cannot beat those of floor.h.
 *
 *   tcp      a round trip of one byte to another process, over TCP on loopback
 *   unix     the same over a UNIX socket
 *   futex    a round trip of one word between two processes that sleep on it: two wake-ups
 *   wake     the time from FUTEX_WAKE until the woken process runs: one wake-up
 *   mutex    lock and unlock of an uncontended, robust, process-shared pthread mutex
 *   ticket   the time from a release until the next holder runs, in a fair lock whose waiters sleep
 *   loads    two dependent loads from random cache lines of a table
 *
 * throughput.c has one more baseline: a cluster of one host, which needs no consensus.
 */
#ifndef PAXSHM_BENCH_HARNESS_BASELINE_H
#define PAXSHM_BENCH_HARNESS_BASELINE_H

#include <pthread.h>

#include "bench/harness/worker.h"

struct group_plan baseline_tcp(enum place place);
struct group_plan baseline_unix(enum place place);
struct group_plan baseline_futex(enum place place);

/* Returns the connected socket of a worker of baseline_tcp() or baseline_unix(), or -1. */
int baseline_socket(const struct worker *w);

/* Returns `plan`, a TCP or futex baseline, with a sleep of *rest_ns before each round trip. The pointer is kept. */
struct group_plan baseline_rested(struct group_plan plan, const char *name, const uint64_t *rest_ns);

struct group_plan baseline_wake(void);
struct group_plan baseline_mutex(void);
void baseline_mutex_init(struct worker *w, pthread_mutex_t *mutex); /* makes it robust and process-shared */
struct group_plan baseline_ticket(unsigned processes);

/* Returns the baseline of two dependent loads in a shared-memory table of *bytes bytes. The pointer is kept. */
struct group_plan baseline_loads(const size_t *bytes);

/* How many fast operations are timed together, because reading the clock would distort a single one. BASELINE_BATCH is
 * for operations of under a microsecond. BASELINE_PAIRS is for an acquire and release, which take under 20 ns. */
#define BASELINE_BATCH 16u
#define BASELINE_PAIRS 256u

/* Records a batch of operations that took `ns` as one sample: the mean time of an operation. */
void baseline_record_batch(struct worker *w, uint64_t ns, unsigned batch);

/* Fills `next` with one random cycle through all n indices: next[i] follows i. It is exported for the tests. */
void baseline_cycle(uint32_t *next, uint32_t n, uint64_t seed);

#endif
