/* SPDX-License-Identifier: Apache-2.0 */
/*
 * name_start: starts the program behind a name, by running `paxctl ensure --tell`. That command detaches itself,
 * decides which of several concurrent callers starts the program, and leaves a guard that holds the name while the
 * program runs.
 *
 *   name_start_begin()  uses posix_spawn, which is safe with threads and with memory that must not be forked
 *   name_start_await()  reads the result from a pipe, which says that the program runs, or why it does not
 *
 * Used by: name_ensure.c.
 */
#ifndef PAXSHM_LIB_NAMES_NAME_START_H
#define PAXSHM_LIB_NAMES_NAME_START_H

#include "lib/names/name.h"

/* This result replaces the -EAGAIN of fork(2), because a full mailbox has the same errno. No errno is so large. */
#define NAME_NO_PROCESS (-4096)

struct name_start {
	int told; /* the pipe on which paxctl reports; -1 if nothing was started */
};

/* Whether a starter is asked to start the program. */
static inline bool name_is_placed(const struct paxshm_session *s, const struct paxshm_child *child)
{
	return child->placement && strcmp(child->placement, s->host_name) != 0;
}

/* Starts paxctl. Returns 0, NAME_NO_PROCESS or negative errno; -ENOENT means that paxctl was not found. */
int name_start_begin(struct name_start *start, struct paxshm_session *s, const struct paxshm_name *n,
		     uint64_t deadline_ns);

/* Returns 0 if the program was executed, -ECHILD if it ended at once, -EIO if paxctl was killed, NAME_NO_PROCESS, or
 * another error of the start. After an error of wait_limit_over(), the start continues in the background. */
int name_start_await(struct name_start *start, struct wait_limit wait_limit);

#endif
