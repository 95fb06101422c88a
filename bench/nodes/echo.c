/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "bench/nodes/echo.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/time.h>
#include <unistd.h>

#include "lib/job/job_options.h"

#define TIMEOUT_S 4
#define TRIES 3 /* of addresses or connections; together they must take less time than a rank may need to answer */

/* The timeouts also apply to connect() and accept(). An accepted socket inherits all these options. */
static int new_socket(int family)
{
	struct timeval timeout = { .tv_sec = TIMEOUT_S };
	int fd = socket(family, SOCK_STREAM | SOCK_CLOEXEC, 0);

	if (fd < 0)
		return -errno;
	setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){ 1 }, sizeof(int));
	setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){ 1 }, sizeof(int));
	setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof(timeout));
	setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof(timeout));
	if (family == AF_INET6)
		setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &(int){ 0 }, sizeof(int));
	return fd;
}

static int last_error(void)
{
	return errno == EINPROGRESS || errno == EAGAIN ? -ETIMEDOUT : -errno;
}

static int close_after_error(int fd)
{
	int rc = last_error();

	close(fd);
	return rc;
}

static bool listens(int fd, const struct addrinfo *at)
{
	return bind(fd, at->ai_addr, at->ai_addrlen) == 0 && listen(fd, TRIES) == 0;
}

static bool connects(int fd, const struct addrinfo *at)
{
	return connect(fd, at->ai_addr, at->ai_addrlen) == 0;
}

/* Returns a socket for the first address of the host with which `succeeds` returns true. */
static int open_socket(const char *host, unsigned port, bool (*succeeds)(int fd, const struct addrinfo *at))
{
	struct addrinfo *found;
	char service[12];
	int fd = -EHOSTUNREACH, tries = 0;

	snprintf(service, sizeof(service), "%u", port);
	if (getaddrinfo(host, service, &(struct addrinfo){ .ai_socktype = SOCK_STREAM }, &found) != 0)
		return fd;
	for (const struct addrinfo *at = found; at && fd < 0 && tries < TRIES; at = at->ai_next, tries++) {
		fd = new_socket(at->ai_family);
		if (fd >= 0 && !succeeds(fd, at))
			fd = close_after_error(fd);
	}
	freeaddrinfo(found);
	return fd;
}

int echo_listen(const char *address, unsigned *ret_port)
{
	const char *range = getenv("PAXSHM_JOB_PORTS");
	struct sockaddr_in6 own = { 0 }; /* an IPv4 address has its port in the same place */
	uint16_t first = 0, last = 0;
	int fd = -EADDRINUSE;

	if (range && *range && !job_parse_ports(range, &first, &last))
		return -EINVAL;
	for (unsigned port = first; port <= last && fd < 0; port++) {
		fd = open_socket(address ? address : "::", port, listens);
		if (fd < 0 && !address)
			fd = open_socket("0.0.0.0", port, listens);
	}
	if (fd < 0)
		return fd;
	if (getsockname(fd, (struct sockaddr *)&own, &(socklen_t){ sizeof(own) }) < 0)
		return close_after_error(fd);
	*ret_port = ntohs(own.sin6_port);
	return fd;
}

int echo_connect(const char *host, unsigned port, uint64_t run)
{
	int fd = open_socket(host, port, connects);

	return fd >= 0 && send(fd, &run, sizeof(run), MSG_NOSIGNAL) < 0 ? close_after_error(fd) : fd;
}

int echo_accept(int listener, uint64_t run)
{
	for (int i = 0; i < TRIES; i++) {
		int fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
		uint64_t theirs;

		if (fd < 0)
			return last_error();
		if (recv(fd, &theirs, sizeof(theirs), MSG_WAITALL) == sizeof(theirs) && theirs == run)
			return fd;
		close(fd);
	}
	return -EPROTO;
}

int echo_trip(int fd, bool last)
{
	uint8_t byte = last;
	ssize_t n = send(fd, &byte, 1, MSG_NOSIGNAL) < 0 ? -1 : recv(fd, &byte, 1, 0);

	return n < 0 ? last_error() : n ? 0 : -ECONNRESET;
}

void echo_serve(int fd)
{
	for (uint8_t last = 0; !last && recv(fd, &last, 1, 0) == 1;)
		send(fd, &last, 1, MSG_NOSIGNAL);
}
