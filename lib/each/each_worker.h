/* SPDX-License-Identifier: Apache-2.0 */
/*
 * each_worker: the state of one worker, and the small steps that all parts of its loop need.
 *
 * Used by: each.c, each_ending.c, each_take.c, each_turn.c and each_undone.c.
 */
#ifndef PAXSHM_LIB_EACH_EACH_WORKER_H
#define PAXSHM_LIB_EACH_EACH_WORKER_H

#include "lib/each/each.h"
#include "lib/each/each_piece.h"
#include "lib/each/each_plan.h"
#include "lib/each/each_team.h"

#define BATCH_MAX 8u

/* A step returns one of these, or an error. The first two are also the results of paxshm_each_next(). */
enum step { STEP_ENDS, STEP_HAS_PIECE, STEP_GOES_ON };

/* A worker and its helpers have this in shared memory. All fields are atomic. */
struct tally {
	uint32_t n_begun, n_failed, failures_in_row, n_markers;
	int32_t stop; /* All stop with this error, unless it is 0. */
};

/* The cursor has given these pieces to the worker. */
struct batch {
	uint32_t pieces[BATCH_MAX];
	uint32_t n, n_taken;
};

struct paxshm_each {
	paxshm_session *s; /* This is the caller's. The team has the one that serves the keys of files. */
	struct each_list list;
	struct each_notes notes;
	struct each_plan plan;
	struct each_team team;
	struct batch batch;
	struct each_piece current;
	uint64_t begun_ns; /* The last piece began then. */
	struct tally *tally;
	char output[PATH_MAX];  /* This is the output of the piece that was described last. */
	uint64_t idle_since_ns; /* The worker has had no piece since then; 0: it has just had one. */
	uint64_t queued_ns;     /* The same, but this includes its first wait for the turn. */
	bool is_array, has_joined;
	bool has_positions; /* The plan's cursor may have positions left. */
	bool has_piece;     /* The attempt in `current` has not ended. */
	bool has_verdict;   /* The marks of the plan say which pieces are not done. */
	bool probes_locks;  /* The verdict is from paxshm_each_look(), so those pieces may be running. */
};

/* Returns 0 if this process may use the worker, and otherwise -EINVAL or as session_check(). */
int each_worker_check(const struct paxshm_each *e);
/* Releases the lock of the last piece. */
void each_worker_free_once(struct paxshm_each *e);
/* Counts a piece that has failed or was killed, and stops the worker at its limit. */
void each_worker_count_failure(const struct paxshm_each *e);
/* Sleeps while the worker is idle. Returns STEP_GOES_ON, or as wait_limit_over(). */
int each_worker_pause(struct paxshm_each *e, struct wait_limit limit);
/* Makes the plan the worker's verdict. Returns STEP_ENDS or PAXSHM_INCOMPLETE. */
int each_worker_conclude(struct paxshm_each *e);
/* The output's string is valid until the next call. */
void each_worker_describe(struct paxshm_each *e, uint32_t piece, uint32_t state, struct paxshm_piece *ret);

#endif
