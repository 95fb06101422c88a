/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/job/settings.h"

#include <errno.h>
#include <string.h>

#include "lib/job/job_channel.h"
#include "lib/job/job_options.h"

#define SAME_VERSION "use paxctl, libpaxshm and paxshmd of one installation"
#define FOLDER_MAX (CONFIG_SOCKET - sizeof("/" JOB_SOCKET))

_Static_assert(JOB_NODES_MAX == CONFIG_HOSTS, "each node is a host");
_Static_assert(JOB_KEY_BYTES == TLS_KEY_BYTES, "the job's key is the cluster's");

/* What follows the first word, if that is `name`. */
static const char *value_of(const char *line, const char *name)
{
	size_t len = strlen(name);

	return !strncmp(line, name, len) && line[len] == ' ' ? line + len + 1 : NULL;
}

static int take_text(const char *what, const char *value, char *ret, size_t most, char *why)
{
	if (!*value || strlen(value) > most)
		return because(why, -EINVAL, "%s \"%s\" must have 1 to %zu bytes; choose a shorter one", what, value,
			       most);
	strcpy(ret, value);
	return 0;
}

static int take_number(const char *what, const char *value, uint32_t *ret, uint32_t most, char *why)
{
	if (!job_parse_number(value, most, ret))
		return because(why, -EINVAL, "the number of %s is \"%s\"; it must be from 1 to %u", what, value, most);
	return 0;
}

static int take_ports(const char *value, struct interface_choice *ret, char *why)
{
	if (!job_parse_ports(value, &ret->first_port, &ret->last_port))
		return because(why, -EINVAL, "\"%s\" is not a range of ports from 1 to 65535", value);
	return 0;
}

static int take_key(const char *value, struct tls_keys *ret, char *why)
{
	if (key_file_decode(value, strlen(value), ret->key[0]))
		return because(why, -EINVAL, "the job's key is damaged; " SAME_VERSION);
	ret->n = 1;
	return 0;
}

static int check_complete(const struct job_settings *s, char *why)
{
	if (s->folder[0] != '/' || !s->nodes || (!s->join[0] && (!s->cluster[0] || !s->keys.n)))
		return because(why, -EINVAL, "the job's settings are incomplete; " SAME_VERSION);
	return 1;
}

int job_settings_take(struct job_settings *s, const char *line, char *why)
{
	const char *value;

	if (!s->greeted) {
		s->greeted = !strcmp(line, JOB_CHANNEL_GREETING);
		return s->greeted ? 0
				  : because(why, -EINVAL, "paxshmd --job must be started by paxctl job; " SAME_VERSION);
	}
	if ((value = value_of(line, "cluster")))
		return take_text("the cluster's name", value, s->cluster, sizeof(s->cluster) - 1, why);
	if ((value = value_of(line, "key")))
		return take_key(value, &s->keys, why);
	if ((value = value_of(line, "join")))
		return take_text("the folder", value, s->join, sizeof(s->join) - 1, why);
	if ((value = value_of(line, "shared")))
		return take_text("the shared name", value, s->shared, sizeof(s->shared) - 1, why);
	if ((value = value_of(line, "folder")))
		return take_text("the socket's folder", value, s->folder, FOLDER_MAX, why);
	if ((value = value_of(line, "nodes")))
		return take_number("nodes", value, &s->nodes, JOB_NODES_MAX, why);
	if ((value = value_of(line, "locks")))
		return take_number("locks", value, &s->locks, UINT32_MAX, why); /* the keeper knows the limit */
	if ((value = value_of(line, "interface")))
		return take_text("the interface", value, s->listen.name, sizeof(s->listen.name) - 1, why);
	if ((value = value_of(line, "ports")))
		return take_ports(value, &s->listen, why);
	if (!strcmp(line, "start"))
		return check_complete(s, why);
	if (strcmp(line, "report") != 0)
		return because(why, -EINVAL, "the setting \"%.*s\" is not known; " SAME_VERSION,
			       (int)strcspn(line, " "), line);
	s->report = true;
	return 0;
}
