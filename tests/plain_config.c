/* SPDX-License-Identifier: Apache-2.0 */
/* plain_config: replaces config.c in paxshmd-plain, so that make demo and make check need no libconfuse. It reads only
 * the lines that paxcluster writes for them, and checks no ranges. That program is therefore never installed. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tools/paxshmd/config/config_internal.h"

static int read_host(struct config *c, const char *text, unsigned line, const char *self)
{
	char name[32], id[8], address[64], role[16];
	struct config_entry entry = {
		.names = name, .addresses = address, .line = line, .id_line = line, .address_line = line
	};
	bool mute = false;

	if (sscanf(text, "host \"%31[^\"]\" { id = %7[0-9] address = \"%63[^\"]\" role = \"%15[a-z]", name, id, address,
		   role) != 4)
		return config_wrong(line, "this entry needs a build with libconfuse");
	entry.id = strtol(id, NULL, 10);
	entry.observers = !strcmp(role, "observer");
	if (self && !strcmp(name, self))
		c->self = c->n_hosts;
	return config_add_hosts(c, &entry, &mute);
}

static int read_key(struct config *c, const char *path, unsigned line)
{
	char why[CONFIG_WHY];

	if (key_file_read(path, &c->keys, why))
		return config_wrong(line, "%s", why);
	return config_take_text(line, "key", path, c->key_file, sizeof(c->key_file));
}

static int read_line(struct config *c, const char *text, unsigned line, const char *self)
{
	char name[32], value[512];

	if (sscanf(text, "%31s =%*[ \"]%511[^\"]", name, value) != 2)
		return read_host(c, text, line, self);
	if (!strcmp(name, "cluster"))
		return config_take_name(line, name, value, c->cluster, sizeof(c->cluster));
	if (!strcmp(name, "default_space") && !strcmp(value, "shared"))
		return 0;
	if (!strcmp(name, "key"))
		return read_key(c, value, line);

	uint32_t number = (uint32_t)strtoul(value, NULL, 10);
	if (!strcmp(name, "locks"))
		c->locks = number;
	else if (!strcmp(name, "host_lease_ms"))
		c->host_lease_ms = number;
	else if (!strcmp(name, "handover_max"))
		c->handover_max = number;
	else
		return config_wrong(line, "the setting %s needs a build with libconfuse", name);
	return 0;
}

int config_read(struct config *ret, const char *path, const char *host, char *why)
{
	config_defaults(ret);
	snprintf(ret->file, sizeof(ret->file), "%s", path);
	why[0] = 0;
	config_errors_to(ret->file, why);

	char *text = config_text(path), *rest = text;
	for (unsigned line = 1; rest && *rest; line++)
		if (read_line(ret, strsep(&rest, "\n"), line, host))
			break;
	free(text);
	config_errors_to(NULL, NULL);
	if (!why[0])
		return 0;
	config_release(ret);
	return -EINVAL;
}
