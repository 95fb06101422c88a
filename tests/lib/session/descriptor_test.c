/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of programs that close or reuse the library's descriptors. The library must then leave those numbers alone. */
#define _GNU_SOURCE
#include <criterion/criterion.h>
#include <fcntl.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "lib/session/session.h"
#include "tests/lib/one_session.h"

static paxshm_session *open_with_all_descriptors(void)
{
	struct paxshm_options options = PAXSHM_INIT(options);
	paxshm_session *s;

	options.socket = testbed.path;
	options.flags = PAXSHM_KEEP_LIFE;
	cr_assert_eq(paxshm_open(&s, &options), 0);
	cr_assert_geq(paxshm_fd(s), 0);
	return s;
}

static void start(void)
{
	testbed_start();
	session = open_with_all_descriptors();
}

TestSuite(descriptor, .init = start, .fini = stop_agent, .timeout = 60);

static int replace(int number, int by)
{
	cr_assert_eq(dup2(by, number), number);
	return number;
}

static bool is_open(int fd)
{
	return fcntl(fd, F_GETFD) >= 0;
}

static int next_event(struct paxshm_event *event)
{
	*event = (struct paxshm_event)PAXSHM_INIT(*event);
	return paxshm_next_event(session, event);
}

Test(descriptor, a_socket_of_the_program_is_not_written_read_or_closed)
{
	struct paxshm_event event;
	int pair[2], number;
	char byte;

	cr_assert_eq(socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK, 0, pair), 0);
	cr_assert_eq(write(pair[1], "x", 1), 1);
	number = replace(session->socket, pair[0]);
	cr_expect_eq(paxshm_adopt(session, pair[0]), -ENOTCONN);
	cr_expect_eq(paxshm_lock(session, "k"), -ENOTCONN);
	cr_expect_eq(next_event(&event), -ENOTCONN);
	cr_expect_eq(paxshm_fd(session), -ENOTCONN);
	cr_expect_eq(paxshm_close(session), 0);
	cr_expect_eq(read(number, &byte, 1), 1);
	cr_expect_eq(read(pair[1], &byte, 1), -1);
}

Test(descriptor, locks_are_reported_lost_and_are_released_by_close)
{
	struct paxshm_event event;
	/* Keep a copy of the session's socket, to wake the in-process agent after the library has lost the original. */
	int kept = dup(session->socket);

	cr_assert_eq(paxshm_lock(session, "k"), 0);
	close(session->socket);
	cr_expect_eq(paxshm_lock(session, "other"), -ENOTCONN);
	cr_expect_eq(TESTBED_SAW(acquires), 1);
	cr_expect_eq(next_event(&event), 1);
	cr_expect_eq(event.kind, PAXSHM_EVENT_LOST);
	cr_expect_eq(paxshm_unlock(session, "k"), -ESTALE);
	cr_expect_neq(testbed_owner("k"), 0);
	cr_expect_eq(paxshm_close(session), 0);
	cr_assert_eq(write(kept, &(char){ SOCKET_RING }, 1), 1); /* wake the in-process agent, which does not poll */
	testbed_until(&testbed.closes, 1);
	cr_expect_eq(testbed_owner("k"), 0);
}

Test(descriptor, a_timer_of_the_program_is_not_set_or_closed)
{
	int number = replace(session->timer_fd, timerfd_create(CLOCK_BOOTTIME, TFD_NONBLOCK)),
	    epoll = session->event_fd;
	struct paxshm_event event;
	struct itimerspec now;

	cr_expect_eq(next_event(&event), -ENOTCONN);
	cr_expect_eq(paxshm_close(session), 0);
	cr_assert_eq(timerfd_gettime(number, &now), 0);
	cr_expect(!now.it_value.tv_sec && !now.it_value.tv_nsec && !now.it_interval.tv_sec);
	cr_expect_not(is_open(epoll));
}

Test(descriptor, an_epoll_instance_of_the_program_is_not_returned_or_closed)
{
	int number = replace(session->event_fd, epoll_create1(0)), timer = session->timer_fd;

	cr_expect_eq(paxshm_fd(session), -ENOTCONN);
	cr_expect_eq(paxshm_close(session), 0);
	cr_expect(is_open(number));
	cr_expect_not(is_open(timer));
}

Test(descriptor, those_of_a_later_session_are_not_closed)
{
	paxshm_session *later = open_with_all_descriptors();
	int numbers[] = { replace(session->socket, later->socket), replace(session->liveness_fd, later->liveness_fd),
			  replace(session->event_fd, later->event_fd), replace(session->timer_fd, later->timer_fd) };

	cr_expect_eq(paxshm_life_fd(session), -EBADF);
	cr_expect_eq(paxshm_close(session), 0);
	for (unsigned i = 0; i < ARRAY_LEN(numbers); i++)
		cr_expect(is_open(numbers[i]), "descriptor %u", i);
	cr_expect_eq(paxshm_lock(later, "k"), 0);
}

Test(descriptor, none_takes_the_number_of_a_closed_standard_stream)
{
	int pair[2];

	cr_assert_eq(socketpair(AF_UNIX, SOCK_SEQPACKET, 0, pair), 0);
	replace(STDIN_FILENO, pair[0]);
	cr_expect_gt(descriptor_above_stdio(STDIN_FILENO), STDERR_FILENO);
	cr_expect_not(is_open(STDIN_FILENO));
	session = open_with_all_descriptors(); /* descriptor 0 is free, but the socket must not take it */
	cr_expect_gt(session->socket, STDERR_FILENO);
	cr_expect_eq(paxshm_lock(session, "k"), 0);
}
