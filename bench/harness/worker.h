/* SPDX-License-Identifier: Apache-2.0 */
/*
 * worker: groups of processes that repeat one operation and record how long it takes.
 *
 * A group's workers are forked once, prepare themselves, and sleep. group_turn() lets them work for one turn, a short
 * time slice, and puts them to sleep again. So an operation and its baseline can alternate many times a second. Workers
 * exit when their group is stopped, or when paxbench dies.
 *
 *   group_start -> [begin] ready -> group_turn -> [turn] asleep -> group_turn … -> group_stop -> [end]
 *
 * A plan's turn() is a loop `while (worker_goes_on(w))`. After an error it calls worker_fail() and returns.
 */
#ifndef PAXSHM_BENCH_HARNESS_WORKER_H
#define PAXSHM_BENCH_HARNESS_WORKER_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "bench/harness/histogram.h"

#define WORKERS_MAX 256u
#define WORKER_WHY 160u

struct group_shared;

/* One worker's state, in shared memory. The worker writes it while it runs; paxbench reads and clears it in between. */
struct worker {
	unsigned index, n;      /* the worker's index, and the size of its group */
	uint64_t done;          /* counts the operations of this turn */
	uint64_t errors;        /* counts the errors since the group was started */
	char why[WORKER_WHY];   /* the message of the first error */
	uint64_t next_start_ns; /* with --rate: when the next operation is due */
	uint64_t interval_ns;   /* the time between two operations; 0 without --rate */
	uint64_t left_ns;       /* with --rate: when the last turn ended and the schedule paused */
	bool gave_up;           /* with --rate: the worker fell behind, and does no more work */
	uint64_t state[4];      /* for the plan's callbacks; initially zero */
	void *own;              /* for the plan's callbacks; points into the worker's private memory */
	struct group_shared *shared;
	struct histogram seen; /* the samples of this turn, in picoseconds */
};

enum place {
	PLACE_DEFAULT, /* the scheduler decides; with --pin, worker i runs on core i */
	PLACE_ONE,     /* with --pin, all workers run on one core */
	PLACE_TWO,     /* worker i runs on core i, even without --pin */
};

struct group_plan {
	const char *name;
	unsigned n;
	void (*begin)(struct worker *w, const void *with); /* runs once before the first turn; may be NULL */
	void (*turn)(struct worker *w, const void *with);  /* may be NULL if the group gets no turns */
	void (*end)(struct worker *w, const void *with);   /* may be NULL */
	const void *with;                                  /* the argument of these three callbacks */
	size_t shared_bytes;                               /* the size of worker_shared(), which is initially zero */
	double rate;                                       /* operations a second of the whole group; 0: no limit */
	enum place place;
	/* If this is set, the group's only worker executes paxbench again with this argument, which must lead to
	 * worker_resume(). It then inherits no state of the library. `with` has shared_bytes, and no pointers. */
	const char *exec_argument;
};

struct worker_group {
	struct group_plan plan;
	struct group_shared *shared; /* NULL unless the workers are running */
	size_t bytes;
	uint64_t begun_ns; /* when the last turn began */
	uint64_t errors;   /* the error count, saved when the workers are gone */
	char why[WORKER_WHY];
	pid_t pids[WORKERS_MAX];
};

extern bool pin_workers; /* whether --pin was given */

/* worker_cores() counts the usable cores. worker_pin() pins `pid` (0: the caller) to `core` modulo that count. */
int worker_cores(void);
void worker_pin(pid_t pid, int core);

/* Gives the process all cores of paxbench again. */
void worker_unpin(pid_t pid);

/* Forks the workers and waits until all are ready. Returns 0, or prints an error and returns -errno. */
int group_start(struct worker_group *c, const struct group_plan *plan);

/* Lets the workers work for `ns`. *ret_ns gets the time until all had stopped. Returns -errno if a worker died or did
 * not stop; all workers are then killed. */
int group_turn(struct worker_group *c, uint64_t ns, uint64_t *ret_ns);

/* These do group_turn() in two steps, so that the caller can act during the turn. */
void group_go(struct worker_group *c);
int group_halt(struct worker_group *c, uint64_t *ret_ns);

/* Like group_halt(), but waits until the workers end the turn by themselves. */
int group_finish(struct worker_group *c, uint64_t *ret_ns);

void group_kill(struct worker_group *c);

/* Tells the workers to exit, and waits for them. It accepts a group that was never started, or is gone. */
void group_stop(struct worker_group *c);

struct worker *group_worker(struct worker_group *c, unsigned i);

/* Returns the number of the workers' errors, and copies the first message. It works even after they are gone. */
uint64_t group_errors(struct worker_group *c, char why[WORKER_WHY]);

/* ---- in a worker ---- */

/* Continues a worker that has executed paxbench again, with these callbacks. Their `with` is a copy of the plan's. */
[[noreturn]] void worker_resume(struct group_plan callbacks);

/* Returns false when the worker's time slice (turn) is over. With --rate it first waits until an operation is almost
 * due. It also returns true after the turn's end while operations are overdue, so that a stall's whole cost is
 * measured. A worker that cannot catch up fails. */
bool worker_goes_on(struct worker *w);

/* Returns the time from which the next operation is measured. Without --rate that is now. With --rate it waits until
 * the operation is due, and returns the due time. So a delay by a slow earlier operation counts (no coordinated
 * omission). */
uint64_t worker_start_ns(struct worker *w);

/* Records one operation. `start_ns` comes from worker_start_ns(). */
void worker_record(struct worker *w, uint64_t start_ns, uint64_t end_ns);

void worker_fail(struct worker *w, const char *format, ...) __attribute__((format(printf, 2, 3)));

void *worker_shared(const struct worker *w);

#endif
