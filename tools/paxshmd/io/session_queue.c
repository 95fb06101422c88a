/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/io/session_queue.h"

#include <errno.h>
#include <sys/socket.h>
#include <unistd.h>

#include "tools/paxshmd/io/unread_sockets.h"

struct connections { /* the oldest first */
	unsigned n, max;
	int fds[SESSION_QUEUE_MAX];
};

static struct connections waiting = { .max = SESSION_QUEUE_MAX }, readers = { .max = SESSION_READERS_MAX };

bool session_queue_is_open(int socket)
{
	char byte;

	return recv(socket, &byte, 1, MSG_DONTWAIT | MSG_PEEK) < 0 && (errno == EAGAIN || errno == EINTR);
}

static void drop_closed(struct connections *c)
{
	unsigned kept = 0;

	for (unsigned i = 0; i < c->n; i++) {
		if (session_queue_is_open(c->fds[i])) {
			c->fds[kept++] = c->fds[i];
		} else {
			unread_sockets_end(c->fds[i]);
			close(c->fds[i]);
		}
	}
	c->n = kept;
}

bool session_queue_add(int socket, bool is_reader)
{
	struct connections *c = is_reader ? &readers : &waiting;

	if (c->n == c->max)
		drop_closed(c);
	if (c->n == c->max)
		return false;
	c->fds[c->n++] = socket;
	return true;
}

unsigned session_queue_length(void)
{
	return waiting.n;
}

int session_queue_next(void)
{
	while (waiting.n) {
		int socket = waiting.fds[0];

		waiting.n--;
		for (unsigned i = 0; i < waiting.n; i++)
			waiting.fds[i] = waiting.fds[i + 1];
		if (session_queue_is_open(socket))
			return socket;
		unread_sockets_end(socket);
		close(socket);
	}
	return -1;
}
