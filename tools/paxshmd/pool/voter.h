/* SPDX-License-Identifier: Apache-2.0 */
/*
 * voter: a child of a guest's parent that becomes the pool's owner if no other process is, and then runs the voter until
 * the parent stops it or dies. It carries out the tasks of ownership.h.
 *
 *   paxshmd --job or --serve --> this process --> keeper --> agent, which writes the journal
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_POOL_VOTER_H
#define PAXSHM_TOOLS_PAXSHMD_POOL_VOTER_H

#include <sys/types.h>

#include "tools/paxshmd/parent/interfaces.h"
#include "tools/paxshmd/pool/roster.h"

struct voter_child { /* zeroed: none runs */
	pid_t pid;
	int fd;
};

struct voter_plan {
	const char *folder;
	const struct roster *roster; /* the latest one that the caller knows; it has a journal */
	const char *guest_socket;    /* the voter's lies beside it */
	struct interface_choice listen;
	uint64_t slot; /* that the guest has applied, so the journal must have it */
};

/* Does nothing if one runs. The child ends by itself if another owner is alive. */
void voter_child_start(struct voter_child *v, const struct voter_plan *plan);

/* Reaps a child that has ended. 0; or -errno, explained in why[CONFIG_WHY]: it could not run the voter. */
int voter_child_poll(struct voter_child *v, char *why);

/* Returns when the pool has no owner here. */
void voter_child_stop(struct voter_child *v);

#endif
