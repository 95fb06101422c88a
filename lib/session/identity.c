/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/session/identity.h"

#include <sys/socket.h>

#include "lib/process/proc_pids.h"
#include "lib/session/session.h"
#include "shm/session/session_row.h"
#include "shm/table/table.h"

#define PAUSE_US 1000u

/* Returns whether this process is in a PID namespace below the agent's. The kernel then reports pid 0 for the peer. No
 * other case needs detecting, because the agent refuses programs from outside its namespace. */
static bool is_nested(int socket)
{
	struct ucred agent;
	socklen_t len = sizeof(agent);

	return getsockopt(socket, SOL_SOCKET, SO_PEERCRED, &agent, &len) == 0 && agent.pid == 0;
}

struct identity identity_read(const struct paxshm_session *s)
{
	struct session_row row = { 0 };

	if (s->slot) {
		uint64_t deadline_ns = sys_now_ns() + s->agent_timeout_ns;

		/* The read is retried, because a restarted agent rewrites all rows. */
		while (!session_row_read(tables_session(s->tables, s->slot), &row) && !session_ended(s) &&
		       sys_now_ns() < deadline_ns)
			usleep(PAUSE_US);
	} else if (s->absent.reopen) { /* no agent has registered this process, so its own ids are used */
		row = (struct session_row){ .pid = (uint32_t)getpid(), .uid = geteuid() };
	}
	return (struct identity){ .start = row.start,
				  .pid = row.pid,
				  .uid = row.uid,
				  .foreign_pids = is_nested(s->socket) || proc_self() != getpid() };
}
