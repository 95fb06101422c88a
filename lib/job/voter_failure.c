/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/job/voter_failure.h"

#include "lib/base/small_file.h"
#include "lib/job/job_names.h"

#define PATH_BYTES (JOB_SOCKET_BYTES + sizeof(VOTER_FAILURE_FILE))

static const char *path_beside(const char *socket, char ret[PATH_BYTES])
{
	snprintf(ret, PATH_BYTES, "%.*s/" VOTER_FAILURE_FILE, (int)(strrchr(socket, '/') - socket), socket);
	return ret;
}

void voter_failure_write(const char *socket, const char *reason)
{
	char path[PATH_BYTES], padded[VOTER_FAILURE_BYTES] = "";
	int fd = open(path_beside(socket, path), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

	if (fd < 0)
		return;
	snprintf(padded, sizeof(padded), "%s", reason);
	(void)!write(fd, padded, sizeof(padded));
	close(fd);
}

bool voter_failure_read(const char *socket, char ret[VOTER_FAILURE_BYTES])
{
	char path[PATH_BYTES];

	return job_socket_random(socket) && small_file_read(path_beside(socket, path), ret, VOTER_FAILURE_BYTES) > 0 &&
	       *ret;
}
