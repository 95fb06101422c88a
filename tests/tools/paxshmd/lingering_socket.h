/* SPDX-License-Identifier: Apache-2.0 */
/* Creates a socket whose last close(2) blocks for an hour, to test that the agent does not wait for it. */
#ifndef PAXSHM_TESTS_TOOLS_PAXSHMD_LINGERING_SOCKET_H
#define PAXSHM_TESTS_TOOLS_PAXSHMD_LINGERING_SOCKET_H

#include <criterion/criterion.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include "shm/sys.h"

/* Returns a TCP socket with SO_LINGER and data that its peer never reads. The peer is never closed. */
static inline int lingering_socket(void)
{
	static const char data[4096];
	const struct linger hour = { .l_onoff = 1, .l_linger = 3600 };
	struct sockaddr_in address = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	socklen_t len = sizeof(address);
	int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

	cr_assert(listener >= 0 && fd >= 0);
	cr_assert_eq(setsockopt(listener, SOL_SOCKET, SO_RCVBUF, &(int){ sizeof(data) }, sizeof(int)), 0);
	cr_assert_eq(setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &(int){ 16 * sizeof(data) }, sizeof(int)), 0);
	cr_assert_eq(setsockopt(fd, SOL_SOCKET, SO_LINGER, &hour, sizeof(hour)), 0);
	cr_assert_eq(bind(listener, (struct sockaddr *)&address, len), 0);
	cr_assert_eq(listen(listener, 1), 0);
	cr_assert_eq(getsockname(listener, (struct sockaddr *)&address, &len), 0);
	cr_assert_eq(connect(fd, (struct sockaddr *)&address, len), 0);
	while (send(fd, data, sizeof(data), MSG_DONTWAIT) > 0)
		;
	return fd;
}

/* Passes a lingering socket in a message of `len` bytes, and closes it. The receiver must not read meanwhile. */
static inline void send_lingering_socket(int connection, size_t len)
{
	int fd = lingering_socket();

	cr_assert_eq(sys_send_fds(connection, "x", len, &fd, 1, 0), 0);
	close(fd);
}

#endif
