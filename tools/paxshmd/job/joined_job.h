/* SPDX-License-Identifier: Apache-2.0 */
/*
 * joined_job: the agent of `paxctl job --join` on one node: it joins the cluster, follows servers that move, and joins
 * again under another id if its own was given away while the job was suspended.
 *
 * The caller has the event loop. Errors are explained in why[CONFIG_WHY], and end the agent.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_JOB_JOINED_JOB_H
#define PAXSHM_TOOLS_PAXSHMD_JOB_JOINED_JOB_H

#include "tools/paxshmd/parent/interfaces.h"
#include "tools/paxshmd/pool/member.h"

struct joined_job {
	/* Set by the caller, as are the member's folder, configuration and keeper. */
	struct member member;
	const char *node;
	struct interface_choice listen;

	bool was_registered; /* under its present id; the caller sets it, too, when it finds the keeper ready */
	uint64_t tick_ns;    /* when to call joined_job_tick() */
	uint64_t read_ns;    /* when the roster was last read */
	uint64_t well_ns;    /* when the agent last had a leader, and the voters of the roster */
};

/* Starts the keeper once it has an id. 0 or -errno. */
int joined_job_tick(struct joined_job *j, char *why);
int joined_job_wait_ms(const struct joined_job *j); /* until the next tick */

/* In place of keeper_child_failed(). 0: the host joins again; or -errno. */
int joined_job_keeper_ended(struct joined_job *j, char *why);

#endif
