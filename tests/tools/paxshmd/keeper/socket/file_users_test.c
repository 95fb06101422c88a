/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that the processes which use a lock file are found, whether they have it open or mapped. */
#define _GNU_SOURCE
#include "tools/paxshmd/keeper/socket/file_users.h"

#include <criterion/criterion.h>
#include <fcntl.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

enum how { NEITHER, OPEN, MAPPED };

static int new_file(void)
{
	char path[] = "/tmp/paxshm-holders-XXXXXX";
	int fd = mkstemp(path);

	cr_assert_geq(fd, 0);
	unlink(path);
	return fd;
}

/* Starts a process that keeps the file open or mapped, as `how` says. */
static pid_t holder(int fd, enum how how)
{
	int way[2];
	char byte;

	cr_assert_eq(pipe(way), 0);
	pid_t pid = fork();
	if (pid == 0) {
		prctl(PR_SET_PDEATHSIG, SIGKILL);
		if (how == MAPPED && mmap(NULL, 1, PROT_READ, MAP_SHARED, fd, 0) == MAP_FAILED)
			_exit(1);
		if (how != OPEN)
			close(fd);
		(void)!write(way[1], "", 1);
		pause();
		_exit(0);
	}
	close(way[1]);
	cr_assert_eq(read(way[0], &byte, 1), 1);
	close(way[0]);
	return pid;
}

Test(file_users, are_found_whether_the_file_is_open_or_mapped)
{
	int fd = new_file();

	for (enum how how = NEITHER; how <= MAPPED; how++) {
		char pids[64], expect[16] = "";
		pid_t pid = holder(fd, how);

		if (how)
			snprintf(expect, sizeof(expect), "%d", (int)pid);
		cr_assert_eq(file_users_has(fd, pid), how != NEITHER, "%d", how);
		cr_assert_eq(file_users_find(fd, pids, sizeof(pids)), how != NEITHER);
		cr_assert_str_eq(pids, expect);
		kill(pid, SIGKILL);
		waitpid(pid, NULL, 0);
		cr_assert_not(file_users_has(fd, pid), "it has ended");
	}
}

/* A process that cannot be inspected, such as another user's, is assumed to use the file. */
Test(file_users, a_process_that_cannot_be_inspected_counts)
{
	int fd = new_file(), status;

	if (geteuid() != 0)
		cr_skip_test("it needs root");
	pid_t pid = fork();
	if (pid == 0)
		_exit(setuid(65533) || !file_users_has(fd, 1));
	cr_assert_eq(waitpid(pid, &status, 0), pid);
	cr_assert_eq(status, 0);
}

/* Opens a FUSE mount that no server answers, then a lock file, and searches itself. The mount and the descriptors
 * belong to this thread alone. So they end with it, and other searches miss them, because /proc lists no threads. */
static void *search_beside_stalled_mount(void *ret_found)
{
	char options[64];
	int lock_fd = new_file();

	if (unshare(CLONE_FILES | CLONE_NEWNS) || mount("", "/", "", MS_REC | MS_PRIVATE, NULL))
		return NULL;
	snprintf(options, sizeof(options), "fd=%d,rootmode=40000,user_id=0,group_id=0", open("/dev/fuse", O_RDWR));
	if (mount("stalled", "/tmp", "fuse", 0, options))
		return NULL;
	int last_fd = fcntl(lock_fd, F_DUPFD, open("/tmp", O_PATH));

	close(lock_fd);
	*(bool *)ret_found = file_users_has(last_fd, (pid_t)syscall(SYS_gettid));
	return ret_found;
}

Test(file_users, a_stalled_mount_does_not_block_the_search)
{
	struct timespec deadline = { .tv_sec = time(NULL) + 20 };
	static bool found;
	pthread_t thread;
	void *has_mounted;

	cr_assert_eq(pthread_create(&thread, NULL, search_beside_stalled_mount, &found), 0);
	cr_assert_eq(pthread_timedjoin_np(thread, &has_mounted, &deadline), 0, "the search hangs");
	if (!has_mounted)
		cr_skip_test("it needs root, a mount namespace and /dev/fuse");
	cr_assert(found);
}
