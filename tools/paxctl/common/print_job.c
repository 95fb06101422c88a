/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxctl/common/print_job.h"

#include <errno.h>

#include "lib/base/base.h"
#include "tools/paxctl/common/escape.h"

#define QUESTION_NS (500 * NS_PER_MS)
#define VIEW_NS NS_PER_S
#define HOSTS 1024u
#define REMEMBERED 256u /* cache size in processes; one process often holds thousands of locks */

static struct view {
	uint64_t spent_ns;
	bool found, cut;
	bool skipped[HOSTS]; /* the host has no jobs, or did not answer */
	struct remembered {
		uint32_t host_id, pid;
		struct paxshm_job job;
	} remembered[REMEMBERED];
} view;

void job_view_begin(void)
{
	memset(&view, 0, sizeof(view));
}

void job_view_enter_space(void)
{
	memset(view.skipped, 0, sizeof(view.skipped));
}

bool job_view_is_cut(void)
{
	return view.found && view.cut;
}

static struct paxshm_job ask(paxshm_session *s, const struct paxshm_who *who, const void *key, size_t len)
{
	struct paxshm_job job = PAXSHM_INIT(job);
	uint64_t began_ns = paxshm_deadline_ms(0);

	if (view.spent_ns >= VIEW_NS) {
		view.cut = true;
		return NO_JOB;
	}
	int rc = paxshm_job(s, who, key, len, began_ns + QUESTION_NS, &job);

	view.spent_ns += paxshm_deadline_ms(0) - began_ns;
	view.skipped[who->host_id] = rc < 0 && rc != -ESRCH;
	view.found |= rc == 0;
	return rc == 0 ? job : NO_JOB;
}

struct paxshm_job job_find(paxshm_session *s, const struct paxshm_who *who, const void *key, size_t len)
{
	struct remembered *known = &view.remembered[(who->pid + who->host_id) % REMEMBERED];

	if (!who->host_id || who->host_id >= HOSTS || view.skipped[who->host_id] || (!who->pid && !key))
		return NO_JOB;
	if (!who->pid)
		return ask(s, who, key, len);
	if (known->host_id != who->host_id || known->pid != who->pid)
		*known = (struct remembered){ who->host_id, who->pid, ask(s, who, NULL, 0) };
	return known->job;
}

struct paxshm_job job_find_holder(paxshm_session *s, const struct paxshm_lock_info *lock)
{
	if (lock->mode != PAXSHM_EX || lock->flags & (PAXSHM_KEPT | PAXSHM_OWNER_DIED))
		return NO_JOB;
	return job_find(s, &lock->owner, lock->key, lock->key_len);
}

char *job_id_text(const struct paxshm_job *job, char out[JOB_ID_TEXT])
{
	return escape_key(job->id, strlen(job->id), out);
}

char *job_text(const char *before, const struct paxshm_job *job, char out[JOB_TEXT])
{
	char id[JOB_ID_TEXT];

	if (job->id[0] && job->rank >= 0)
		snprintf(out, JOB_TEXT, "%sjob %s, rank %d", before, job_id_text(job, id), job->rank);
	else if (job->id[0])
		snprintf(out, JOB_TEXT, "%sjob %s", before, job_id_text(job, id));
	else if (job->rank >= 0)
		snprintf(out, JOB_TEXT, "%srank %d", before, job->rank);
	else
		out[0] = '\0';
	return out;
}

json_t *json_add_job(json_t *process, const struct paxshm_job *job)
{
	json_object_set_new(process, "job", job->id[0] ? json_text(job->id, strlen(job->id)) : json_null());
	json_object_set_new(process, "rank", job->rank >= 0 ? json_integer(job->rank) : json_null());
	return process;
}
