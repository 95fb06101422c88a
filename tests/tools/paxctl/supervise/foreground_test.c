/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include <poll.h>
#include <pty.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <utmp.h>

#include "tools/paxctl/supervise/guard.h"
#include "tools/paxctl/supervise/process_tree.h"
#include "tests/tools/paxctl/script.h"

static void setup(void)
{
	script_setup();
	sigprocmask(SIG_SETMASK, &usual_mask, NULL);
}

TestSuite(foreground, .init = setup);

static uint64_t no_end(struct guard *g)
{
	(void)g;
	return GUARD_NO_END;
}

/* In a process that becomes a front: runs a command as paxctl does, but for the lock. */
static _Noreturn void run(const char *script, bool stopped)
{
	struct guard g = { .must_end = no_end, .event_fd = -1 };
	struct foreground f = { .apart = false };
	struct child c;

	if (foreground_leave(&f) < 0)
		_exit(99);
	process_tree_init();
	if (stopped) {
		kill(f.pid, SIGSTOP);
		if (script_start_in(&c, script, f.group, &f.mask) < 0 || foreground_begin(&f))
			_exit(98);
		child_drop(&c);
		(void)!write(ran[1], "waits\n", 6);
		kill(f.pid, SIGCONT);
		foreground_await(&f);
	}
	if (script_start_in(&c, script, f.group, &f.mask) < 0 || !foreground_begin(&f))
		_exit(97);
	close(ran[1]);
	script_go(&c);
	exit_like(guard_wait(&g, &c, &f));
}

static pid_t start(const char *script)
{
	pid_t foreground = fork();

	if (foreground == 0)
		run(script, false);
	return foreground;
}

static int end_of(pid_t foreground)
{
	int status;

	cr_assert_eq(waitpid(foreground, &status, 0), foreground);
	return status;
}

Test(foreground, it_ends_as_the_command_ends)
{
	int status = end_of(start("exit 7"));

	cr_assert(WIFEXITED(status) && WEXITSTATUS(status) == 7);
	status = end_of(start("kill -INT $$"));
	cr_assert(WIFSIGNALED(status) && WTERMSIG(status) == SIGINT);
}

Test(foreground, a_signal_for_it_is_passed_on)
{
	pid_t foreground = start("trap 'echo usr1; exit 0' USR1; echo ready; while :; do sleep 0.01; done");

	script_await();
	kill(foreground, SIGUSR1);
	cr_assert_eq(end_of(foreground), 0);
	cr_assert_str_eq(script_written(), "usr1\n");
}

Test(foreground, killed_it_leaves_the_command_running)
{
	int in[2];

	cr_assert_eq(pipe(in), 0);
	cr_assert_eq(dup2(in[0], STDIN_FILENO), STDIN_FILENO);
	pid_t foreground = start("echo ready; read line; echo $line");
	script_await();
	kill(foreground, SIGKILL);
	end_of(foreground);
	cr_assert_eq(write(in[1], "still here\n", 11), 11);
	cr_assert_str_eq(script_written(), "still here\n");
}

Test(foreground, stopped_it_begins_nothing_until_it_goes_on)
{
	pid_t foreground = fork();

	if (foreground == 0) {
		setsid(); /* in an orphaned process group, as in batch jobs, the kernel may send it SIGHUP */
		run("echo ran", true);
	}
	cr_assert_eq(end_of(foreground), 0);
	cr_assert_str_eq(script_written(), "waits\nran\n");
}

/* A batch system stops the whole job when the command has stopped by itself: one SIGCONT is enough. */
Test(foreground, stopped_twice_it_goes_on_at_once)
{
	struct foreground f = { .apart = false };
	int status;
	pid_t foreground = fork();

	if (foreground == 0) {
		if (foreground_leave(&f) < 0 || !foreground_begin(&f))
			_exit(99);
		kill(f.pid, SIGSTOP);
		foreground_stop(&f);
		(void)!write(ran[1], "waits\n", 6);
		while (foreground_signal(&f) != SIGCONT)
			poll(&(struct pollfd){ .fd = f.fd, .events = POLLIN }, 1, -1);
		_exit(5);
	}
	script_await();
	cr_assert_eq(waitpid(foreground, &status, WUNTRACED), foreground);
	cr_assert(WIFSTOPPED(status));
	kill(foreground, SIGCONT);
	cr_assert_eq(waitpid(foreground, &status, WUNTRACED), foreground);
	cr_assert(WIFEXITED(status) && WEXITSTATUS(status) == 5, "%x", (unsigned)status);
}

