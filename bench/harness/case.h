/* SPDX-License-Identifier: Apache-2.0 */
/*
 * case: what paxbench can measure. Each case is one file: it asks for agents in the shape it needs,
 * measures its paths together with their limits, and reports its rows.
 *
 * Used by: main, the cases.
 */
#ifndef PAXSHM_BENCH_HARNESS_CASE_H
#define PAXSHM_BENCH_HARNESS_CASE_H

#include "bench/harness/cluster.h"
#include "bench/harness/report.h"

struct bench {
	struct bench_cluster cluster;
	struct report report;
	unsigned voters;     /* of agents to start; 0: measure those that are there */
	const char *loop;    /* the setting of started agents; NULL: their default */
	double seconds;      /* how long each series is measured */
	double rate;         /* operations a second; 0: closed loop */
	unsigned processes;  /* of throughput */
	unsigned keys;       /* the most that lookup and table hold */
	unsigned observers;  /* the most that scale starts */
	bool breakdown;      /* quorum: also the mean of each leg */
	char own_voters[64]; /* how the header describes started agents */
	const char *link_to; /* link: HOST:PORT of the far end; NULL: on this machine */
	const char *save;    /* the directory of --save, for a case that writes files of its own; NULL: none */
	const char *plot;    /* the same for --plot */
	uint64_t delay_ns;   /* peers: of the wire, each way */
	struct {
		unsigned works, placements, peers; /* bit i: the i-th was named; 0: none was */
	} chosen;
};

struct bench_case {
	const char *name, *what, *limit;
	bool kills; /* agents, so only own ones */
	bool alone; /* own agents are a cluster of one, however many voters were asked for */
	bool paced; /* --rate is for it */
	bool bare;  /* it uses no agents */
	bool needs; /* it calls one of the bench_need functions itself; the others get agents with default settings */
	bool apart; /* "all" leaves it out, and it starts its agents also without --cluster */
	bool last;  /* it leaves the machine's network, so it runs after the others */
	/* 0, also when rows have errors; -errno: the run cannot go on (no agents), which was said. */
	int (*run)(struct bench *b);
};

extern const struct bench_case case_quorum, case_local, case_handoff, case_lookup, case_throughput, case_death,
	case_failover, case_power, case_takeover, case_table, case_catchup, case_contended, case_fairness, case_warm,
	case_repair, case_crowd, case_message, case_names, case_link, case_sealed, case_scale, case_spaces, case_peers,
	case_permit, case_counter;

/* Agents for a case: own ones in this shape, or those that were found. */
int bench_need(struct bench *b, unsigned observers, const char *settings);

/* Own agents that nobody has used yet. */
int bench_need_fresh(struct bench *b, const char *settings);

/* A big table for lookup, warm and table, of whose locks its host can own `owned`: own agents are a cluster of one,
 * which agrees with itself; and nobody has used them yet, for delegations that others left behind would be in the
 * way. */
int bench_need_table(struct bench *b, unsigned keys, unsigned owned);

/* The far end of `link` for other hosts: "PORT" or "ADDRESS:PORT". Returns only when it cannot: -errno, said. */
int link_listen(const char *where);

/* Says that a part of a case has no row, and why. */
void bench_left_out(const char *bench, const char *part, const char *why);

/* What every host of the cluster has room for, and uses; false: no agent, said. */
struct paxshm_status;
bool bench_status(struct bench *b, struct paxshm_status *ret);

/* Whether the table has room for so many locks. 1: yes; 0: no, and a failed row says so; -ECONNREFUSED: no agent,
 * said. */
int bench_room(struct bench *b, unsigned keys, const char *bench, const char *metric, const char *unit);

/* A row with the system calls of `work`, which does `n` operations with what `prepare` returns for b; see
 * calls_count(). */
void bench_count_calls(struct bench *b, const char *bench, void *(*prepare)(const void *b),
		       void (*work)(void *prepared), unsigned n);

#endif
