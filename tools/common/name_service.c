/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/common/name_service.h"

#include <errno.h>
#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ENTRY_BYTES_FIRST (16u << 10)
#define ENTRY_BYTES_MAX (64u << 20) /* the entry of a group lists all its members */

struct question {
	const char *name; /* NULL: the id is given, and the name goes to ret_name */
	uint32_t id;
	char *ret_name;
};

static int answer(struct question *q, uint32_t id, const char *name)
{
	q->id = id;
	if (q->ret_name)
		snprintf(q->ret_name, NAME_SERVICE_BYTES, "%s", name);
	return 0;
}

static int ask_for_user(struct question *q, char *room, size_t size)
{
	struct passwd entry, *found = NULL;
	int error = q->name ? getpwnam_r(q->name, &entry, room, size, &found)
			    : getpwuid_r(q->id, &entry, room, size, &found);

	return found ? answer(q, found->pw_uid, found->pw_name) : error ? -error : -ENOENT;
}

static int ask_for_group(struct question *q, char *room, size_t size)
{
	struct group entry, *found = NULL;
	int error = q->name ? getgrnam_r(q->name, &entry, room, size, &found)
			    : getgrgid_r(q->id, &entry, room, size, &found);

	return found ? answer(q, found->gr_gid, found->gr_name) : error ? -error : -ENOENT;
}

/* Asks with more room until the entry fits. */
static int look_up(struct question *q, int (*ask)(struct question *q, char *room, size_t size))
{
	int rc = -ERANGE;

	for (size_t size = ENTRY_BYTES_FIRST; rc == -ERANGE && size <= ENTRY_BYTES_MAX; size *= 4) {
		char *room = malloc(size);

		rc = room ? ask(q, room, size) : -ENOMEM;
		free(room);
	}
	return rc;
}

static const char *without_prefix(const char *name)
{
	return strncmp(name, NAME_SERVICE_NAME, strlen(NAME_SERVICE_NAME)) ? name : name + strlen(NAME_SERVICE_NAME);
}

uint32_t name_service_uid(const char *user)
{
	struct question q = { .name = without_prefix(user) };

	return look_up(&q, ask_for_user) ? NAME_SERVICE_NO_ID : q.id;
}

uint32_t name_service_gid(const char *group)
{
	struct question q = { .name = without_prefix(group) };

	return look_up(&q, ask_for_group) ? NAME_SERVICE_NO_ID : q.id;
}

int name_service_name(uint32_t id, bool is_group, char ret[NAME_SERVICE_BYTES])
{
	return look_up(&(struct question){ .id = id, .ret_name = ret }, is_group ? ask_for_group : ask_for_user);
}
