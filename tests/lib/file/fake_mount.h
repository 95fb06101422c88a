/* SPDX-License-Identifier: Apache-2.0 */
/* fake_mount: a temporary directory, `top`, that a faked mount table shows as a mount point. It replaces functions of
 * the C library, so a suite that includes it is a program of its own. */
#ifndef PAXSHM_TESTS_LIB_FILE_FAKE_MOUNT_H
#define PAXSHM_TESTS_LIB_FILE_FAKE_MOUNT_H

#include <criterion/criterion.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "lib/base/clock.h"

static char top[] = "/tmp/paxshm-hidden-test.XXXXXX", mounts[1024];
static time_t seconds_ahead;
static unsigned tables_read;

/* NOLINTBEGIN(misc-definitions-in-headers) */
FILE *fopen(const char *name, const char *mode)
{
	FILE *(*real)(const char *, const char *) = dlsym(RTLD_NEXT, "fopen");

	tables_read += strstr(name, "/mountinfo") != NULL;
	return *mounts && strstr(name, "/mountinfo") ? fmemopen(mounts, strlen(mounts), "r") : real(name, mode);
}

time_t time(time_t *ret)
{
	time_t now = (time_t)(clock_ns(CLOCK_REALTIME) / NS_PER_S) + seconds_ahead;

	return ret ? *ret = now : now;
}
/* NOLINTEND(misc-definitions-in-headers) */

static inline void set_mounts(const char *table)
{
	snprintf(mounts, sizeof(mounts), "%s", table);
	seconds_ahead++; /* The last answer expires. */
}

/* `description` is the type, the source and the options. */
static inline void mount_as(const char *description)
{
	char line[sizeof(mounts)];

	snprintf(line, sizeof(line), "1 0 0:9 / %s rw - %s\n", top, description);
	set_mounts(line);
}

/* Returns whether the command has succeeded in `top`. */
static inline bool shell(const char *command)
{
	return system(command) == 0; /* NOLINT(cert-env33-c) */
}

/* Returns the path of a name below `top`. It is valid during the next three calls. */
static inline char *below_top(const char *name)
{
	static char paths[4][PATH_MAX];
	static unsigned next;
	char *path = paths[next++ % ARRAY_LEN(paths)];

	snprintf(path, PATH_MAX, "%s/%s", top, name);
	return path;
}

static inline void make_top(void)
{
	cr_assert(mkdtemp(top) && chdir(top) == 0 && shell("chmod 755 . && mkdir -m 755 a a/b"));
	mount_as("ext4 /dev/a rw");
}

static inline void remove_top(void)
{
	char command[sizeof(top) + 16];

	snprintf(command, sizeof(command), "rm -rf %s", top);
	shell(command);
}

#endif
