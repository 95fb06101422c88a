/* SPDX-License-Identifier: Apache-2.0 */
/* workload_internal: what the workload's files share. workload.c runs in the test's process, the others in workers. */
#ifndef PAXSHM_TESTS_STORM_WORKLOAD_INTERNAL_H
#define PAXSHM_TESTS_STORM_WORKLOAD_INTERNAL_H

#include <time.h>

#include "lib/base/base.h"
#include "tests/storm/workload.h"

/* Semaphores and counters take the key numbers from WORKLOAD_KEYS on. WORKLOAD_PROBE's keys begin at PROBES. */
#define SEMAPHORES 2
#define COUNTERS 2
#define PROBES ((uint64_t)1 << 40)

struct workload_worker {
	struct process process;
	unsigned host;
	enum workload_job job;
	bool paused;
	bool calling;     /* the worker holds a lock, but is blocked in another call and cannot check it */
	uint64_t number;  /* the number of its next new key; it survives restarts */
	uint64_t turn;    /* 1 + the index of its current acquire in workload->turns */
	uint64_t outer;   /* the same for the outer lock while it takes a nested one, or 0 */
	uint64_t granted; /* its grants so far, including numbers from counters */
	uint64_t marked;
	uint64_t kill_sent_ns; /* the time just before SIGKILL was sent */
};

struct workload_resource {
	uint64_t word;         /* the greatest token << 1; bit 0: its writer is in the critical section */
	struct process writer; /* the latest writer; recorded only in storms without leases */
	uint64_t deaths_reported, deaths;
};

/* The memory that the test shares with all workers. */
struct workload_memory {
	bool leases, stop;
	unsigned n, broken, slowness;
	char words[256];
	uint64_t broken_turn; /* 1 + the index in `turns` of the first violation, or 0 */
	struct workload_worker workers[WORKLOAD_WORKERS];
	uint64_t host_ends[RIG_HOSTS + 1]; /* incremented before and after a host loses its state: odd in between */
	struct workload_resource resource[WORKLOAD_KEYS];
	bool keeping_locks[RIG_HOSTS + 1];
	uint64_t suspensions[RIG_HOSTS + 1], resumptions, seed;
	size_t room, used, drawn; /* `room` is the capacity of both `turns` and `draws` */
	struct history_turn *turns;
	struct draw *draws;
	struct account user;
};

extern struct workload_memory *workload;

static inline uint64_t now_ns(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return (uint64_t)t.tv_sec * NS_PER_S + (uint64_t)t.tv_nsec;
}

/* ---- in a worker ---- */

struct self {
	unsigned w, host;
	enum workload_job job;
	uint64_t random, host_ends; /* workload->host_ends[host] when this session was opened */
	struct process process;
	paxshm_session *session;
	paxshm_lock_handle *lock;
	struct history_turn *t;
	struct workload_resource *resource; /* NULL if the key protects no resource */
};

/* The lock that a worker acquires next, and what it does while it holds the lock. */
struct turn_plan {
	char key[PAXSHM_KEY_MAX + 1];
	uint64_t number; /* the number of the key */
	bool shared;
	uint16_t limit;                  /* the limit of a semaphore, or 0; a permit also sets `shared` */
	void (*inside)(struct self *me); /* runs in the critical section; may be NULL */
};

static inline void nap_us(uint64_t us)
{
	nanosleep(&(struct timespec){ .tv_sec = (time_t)(us / 1000000), .tv_nsec = (long)(us % 1000000) * 1000 }, NULL);
}

static inline uint64_t up_to(struct self *me, uint64_t n)
{
	return random_next(&me->random) % (n + 1);
}

_Noreturn void workload_work(unsigned w, uint64_t seed);
void workload_fail(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* Each of these uses one lock, semaphore or counter. They return 0, or an error that may have ended the session. */
int workload_take_turn(struct self *me, const struct turn_plan *plan);
int workload_use_semaphore(struct self *me);
int workload_draw(struct self *me);
int workload_race(struct self *me); /* returns -ECANCELED to ask for a new session */
/* Like workload_take_turn(), but uses the handle in me->lock. */
int workload_use_lock(struct self *me, const struct turn_plan *plan);

/* Calls take() to acquire and release another key, while the current lock stays held. */
void workload_nest(struct self *me, int (*take)(struct self *me, uint64_t key), uint64_t key);

/* Returns whether the worker still holds its lock. It waits while the lock is suspended. */
bool workload_holds(struct self *me);

#endif
