/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/job/voter_failure.h"

#include "lib/base/small_file.h"
#include "lib/job/advice.h"
#include "lib/job/job_names.h"

#define PATH_BYTES (JOB_SOCKET_BYTES + sizeof(VOTER_FAILURE_FILE))

static int pinned = -1; /* the directory that voter_failure_pin() has opened */

static const char *path_beside(const char *socket, const char *name, char ret[PATH_BYTES])
{
	snprintf(ret, PATH_BYTES, "%.*s/%s", (int)(strrchr(socket, '/') - socket), socket, name);
	return ret;
}

void voter_failure_write(const char *socket, const char *reason)
{
	char path[PATH_BYTES], padded[VOTER_FAILURE_BYTES] = "";
	int fd = open(path_beside(socket, VOTER_FAILURE_FILE, path), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

	if (fd < 0)
		return;
	snprintf(padded, sizeof(padded), "%s", reason);
	(void)!write(fd, padded, sizeof(padded));
	close(fd);
}

void voter_failure_pin(const char *socket)
{
	char path[PATH_BYTES];

	if (pinned >= 0)
		close(pinned);
	pinned = job_socket_random(socket) ? open(path_beside(socket, "", path), O_PATH | O_CLOEXEC) : -1;
}

bool voter_failure_read(const char *socket, char ret[VOTER_FAILURE_BYTES])
{
	char path[PATH_BYTES];

	if (!job_socket_random(socket))
		return false;
	int fd = pinned >= 0 ? openat(pinned, VOTER_FAILURE_FILE, O_RDONLY | O_CLOEXEC | O_NONBLOCK)
			     : small_file_open(path_beside(socket, VOTER_FAILURE_FILE, path));

	return small_file_consume(fd, ret, VOTER_FAILURE_BYTES) > 0 && *ret;
}

bool voter_failure_lasts(const char *socket, char ret[VOTER_FAILURE_BYTES])
{
	return voter_failure_read(socket, ret) && !strstr(ret, ADVICE_FREE_SPACE);
}
