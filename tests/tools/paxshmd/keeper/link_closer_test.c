/* SPDX-License-Identifier: Apache-2.0 */
/* link_closer: a link ends with its agent, whoever else has its socket; and only then. */
#include <criterion/criterion.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "../../../../tools/paxshmd/io/keeper_link.h"
#include "../../../../tools/paxshmd/keeper/link_closer.h"

TestSuite(link_closer, .timeout = 60);

static struct link_closer closer;

static pid_t start_agent(bool holds)
{
	int alive = link_closer_begin(&closer), ready[2];
	struct keeper_link link = { 0 };
	pid_t pid;

	cr_assert_geq(alive, 0);
	cr_assert_eq(pipe(ready), 0);
	pid = fork();
	cr_assert_geq(pid, 0);
	if (pid == 0) {
		prctl(PR_SET_PDEATHSIG, SIGKILL);
		if (holds)
			keeper_link_hold(&link, alive);
		if (write(ready[1], &link, sizeof(link)) == sizeof(link))
			pause();
		_exit(1);
	}
	cr_assert_eq(read(ready[0], &link, sizeof(link)), sizeof(link));
	cr_assert_eq(link.closes_links, holds);
	close(ready[0]);
	close(ready[1]);
	link_closer_watch(&closer);
	return pid;
}

static void end_agent(pid_t pid)
{
	kill(pid, SIGKILL);
	cr_assert_eq(waitpid(pid, NULL, 0), pid);
	link_closer_end(&closer);
}

/* Answers the other host's end. The agent's end stays open in this process. */
static int link_to(uint32_t host, int *ret_copy)
{
	int pair[2];

	cr_assert_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, pair), 0);
	*ret_copy = dup(pair[0]);
	link_closer_set(&closer, host, *ret_copy);
	return pair[1];
}

static bool stands(int far)
{
	char byte;

	return recv(far, &byte, 1, MSG_DONTWAIT) < 0 && errno == EAGAIN;
}

static bool is_closed(int fd)
{
	return fcntl(fd, F_GETFD) < 0;
}

Test(link_closer, links_end_before_anybody_has_waited_for_the_dead_agent)
{
	pid_t agent = start_agent(true);
	int copy, first = link_to(1, &copy), last = link_to(HOSTS_MAX - 1, &copy);
	char byte;

	cr_assert(stands(first) && stands(last));
	kill(agent, SIGKILL);
	cr_expect_eq(recv(first, &byte, 1, 0), 0);
	cr_expect_eq(recv(last, &byte, 1, 0), 0);
	end_agent(agent);
	cr_expect(is_closed(copy));
}

Test(link_closer, a_socket_that_was_replaced_or_has_ended_is_closed_and_left_alone)
{
	pid_t agent = start_agent(true);
	int copy, next, replaced = link_to(1, &copy), ended;

	link_to(1, &next);
	cr_expect(is_closed(copy));
	ended = link_to(2, &copy);
	link_closer_set(&closer, 2, -1);
	cr_expect(is_closed(copy));
	link_to(HOSTS_MAX, &copy);
	cr_expect(is_closed(copy), "there is no such host");
	end_agent(agent);
	cr_expect(stands(replaced) && stands(ended));
}

Test(link_closer, an_agent_of_an_earlier_build_is_not_taken_for_dead)
{
	pid_t agent = start_agent(false);
	int copy, far = link_to(1, &copy);

	cr_assert(closer.watches);
	cr_assert_eq(pthread_join(closer.thread, NULL), 0);
	closer.watches = false;
	cr_expect(stands(far));
	end_agent(agent);
	cr_expect_not(stands(far));
}
