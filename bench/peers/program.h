/* SPDX-License-Identifier: Apache-2.0 */
/* program: one program of a workload: which lock it takes next, how long it holds it, and what is timed or counted. All
 * peers run this code. That includes the MPI ranks, so it calls nothing of paxbench but the histogram. */
#ifndef PAXSHM_BENCH_PEERS_PROGRAM_H
#define PAXSHM_BENCH_PEERS_PROGRAM_H

#include "bench/harness/key.h"
#include "bench/harness/worker.h"
#include "bench/peers/exclusion.h"

#define PEER_HOSTS 3u /* programs are spread over so many hosts, and replicated services have so many servers */
#define PEER_FILE 40u /* the bytes of a key after KEY_DIRECTORY */
#define PEER_KEY (sizeof(KEY_DIRECTORY) - 1 + PEER_FILE) /* bytes of a key without its NUL */

#define PROGRAM_KEYS 1000u      /* the most fixed keys of a workload */
#define PROGRAM_OWN_PERCENT 90u /* the share of acquires that take a key of the program's own host */
#define PROGRAM_REPEATS 256u    /* the acquire-release pairs in one call of repeat() */

enum figure {
	FIGURE_ACQUIRE, /* the time of an acquire */
	FIGURE_MOVED,   /* the same for a free lock that a program of another host has used once */
	FIGURE_PAIR,    /* the time of an acquire and its release */
	FIGURE_HANDOFF, /* the time from a release until another program, which has waited, holds the lock */
	FIGURE_DEATH,   /* the same from a holder's death (death.h) */
	FIGURE_PAIRS,   /* pairs of acquire and release a second */
	FIGURE_BATCHES, /* pairs a second, of which many are in flight (cell.c) */
	FIGURE_TURNS    /* changes of holder a second, and the wait of each acquire */
};

/* The access pattern of a workload. It has no pointers, because the MPI ranks read it from a file. */
struct pattern {
	char name[12]; /* the workload's name, which is part of its keys */
	enum figure figure;
	unsigned keys;           /* 0 means that each acquire takes a fresh key, which was never used */
	unsigned shared_percent; /* the share of acquires in shared mode */
	uint64_t hold_ns;
};

struct lock {
	char key[PEER_KEY + 1];
	unsigned number; /* the key's index in the pattern; 0 for a fresh key */
	bool shared;
	bool used_again; /* the key is fresh, but another program will use it next */
};

/* In FIGURE_MOVED, the programs run one after the other. Each leaves a key in the baton of the next host. */
struct baton {
	uint32_t passed; /* a futex: 1 if the key is there */
	char key[PEER_KEY + 1];
};

/* A peer's lock operations. They return false after calling worker_fail(). */
struct lock_calls {
	bool (*acquire)(struct worker *w, const struct lock *lock);
	bool (*release)(struct worker *w, const struct lock *lock);
	/* Acquires and releases PROGRAM_REPEATS times, for locks so fast that indirect calls matter. May be NULL. */
	bool (*repeat)(struct worker *w, const struct lock *lock);
};

struct program {
	const struct pattern *pattern;
	const struct lock_calls *calls;
	struct exclusion *sections; /* one for each key */
	struct baton *batons;       /* one for each host, in FIGURE_MOVED */
	unsigned host;              /* below PEER_HOSTS */
	bool doomed;                /* the program will be killed while it holds its lock */

	/* program_init() sets the remaining fields. */
	unsigned seed;
	bool begins; /* it takes its first step without a baton */
	struct lock locks[PROGRAM_KEYS];
};

enum step { STEP_DONE, STEP_FAILED, STEP_OVERLAP };

void program_init(struct program *p, const struct worker *w);

/* Chooses the next lock, which is valid until the next call. */
const struct lock *program_choose(struct program *p);

/* Acquires and releases the next lock, and adds the result to w->done and w->seen. */
enum step program_step(struct program *p, struct worker *w);

#endif
