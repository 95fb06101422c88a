/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/spaces/disk/space_size.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "lib/base/number.h"
#include "lib/base/small_file.h"
#include "shm/table/table.h"
#include "tools/paxshmd/common/files.h"
#include "tools/paxshmd/disk/era_file.h"

#define START "version=1\nlocks="

/* Hosts may share the directory, so each has its own file. */
static int path_of(const struct config *c, char ret[PATH_MAX])
{
	char name[NAME_MAX];

	era_file_name(c, "size", name);
	return snprintf(ret, PATH_MAX, "%s/%s", c->state, name) < PATH_MAX ? 0 : -ENAMETOOLONG;
}

uint32_t space_size_read(const struct config *c)
{
	char path[PATH_MAX], text[64];
	uint64_t locks;

	if (path_of(c, path) || small_file_read(path, text, sizeof(text)) < 0 ||
	    strncmp(text, START, strlen(START)) != 0)
		return 0;
	const char *end = number_scan(number_unpadded(text + strlen(START)), &locks);

	return end && *end == '\n' && locks <= TABLE_ROWS_MAX ? (uint32_t)locks : 0;
}

static int replace(const struct config *c, char path[PATH_MAX])
{
	char text[64];
	int len = snprintf(text, sizeof(text), START "%u\n", c->locks), rc = path_of(c, path);

	return rc ? rc : files_replace(path, text, (size_t)len);
}

int space_size_write(const struct config *c, char *why)
{
	char path[PATH_MAX];
	int rc;

	if (space_size_read(c) == c->locks)
		return 0;
	rc = files_make_directory(c->state, 0755, why);
	if (!rc && (rc = replace(c, path)))
		because(why, rc, "%s: cannot write this file: %s", path, strerror(-rc));
	return rc;
}
