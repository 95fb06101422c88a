/* SPDX-License-Identifier: Apache-2.0 */
/* session: how every command gets its session, and what it says where there is none. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "tools/paxctl/common/paxctl.h"

#define OBSTACLE_MS 500u /* an error message waits no longer for the agent */

static struct paxshm_options last_options; /* size 0: no session was opened */

int try_session(const struct common *common, uint32_t flags, uint64_t deadline_ns, paxshm_session **ret)
{
	struct paxshm_options options = PAXSHM_INIT(options);

	options.flags = flags;
	options.deadline_ns = deadline_ns;
	options.socket = common->socket;
	options.cluster = common->cluster;
	last_options = options;
	return paxshm_open(ret, &options);
}

/* By a session of its own: commands may have closed theirs. */
const char *no_quorum_text(void)
{
	struct paxshm_options options = last_options;
	const char *obstacle = NULL;
	paxshm_session *s;

	options.flags = PAXSHM_LOOK;
	options.deadline_ns = 0;
	options.agent_timeout_ms = OBSTACLE_MS;
	if (options.size && paxshm_open(&s, &options) == 0) {
		obstacle = paxshm_obstacle(s);
		paxshm_close(s);
	}
	return obstacle ? obstacle : paxshm_strerror(PAXSHM_NO_QUORUM);
}

paxshm_session *await_session(const struct common *common, uint32_t flags, uint64_t deadline_ns)
{
	paxshm_session *s;
	int rc = try_session(common, flags, deadline_ns, &s);

	if (rc == 0)
		return s;
	if (rc == -ETIMEDOUT && flags & PAXSHM_WAIT)
		return NULL;
	const char *reason = paxshm_open_reason();
	fprintf(stderr, "paxctl: %s\n", *reason ? reason : paxshm_strerror(rc));
	exit(EXIT_NO_AGENT);
}

paxshm_session *open_session(const struct common *common, uint32_t flags)
{
	return await_session(common, flags, 0);
}
