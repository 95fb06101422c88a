/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/common/witness_socket.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <unistd.h>

/* The answers lie between 536, below which some sites drop a SYN, and 1024, at which a prober with tcp_mtu_probing
 * begins. They fit every path of IPv6, so no router lowers them. */
#define FIRST_ANSWER 560
#define ANSWER_PAIRS 220
#define NO_ANSWER 1200

#define TIMESTAMP_BYTES 12 /* The kernel subtracts this option from a connection's segment size. */
#define WINDOW_BYTES 32768 /* A prober would round its segment size down to half of a small window. */
#define PROBE_TTL 255
#define LEAST_TTL 200 /* Other programs begin with 64 or 128. */
#define DEFER_S 3600  /* so long a voter may be suspended in the middle of a probe */

/* Returns the TCP segment size that stands for a state. The nonce selects a pair of sizes: the first means INSIDE, and
 * the second ENTERING. */
static int answer_of(uint64_t nonce, enum witness_state state)
{
	if (state == WITNESS_OUTSIDE)
		return NO_ANSWER;
	return FIRST_ANSWER + 2 * (int)(nonce % ANSWER_PAIRS) + (state == WITNESS_ENTERING);
}

static bool set_option(int fd, int level, int option, int value)
{
	return setsockopt(fd, level, option, &value, sizeof(value)) == 0;
}

static int close_after_error(int fd)
{
	int rc = -errno;

	close(fd);
	return rc;
}

/* ---- the witness ---- */

static bool admit_only_probes(int fd, sa_family_t family)
{
	if (family == AF_INET6 && !set_option(fd, IPPROTO_IPV6, IPV6_MINHOPCOUNT, LEAST_TTL))
		return false;
	return set_option(fd, IPPROTO_IP, IP_MINTTL, LEAST_TTL) &&
	       set_option(fd, IPPROTO_TCP, TCP_DEFER_ACCEPT, DEFER_S);
}

int witness_socket_open(const struct sockaddr *at, socklen_t len)
{
	int fd = socket(at->sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0);

	if (fd < 0)
		return -errno;
	if (at->sa_family == AF_INET6 && !set_option(fd, IPPROTO_IPV6, IPV6_V6ONLY, 0))
		return close_after_error(fd);
	if (!set_option(fd, SOL_SOCKET, SO_REUSEADDR, 1) || !set_option(fd, SOL_SOCKET, SO_RCVBUF, WINDOW_BYTES))
		return close_after_error(fd);
	if (!admit_only_probes(fd, at->sa_family) || bind(fd, at, len) || listen(fd, SOMAXCONN))
		return close_after_error(fd);
	return fd;
}

int witness_socket_show(int fd, uint64_t nonce, enum witness_state state)
{
	return set_option(fd, IPPROTO_TCP, TCP_MAXSEG, answer_of(nonce, state)) ? 0 : -errno;
}

/* ---- a probe ---- */

static bool raise_ttl(int fd, sa_family_t family)
{
	if (family == AF_INET6)
		return set_option(fd, IPPROTO_IPV6, IPV6_UNICAST_HOPS, PROBE_TTL);
	return set_option(fd, IPPROTO_IP, IP_TTL, PROBE_TTL);
}

/* Closing the socket sends a reset, which ends the handshake at the witness and leaves nothing in TIME_WAIT. */
int witness_socket_probe(const struct sockaddr *to, socklen_t len)
{
	int fd = socket(to->sa_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	struct linger resets = { .l_onoff = 1 };

	if (fd < 0)
		return -errno;
	if (setsockopt(fd, SOL_SOCKET, SO_LINGER, &resets, sizeof(resets)) || !raise_ttl(fd, to->sa_family))
		return close_after_error(fd);
	if (connect(fd, to, len) && errno != EINPROGRESS)
		return close_after_error(fd);
	return fd;
}

enum witness_state witness_socket_answer(int fd, uint64_t nonce)
{
	struct tcp_info info;

	if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &(socklen_t){ sizeof(info) }) ||
	    info.tcpi_state != TCP_ESTABLISHED)
		return WITNESS_OUTSIDE;
	int size = (int)info.tcpi_snd_mss;

	if (info.tcpi_options & TCPI_OPT_TIMESTAMPS)
		size += TIMESTAMP_BYTES;
	if (size == answer_of(nonce, WITNESS_INSIDE))
		return WITNESS_INSIDE;
	if (size == answer_of(nonce, WITNESS_ENTERING))
		return WITNESS_ENTERING;
	return WITNESS_OUTSIDE;
}
