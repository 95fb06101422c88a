/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/file/marker.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "lib/file/path.h"

int marker_resolve(const char *path, char ret[PATH_MAX])
{
	const char *name = basename(path);

	if (*path && (!*name || strcmp(name, ".") == 0 || strcmp(name, "..") == 0))
		return -EISDIR;
	return path_resolve_now(path, ret);
}

static int look(const char *path)
{
	struct stat attributes;

	if (stat(path, &attributes) < 0)
		return errno == ENOENT ? 0 : -errno;
	return S_ISDIR(attributes.st_mode) ? -EISDIR : 1;
}

int marker_exists(const char *path)
{
	char resolved[PATH_MAX];
	int rc = path_resolve_now(path, resolved);

	return rc < 0 ? rc : look(resolved);
}

/* Asks about the nearest directory that exists. access() and not AT_EACCESS, which glibc before 2.33 may answer from
 * the mode bits alone. */
static int check_directory(const char *path)
{
	char directory[PATH_MAX];

	snprintf(directory, sizeof(directory), "%s", path);
	for (char *slash; (slash = strrchr(directory, '/'));) {
		*slash = '\0';
		if (access(*directory ? directory : "/", W_OK | X_OK) == 0)
			return 0;
		if (errno != ENOENT)
			return -errno;
	}
	return -ENOENT;
}

int marker_needed(const char *path, bool again)
{
	int rc = again ? marker_exists(path) : look(path);

	if (rc == 0 && (rc = check_directory(path)) == 0)
		return 1;
	return rc < 0 ? rc : 0;
}

static int create_file(const char *path)
{
	int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666);

	if (fd < 0)
		return errno == EEXIST ? MARKER_EXISTED : -errno;
	close(fd);
	return 0;
}

static int create_directories(const char *path)
{
	char directory[PATH_MAX];

	for (const char *slash = path; (slash = strchr(slash + 1, '/'));) {
		snprintf(directory, sizeof(directory), "%.*s", (int)(slash - path), path);
		if (access(directory, F_OK) < 0 && mkdir(directory, 0777) < 0 && errno != EEXIST)
			return -errno;
	}
	return 0;
}

int marker_create(const char *path)
{
	/* Another host may have made a directory while the work ran. */
	int rc = marker_exists(path);

	if (rc == 0)
		rc = create_directories(path);
	if (rc == 0)
		rc = create_file(path);
	return rc > 0 ? MARKER_EXISTED : rc;
}
