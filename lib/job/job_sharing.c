/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/job/job_sharing.h"

#include <stddef.h>
#include <string.h>
#include <unistd.h>

socklen_t job_sharing_address(const char *name, struct sockaddr_un *ret)
{
	size_t len = strnlen(name, JOB_SHARING_NAME_BYTES);

	*ret = (struct sockaddr_un){ .sun_family = AF_UNIX };
	memcpy(ret->sun_path + 1, name, len);
	return (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + len);
}

bool job_sharing_is_own(int connection)
{
	struct ucred peer;
	socklen_t len = sizeof(peer);

	return getsockopt(connection, SOL_SOCKET, SO_PEERCRED, &peer, &len) == 0 && peer.uid == geteuid();
}
