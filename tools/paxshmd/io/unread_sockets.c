/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/io/unread_sockets.h"

#include <fcntl.h>
#include <linux/sockios.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "shm/layout.h"
#include "tools/paxshmd/common/unwanted_fds.h"

static struct {
	bool counts;
	unsigned n;
	int fd[UNREAD_SOCKETS_MAX + SESSIONS_MAX]; /* sessions that are open when the limit is reached may add theirs */
} unread;

/* Returns whether the peer has not yet read all that the agent has sent. It turns false when the peer closes its end,
 * because the kernel then drops the messages. */
bool unread_sockets_has_unread(int socket)
{
	int bytes;

	return socket >= 0 && !ioctl(socket, SIOCOUTQ, &bytes) && bytes > 0;
}

void unread_sockets_begin(void)
{
	unread.counts = true;
}

void unread_sockets_end(int socket)
{
	int copy;

	unwanted_fds_drain(socket);
	if (!unread.counts || unread.n == ARRAY_LEN(unread.fd) || !unread_sockets_has_unread(socket))
		return;
	copy = fcntl(socket, F_DUPFD_CLOEXEC, 0);
	if (copy < 0)
		return;
	shutdown(copy, SHUT_RDWR); /* the program sees the end, as if it were closed */
	unread.fd[unread.n++] = copy;
}

bool unread_sockets_are_too_many(void)
{
	if (unread.n < UNREAD_SOCKETS_MAX)
		return false;
	for (unsigned i = unread.n; i--;) {
		if (unread_sockets_has_unread(unread.fd[i]))
			continue;
		close(unread.fd[i]);
		unread.fd[i] = unread.fd[--unread.n];
	}
	return unread.n >= UNREAD_SOCKETS_MAX;
}
