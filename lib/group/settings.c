/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/group/settings.h"

#include <errno.h>

#include "lib/base/base.h"
#include "lib/job/job_options.h"
#include "lib/job/job_settings.h"
#include "shm/sys.h"

#define NODES_A_SECOND 4u /* by which the default timeout grows */
#define TIMEOUT_MAX_S 86400u

static const char *variable(const char *name)
{
	const char *value = secure_getenv(name);

	return value && *value ? value : NULL;
}

static int refuse_variable(const char *name, const char *expected)
{
	return open_refuse(-EINVAL, "%s=%.40s: expected %s", name, variable(name), expected);
}

bool settings_have_option(const char *text)
{
	static const char *const options[] = { "locks", "interface", "ports", "tmpdir", "timeout" };

	for (size_t i = 0; i < ARRAY_LEN(options); i++)
		if (strncmp(text, options[i], strlen(options[i])) == 0)
			return true;
	return false;
}

static int read_options(struct job_settings *job, uint32_t *timeout_s)
{
	const char *locks = variable("PAXSHM_JOB_LOCKS"), *interface = variable("PAXSHM_JOB_INTERFACE");
	const char *ports = variable("PAXSHM_JOB_PORTS"), *timeout = variable("PAXSHM_JOB_TIMEOUT");

	if (timeout && !job_parse_number(timeout, TIMEOUT_MAX_S, timeout_s))
		return refuse_variable("PAXSHM_JOB_TIMEOUT", "whole seconds, from 1 to 86400");
	if (locks && !job_parse_number(locks, UINT32_MAX, &job->locks))
		return refuse_variable("PAXSHM_JOB_LOCKS", "a number of locks");
	if (interface && !job_is_interface(interface))
		return refuse_variable("PAXSHM_JOB_INTERFACE", "the name of a network interface, such as ib0");
	if (ports && !job_parse_ports(ports, &job->first_port, &job->last_port))
		return refuse_variable("PAXSHM_JOB_PORTS", "a range of ports, such as 50000-50099");
	snprintf(job->interface, sizeof(job->interface), "%s", interface ? interface : "");
	return 0;
}

static int choose_names(struct job_names *ret)
{
	const char *given = variable("PAXSHM_JOB_TMPDIR"), *tmpdir = given ? given : "/tmp";
	int rc = job_names_make(ret, tmpdir);

	if (*tmpdir != '/' || strchr(tmpdir, '\n') || rc == -ENAMETOOLONG)
		return refuse_variable("PAXSHM_JOB_TMPDIR", "an absolute path of at most 50 bytes");
	return rc ? open_refuse(rc, "no random bytes for the cluster's key: %s", sys_strerror(-rc)) : 0;
}

/* Completes `job` with new names and the variables, and encodes it. */
static int complete(struct settings *ret, struct job_settings *job)
{
	int rc = choose_names(&job->names);

	*ret = (struct settings){ .ranks.timeout_s = job_settings_timeout_s(job) + job->nodes / NODES_A_SECOND };
	if (rc == 0)
		rc = read_options(job, &ret->ranks.timeout_s);
	if (rc == 0) {
		job->timeout_s = ret->ranks.timeout_s;
		job_names_socket(&job->names, ret->ranks.socket);
		job_settings_format(job, ret->lines, sizeof(ret->lines));
	}
	explicit_bzero(job->names.key, sizeof(job->names.key));
	return rc;
}

int settings_make(struct settings *ret, int32_t nodes)
{
	if (nodes > (int32_t)JOB_NODES_MAX)
		return open_refuse(-E2BIG,
				   "the ranks run on %d nodes, but a cluster has at most %u: use fewer nodes, or a "
				   "smaller communicator",
				   nodes, JOB_NODES_MAX);
	return complete(ret, &(struct job_settings){ .nodes = (uint32_t)nodes });
}

int settings_make_for_pool(struct settings *ret, const char *pool_folder, const char *shared_name, enum join_mode mode)
{
	struct job_settings job = { .nodes = 1, .join_mode = mode };

	snprintf(job.join, sizeof(job.join), "%s", pool_folder);
	snprintf(job.shared, sizeof(job.shared), "%s", shared_name);
	return complete(ret, &job);
}
