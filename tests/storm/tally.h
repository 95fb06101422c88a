/* SPDX-License-Identifier: Apache-2.0 */
/* tally: computes from the recorded acquires how faults affected the healthy hosts: the grants during each fault, the
 * longest wait for a grant, and the time from the loss of a leader to the next grant. */
#ifndef PAXSHM_TESTS_STORM_TALLY_H
#define PAXSHM_TESTS_STORM_TALLY_H

#include "tests/storm/fault.h"
#include "tests/storm/history.h"

#define TALLY_INJECTIONS 4096

/* A list of durations, which tally_count() sorts. */
struct tally_times {
	uint64_t *ns;
	unsigned n, room;
};

struct tally_kind {
	unsigned times, quiet;
	size_t turns;     /* the locks that were granted during such faults */
	uint64_t dropped; /* the packets that they dropped */
	/* The failover time and the longest wait of a healthy host, for each lone fault in a healthy cluster. */
	struct tally_times failovers, waits;
};

struct tally {
	struct injection injections[TALLY_INJECTIONS];
	unsigned n_injections;
	struct tally_kind kinds[FAULT_KINDS]; /* has the same indices as faults[] */
	struct tally_times failovers;         /* the failover times of all kinds */
	struct tally_times freed;             /* from the loss of a host until a waiter got one of its locks */
};

/* Computes the statistics from the unsorted result of workload_history(). */
void tally_count(struct tally *t, const struct history_turn *turns, size_t n);
/* Measures how soon the locks of a lost host went to their waiters. Sort `turns` with history_judge() first. */
void tally_count_freed(struct tally *t, const struct history_turn *turns, size_t granted);
/* Returns the p-th percentile (0 to 100), or 0 for an empty list. */
uint64_t tally_percentile(const struct tally_times *times, unsigned p);
void tally_print(const struct tally *t);
void tally_free(struct tally *t);

#endif
