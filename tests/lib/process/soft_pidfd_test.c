/* SPDX-License-Identifier: Apache-2.0 */
/* A soft pidfd becomes readable after its process has ended, and never before. It needs no old kernel. */
#define _GNU_SOURCE
#include "lib/process/soft_pidfd.h"

#include <criterion/criterion.h>
#include <pthread.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include "lib/process/compat_pidfd.h"
#include "lib/process/fork.h"
#include "lib/process/process_stat.h"

#define NOT_ALLOWED 77

TestSuite(soft_pidfd, .timeout = 60);

static void *sleep_for_ever(void *unused)
{
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	while (pause())
		;
	return unused;
}

static pid_t start(void *(*run)(void *unused))
{
	pid_t pid = fork_child(SIGKILL);

	if (pid < 0)
		abort();
	if (!pid)
		_exit(run(NULL) != NULL);
	return pid;
}

static bool has_ended(int fd)
{
	return soft_pidfd_poll(&(struct pollfd){ .fd = fd, .events = POLLIN }, 1, 0) == 1;
}

static void make_zombie(pid_t pid)
{
	kill(pid, SIGKILL);
	waitid(P_PID, (id_t)pid, &(siginfo_t){ 0 }, WEXITED | WNOWAIT);
}

static void reap(pid_t pid)
{
	kill(pid, SIGKILL);
	waitpid(pid, NULL, 0);
}

Test(soft_pidfd, a_check_shows_the_end_in_all_copies)
{
	pid_t pid = start(sleep_for_ever);
	int fd = soft_pidfd_open(pid);
	struct pollfd copy = { .fd = dup(fd), .events = POLLIN };

	kill(pid, SIGSTOP);
	cr_assert_eq(soft_pidfd_poll(&copy, 1, 5), 0);
	cr_assert_eq(soft_pidfd_pid(fd), pid);
	make_zombie(pid);
	soft_pidfd_check(fd);
	cr_assert_eq(poll(&copy, 1, 0), 1);
	reap(pid);
	cr_assert(soft_pidfd_open(pid) < 0 && errno == ESRCH);
}

static void *leave_a_thread(void *unused)
{
	pthread_t thread;

	pthread_create(&thread, NULL, sleep_for_ever, NULL);
	syscall(SYS_exit, 0);
	return unused;
}

Test(soft_pidfd, a_process_outlives_its_first_thread)
{
	pid_t pid = start(leave_a_thread);
	int fd = soft_pidfd_open(pid);
	struct process_stat st;

	while (process_stat(pid, &st) && st.state != 'Z')
		usleep(1000);
	cr_assert_not(has_ended(fd));
	make_zombie(pid);
	cr_assert(has_ended(fd));
}

static void *exec_sleep(void *unused)
{
	execlp("sleep", "sleep", "60", NULL);
	return unused;
}

static void *exec_in_a_thread(void *unused)
{
	pthread_t thread;

	pthread_create(&thread, NULL, exec_sleep, NULL);
	return sleep_for_ever(unused);
}

Test(soft_pidfd, a_process_survives_exec_in_another_thread)
{
	for (int round = 0; round < 20; round++) {
		pid_t pid = start(exec_in_a_thread);
		int fd = soft_pidfd_open(pid);
		struct process_stat st;

		while (!process_stat(pid, &st) || strcmp(st.name, "sleep") != 0)
			soft_pidfd_check(fd);
		cr_assert_not(has_ended(fd));
		reap(pid);
		close(fd);
	}
}

static void *open_own_thread(void *ret_error)
{
	*(int *)ret_error = soft_pidfd_open((pid_t)syscall(SYS_gettid)) < 0 ? errno : 0;
	return NULL;
}

Test(soft_pidfd, refuses_threads_and_process_groups)
{
	pthread_t thread;
	int error;

	cr_assert_eq(pthread_create(&thread, NULL, open_own_thread, &error), 0);
	pthread_join(thread, NULL);
	cr_assert_eq(error, EINVAL);
	cr_assert(soft_pidfd_open(0) < 0 && errno == EINVAL);
	cr_assert(soft_pidfd_open(-getpgrp()) < 0 && errno == EINVAL);
}

