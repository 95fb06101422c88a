/* SPDX-License-Identifier: Apache-2.0 */
/*
 * keeper_child: a keeper that runs as a child of this process, with a configuration from memory.
 *
 * The keeper obeys this process alone, and stops when this process ends. It and its agents ignore the signals that a
 * batch system or a terminal sends to all processes.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_PARENT_KEEPER_CHILD_H
#define PAXSHM_TOOLS_PAXSHMD_PARENT_KEEPER_CHILD_H

#include <sys/types.h>

#include "lib/paxshm.h"
#include "shm/session/session_role.h"
#include "tools/paxshmd/config/config.h"

struct keeper_child {
	pid_t pid;                   /* 0: none runs */
	int fd;                      /* becomes readable when the keeper ends */
	int status;                  /* when it has ended: as wait(2) gives it */
	paxshm_session *session;     /* with its agent; NULL: none is open */
	struct session_roles *roles; /* of that session's host; valid while it is open */
	int roles_fd;                /* the socket by which the keeper sends them */
	int report_fd; /* with config.report: a file in memory that is the agents' standard output; else -1 */
	char socket[CONFIG_SOCKET];
};

/* Call it first in the parent. From then on SIGTERM, SIGINT and SIGHUP end no process of this program. Returns a
 * signalfd(2) for them, or -errno. */
int keeper_child_prepare(void);

/* Starts the keeper. `peer_fd` is a socket that listens at this host's address, or -1; it is closed in any case.
 * Returns 0; or -errno, explained in why[CONFIG_WHY]. */
int keeper_child_start(struct keeper_child *ret, struct config *config, bool bootstrap, int peer_fd, char *why);

/* The same for a guest of a pool. `witness_fd` may be -1, and is closed in any case. */
int keeper_child_start_guest(struct keeper_child *ret, struct config *config, int peer_fd, int witness_fd, char *why);

/* The same for the voter of a pool. `journal_fd` is closed in any case. */
int keeper_child_start_voter(struct keeper_child *ret, struct config *config, int peer_fd, int journal_fd, char *why);

/* Whether programs can take locks now: the host is registered and has a lease. Opens `session` if it can. */
bool keeper_child_is_ready(struct keeper_child *k);

/* Whether they can also read the tables. A host may get its lease before it has applied the leader's latest slots. */
bool keeper_child_serves_programs(struct keeper_child *k);
void keeper_child_close_session(struct keeper_child *k);

/* Has the keeper apply another configuration, as it does on SIGHUP. 0; or -errno, explained in why[CONFIG_WHY]. */
int keeper_child_reload(const struct keeper_child *k, const struct config *config, char *why);

/* After `fd` became readable: waits for the keeper, and explains its end in why[CONFIG_WHY]. Returns -ECHILD. */
int keeper_child_failed(struct keeper_child *k, char *why);

/* Returns when keeper and agent have ended. A host of a cluster that goes on leaves it first, which takes up to 2 s. */
void keeper_child_stop(struct keeper_child *k);

#endif
