/* SPDX-License-Identifier: Apache-2.0 */
/*
 * watcher_state: the state of a watcher (watcher.h), and the steps that are the same for a name and for a lock.
 *
 * Used by: watcher.c, watcher_name.c and watcher_lock.c.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_SUPERVISE_WATCHER_STATE_H
#define PAXSHM_TOOLS_PAXCTL_SUPERVISE_WATCHER_STATE_H

#include "tools/paxctl/supervise/locked_command.h"
#include "tools/paxctl/supervise/plain_key.h"
#include "tools/paxctl/supervise/supervision.h"
#include "tools/paxctl/supervise/watcher.h"

struct watcher {
	struct guard terms;             /* This must come first, because must_end() casts it to this structure. */
	struct supervision supervision; /* This is used only with --kill. */
	const struct watcher_plan *plan;
	paxshm_session *s;        /* This is NULL when the name or lock is lost. */
	paxshm_session *unclosed; /* After a loss, the session stays open here while the program is being terminated. */
	paxshm_lock_handle *handle;
	struct twin twin;    /* Only a lock can have a twin. */
	uint64_t token;      /* This is 0 until the watcher has the name or lock. */
	int listener;        /* A connection to this socket dismisses the watcher. */
	int caller_listener; /* A name has this second socket: see watcher_address_of_caller(). */
	int orders;          /* A name with --kill has this signalfd for paxshmd's order to end the program. */
	uid_t uid;           /* The agent sees this process under this uid. */
	struct lease lease;  /* The watcher has read this lease last. */
};

/* Closes the session, and the sockets of a name. */
void watcher_close_session(struct watcher *w);

/* Returns whether the program is the first process of a container, and nothing could stop it after a loss. It then
 * prints that. */
bool watcher_refuses_first_process(const struct watcher *w);

/* Prints that the program has ended before it got the name or lock, and returns the exit status. */
int watcher_say_program_has_ended(const struct watcher *w, const char *escaped_key);

/* Calls one function for the handle, and one for its twin. Returns -ESTALE if either is lost, else the first error. */
int watcher_call_handles(const struct watcher *w, lock_call *of_key, lock_call *of_twin);

#endif
