/* SPDX-License-Identifier: Apache-2.0 */
/*
 * child: the process of a command, forked before the command may run. It waits at a pipe until its parent has tied the
 * lock to its pidfd, and exits if the parent dies first. So the command never runs without the lock. The kernel kills
 * it when its parent dies.
 *
 *   forked --child_go()--> running
 *      `-- the parent dies, or child_drop(): exits without having run anything
 *
 * Used by: paxctl lock and paxctl run.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_SUPERVISE_CHILD_H
#define PAXSHM_TOOLS_PAXCTL_SUPERVISE_CHILD_H

#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "tools/paxctl/supervise/lock_options.h"

struct child {
	pid_t pid;
	int pidfd; /* -1: this kernel has none */
	int word;  /* the parent's end of the pipe at which the child waits */
	int error; /* and of the one that tells why it could not be executed */
};

#define CHILD_NONE \
	{ \
		.pidfd = -1, .word = -1, .error = -1 \
	}

struct child_plan {
	const char *key;
	char **argv;
	/* the process group that it is to be in; 0: a session of its own. A group outside our pid namespace is 0,
	 * too */
	pid_t group;
	const sigset_t *mask; /* its signal mask */
	int tell;             /* gets -errno if it cannot be executed, and is closed when it is; 0: none */
	bool is_name;         /* `key` is that of a name, not of a lock */
};

/* Sent to the child when it may run, for PAXSHM_TOKEN, PAXSHM_TOKENS, PAXSHM_PERMIT and PAXSHM_OWNER_DIED, or for
 * PAXSHM_NAME_TOKEN. */
struct child_word {
	uint64_t tokens[LOCK_KEYS_MAX];
	unsigned n_also; /* tokens behind the first */
	bool owner_died;
	bool is_permit; /* the first token is a permit's */
};

/* 0 or -errno. The child has the command's name already. */
int child_fork(struct child *c, const struct child_plan *plan);
/* Kills the child, unless it has ended (pid 0), and closes its descriptors. */
void child_drop(struct child *c);
/* Whether a child that has not been let run still waits. If not, it has been reaped, maybe by guard_wait(). */
bool child_waits(struct child *c);
/* Lets it run. 0 or -errno (-EPIPE: it is dead already). SIGPIPE is to be blocked or ignored. */
int child_go(struct child *c, const struct child_word *word);
/* Once it has ended: why it could not be executed (-errno), or 0. */
int child_error(const struct child *c);

#endif