/* The command reads the terminal, as a job in the foreground may; and learns that it was closed. */
Test(foreground, the_command_belongs_to_the_terminal)
{
	int master, slave;

	cr_assert_eq(openpty(&master, &slave, NULL, NULL, NULL), 0);
	pid_t leader = fork(); /* of the terminal's session */

	if (leader == 0) {
		close(master);
		login_tty(slave);
		run("trap 'echo hup; exit 0' HUP; echo ready; read line; echo $line; for i in $(seq 500); do sleep "
		    "0.01; done",
		    false);
	}
	script_await();
	cr_assert_eq(write(master, "typed\n", 6), 6);
	script_await();
	close(slave);
	close(master);
	cr_assert_str_eq(script_written(), "hup\n");
	waitpid(leader, NULL, 0);
}

/* The front does not pass Ctrl-C on. The worker ignores it, and writes if it outlives the guard. */
Test(foreground, ctrl_c_ends_what_the_command_leaves)
{
	int master, slave;

	cr_assert_eq(openpty(&master, &slave, NULL, NULL, NULL), 0);
	pid_t leader = fork();

	if (leader == 0) {
		close(master);
		login_tty(slave);
		signal(SIGINT, SIG_DFL);
		run("trap 'exit 0' INT; (trap '' HUP; echo ready; while kill -0 $PPID; do sleep 0.01; done; echo "
		    "survived) & wait",
		    false);
	}
	script_await();
	cr_assert_eq(write(master, "\003", 1), 1);
	cr_assert_eq(end_of(leader), 0);
	cr_assert_str_eq(script_written(), "");
}

/* In the leader of a terminal's session, as a shell does: a job in the background that wants to read is stopped, once,
 * and goes on in the foreground. */
static _Noreturn void lead_reader(int slave)
{
	int status;

	login_tty(slave);
	signal(SIGTTOU, SIG_IGN);
	pid_t job = fork();
	if (job == 0) {
		setpgid(0, 0);
		run("read line; echo $line", false);
	}
	if (waitpid(job, &status, WUNTRACED) != job || !WIFSTOPPED(status))
		_exit(1);
	tcsetpgrp(STDIN_FILENO, job);
	kill(-job, SIGCONT);
	_exit(waitpid(job, &status, WUNTRACED) == job && WIFEXITED(status) ? 0 : 2);
}

Test(foreground, a_job_that_wants_the_terminal_is_stopped_once)
{
	int master, slave;

	cr_assert_eq(openpty(&master, &slave, NULL, NULL, NULL), 0);
	cr_assert_eq(write(master, "typed\n", 6), 6);
	pid_t leader = fork();
	if (leader == 0)
		lead_reader(slave);
	cr_assert_eq(end_of(leader), 0);
	cr_assert_str_eq(script_written(), "typed\n");
}

static int ends_like(int status)
{
	pid_t pid = fork();

	if (pid == 0)
		exit_like(status);
	return end_of(pid);
}

Test(foreground, exit_like_is_exact)
{
	cr_assert_eq(ends_like(W_EXITCODE(0, 0)), W_EXITCODE(0, 0));
	cr_assert_eq(ends_like(W_EXITCODE(255, 0)), W_EXITCODE(255, 0));
	cr_assert_eq(ends_like(W_EXITCODE(0, SIGTERM)), W_EXITCODE(0, SIGTERM));
	cr_assert_eq(ends_like(W_EXITCODE(0, SIGKILL)), W_EXITCODE(0, SIGKILL));
	cr_assert_eq(WTERMSIG(ends_like(W_EXITCODE(0, SIGABRT))), SIGABRT);
}
