/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/session/absent.h"
#include "lib/session/files.h"
#include "lib/session/job.h"

#include <time.h>

#include "lib/job/batch_job.h"

#define NAP_FIRST_NS 50000l /* about a round trip between two agents; it doubles … */
#define NAP_DOUBLINGS 9u    /* … up to 26 ms */

static_assert(PAXSHM_JOB_BYTES == sizeof(((struct job_label *)0)->id), "an id is copied whole");

void job_tell(struct paxshm_session *s, int32_t rank)
{
	struct batch_task task = batch_task();
	struct job_label label = { .rank = (uint32_t)(task.rank >= 0 ? task.rank : rank) + 1 };
	struct ring_request request = { .op = REQUEST_TELL_JOB, .call = CALL_NONE, .key_len = sizeof(label) };

	batch_job_name(label.id, sizeof(label.id));
	if (!job_label_is_set(&label) || !s->slot)
		return;
	memcpy(request.key, &label, sizeof(label));
	pthread_mutex_lock(&s->mutex);
	(void)call_post(s, &request, session_agent_wait_limit(s));
	pthread_mutex_unlock(&s->mutex);
}

/* Repeats the request while the agent answers -EAGAIN, which it does until the other host has replied
 * (tools/paxshmd/agent/jobs.c). */
static int ask(struct paxshm_session *s, struct ring_request *request, const struct job_process *process,
	       uint64_t deadline_ns, struct ring_completion *ret)
{
	bool interrupted = false;
	struct wait_limit limit = session_wait_limit(s, deadline_ns, &interrupted);

	for (unsigned turn = 0;; turn++) {
		struct timespec nap = { .tv_nsec = NAP_FIRST_NS << MIN(turn, NAP_DOUBLINGS) };
		int rc = call_run_long(s, request, process, sizeof(*process), limit, ret);

		if (rc)
			return rc;
		if (ret->result != -EAGAIN)
			return ret->result > 0 ? -EPROTO : ret->result;
		if (nanosleep(&nap, NULL) < 0)
			interrupted = true;
		rc = wait_limit_over(limit);
		if (rc)
			return rc;
	}
}

int paxshm_job(paxshm_session *s, const struct paxshm_who *who, const void *key, size_t len, uint64_t deadline_ns,
	       struct paxshm_job *ret_job)
{
	s = absent_follow(s);
	struct ring_request request = { .op = REQUEST_ASK_JOB, .question = sys_now_ns() };
	struct ring_completion answer;
	int rc = session_check(s);

	if (rc)
		return rc;
	if (!who || !who->host_id || who->host_id >= HOSTS_MAX || !ret_job || ret_job->size < sizeof(*ret_job))
		return -EINVAL;
	s = key ? files_peek(s, key, len) : s;
	if (!who->pid) {
		rc = key_check(key, len);
		if (rc)
			return rc;
		request.key_len = (uint8_t)len;
		memcpy(request.key, key, len);
	}
	if (!s->slot)
		return -EACCES;
	request.host = who->host_id;
	rc = ask(s, &request, &(struct job_process){ who->pid, who->session, who->start_time },
		 deadline_ns ? deadline_ns : sys_now_ns() + s->agent_timeout_ns, &answer);
	if (rc)
		return rc;
	*ret_job = (struct paxshm_job){
		.size = sizeof(*ret_job),
		.pid = answer.holder_pid,
		.rank = answer.job.rank <= INT32_MAX ? (int32_t)answer.job.rank - 1 : -1,
	};
	memcpy(ret_job->id, answer.job.id, sizeof(ret_job->id) - 1);
	return 0;
}
