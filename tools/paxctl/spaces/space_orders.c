/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxctl/spaces/space_orders.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/convention/socket_places.h"

#define REPEAT_MS 50
#define SILENCE_MS 10000u /* as long as the library waits for an agent */

static int connect_to(const char *path)
{
	const struct timeval limit = { .tv_sec = SILENCE_MS / 1000 };
	struct sockaddr_un address = { .sun_family = AF_UNIX };
	int fd = strlen(path) < sizeof(address.sun_path) ? socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0) : -1;

	if (fd < 0)
		return -1;
	memcpy(address.sun_path, path, strlen(path));
	setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit));
	setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit));
	if (connect(fd, (struct sockaddr *)&address, sizeof(address)) == 0)
		return fd;
	close(fd);
	return -1;
}

/* Connects to the site's agent. It searches as the library does, but skips the agents of a job, which have no
 * spaces. */
static int connect_site(const struct common *common)
{
	const char *named = common->socket && *common->socket ? common->socket : getenv("PAXSHM_SOCKET");
	char places[SOCKET_PLACES][SOCKET_PLACE_BYTES];
	int fd = -1;

	if (named && *named)
		return connect_to(named);
	for (unsigned i = 0, n = socket_places(places); i < n && fd < 0; i++)
		fd = connect_to(places[i]);
	return fd;
}

/* Returns the length of the reply; 0: none came, as during a reload; -1: there is no agent. */
static ssize_t exchange(const struct common *common, const struct space_order *order, struct space_order_reply *ret)
{
	int fd = connect_site(common);
	ssize_t len = 0;

	if (fd < 0)
		return -1;
	if (send(fd, order, sizeof(*order), MSG_NOSIGNAL) > 0)
		len = recv(fd, ret, sizeof(*ret), 0);
	close(fd);
	return MAX(len, 0);
}

static int give_up(struct space_order_reply *ret, const char *reason)
{
	snprintf(ret->reason, sizeof(ret->reason), "%s", reason);
	return EXIT_NO_AGENT;
}

static int status_of(uint32_t result)
{
	switch (result) {
	case ORDER_DONE: return 0;
	case ORDER_NO_SPACE: return EXIT_NO_VALUE;
	case ORDER_NO_MAJORITY: return EXIT_NO_QUORUM;
	case ORDER_UNSUPPORTED: return EXIT_NO_AGENT;
	default: return EXIT_OS;
	}
}

int space_order_give(const struct common *common, struct space_order order, struct space_order_reply *ret,
		     unsigned *ret_n)
{
	const size_t head = offsetof(struct space_order_reply, entries);
	uint64_t until_ns = paxshm_deadline_ms(SILENCE_MS);
	ssize_t len;

	order.magic = SPACE_ORDER_MAGIC;
	for (;; poll(NULL, 0, REPEAT_MS)) {
		len = exchange(common, &order, ret);
		if (len < 0 || (!len && paxshm_deadline_ms(0) > until_ns))
			return give_up(ret, "the site's agent on this host does not answer (see the log of paxshmd)");
		if (!len)
			continue;
		if ((size_t)len < head || ret->magic != SPACE_ORDER_MAGIC)
			return give_up(ret,
				       "this host's paxshmd is of another release: install the same release as paxctl");
		if (ret->result != ORDER_REPEAT)
			break;
		order.since_ns = ret->since_ns;
		until_ns = paxshm_deadline_ms(SILENCE_MS);
	}
	ret->reason[sizeof(ret->reason) - 1] = '\0';
	*ret_n = (unsigned)(((size_t)len - head) / sizeof(ret->entries[0]));
	for (unsigned i = 0; i < *ret_n; i++)
		ret->entries[i].name[SPACE_ORDER_NAME - 1] = '\0';
	return status_of(ret->result);
}
