/* SPDX-License-Identifier: Apache-2.0 */
/*
 * census: counts what a simulated cluster sends at its start, when idle, and for locks. The counts are deterministic.
 *
 * `make census CENSUS_HOSTS="8 32 250 1000"` counts what the leader sends while one program makes 6,250 cold pairs a
 * second. With more than 32 observers, relays send most of the bytes.
 *
 *	hosts                            8      32     250   1,000
 *	messages per pair             1.44    1.48    1.51    2.14
 *	bytes per pair               1,345   6,041   2,163   6,923
 *	messages per idle second        65     126     645   2,445
 *
 * `make census CENSUS_BURST="515 1 12 20 32"` lets each of 512 observers ask for 64 counts:
 *
 *	slowdown                         1      12      20      32
 *	leader's bytes per command   1,146   1,131   1,177  15,865
 *	time until the last answer  0.17 s   2.0 s   4.0 s    57 s
 *
 * Only the last column has elections (11), and all its hosts are suspended. A leader reads all links in turn, so the
 * other voters' answers wait behind the commands of all observers. Each new leader then gets the same commands again.
 */
#ifndef PAXSHM_TESTS_SCALE_CENSUS_H
#define PAXSHM_TESTS_SCALE_CENSUS_H

#include <stdbool.h>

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
	/* Traffic while the observers start within a second, until all are registered and have equal tables. */
	struct costs start;
	struct costs idle; /* traffic of an idle cluster, per second */
	/* Traffic per acquire and release of a fresh key, by a program on the last host. It includes the heartbeats and
	 * lease renewals of that time. */
	struct costs pair;
	struct costs starters; /* traffic when each observer registers a starter's name within a second */
	double start_ms, pairs_per_s;
};

/* Measures a cluster of `n_hosts`, acquiring locks for `pairs_ms` of simulated time. Exits on any failure. */
struct census census_take(unsigned n_hosts, unsigned pairs_ms);

#define BURST_COUNTS 64u /* that each observer asks for, one a millisecond */

struct burst {
	double bytes;           /* that the busiest voter has sent, per command */
	double ms;              /* from the first request until the last answer */
	double longest_turn_ms; /* of a voter's event loop */
	unsigned elections, suspended_hosts;
	bool is_complete; /* False: a count has failed or got no answer for a minute, and the run ended there. */
};

/* Measures a burst of counts in a job of `n_hosts`, whose voters take `slowdown` times the usual CPU time. */
struct burst census_burst(unsigned n_hosts, unsigned slowdown);

enum census_layout {
	ON_VOTERS,
	ON_OBSERVERS,
	ON_LINKED_OBSERVERS,
	ON_64_NODES,
	WITH_ONE_VOTER,
	IN_A_POOL,
	CENSUS_LAYOUTS
};

/* The mean number of messages that follow each other in an acquire. */
struct delays {
	const char *title; /* the row of the table in bench/README.md */
	double fresh;      /* for a new lock */
	double moved;      /* for a free lock that another host used last */
};

struct delays census_delays(enum census_layout layout);

#endif
