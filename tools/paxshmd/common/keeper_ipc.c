/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxshmd/common/keeper_ipc.h"

#include <errno.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "shm/sys.h"
#include "tools/paxshmd/common/process_list.h"

#define TRIES 1000 /* a millisecond each */

int keeper_ipc_send(int socket, const struct ipc_message *message, const int *fds, unsigned n)
{
	struct ipc_message m = *message;
	int rc;

	m.version = IPC_VERSION;
	rc = process_list_note(&m, fds, n);
	if (rc)
		return rc;
	/* Descriptors in flight count against a limit (ETOOMANYREFS) until the other end has received them. */
	for (int tries = 0; tries < TRIES; tries++) {
		rc = sys_send_fds(socket, &m, sizeof(m), fds, n, MSG_NOSIGNAL);
		if (rc == -ETOOMANYREFS)
			nanosleep(&(struct timespec){ .tv_nsec = 1000000 }, NULL);
		else if (rc != -EINTR)
			break;
	}
	return rc;
}

void keeper_ipc_hang_up(int socket)
{
	if (socket >= 0)
		shutdown(socket, SHUT_WR);
}

static bool has_this_version(const struct ipc_message *m)
{
	return m->version == IPC_VERSION;
}

static bool has_this_format(const struct ipc_message *m)
{
	return m->version >> 8 == IPC_FORMAT;
}

static int receive(int socket, int flags, bool (*fits)(const struct ipc_message *), struct ipc_message *ret,
		   int fds[IPC_FDS_MAX], unsigned *ret_n)
{
	ssize_t n = sys_recv_fds(socket, ret, sizeof(*ret), fds, IPC_FDS_MAX, ret_n, flags);

	if (n <= 0)
		return (int)n;
	if (n == sizeof(*ret) && fits(ret))
		return 1;
	for (unsigned i = 0; i < *ret_n; i++)
		close(fds[i]);
	return -EPROTO;
}

int keeper_ipc_receive(int socket, bool wait, struct ipc_message *ret, int fds[IPC_FDS_MAX], unsigned *ret_n)
{
	int rc = receive(socket, wait ? 0 : MSG_DONTWAIT, has_this_version, ret, fds, ret_n);

	if (rc > 0 && ret->kind == IPC_LISTEN && *ret_n >= 2)
		process_list_begin(fds[1]);
	return rc;
}

int keeper_ipc_peek(int socket, struct ipc_message *ret, int fds[IPC_FDS_MAX], unsigned *ret_n)
{
	return receive(socket, MSG_PEEK | MSG_DONTWAIT, has_this_format, ret, fds, ret_n);
}

int keeper_ipc_skip(int socket)
{
	char byte; /* the kernel drops the rest, and closes the descriptors */

	return recv(socket, &byte, 1, MSG_DONTWAIT) == 1 ? 0 : -errno;
}
