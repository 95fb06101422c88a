/* SPDX-License-Identifier: Apache-2.0 */
/*
 * joined_job: one node of a job in a pool, or `paxctl serve`. It joins as a guest, follows the voter when that moves,
 * runs the voter when the pool has none, and joins again under another id if its own was given away while the job was
 * suspended.
 *
 * The caller has the event loop. Errors are explained in why[CONFIG_WHY], and end the agent.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_POOL_JOINED_JOB_H
#define PAXSHM_TOOLS_PAXSHMD_POOL_JOINED_JOB_H

#include "lib/job/job_settings.h"
#include "tools/paxshmd/parent/keeper_child.h"
#include "tools/paxshmd/pool/join.h"
#include "tools/paxshmd/pool/voter.h"

struct joined_job {
	/* Set by the caller, as is join.folder. */
	struct config *config;
	struct keeper_child *keeper;
	const char *node;
	struct interface_choice listen;
	uint64_t timeout_ns; /* of joining */
	enum join_mode mode; /* it creates no pool once it has found one */
	bool is_server;      /* it never ends, so it is the first to take the voter, and ends with the pool */
	bool needs_name;     /* it waits until `node` is free */
	void (*tell)(void *context, const char *text); /* the user */
	void *context;

	struct join join;
	uint64_t begun_ns;      /* of joining */
	uint64_t unanswered_ns; /* since then the voter of this roster does not answer; 0: it has, or was not asked */
	int told;               /* the last error that the user was told of */
	bool was_registered;    /* under its present id; the caller sets it, too, when it finds the keeper ready */
	uint64_t tick_ns;       /* when to call joined_job_tick() */
	uint64_t read_ns;       /* when the roster was last read */

	struct joined_progress { /* what the agent showed at the last tick, and since when */
		uint64_t lease_until_ns, renewed_ns;
		uint64_t applied, applied_ns;
	} progress;
	uint64_t outage_ns; /* since when the voter seems to be gone; 0: it does not */

	struct voter_child voter;
	uint64_t voter_again_ns;  /* after a failure of this host's voter: no new attempt before */
	char trouble[CONFIG_WHY]; /* that failure, while the outage lasts */
};

/* Starts the keeper once it has an id. 0 or -errno. */
int joined_job_tick(struct joined_job *j, char *why);
int joined_job_wait_ms(const struct joined_job *j); /* until the next tick */

/* In place of keeper_child_failed(). 0: the host joins again; or -errno. */
int joined_job_keeper_ended(struct joined_job *j, char *why);

/* Before the keeper stops: a host that left without a voter would keep its idle locks for a lease. */
void joined_job_await_voter(struct joined_job *j);
/* After it has stopped. */
void joined_job_end(struct joined_job *j);

#endif
