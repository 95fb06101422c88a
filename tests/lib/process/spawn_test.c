/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include <criterion/criterion.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/process/spawn.h"

TestSuite(spawn, .timeout = 30);

static pid_t start(struct spawn s, const char *script)
{
	s.argv = (const char *[]){ "sh", "-c", script, NULL };
	pid_t pid = spawn(&s);

	cr_assert_gt(pid, 0);
	return pid;
}

static bool succeeds(struct spawn s, const char *script)
{
	return wait_for_child(start(s, script)) == 0;
}

Test(spawn, a_program_that_cannot_be_executed_leaves_no_child)
{
	cr_assert_eq(spawn(&(struct spawn){ .argv = (const char *[]){ "no such program", NULL } }), -ENOENT);
	cr_assert_eq(spawn(&(struct spawn){ .file = "/etc/passwd", .argv = (const char *[]){ "sh", NULL } }), -EACCES);
	cr_assert_eq(wait_for_child(-1), -ECHILD);
}

Test(spawn, the_environment_is_inherited_or_given)
{
	setenv("OURS", "1", 1);
	cr_assert(succeeds((struct spawn){ 0 }, "[ $OURS = 1 ]"));
	cr_assert(succeeds((struct spawn){ .envp = (char *[]){ "GIVEN=2", NULL } }, "[ $OURS$GIVEN = 2 ]"));
}

Test(spawn, descriptors_get_their_numbers)
{
	char text[8] = "";
	int ends[2];

	cr_assert_eq(pipe2(ends, O_CLOEXEC), 0);
	cr_assert(succeeds((struct spawn){ .in = FD_NULL, .out = ends[1], .err = FD_NULL, .fd3 = ends[1] },
			   "cat && printf 1 && printf 2 >&2 && printf 3 >&3"));
	cr_assert_eq(read(ends[0], text, sizeof(text)), 2);
	cr_assert_str_eq(text, "13");
}

Test(spawn, descriptor_3_may_have_its_number_already)
{
	int saved = dup(3); /* the test runner may be using descriptor 3 */

	cr_assert_eq(dup3(STDERR_FILENO, 3, O_CLOEXEC), 3);
	bool has_it = succeeds((struct spawn){ .fd3 = 3, .closes_others = true }, "[ -e /proc/self/fd/3 ]");

	dup2(saved, 3);
	cr_assert(has_it);
}

Test(spawn, other_descriptors_are_closed_on_request)
{
	cr_assert_eq(dup2(STDERR_FILENO, 77), 77);
	cr_assert(succeeds((struct spawn){ 0 }, "[ -e /proc/self/fd/77 ]"));
	cr_assert(succeeds((struct spawn){ .closes_others = true }, "[ ! -e /proc/self/fd/77 ]"));
}

Test(spawn, signals_are_reset_on_request)
{
	const char *const blocks_none[] = { "grep", "-q", "SigBlk:.0*$", "/proc/self/status", NULL };
	sigset_t set;

	signal(SIGUSR1, SIG_IGN);
	cr_assert(succeeds((struct spawn){ 0 }, "kill -USR1 $$"));
	cr_assert_eq(wait_for_child(start((struct spawn){ .resets_signals = true }, "kill -USR1 $$")), SIGUSR1);
	sigemptyset(&set);
	sigaddset(&set, SIGUSR2);
	sigprocmask(SIG_BLOCK, &set, NULL);
	cr_assert_eq(wait_for_child(spawn(&(struct spawn){ .argv = blocks_none })), W_EXITCODE(1, 0));
	cr_assert_eq(wait_for_child(spawn(&(struct spawn){ .argv = blocks_none, .resets_signals = true })), 0);
}

Test(spawn, a_child_is_detached_as_far_as_requested)
{
	for (enum spawn_detach detach = SPAWN_ATTACHED; detach <= SPAWN_OWN_SESSION; detach++) {
		pid_t pid = start((struct spawn){ .detach = detach }, ":");

		cr_assert_eq(getpgid(pid), detach == SPAWN_ATTACHED ? getpgrp() : pid);
		cr_assert_eq(getsid(pid), detach == SPAWN_OWN_SESSION ? pid : getsid(0));
		cr_assert_eq(wait_for_child(pid), 0);
	}
}

static int input[2];

static void end_input(int sig)
{
	(void)sig;
	close(input[1]);
	input[1] = -1;
}

Test(spawn, a_signal_does_not_end_the_wait)
{
	cr_assert_eq(pipe2(input, O_CLOEXEC), 0);
	pid_t pid = start((struct spawn){ .in = input[0] }, "cat; exit 7");

	sigaction(SIGALRM, &(struct sigaction){ .sa_handler = end_input }, NULL);
	setitimer(ITIMER_REAL, &(struct itimerval){ .it_value.tv_usec = 20000 }, NULL);
	cr_assert_eq(wait_for_child(pid), W_EXITCODE(7, 0));
}
