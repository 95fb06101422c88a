/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/io/spaces/accounts.h"

#include <errno.h>
#include <pwd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "tools/paxshmd/common/thread.h"

static int look_up(uint32_t uid)
{
	static char text[16384];
	struct passwd entry, *found = NULL;
	int error = getpwuid_r(uid, &entry, text, sizeof(text), &found);

	if (found || error == ERANGE) /* the entry is longer than `text` */
		return 0;
	return error ? -error : -ENOENT;
}

static void *run(void *context)
{
	int fd = *(const int *)context;
	struct account a;

	while (recv(fd, &a.uid, sizeof(a.uid), 0) == sizeof(a.uid)) {
		a.result = look_up(a.uid);
		send(fd, &a, sizeof(a), MSG_NOSIGNAL);
	}
	return NULL;
}

int accounts_start(void)
{
	static int pair[2];
	int rc;

	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair))
		return -errno;
	rc = thread_start(run, &pair[1]);
	if (!rc)
		return pair[0];
	close(pair[0]);
	close(pair[1]);
	return rc;
}

void accounts_ask(int fd, uint32_t uid)
{
	send(fd, &uid, sizeof(uid), MSG_DONTWAIT | MSG_NOSIGNAL);
}

bool accounts_next(int fd, struct account *ret)
{
	return recv(fd, ret, sizeof(*ret), MSG_DONTWAIT) == sizeof(*ret);
}
