/* SPDX-License-Identifier: Apache-2.0 */
/*
 * turn: lets lock services take turns at a file. A service hands its lock over at once, while the others can only
 * poll, so they would never find the file free. A waiter that has polled for 0.2 s therefore leaves a mark in the
 * shared lock file. While there are marks, a newcomer yields: it neither takes the file nor leaves a mark of its own.
 * It does so only until the slowest waiter has had time for its next poll.
 *
 * Marks grant nothing, so a wrong or missing one costs only time. Without byte-range locks, there are none.
 *
 * Used by: lock_file.c and file_range.c.
 */
#ifndef PAXSHM_LIB_FILE_LOCK_HIDDEN_TURN_H
#define PAXSHM_LIB_FILE_LOCK_HIDDEN_TURN_H

#include "lib/file_lock/hidden/byte_range.h"

/* The wait of one acquire. It begins with zeros, and its times are those of CLOCK_MONOTONIC. */
struct turn {
	uint64_t begun_ns; /* of the first refusal */
	uint64_t phase_ns; /* of the latest of these: the first refusal, the first holder, and the first mark */
	bool has_met_holder;
	pid_t process; /* that has the mark; 0: there is none */
	struct byte_range mark;
};

/* Returns whether the next try must leave a free file to a waiter. */
bool turn_yields(const struct turn *turn);

/* Records that a try has failed, for whatever reason. */
void turn_count_refusal(struct turn *turn);

/* Records that a holder of another service has refused `range` in the shared lock file at `path`. */
void turn_meet_holder(struct turn *turn, const struct byte_range *range, const char *path);

uint64_t turn_waited_ns(const struct turn *turn);

/* Returns how long to pause before the next try. */
uint64_t turn_pause_ns(const struct turn *turn);

/* Removes the mark, and makes the turn ready for the next acquire. */
void turn_end(struct turn *turn);

#endif
