/* SPDX-License-Identifier: Apache-2.0 */
/* Tests what a client can send on its session's socket: wake-ups, processes to adopt, and invalid messages. */
#define _GNU_SOURCE
#include "tools/paxshmd/io/session_events.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include "shm/sys.h"

static int ends[2]; /* a socket pair: the agent's end, the client's end */

static void make_pair(void)
{
	cr_assert_eq(socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends), 0);
}

TestSuite(session_events, .init = make_pair);

static int adopted[64];
static unsigned n_adopted;

static void adopt(void *context, char kind, int fd)
{
	(void)context;
	(void)kind;
	if (n_adopted < 64)
		adopted[n_adopted++] = fd;
}

static unsigned drain(void)
{
	bool more;
	unsigned kinds = session_events_receive(ends[0], adopt, NULL, &more);

	cr_assert_not(more);
	return kinds;
}

static unsigned open_descriptors(void)
{
	unsigned n = 0;

	for (int fd = 0; fd < 256; fd++)
		n += fcntl(fd, F_GETFD) >= 0;
	return n;
}

Test(session_events, takes_out_all_that_rings)
{
	cr_assert_eq(drain(), 0u);
	for (int i = 0; i < 20; i++)
		cr_assert_eq(send(ends[1], "r", 1, 0), 1);
	cr_assert_eq(drain(), (unsigned)MESSAGE_RING);
	cr_assert_eq(drain(), 0u);
}

Test(session_events, hands_adopted_descriptors_on)
{
	int fd = 0;

	cr_assert_eq(send(ends[1], "r", 1, 0), 1);
	cr_assert_eq(sys_send_fds(ends[1], "a", 1, &fd, 1, 0), 0);
	cr_assert_eq(sys_send_fds(ends[1], "a", 1, &fd, 1, 0), 0);
	cr_assert_eq(drain(), (unsigned)MESSAGE_RING);
	cr_assert_eq(n_adopted, 2u);
	cr_assert_neq(fcntl(adopted[0], F_GETFD) & FD_CLOEXEC, 0);
}

Test(session_events, a_descriptor_that_finds_no_room_here_is_no_nonsense)
{
	struct rlimit before, full;
	int fd = 0;

	cr_assert_eq(sys_send_fds(ends[1], "a", 1, &fd, 1, 0), 0);
	cr_assert_eq(getrlimit(RLIMIT_NOFILE, &before), 0);
	full = (struct rlimit){ 0, before.rlim_max };
	cr_assert_eq(setrlimit(RLIMIT_NOFILE, &full), 0);
	unsigned kinds = drain();
	cr_assert_eq(setrlimit(RLIMIT_NOFILE, &before), 0);
	cr_expect_eq(kinds, 0u);
	cr_assert_eq(n_adopted, 1u);
	cr_expect_eq(adopted[0], -EMFILE);
}

Test(session_events, a_hang_up_is_seen_behind_what_came_before)
{
	cr_assert_eq(send(ends[1], "r", 1, 0), 1);
	close(ends[1]);
	cr_assert_eq(drain(), (unsigned)(MESSAGE_RING | MESSAGE_HANGUP));
}

Test(session_events, invalid_messages_are_refused_and_leak_no_descriptors)
{
	unsigned before;
	int two[2] = { 0, 0 };

	before = open_descriptors();
	cr_assert_eq(send(ends[1], "rr", 2, 0), 2);
	cr_assert_eq(drain(), (unsigned)MESSAGE_INVALID);
	cr_assert_eq(send(ends[1], "x", 1, 0), 1);
	cr_assert_eq(drain(), (unsigned)MESSAGE_INVALID);
	cr_assert_eq(send(ends[1], "a", 1, 0), 1);
	cr_assert_eq(drain(), (unsigned)MESSAGE_INVALID, "an adoption of nothing");
	cr_assert_eq(sys_send_fds(ends[1], "a", 1, two, 2, 0), 0);
	cr_assert_eq(sys_send_fds(ends[1], "a", 1, two, 2, 0), 0);
	cr_assert_eq(sys_send_fds(ends[1], "r", 1, two, 1, 0), 0);
	cr_assert_eq(drain(), (unsigned)MESSAGE_INVALID);
	cr_assert_eq(n_adopted, 0u);
	cr_assert_eq(open_descriptors(), before);
}
