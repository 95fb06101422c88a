/* SPDX-License-Identifier: Apache-2.0 */
/*
 * pool_member: one node of a job in a pool, or `paxctl serve`. It carries out the tasks of membership.h: it joins as a
 * guest, follows the voter when that moves, runs the voter when the pool has none, and joins again under another id if
 * its own was given away while the job was suspended.
 *
 * The caller has the event loop. Errors are explained in why[CONFIG_WHY], and end the agent.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_POOL_POOL_MEMBER_H
#define PAXSHM_TOOLS_PAXSHMD_POOL_POOL_MEMBER_H

#include "lib/job/job_settings.h"
#include "tools/paxshmd/parent/interfaces.h"
#include "tools/paxshmd/parent/keeper_child.h"
#include "tools/paxshmd/pool/id_request.h"
#include "tools/paxshmd/pool/membership.h"
#include "tools/paxshmd/pool/subprocess.h"

struct pool_member {
	/* Set by the caller, as is request.directory. */
	struct config *config;
	struct keeper_child *keeper;
	const char *node;
	struct interface_choice listen;
	uint64_t timeout_ns; /* of joining */
	enum join_mode mode;
	enum pool_priority priority;
	bool has_bare_name, is_in_job;
	bool needs_name;                               /* it waits until `node` is free */
	void (*tell)(void *context, const char *text); /* the user */
	void *context;

	struct membership membership;
	struct id_request request;
	struct subprocess owner;
	int told;                 /* the last reason for a wait that the user was told of */
	char waiting[CONFIG_WHY]; /* its text, while it holds; else "" */
	char cause[CONFIG_WHY];   /* the last lasting error of the owner or of the roster */
	char trouble[CONFIG_WHY]; /* the same, while it keeps the pool without a voter; else "" */
};

struct interface_choice pool_member_interfaces(const struct job_settings *s);

void pool_member_begin(struct pool_member *p);

/* Starts the keeper once it has an id. 0 or -errno. */
int pool_member_tick(struct pool_member *p, char *why);
int pool_member_wait_ms(const struct pool_member *p); /* until the next tick */

/* In place of keeper_child_failed(). 0: the host joins again; or -errno. */
int pool_member_keeper_ended(struct pool_member *p, char *why);

/* The other hosts that a voter of this job serves; 0: it runs none. */
unsigned pool_member_other_guests(const struct pool_member *p);

/* Iterates over the processes that have a session with that keeper's agent. *cursor begins at 0. Returns 0 at the end. */
pid_t pool_member_next_process(const struct keeper_child *keeper, uint32_t *cursor);

/* Before the keeper stops: a host that left without a voter would keep its idle locks for a lease. */
void pool_member_await_voter(struct pool_member *p);
/* After it has stopped. */
void pool_member_end(struct pool_member *p);

#endif
