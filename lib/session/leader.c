/* SPDX-License-Identifier: Apache-2.0 */
/* leader: paxshm_move_leader() asks for another leader. */
#include "lib/session/session.h"

int paxshm_move_leader(paxshm_session *s, uint32_t host_id)
{
	struct ring_request request = { .op = REQUEST_LEAD, .host = host_id };
	struct ring_completion answer;
	int rc = session_check(s);

	if (rc)
		return rc;
	if (!host_id || host_id >= HOSTS_MAX)
		return -EINVAL;
	if (s->look_only)
		return -EACCES;
	bool interrupted = false;
	rc = call_run(s, &request, session_wait_limit(s, sys_now_ns() + s->agent_timeout_ns, &interrupted), &answer);
	if (rc == 0)
		rc = answer.result;
	if (rc == -ETIMEDOUT)
		return -ENOTCONN;
	return rc > 0 ? -EPROTO : rc;
}
