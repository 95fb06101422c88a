/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the disposal of descriptors that clients send. A plain close(2) of these sockets would block for an hour. */
#include "tools/paxshmd/common/unwanted_fds.h"

#include <errno.h>
#include <signal.h>

#include "tests/tools/paxshmd/lingering_socket.h"

static int program, agent;

static void connect_pair(void)
{
	int pair[2];

	cr_assert_eq(socketpair(AF_UNIX, SOCK_SEQPACKET, 0, pair), 0);
	program = pair[0];
	agent = pair[1];
}

TestSuite(unwanted_fds, .init = connect_pair, .timeout = 30);

Test(unwanted_fds, a_message_with_one_is_refused_and_the_next_is_read)
{
	char bytes[8];

	send_lingering_socket(program, 1);
	cr_assert_eq(send(program, "next", 4, 0), 4);
	cr_assert_eq(unwanted_fds_recv(agent, bytes, sizeof(bytes)), -EBADMSG);
	cr_assert_eq(unwanted_fds_recv(agent, bytes, sizeof(bytes)), 4);
	cr_assert_eq(unwanted_fds_recv(agent, bytes, sizeof(bytes)), -EAGAIN);
}

Test(unwanted_fds, empty_messages_do_not_hide_one)
{
	cr_assert_eq(send(program, "", 0, 0), 0);
	send_lingering_socket(program, 0);
	cr_assert_eq(send(program, "", 0, 0), 0);
	send_lingering_socket(program, 1);
	unwanted_fds_drain(agent);
	cr_assert(send(program, "x", 1, MSG_NOSIGNAL) < 0 && errno == EPIPE, "no further one can arrive");
	cr_assert_eq(close(agent), 0);
}

Test(unwanted_fds, a_reset_does_not_hide_one)
{
	send_lingering_socket(program, 1);
	cr_assert_eq(send(agent, "unread", 6, 0), 6);
	close(program);
	unwanted_fds_drain(agent);
	cr_assert_eq(close(agent), 0);
}

Test(unwanted_fds, the_program_can_still_read_its_answer)
{
	char bytes[8];

	cr_assert_eq(send(program, "unread", 6, 0), 6);
	cr_assert_eq(send(agent, "no", 2, 0), 2);
	unwanted_fds_drain(agent);
	close(agent);
	cr_assert_eq(recv(program, bytes, sizeof(bytes), 0), 2);
}

Test(unwanted_fds, an_alarm_that_is_blocked_and_ignored_stays_so)
{
	sigset_t mask;

	sigemptyset(&mask);
	sigaddset(&mask, SIGALRM);
	sigprocmask(SIG_BLOCK, &mask, NULL);
	signal(SIGALRM, SIG_IGN);
	send_lingering_socket(program, 1);
	unwanted_fds_drain(agent);
	sigprocmask(SIG_BLOCK, NULL, &mask);
	cr_assert(sigismember(&mask, SIGALRM));
	cr_assert_eq(signal(SIGALRM, SIG_DFL), SIG_IGN);
}