/* Newer kernels forget the owner when it is reaped, so the test itself points the socket to the later process. */
Test(soft_pidfd, a_later_process_with_the_same_pid_neither_counts_nor_gets_signals)
{
	int fd = soft_pidfd_open(getpid());

	usleep(20000); /* start times count in steps of 10 ms */
	pid_t later = start(sleep_for_ever);

	cr_assert_eq(fcntl(fd, F_SETOWN, later), 0);
	cr_assert(compat_pidfd_signal(fd, later, 0) < 0 && errno == ESRCH);
	cr_assert(has_ended(fd));
}

Test(soft_pidfd, a_lack_of_descriptors_is_not_a_death)
{
	pid_t pid = start(sleep_for_ever);
	int fd = soft_pidfd_open(pid);
	struct rlimit files;

	getrlimit(RLIMIT_NOFILE, &files);
	setrlimit(RLIMIT_NOFILE, &(struct rlimit){ 1, files.rlim_max });
	bool ended_early = has_ended(fd);

	reap(pid);
	bool ended = has_ended(fd);

	setrlimit(RLIMIT_NOFILE, &files);
	cr_assert(!ended_early && ended);
}

/* Runs the function in a child with these new namespaces. It must return NULL. */
static void expect_in_namespaces(int flags, void *(*run)(void *unused))
{
	pid_t pid = fork_child(SIGKILL);
	int status;

	if (!pid) {
		if (unshare(CLONE_NEWUSER | flags))
			_exit(NOT_ALLOWED);
		if (!fork())
			_exit(run(NULL) != NULL);
		_exit(wait(&status) > 0 && WIFEXITED(status) ? WEXITSTATUS(status) : 1);
	}
	cr_assert_eq(waitpid(pid, &status, 0), pid);
	if (WEXITSTATUS(status) == NOT_ALLOWED)
		cr_skip_test("user namespaces are not allowed here");
	cr_assert_eq(status, 0);
}

static void *hide_proc(void *unused)
{
	pid_t pid = start(sleep_for_ever);
	int before = soft_pidfd_open(pid);

	if (mount("none", "/proc", "tmpfs", 0, NULL))
		_exit(NOT_ALLOWED);
	int after = soft_pidfd_open(pid);

	if (has_ended(before) || has_ended(after))
		_exit(1);
	reap(pid);
	return has_ended(before) && has_ended(after) ? unused : "alive";
}

Test(soft_pidfd, follows_a_process_that_proc_hides)
{
	expect_in_namespaces(CLONE_NEWNS, hide_proc);
}

/* This is process 1 of its namespace, and the outer /proc shows another process under that pid. */
static void *change_proc(void *unused)
{
	int outer = soft_pidfd_open(getpid());

	if (mount("none", "/proc", "proc", MS_NOSUID | MS_NODEV | MS_NOEXEC, NULL))
		_exit(NOT_ALLOWED);
	int inner = soft_pidfd_open(getpid());

	return outer < 0 || inner < 0 || has_ended(outer) || umount("/proc") || has_ended(inner) ? "dead" : unused;
}

Test(soft_pidfd, ignores_the_proc_of_another_pid_namespace)
{
	expect_in_namespaces(CLONE_NEWNS | CLONE_NEWPID, change_proc);
}

Test(soft_pidfd, follows_a_child_without_reaping_it)
{
	pid_t pid = start(sleep_for_ever);
	struct pollfd end = { .fd = soft_pidfd_open(pid), .events = POLLIN };

	cr_assert_eq(soft_pidfd_follow_child(end.fd), 0);
	kill(pid, SIGSTOP);
	cr_assert_eq(poll(&end, 1, 10), 0);
	kill(pid, SIGKILL);
	cr_assert_eq(poll(&end, 1, -1), 1);
	cr_assert_eq(waitpid(pid, NULL, WNOHANG), pid);
}

Test(soft_pidfd, leaves_other_sockets_alone)
{
	struct timeval hour = { .tv_sec = 3600 };
	int fd = socket(AF_UNIX, SOCK_DGRAM, 0);

	cr_assert_eq(setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &hour, sizeof(hour)), 0);
	cr_assert_not(soft_pidfd_is(fd) || has_ended(fd));
}
