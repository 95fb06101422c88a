/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/group/settings.h"

#include <stdarg.h>

#include "lib/base/base.h"
#include "lib/job/job_names.h"
#include "lib/job/job_options.h"
#include "shm/sys.h"

#define TIMEOUT_S 60u
#define NODES_A_SECOND 4u /* by which the default timeout grows */
#define TIMEOUT_MAX_S 86400u

static __attribute__((format(printf, 2, 3))) void add_line(struct settings *settings, const char *format, ...)
{
	size_t len = strlen(settings->lines), room = sizeof(settings->lines) - len;
	va_list args;

	va_start(args, format);
	int n = vsnprintf(settings->lines + len, room, format, args);

	va_end(args);
	ASSERT(n > 0 && (size_t)n < room);
}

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

static int add_options(struct settings *settings)
{
	const char *locks = variable("PAXSHM_JOB_LOCKS"), *interface = variable("PAXSHM_JOB_INTERFACE");
	const char *ports = variable("PAXSHM_JOB_PORTS"), *timeout = variable("PAXSHM_JOB_TIMEOUT");
	uint16_t first = 0, last = 0;
	uint32_t n = 0;

	if (timeout && !job_parse_number(timeout, TIMEOUT_MAX_S, &settings->ranks.timeout_s))
		return refuse_variable("PAXSHM_JOB_TIMEOUT", "whole seconds, from 1 to 86400");
	if (locks && !job_parse_number(locks, UINT32_MAX, &n))
		return refuse_variable("PAXSHM_JOB_LOCKS", "a number of locks");
	if (interface && !job_is_interface(interface))
		return refuse_variable("PAXSHM_JOB_INTERFACE", "the name of a network interface, such as ib0");
	if (ports && !job_parse_ports(ports, &first, &last))
		return refuse_variable("PAXSHM_JOB_PORTS", "a range of ports, such as 50000-50099");
	if (ports)
		add_line(settings, "ports %u-%u\n", first, last);
	if (locks)
		add_line(settings, "locks %u\n", n);
	if (interface)
		add_line(settings, "interface %s\n", interface);
	return 0;
}

/* `made`: the folder in /tmp, of which the name is kept. */
static int add_folder(struct settings *settings, const char *made)
{
	const char *given = variable("PAXSHM_JOB_TMPDIR"), *parent = given ? given : "/tmp", *name = strrchr(made, '/');
	int len = snprintf(settings->ranks.socket, SOCKET_PATH_BYTES, "%s%s/" JOB_SOCKET, parent, name);

	if (*parent != '/' || strchr(parent, '\n') || len >= (int)SOCKET_PATH_BYTES)
		return refuse_variable("PAXSHM_JOB_TMPDIR", "an absolute path of at most 50 bytes");
	add_line(settings, "folder %s%s\n", parent, name);
	return 0;
}

static int begin(struct settings *ret, int32_t nodes, struct job_names *ret_names)
{
	int rc = job_names_make(ret_names);

	if (rc)
		return open_refuse(rc, "no random bytes for the cluster's key: %s", sys_strerror(-rc));
	*ret = (struct settings){ .ranks.timeout_s = TIMEOUT_S + (uint32_t)nodes / NODES_A_SECOND };
	add_line(ret, JOB_CHANNEL_GREETING "\nnodes %d\n", nodes);
	rc = add_folder(ret, ret_names->folder);
	return rc ? rc : add_options(ret);
}

int settings_make(struct settings *ret, int32_t nodes)
{
	struct job_names names;

	if (nodes > (int32_t)JOB_NODES_MAX)
		return open_refuse(-E2BIG,
				   "the ranks run on %d nodes, but a cluster has at most %u: use fewer nodes, or a "
				   "smaller communicator",
				   nodes, JOB_NODES_MAX);
	int rc = begin(ret, nodes, &names);

	if (rc == 0)
		add_line(ret, "cluster %s\nkey %s\nstart\n", names.cluster, names.key);
	explicit_bzero(names.key, sizeof(names.key));
	return rc;
}

int settings_make_for_pool(struct settings *ret, const char *pool_folder, const char *shared_name)
{
	struct job_names names;
	int rc = begin(ret, 1, &names);

	if (rc == 0)
		add_line(ret, "join %s\nshared %s\nstart\n", pool_folder, shared_name);
	return rc;
}
