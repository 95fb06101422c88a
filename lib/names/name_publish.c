/* SPDX-License-Identifier: Apache-2.0 */
/* name_publish: paxshm_name_report(): the holder of a name publishes what became of its program. */
#include "lib/locks/lock.h"
#include "lib/names/name_read.h"

static int report_check(const struct paxshm_name_report *report)
{
	if (!report || report->size < sizeof(*report) || report->failures > UINT8_MAX)
		return -EINVAL;
	switch (report->state) {
	case PAXSHM_NAME_STARTING:
	case PAXSHM_NAME_WAITING:
	case PAXSHM_NAME_CONTINUED: return report->address ? -EINVAL : 0;
	case PAXSHM_NAME_READY: return 0;
	}
	return -EINVAL;
}

/* Reports that the program continues in another process. A concurrent "ready" from the program would publish the
 * previous process again, so the report is repeated until the agent finds nothing to change. */
static int report_continued(const struct paxshm_lock_handle *l, struct name_report *report,
			    struct wait_limit wait_limit, uint64_t *ret_token)
{
	struct name_seen seen;
	int rc = name_read(l->session, l->key, l->key_len, &seen, false);

	if (rc <= 0)
		return rc ? rc : -ESTALE;
	if (!seen.row.pid)
		return -EINVAL;
	/* The agent recognises a continuation by this state with the running program's token (its name_publish.c). */
	report->state = NAME_STARTING;
	report->token = seen.row.token;
	do {
		rc = name_publish(l->session, l->key, l->key_len, report, "", wait_limit, NULL);
		if (rc == -EAGAIN)
			rc = name_nap(l->session, wait_limit);
	} while (rc == 0);
	if (rc != -EALREADY)
		return rc;
	if (ret_token)
		*ret_token = report->token;
	return 0;
}

int paxshm_name_report(paxshm_lock_handle *l, const struct paxshm_name_report *report, uint64_t *ret_token)
{
	size_t address_len = 0;
	int rc = handle_check(l);

	if (rc == 0)
		rc = l->is_name ? report_check(report) : -EINVAL;
	if (rc == 0)
		rc = name_address_check(report->address, &address_len);
	if (rc == 0)
		rc = lock_check_after_pause(l);
	if (rc)
		return rc;

	bool interrupted = false, runs = report->state != PAXSHM_NAME_WAITING;
	struct name_report out = {
		.reason = report->reason,
		.retry_ms = report->retry_ms,
		.address_len = (uint16_t)address_len,
		.state = (uint8_t)report->state,
		.failures = (uint8_t)report->failures,
	};
	if (runs && report->pid)
		rc = name_report_process(l->session, report->pid, &out);
	else if (runs)
		name_report_self(l->session, &out);
	if (rc)
		return rc;
	struct wait_limit wait_limit = session_wait_limit(l->session, NEVER, &interrupted);

	if (report->state == PAXSHM_NAME_CONTINUED)
		return report_continued(l, &out, wait_limit, ret_token);
	return name_publish(l->session, l->key, l->key_len, &out, report->address ? report->address : "", wait_limit,
			    ret_token);
}
