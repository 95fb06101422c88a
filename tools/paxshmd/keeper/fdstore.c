/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxshmd/keeper/fdstore.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "lib/base/base.h"
#include "tools/paxshmd/common/files.h"
#include "tools/paxshmd/common/log.h"
#include "tools/paxshmd/keeper/systemd.h"

#define NAME_IN "paxshm-in"
#define NAME_OUT "paxshm-out"
#define ROOM (64 << 20) /* for messages of some 800 bytes each */

/* ---- systemd ---- */

/* Whether systemd will keep two descriptors across a restart (FileDescriptorStoreMax=). Since version 254 it says so in
 * $FDSTORE; for older versions the unit sets that variable itself. */
static bool is_offered(void)
{
	const char *most = getenv("FDSTORE");

	return getenv("NOTIFY_SOCKET") && most && atoi(most) >= 2;
}

/* Takes the two ends of the fdstore from the descriptors that systemd has passed, and closes all others. */
static void find_passed(struct fdstore *s)
{
	char **names = NULL;
	int n = systemd_take_fds(&names);

	for (int i = 0; i < n; i++) {
		int fd = SYSTEMD_FIRST_FD + i;
		int *place = !strcmp(names[i], NAME_IN) ? &s->in : !strcmp(names[i], NAME_OUT) ? &s->out : &fd;

		if (place != &fd && *place < 0)
			*place = fd;
		else
			close(fd);
		free(names[i]);
	}
	if (n > 0)
		free(names);
}

static void make_room(int fd)
{
	int most = ROOM;

	/* SO_SNDBUFFORCE needs CAP_NET_ADMIN. Without it, SO_SNDBUF gives as much as net.core.wmem_max allows. */
	if (setsockopt(fd, SOL_SOCKET, SO_SNDBUFFORCE, &most, sizeof(most)))
		setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &most, sizeof(most));
}

void fdstore_create(struct fdstore *s)
{
	int pair[2];

	*s = FDSTORE_NONE;
	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, pair))
		return;
	s->in = pair[0];
	s->out = pair[1];
	make_room(s->in);
}

void fdstore_open(struct fdstore *s)
{
	*s = FDSTORE_NONE;
	find_passed(s);
	if (s->in >= 0 && s->out >= 0)
		return;
	fdstore_close(s);
	if (is_offered())
		fdstore_create(s);
	if (fdstore_is_open(s) && (systemd_store_fd(NAME_IN, s->in) <= 0 || systemd_store_fd(NAME_OUT, s->out) <= 0))
		fdstore_close(s);
}

void fdstore_close(struct fdstore *s)
{
	fd_close(&s->in);
	fd_close(&s->out);
	s->used = 0;
	s->deferred = false;
}

/* ---- messages ---- */

void fdstore_added(struct fdstore *s, int added)
{
	if (added >= 0) {
		s->used += (unsigned)added;
		return;
	}
	log_line(LOG_WARNING,
		 "event=store.failed error=%s text=\"the next restart of this service will end the sessions and locks "
		 "of this host\"",
		 log_quote(strerror(-added)));
	fdstore_clear(s);
	systemd_notify("FDSTOREREMOVE=1\nFDNAME=" NAME_IN);
	systemd_notify("FDSTOREREMOVE=1\nFDNAME=" NAME_OUT);
	fdstore_close(s);
}

void fdstore_add(struct fdstore *s, const struct ipc_message *m, const int *fds, unsigned n)
{
	int rc;

	if (!fdstore_is_open(s) || s->deferred)
		return;
	s->fds += n;
	rc = keeper_ipc_send(s->in, m, fds, n);
	fdstore_added(s, rc ? rc : 1);
}

int fdstore_forward(struct fdstore *s, int socket, struct ipc_message *ret, int fds[IPC_FDS_MAX], unsigned *ret_n)
{
	int rc;

	if (!fdstore_is_open(s) || s->deferred)
		return keeper_ipc_receive(socket, false, ret, fds, ret_n);
	rc = keeper_ipc_peek(socket, ret, fds, ret_n);
	if (rc <= 0)
		return rc;
	if (keeper_ipc_is_lasting(ret))
		fdstore_add(s, ret, fds, *ret_n);
	keeper_ipc_skip(socket);
	return rc;
}

static void peek_from(struct fdstore *s, int offset)
{
	setsockopt(s->out, SOL_SOCKET, SO_PEEK_OFF, &offset, sizeof(offset));
}

void fdstore_rewind(struct fdstore *s)
{
	s->used = 0;
	peek_from(s, 0);
}

int fdstore_read(struct fdstore *s, struct ipc_message *ret, int fds[IPC_FDS_MAX], unsigned *ret_n)
{
	int rc = keeper_ipc_peek(s->out, ret, fds, ret_n);

	s->used += rc > 0;
	if (rc > 0)
		return rc;
	peek_from(s, -1);
	return rc == -EAGAIN ? 0 : rc;
}

void fdstore_remove(struct fdstore *s, unsigned n)
{
	while (n-- && !keeper_ipc_skip(s->out))
		s->used--;
}

void fdstore_clear(struct fdstore *s)
{
	fdstore_remove(s, UINT_MAX);
	s->used = s->fds = 0;
	s->deferred = false;
}

void store_defer(struct fdstore *s)
{
	fdstore_clear(s);
	fdstore_add(s, &(struct ipc_message){ .kind = IPC_DEFERRED }, NULL, 0);
	s->deferred = fdstore_is_open(s);
}
