/* SPDX-License-Identifier: Apache-2.0 */
/* paxshm_adopt() with a directory of /proc, and on a kernel without pidfds. */
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include "lib/base/base.h"
#include "lib/process/compat_pidfd.h"
#include "tests/cluster/rigs/old_kernel.h"
#include "tests/cluster/rigs/remote.h"
#include "tests/cluster/rigs/rig.h"
#include "tools/paxshmd/common/keeper_ipc.h"

RIG_SUITE(adopt);

static void start(bool has_pidfds)
{
	if (!has_pidfds)
		old_kernel_begin(RED_HAT_4_18);
	rig_start(&(struct rig_plan){ .voters = 1, .settings = RIG_LONG_LEASE });
}

static pid_t fork_sleeper(void)
{
	pid_t pid = rig_fork();

	if (pid)
		return pid;
	for (;;)
		pause();
}

static int open_directory(pid_t pid)
{
	char path[32];

	snprintf(path, sizeof(path), "/proc/%d", (int)pid);
	return open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

/* A program takes the lock "k", adopts the process of `fd`, and exits. */
static void lock_for(int fd)
{
	pid_t opener = rig_fork();
	paxshm_session *s;

	if (!opener)
		_exit(rig_try_open(1, (struct paxshm_options){ 0 }, &s) || paxshm_lock(s, "k") || paxshm_adopt(s, fd));
	cr_assert_eq(rig_wait(opener), 0);
}

static void expect_held_until_killed(pid_t pid)
{
	struct remote *next = remote_new(1);

	rig_kill_agent(1); /* a new agent checks all processes at once */
	rig_back(1);
	cr_assert_eq(remote_do(next, &(struct order){ .op = DO_LOCK, .key = "k", .wait_ms = 200 }).rc, -ETIMEDOUT);
	kill(pid, SIGKILL);
	cr_assert(remote_lock(next, "k").grant.flags & PAXSHM_OWNER_DIED);
	remote_free(next);
}

static void adopts_a_directory(void)
{
	pid_t pid = fork_sleeper();
	int fd = open_directory(pid);

	lock_for(fd);
	expect_held_until_killed(pid);
	cr_assert_eq(paxshm_adopt(rig_watch(1), fd), -ESRCH, "a zombie");
	rig_wait(pid);
	cr_assert_eq(paxshm_adopt(rig_watch(1), fd), -ESRCH);
	for (const char *const *path = (const char *const[]){ "/", "/proc", "/proc/self/stat", NULL }; *path; path++)
		cr_assert_eq(paxshm_adopt(rig_watch(1), open(*path, O_RDONLY | O_CLOEXEC)), -EBADF, "%s", *path);
	rig_end();
}

Test(adopt, takes_a_directory)
{
	start(true);
	adopts_a_directory();
}

Test(adopt, takes_a_directory_without_pidfds)
{
	start(false);
	adopts_a_directory();
}

Test(adopt, a_later_change_of_the_soft_pidfd_has_no_effect)
{
	start(false);
	pid_t pid = fork_sleeper();
	int fd = compat_pidfd_open(pid);

	lock_for(fd);
	cr_assert(!fcntl(fd, F_SETOWN, getpid()) && !shutdown(fd, SHUT_RD));
	expect_held_until_killed(pid);
	rig_end();
}

/* The child keeps the socket open, so nothing tells the agent that the opener has exited. */
Test(adopt, a_stop_reaches_the_child_of_an_opener_that_has_just_exited)
{
	char said[256];

	start(false);
	pid_t opener = rig_fork();

	if (!opener) {
		struct paxshm_name_report ready = PAXSHM_INIT(ready);
		paxshm_lock_handle *name;
		paxshm_session *s;

		if (rig_try_open(1, (struct paxshm_options){ 0 }, &s) || paxshm_name_ref(s, "n", 1, &name) ||
		    paxshm_lock_acquire(name, NULL, NULL))
			_exit(1);
		signal(SIGTERM, SIG_DFL);
		ready.state = PAXSHM_NAME_READY;
		ready.pid = (uint32_t)fork();
		if (!ready.pid)
			_exit((int)sleep(2 * RIG_TIMEOUT_MS / 1000));
		_exit(paxshm_adopt(s, open_directory((pid_t)ready.pid)) || paxshm_name_report(name, &ready, NULL));
	}
	cr_assert_eq(rig_wait(opener), 0);
	cr_assert_eq(rig_paxctl(said, 1, "stop", "-w", "20", "n"), 0, "%s", said);
	rig_end();
}

Test(adopt, a_full_session_replaces_a_dead_process_without_pidfds)
{
	pid_t workers[IPC_PIDFDS - 1] = { 0 };

	start(false);
	for (unsigned i = 0; i < 4 * ARRAY_LEN(workers); i++) {
		pid_t *pid = &workers[i % ARRAY_LEN(workers)];

		if (*pid && !kill(*pid, SIGKILL))
			rig_wait(*pid);
		*pid = fork_sleeper();
		cr_assert_eq(paxshm_adopt(rig_watch(1), open_directory(*pid)), 0, "%u", i);
	}
	cr_assert_eq(paxshm_adopt(rig_watch(1), open_directory(getpid())), -ENOSPC);
	rig_end();
}
