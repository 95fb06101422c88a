/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/job/job_options.h"

#include <string.h>
#include <strings.h>

#include "lib/base/number.h"

#define TIMEOUT_MAX_S 86400u

static const struct {
	const char *name, *variable, *expected;
} options[JOB_OPTIONS] = {
	[JOB_LOCKS] = { "locks", "PAXSHM_JOB_LOCKS", "the number of locks that are in use at once, such as 100000" },
	[JOB_VOTERS] = { "voters", "PAXSHM_JOB_VOTERS", "1, 3 or 5" },
	[JOB_INTERFACE] = { "interface", "PAXSHM_JOB_INTERFACE", "the name of a network interface, such as ib0" },
	[JOB_PORTS] = { "ports", "PAXSHM_JOB_PORTS", "a range within 1 to 65535, such as 60000-60100" },
	[JOB_RDMA] = { "rdma", "PAXSHM_JOB_RDMA", "auto or no" },
	[JOB_TMPDIR] = { "tmpdir", "PAXSHM_JOB_TMPDIR", "an absolute path that exists on all nodes" },
	[JOB_TIMEOUT] = { "timeout", "PAXSHM_JOB_TIMEOUT", "whole seconds, from 1 to 86400" },
};

bool job_parse_number(const char *text, uint32_t most, uint32_t *ret)
{
	int64_t n = number_parse(text, 1, most);

	if (n > 0)
		*ret = (uint32_t)n;
	return n > 0;
}

bool job_parse_ports(const char *text, uint16_t *ret_first, uint16_t *ret_last)
{
	uint64_t first = 0, last;

	text = number_scan(text, &first);
	last = first;
	if (text && *text == '-')
		text = number_scan(text + 1, &last);
	if (!text || *text || !first || last < first || last > UINT16_MAX)
		return false;
	*ret_first = (uint16_t)first;
	*ret_last = (uint16_t)last;
	return true;
}

static bool take_interface(const char *name, char ret[IF_NAMESIZE])
{
	return *name && !strpbrk(name, " \t\r\n") && snprintf(ret, IF_NAMESIZE, "%s", name) < IF_NAMESIZE;
}

static bool take(struct job_settings *s, enum job_option option, const char *value)
{
	switch (option) {
	case JOB_LOCKS: return job_parse_number(value, UINT32_MAX, &s->locks);
	case JOB_VOTERS: return job_parse_number(value, JOB_VOTERS_MAX, &s->voters) && s->voters % 2;
	case JOB_INTERFACE: return take_interface(value, s->interface);
	case JOB_PORTS: return job_parse_ports(value, &s->first_port, &s->last_port);
	case JOB_RDMA:
		s->rdma = batch_means_no(value) ? JOB_RDMA_NO : JOB_RDMA_AUTO;
		return s->rdma == JOB_RDMA_NO || !strcasecmp(value, "auto");
	case JOB_TMPDIR: s->tmpdir = value; return *value == '/' && !strpbrk(value, "\r\n");
	default: return job_parse_number(value, TIMEOUT_MAX_S, &s->timeout_s);
	}
}

const char *job_option_take(struct job_settings *s, enum job_option option, const char *value)
{
	return take(s, option, value) ? NULL : options[option].expected;
}

/* The variables for locks and voters are ignored with `join`, because a pool has its own numbers. */
bool job_options_complete(struct job_settings *s, char *why)
{
	const bool is_given[JOB_OPTIONS] = { [JOB_LOCKS] = s->locks || s->join[0],
					     [JOB_VOTERS] = s->voters || s->join[0],
					     [JOB_INTERFACE] = s->interface[0],
					     [JOB_PORTS] = s->first_port,
					     [JOB_RDMA] = s->rdma,
					     [JOB_TMPDIR] = s->tmpdir,
					     [JOB_TIMEOUT] = s->timeout_s };

	for (enum job_option o = 0; o < JOB_OPTIONS; o++) {
		const char *value = is_given[o] ? NULL : batch_variable(options[o].variable);

		if (!value || take(s, o, value))
			continue;
		snprintf(why, JOB_SETTINGS_WHY, "%s=%.*s%s: expected %s", options[o].variable,
			 (int)strcspn(value, "\r"), value, strchr(value, '\r') ? " has a carriage return" : "",
			 options[o].expected);
		return false;
	}
	if (!s->tmpdir)
		s->tmpdir = "/tmp";
	return true;
}

bool job_option_is_named(const char *text)
{
	for (enum job_option o = 0; o < JOB_OPTIONS; o++)
		if (strncmp(text, options[o].name, strlen(options[o].name)) == 0)
			return true;
	return false;
}
