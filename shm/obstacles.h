/* SPDX-License-Identifier: Apache-2.0 */
/* obstacles: the reasons that an agent publishes in its tables. Every release reads them, so only append. */
#ifndef PAXSHM_SHM_OBSTACLES_H
#define PAXSHM_SHM_OBSTACLES_H

/* Why this host cannot serve its programs, whether or not the cluster has a quorum. */
enum obstacle {
	OBSTACLE_NONE,
	OBSTACLE_ID_IN_USE,   /* other hosts are linked to another machine with its id */
	OBSTACLE_PREDECESSOR, /* an earlier incarnation is still registered */
	OBSTACLE_WITHHELD,    /* it cannot listen, or other hosts may have another list of voters */
	OBSTACLE_NO_LEASE,
	OBSTACLE_BEHIND, /* its commands are not applied */
	/* The host has no room for another lock. These follow the order of paxshm_status.lacks. */
	OBSTACLE_TOKENS,
	OBSTACLE_ROWS,
	OBSTACLE_CLAIMS,
	OBSTACLE_SPACES,
	OBSTACLE_JOURNAL_FULL /* the disk or quota of the pool's directory is full */
};

/* Why a change of the voters waits for a host. */
enum voters_wait {
	VOTERS_AGREED,
	VOTERS_BEHIND, /* it lacks a part of the log, or its era file */
	VOTERS_AWAY,   /* it is not connected */
	VOTERS_SILENT, /* it has not said what its configuration asks for */
	VOTERS_DIFFER, /* its configuration asks for others */
	VOTERS_UNLIKE  /* its configuration asks for a list that no other voter asks for; never sent */
};

#endif
