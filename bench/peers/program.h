/* SPDX-License-Identifier: Apache-2.0 */
/*
 * program: what one program of a work does: which lock it takes next, how long it holds it, and what is timed or
 * counted. All peers run this code. The ranks of MPI do so too, so it calls nothing of paxbench but the histogram.
 *
 * Used by: all of bench/peers, tests.
 */
#ifndef PAXSHM_BENCH_PEERS_PROGRAM_H
#define PAXSHM_BENCH_PEERS_PROGRAM_H

#include "bench/harness/key.h"
#include "bench/harness/worker.h"
#include "bench/peers/exclusion.h"

#define PEER_HOSTS 3u /* programs are spread over so many hosts, and replicated services have so many servers */
#define PEER_FILE 40u /* bytes of a key behind KEY_DIRECTORY */
#define PEER_KEY (sizeof(KEY_DIRECTORY) - 1 + PEER_FILE) /* bytes of a key without its NUL */

#define PROGRAM_KEYS 1000u      /* at most */
#define PROGRAM_OWN_PERCENT 90u /* of its acquires take a key of its host's share */
#define PROGRAM_REPEATS 256u    /* pairs of one call of repeat() */

enum figure {
	FIGURE_ACQUIRE, /* the time of an acquire */
	FIGURE_PAIR,    /* the time of an acquire and its release */
	FIGURE_HANDOFF, /* the time from a release until another program, which has waited, holds the lock */
	FIGURE_DEATH,   /* the same from a holder's death (death.h) */
	FIGURE_PAIRS,   /* pairs a second */
	FIGURE_BATCHES, /* pairs a second, of which many are in flight (cell.c) */
	FIGURE_TURNS /* changes of holder a second, which starving others does not raise; and the wait of each acquire */
};

/* It has no pointers, because the ranks of MPI read it from a file. */
struct pattern {
	char name[12]; /* part of its keys */
	enum figure figure;
	unsigned keys;           /* 0: each acquire takes a key that was never used */
	unsigned shared_percent; /* of the acquires */
	uint64_t hold_ns;
};

struct lock {
	char key[PEER_KEY + 1];
	unsigned number; /* among the keys of the pattern; 0 for a fresh key */
	bool shared;
};

/* false: worker_fail() was called. */
struct lock_calls {
	bool (*acquire)(struct worker *w, const struct lock *lock);
	bool (*release)(struct worker *w, const struct lock *lock);
	/* PROGRAM_REPEATS pairs, for a lock that costs no more than these calls and the clock. May be NULL. */
	bool (*repeat)(struct worker *w, const struct lock *lock);
};

struct program {
	const struct pattern *pattern;
	const struct lock_calls *calls;
	struct exclusion *sections; /* one for each key */
	unsigned host;              /* below PEER_HOSTS */
	bool doomed;                /* it will be killed while it holds its lock */

	/* Set by program_init(). */
	unsigned seed;
	struct lock locks[PROGRAM_KEYS];
};

enum step { STEP_DONE, STEP_FAILED, STEP_OVERLAP };

void program_init(struct program *p, const struct worker *w);

/* Chooses the next lock, which is valid until the next call. */
const struct lock *program_choose(struct program *p);

/* Acquires and releases the next lock, and adds the result to w->done and w->seen. */
enum step program_step(struct program *p, struct worker *w);

#endif
