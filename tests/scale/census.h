/* SPDX-License-Identifier: Apache-2.0 */
/*
 * census: counts what a simulated cluster sends at its start, when idle, and for locks. The counts are deterministic.
 */
#ifndef PAXSHM_TESTS_SCALE_CENSUS_H
#define PAXSHM_TESTS_SCALE_CENSUS_H

struct cost {
	double messages, bytes; /* messages and bytes sent */
	double received;        /* messages received */
};

struct costs {
	struct cost leader;
	struct cost other; /* the maximum over all other hosts, separately for each figure */
	struct cost all;
};

struct census {
	/* The observers start one by one within a second. Counted until all are registered and have equal tables. */
	struct costs start;
	struct costs idle; /* per second */
	/* A program on the last host acquires and releases one fresh key after the other. Heartbeats and renewals of
	 * that time are included. */
	struct costs pair;
	struct costs starters; /* each observer registers a starter's name, within a second */
	double start_ms, pairs_per_s;
};

/* Counts pairs for `pairs_ms` of simulated time. Ends the process if an acquire fails, or the hosts' tables differ. */
struct census census_take(unsigned n_hosts, unsigned pairs_ms);

#endif
