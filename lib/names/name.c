/* SPDX-License-Identifier: Apache-2.0 */
/*
 * name: paxshm_name_ref(), and the reports by which a name's holder publishes its state.
 */
#define _GNU_SOURCE
#include "lib/names/name.h"

#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#include "lib/process/compat_pidfd.h"
#include "lib/process/process_stat.h"
#include "lib/convention/starter_name.h"
#include "lib/names/starter_demand.h"

int name_address_check(const char *address, size_t *ret_len)
{
	size_t len = address ? strnlen(address, ADDRESS_MAX + 1) : 0;

	if (len > ADDRESS_MAX)
		return -ENAMETOOLONG;
	for (size_t i = 0; i < len; i++)
		if ((unsigned char)address[i] < ' ' || address[i] == 0x7f)
			return -EINVAL;
	*ret_len = len;
	return 0;
}

/* Whether all threads of a process have ended. A lack of descriptors or memory does not prove that. */
static bool has_ended(uint32_t pid)
{
	struct pollfd p = { .fd = compat_pidfd_open((pid_t)pid), .events = POLLIN };
	bool ended = p.fd < 0 ? errno != EMFILE && errno != ENFILE && errno != ENOMEM : poll(&p, 1, 0) > 0;

	if (p.fd >= 0)
		close(p.fd);
	return ended;
}

uint64_t name_process_start(uint32_t pid)
{
	struct process_stat stat;

	if (!process_stat((pid_t)pid, &stat) || ((stat.state == 'Z' || stat.state == 'X') && has_ended(pid)))
		return 0;
	return stat.start;
}

/* If /proc does not show the process, a pidfd decides, because hidepid= may hide the processes of other users. A pidfd
 * cannot detect a reused pid, but in that case the agent is about to withdraw the name. */
bool name_process_lives(uint32_t pid, uint64_t start)
{
	uint64_t seen = name_process_start(pid);

	return seen ? seen == start : !has_ended(pid);
}

void name_report_self(const struct paxshm_session *s, struct name_report *report)
{
	report->pid = s->self.pid;
	report->start = s->self.start;
}

int name_report_process(struct paxshm_session *s, uint32_t pid, struct name_report *report)
{
	if (s->self.foreign_pids)
		return adopt_identify(s, (pid_t)pid, &report->pid, &report->start);
	report->pid = pid;
	report->start = name_process_start(pid);
	return report->start ? 0 : -ESRCH;
}

/* ---- the handle ---- */

int paxshm_name_ref(paxshm_session *s, const void *key, size_t len, paxshm_lock_handle **ret_handle)
{
	int rc = session_check_key(s, key, len);

	if (rc == 0)
		rc = handle_ref(s, key, len, ret_handle);
	if (rc == 0)
		(*ret_handle)->is_name = true; /* before any other thread can know the handle */
	if (rc == 0 && !starter_name_is_of_host(key, len))
		starter_demand(s);
	return rc;
}

/* ---- what is published ---- */

int name_publish(struct paxshm_session *s, const void *key, size_t len, struct name_report *report, const char *address,
		 struct wait_limit wait_limit, uint64_t *ret_token)
{
	struct ring_request request = { .op = REQUEST_REPORT, .key_len = (uint8_t)len };
	struct ring_completion answer;

	if (s->look_only)
		return -EACCES;
	memcpy(request.key, key, len);
	memcpy(report->address, address, report->address_len);
	int rc = call_run_long(s, &request, report, offsetof(struct name_report, address) + report->address_len,
			       wait_limit, &answer);
	if (rc == 0)
		rc = answer.result > 0 ? -EPROTO : answer.result;
	if (rc == 0 && ret_token)
		*ret_token = answer.token;
	return rc;
}
