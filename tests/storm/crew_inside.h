/* SPDX-License-Identifier: Apache-2.0 */
/*
 * crew_inside: what the files of the crew share. crew.c runs in the test. In a worker, crew_work.c has the loop and the
 * turns on locks, crew_share.c has permits, values, conversion and counters, and crew_race.c what racers do.
 *
 * Used by: crew*.c.
 */
#ifndef PAXSHM_TESTS_STORM_CREW_INSIDE_H
#define PAXSHM_TESTS_STORM_CREW_INSIDE_H

#include <time.h>

#include "lib/base/base.h"
#include "tests/storm/crew.h"

/* The keys that follow those of crew.h. */
#define SEMAPHORES 2
#define COUNTERS 2
#define PROBES ((uint64_t)1 << 40)

struct crew_worker {
	struct process process;
	unsigned host;
	enum crew_job job;
	bool paused;
	bool calling;     /* it holds a lock, but waits for the agent in another call, and so checks nothing */
	uint64_t number;  /* of its next fresh key; goes on when it is started again */
	uint64_t turn;    /* the one it is in, plus 1 */
	uint64_t outer;   /* the turn whose lock it holds during that one, plus 1; 0: none */
	uint64_t granted; /* so far; a number from a counter counts, too */
	uint64_t marked;
	uint64_t doomed_ns; /* just before it was killed */
};

struct crew_resource {
	uint64_t word;         /* the greatest token << 1 | inside */
	struct process writer; /* the last one that came; only without leases */
	uint64_t deaths_told, deaths;
};

/* Shared by the test and all workers. */
struct crew_memory {
	bool leases, stop;
	unsigned n, broken, slowness;
	char words[256];
	uint64_t broken_turn; /* in which the rule was broken, plus 1; 0: in none */
	struct crew_worker workers[CREW_WORKERS];
	uint64_t lives[RIG_HOSTS + 1]; /* twice the lives of each host that were ended; odd while one ends */
	struct crew_resource resource[CREW_KEYS];
	bool clinging[RIG_HOSTS + 1];
	uint64_t suspensions[RIG_HOSTS + 1], resumptions, seed;
	size_t room, used, drawn; /* `room` is for turns, and as much for draws */
	struct history_turn *turns;
	struct draw *draws;
	struct account user;
};

extern struct crew_memory *crew;

static inline uint64_t now_ns(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return (uint64_t)t.tv_sec * NS_PER_S + (uint64_t)t.tv_nsec;
}

/* ---- in a worker ---- */

struct self {
	unsigned w, host;
	enum crew_job job;
	uint64_t random, life; /* ends of its host's life before this session */
	struct process process;
	paxshm_session *session;
	paxshm_lock_handle *lock;
	struct history_turn *t;
	struct crew_resource *resource; /* NULL: this key has none */
};

/* What a turn asks for, and what it does with the lock. */
struct errand {
	char key[PAXSHM_KEY_MAX + 1];
	uint64_t number; /* of the key */
	bool shared;
	uint16_t limit;                  /* of a permit, which is shared, too */
	void (*inside)(struct self *me); /* may be NULL */
};

static inline void nap_us(uint64_t us)
{
	nanosleep(&(struct timespec){ .tv_sec = (time_t)(us / 1000000), .tv_nsec = (long)(us % 1000000) * 1000 }, NULL);
}

static inline uint64_t up_to(struct self *me, uint64_t n)
{
	return random_next(&me->random) % (n + 1);
}

_Noreturn void crew_work(unsigned w, uint64_t seed);
void crew_breaks(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* Each of these returns 0, or why the session may be of no more use. */
int crew_take_turn(struct self *me, const struct errand *errand);
int crew_use_semaphore(struct self *me);
int crew_draw(struct self *me);
int crew_race(struct self *me); /* -ECANCELED: it wants a new session */
/* As crew_take_turn(), with the handle that is in me->lock. */
int crew_use_lock(struct self *me, const struct errand *errand);

/* For errand.inside: take() has a turn on another key, while this lock stays held. */
void crew_nest(struct self *me, int (*take)(struct self *me, uint64_t key), uint64_t key);

/* Whether the lock is still ours. Waits while nobody can tell. */
bool crew_holds(struct self *me);

#endif
