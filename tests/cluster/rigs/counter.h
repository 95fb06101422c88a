/* SPDX-License-Identifier: Apache-2.0 */
/*
 * counter: worker processes that increment a counter in a file under one lock, and so check mutual exclusion. A worker
 * may be killed at any instruction. Each turn leaves a record in the file, with which the next holder checks that:
 *
 *   no worker is in the critical section, unless it was killed and the grant says PAXSHM_OWNER_DIED;
 *   the token is greater than that of every earlier turn;
 *   no increment has been lost;
 *   the file does not change while the lock is held.
 *
 * The first violation is recorded as text, and counter_check() asserts that there was none.
 */
#ifndef PAXSHM_TESTS_CLUSTER_RIGS_COUNTER_H
#define PAXSHM_TESTS_CLUSTER_RIGS_COUNTER_H

#include <stdint.h>
#include <sys/types.h>

#define COUNTER_WORKERS 16

struct counter;

/* Creates a counter in the rig's directory. Its lock's key is a path that ends with `name`. */
struct counter *counter_new(const char *name);
/* Starts worker w (counted from 0) on a host, or restarts it after it was killed. */
void counter_work(struct counter *c, unsigned w, unsigned host);
uint64_t counter_turns_of(const struct counter *c, unsigned w);
uint64_t counter_deaths_told(const struct counter *c);
/* Waits until the workers have made n more increments: in total, or each of them if `each` is set. */
void counter_wait(struct counter *c, uint64_t n, int each);
/* Stops the workers, and asserts that they saw no violation and that the file's totals are right. */
void counter_check(struct counter *c);

#endif
