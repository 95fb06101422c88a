/* SPDX-License-Identifier: Apache-2.0 */
/* client: finds the starter of a user on a host, and sends it a request. */
#ifndef PAXSHM_TOOLS_PAXCTL_STARTER_CLIENT_H
#define PAXSHM_TOOLS_PAXCTL_STARTER_CLIENT_H

#include "tools/paxctl/starter/request.h"

#define STARTER_JOB_PREFIX "job=" /* begins a starter's address; its batch job follows, if it has one */

/* The user of this session, as the agent publishes it. In a user namespace that is not geteuid(). */
uint32_t starter_own_uid(paxshm_session *s);

/* Fills *ret from this host's tables.
 *   -EHOSTUNREACH  no starter of `uid` runs on `host`
 *   -EPERM         its name is held by another user, or on another host; *ret describes that process
 * Other errors are those of paxshm_find(). */
int starter_find(paxshm_session *s, uint32_t uid, const char *host, struct paxshm_name_info *ret);

/* In a pool, the starter of a killed job keeps its name until its lease ends, and the node's next starter waits for it.
 * This waits for that change (lib/session/missing_holder.h). A `deadline_ns` of 0 means no deadline. */
void starter_outwait_missing(paxshm_session *s, const char *host, uint64_t deadline_ns);

/* The batch job of a starter that was found; "": none. */
const char *starter_job(const struct paxshm_name_info *starter);

/* If the agent of `s` was started by paxctl job, paxctl serve or MPI, sets `job` to a name that all nodes of that job
 * share, and returns true. The batch system's variables cannot serve for this: ssh does not pass them on, and one batch
 * job may run paxctl job twice. */
bool starter_job_of_agent(paxshm_session *s, char job[PAXSHM_JOB_BYTES]);

/* Jobs that have joined one cluster may share a node. They are then the hosts "NODE" and "NODE+ID". Returns the host of
 * the caller's own job on `node`, in `ret`; or else `node`. If the job with that name is silent, which
 * may last, it returns one that answers. */
const char *starter_host_on_node(paxshm_session *s, const char *node, char ret[PAXSHM_NAME_BYTES]);

/* Whether this host has a starter of the caller's user and `job` ("": none) that sees the caller's files. A starter
 * outside the caller's container does not. */
bool starter_is_beside(paxshm_session *s, const struct paxshm_status *here, const char *job);

/* Makes *reply the explanation why the starter on `host` provides no standby for a caller in another batch job, and
 * returns -EXDEV. */
int starter_reply_other_job(struct starter_reply *reply, const char *host, const char *its_job,
			    const char *callers_job);

/* Sends the request once to the caller's own starter on `host`, and returns reply->rc. After a failure, reply->bytes
 * is a line for the user; it is empty only if the starter gave no explanation. Errors that arise here:
 *   -EHOSTUNREACH  there is no such host or starter; nothing was sent
 *   -EPERM         another user holds the starter's name; nothing was sent
 *   -E2BIG         the request does not fit into a message
 *   -EPIPE, -ETIMEDOUT and the other errors of paxshm_call() */
int starter_call(paxshm_session *s, const char *host, const struct starter_request *request, uint64_t deadline_ns,
		 struct starter_reply *reply);

#endif
