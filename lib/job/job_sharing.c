/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/job/job_sharing.h"

#include <errno.h>
#include <stddef.h>
#include <stdio.h>
#include <unistd.h>

#include "lib/base/base.h"

socklen_t job_sharing_address(const char *name, const char *suffix, struct sockaddr_un *ret)
{
	*ret = (struct sockaddr_un){ .sun_family = AF_UNIX };
	int len = snprintf(ret->sun_path + 1, sizeof(ret->sun_path) - 1, "%.*s%s", (int)JOB_SHARING_NAME_BYTES, name,
			   suffix);

	return (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)len);
}

const char *job_sharing_name_of_agent(const char *socket, char ret[JOB_SHARING_NAME_BYTES])
{
	snprintf(ret, JOB_SHARING_NAME_BYTES, "paxshm-agent-%llx",
		 (unsigned long long)hash_bytes(0, socket, strlen(socket)));
	return ret;
}

int job_sharing_take(const char *name, const char *suffix)
{
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	struct sockaddr_un address;
	socklen_t len = job_sharing_address(name, suffix, &address);
	int rc = fd < 0 || bind(fd, (struct sockaddr *)&address, len) ? -errno : fd;

	if (rc < 0 && fd >= 0)
		close(fd);
	return rc;
}

bool job_sharing_is_taken(const char *name, const char *suffix)
{
	int fd = job_sharing_take(name, suffix);

	if (fd >= 0)
		close(fd);
	return fd == -EADDRINUSE;
}

bool job_sharing_is_own(int connection)
{
	struct ucred peer;
	socklen_t len = sizeof(peer);

	return getsockopt(connection, SOL_SOCKET, SO_PEERCRED, &peer, &len) == 0 && peer.uid == geteuid();
}

int job_sharing_connect(const char *name, const char *suffix)
{
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0), rc = fd;
	struct sockaddr_un address;
	socklen_t len = job_sharing_address(name, suffix, &address);

	if (fd < 0)
		return -errno;
	if (connect(fd, (struct sockaddr *)&address, len))
		rc = -ECONNREFUSED;
	else if (!job_sharing_is_own(fd))
		rc = -EADDRINUSE;
	if (rc < 0)
		close(fd);
	return rc;
}
