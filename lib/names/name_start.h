/* SPDX-License-Identifier: Apache-2.0 */
/*
 * name_start: starts the program behind a name, by `paxctl ensure --tell`, which detaches itself, decides who starts it
 * when many ask at once, and leaves a minder that holds the name while the program runs.
 *
 *   name_start_begin()  posix_spawn: safe beside other threads, and with memory that must not be forked
 *   name_start_await()  one number comes through a pipe: it runs, or why not
 *
 * Included by: name_ensure.c.
 */
#ifndef PAXSHM_LIB_NAMES_NAME_START_H
#define PAXSHM_LIB_NAMES_NAME_START_H

#include "lib/names/name.h"

struct name_start {
	int told; /* the pipe; -1: nothing was started */
};

/* Whether another host is to start the program. */
static inline bool name_is_placed(const struct paxshm_session *s, const struct paxshm_child *child)
{
	return child->placement && strcmp(child->placement, s->host_name) != 0;
}

/* 0, or negative errno. -ENOENT: there is no paxctl. */
int name_start_begin(struct name_start *start, struct paxshm_session *s, const struct paxshm_name *n,
		     uint64_t deadline_ns);

/* 0: the program was executed; -ECHILD: it ended at once; -EIO: paxctl was killed; another errno of the start; or as
 * wait_limit_over(): the start goes on. */
int name_start_await(struct name_start *start, struct wait_limit wait_limit);

#endif
