/* SPDX-License-Identifier: Apache-2.0 */
/*
 * each_team: what the overlapping workers of one user and list share in the lock service of their files. All of it only
 * saves effort, because the locks of the outputs alone exclude workers from each other.
 *
 *	each:ID:members      Every worker holds this shared. The first and the last one clean up under it.
 *	each:ID:turn         A worker without a piece holds this while it surveys or watches, so that all other idle
 *	                     workers cost nothing. Its value names the current plan.
 *	each:ID:cursor:PLAN  This counts the positions of a plan that were handed out.
 *	each:ID:run:RUN      The workers of one job hold this shared, so that the first one begins a new run.
 *	each:ID:stay:RUN     The idle worker that stays for its run holds this.
 *
 * The functions that return an int return 0, or an error of the session or of wait_limit_over().
 *
 * Used by: the other files of `each`.
 */
#ifndef PAXSHM_LIB_EACH_EACH_TEAM_H
#define PAXSHM_LIB_EACH_EACH_TEAM_H

#include "lib/each/each_notes.h"
#include "lib/session/wait_limit.h"

/* This is the value of the turn. */
struct each_team_plan {
	uint64_t id;    /* 0: there is no plan */
	uint64_t token; /* of the turn in which its oldest marks were made */
	uint32_t n_undone;
	uint16_t n_checks;  /* So many surveys in a row were made when no piece seemed to be left. */
	uint16_t is_ending; /* The survey has found no piece that its own run could still begin. */
};

struct each_team {
	paxshm_session *s; /* This session serves the keys of files. */
	struct each_notes *notes;
	uint64_t id;
	uint64_t patience_ns;                     /* for a worker that keeps the others waiting */
	paxshm_lock_handle *members, *run, *stay; /* Each is NULL unless it is held. */
	paxshm_lock_handle *turn;                 /* This is NULL unless the worker has the turn. */
	uint64_t token;                           /* of that turn */
	uint64_t arrival;                         /* Turns with this token or a greater one began after the worker. */
	uint64_t holder_token, holder_seen_ns;    /* The worker has waited behind this turn since then. */
};

void each_team_init(struct each_team *t, struct each_notes *notes);

int each_team_join(struct each_team *t, bool is_array, struct wait_limit limit);
/* Releases all locks. The last worker deletes the cursor and the plan. */
void each_team_leave(struct each_team *t);

/* If one worker keeps the turn for too long, as when it is stopped, those who wait form a new team without it. */
int each_team_take_turn(struct each_team *t, struct wait_limit limit);
void each_team_end_turn(struct each_team *t);

/* These need the turn. The second also starts the plan's cursor, and deletes the cursor and file of `old`. */
int each_team_read_plan(struct each_team *t, struct each_team_plan *ret);
int each_team_publish(struct each_team *t, struct each_team_plan plan, struct each_team_plan old);

/* Takes the next `n` positions of a plan, and stores the first. That is UINT32_MAX if the plan was replaced. After an
 * error, they may have been skipped. */
int each_team_advance(struct each_team *t, uint64_t plan, uint32_t n, uint32_t *ret_position);

/* Returns whether this worker is the one of its run that stays. */
bool each_team_stays(struct each_team *t);
void each_team_stop_staying(struct each_team *t);

#endif
