/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tests/cluster/rigs/stranger.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "shm/gate/arena.h"
#include "shm/session/ring.h"
#include "shm/sys.h"
#include "tests/cluster/rigs/rig.h"

/* ---- at the UNIX socket ---- */

int stranger_connect(unsigned n)
{
	int fd = raw_connect(rig->host[n].socket);

	cr_assert(fd >= 0);
	return fd;
}

bool stranger_greet(int fd, const void *bytes, size_t len, struct welcome *ret)
{
	struct pollfd p = { .fd = fd, .events = POLLIN };
	int fds[4];
	unsigned n = 0;

	if (send(fd, bytes, len, MSG_NOSIGNAL) < 0)
		return false;
	cr_assert_eq(poll(&p, 1, RIG_TIMEOUT_MS), 1, "the agent does not answer");
	ssize_t got = sys_recv_fds(fd, ret, sizeof(*ret), fds, 4, &n, 0);
	while (n)
		close(fds[--n]);
	return got == sizeof(*ret);
}

void stranger_expect_end(int fd)
{
	struct pollfd p = { .fd = fd, .events = POLLIN };
	char bytes[512];
	ssize_t n;

	do {
		cr_assert_eq(poll(&p, 1, RIG_TIMEOUT_MS), 1, "the connection stays open");
		n = recv(fd, bytes, sizeof(bytes), 0);
	} while (n > 0);
	cr_assert(n == 0 || errno == ECONNRESET);
}

/* ---- at the TCP port ---- */

int stranger_dial(unsigned n)
{
	struct sockaddr_in address = {
		.sin_family = AF_INET,
		.sin_port = htons(rig->host[n].port),
		.sin_addr.s_addr = htonl(INADDR_LOOPBACK),
	};
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0), on = 1;

	cr_assert(fd >= 0);
	setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
	cr_assert_eq(connect(fd, (struct sockaddr *)&address, sizeof(address)), 0);
	return fd;
}

void stranger_send(int fd, const void *bytes, size_t len)
{
	/* A failed send is no error: the agent may close the connection at any point. */
	while (len) {
		ssize_t n = send(fd, bytes, len, MSG_NOSIGNAL);

		if (n < 0)
			break;
		bytes = (const char *)bytes + n;
		len -= (size_t)n;
	}
}

void stranger_send_hello(int fd, const struct wire_hello *hello)
{
	unsigned char frame[WIRE_HELLO_SIZE];

	cr_assert_eq(wire_put_hello(frame, sizeof(frame), hello), WIRE_HELLO_SIZE);
	stranger_send(fd, frame, sizeof(frame));
}

size_t stranger_receive(int fd, void *frame, size_t cap)
{
	struct pollfd p = { .fd = fd, .events = POLLIN };
	size_t len = 0;

	for (;;) {
		int whole = wire_frame_length(frame, len);

		cr_assert(whole >= 0 && (size_t)whole <= cap);
		if (whole && len == (size_t)whole)
			return len;
		size_t want = whole ? (size_t)whole : WIRE_HEADER;

		cr_assert_eq(poll(&p, 1, RIG_TIMEOUT_MS), 1, "it says nothing");
		ssize_t n = recv(fd, (char *)frame + len, want - len, 0);
		if (n <= 0)
			return 0;
		len += (size_t)n;
	}
}

struct wire_hello stranger_get_hello(unsigned n)
{
	struct wire_hello ours = { .cluster_id = 1, .from = 1, .to = (uint16_t)n }, theirs;
	unsigned char frame[256];
	int fd = stranger_dial(n);
	size_t len;

	stranger_send_hello(fd, &ours);
	len = stranger_receive(fd, frame, sizeof(frame));
	cr_assert_gt(len, 0);
	cr_assert_eq(wire_get_hello(frame, len, &theirs), 0);
	cr_assert_eq(theirs.from, n);
	cr_assert_eq(theirs.to, 0, "a refusal");
	close(fd);
	return theirs;
}
