/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that the keeper and the listed commands of a lock file are still found after the file was removed. */
#define _GNU_SOURCE
#include "tools/paxshmd/keeper/socket/other_lock_files.h"

#include <criterion/criterion.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>

#include "tools/paxshmd/common/process_list.h"
#include "tools/paxshmd/io/handshake.h"
#include "tools/paxshmd/keeper/socket/lock_file.h"

#include "tests/tools/paxshmd/own_dir.h"

static char why[CONFIG_WHY];
static int lock_fd, liveness_fd;

static int acquire(const char *name)
{
	char path[CONFIG_SOCKET];
	int fd;

	snprintf(path, sizeof(path), "%s/%s", dir, name);
	fd = lock_file_acquire(path, &(uint64_t){ 0 }, why);
	cr_assert_geq(fd, 0, "%s", why);
	return fd;
}

static void begin(void)
{
	make_dir();
	lock_fd = acquire("s");
	cr_assert_eq(lock_file_previous_ended(lock_fd), 0);
	liveness_fd = lock_file_begin_state(lock_fd, true, why);
	process_list_begin(liveness_fd);
}

TestSuite(other_lock_files, .init = begin, .fini = remove_dir);

/* Starts a process that keeps either the keeper's descriptors, or only the one that a command inherits. */
static pid_t start_process(bool is_keeper)
{
	int own = handshake_open_liveness(liveness_fd), ready[2];
	pid_t pid;

	cr_assert_eq(pipe(ready), 0);
	pid = fork();
	if (!pid) {
		prctl(PR_SET_PDEATHSIG, SIGKILL);
		if (!is_keeper) {
			close(lock_fd);
			close(liveness_fd);
		}
		close(ready[1]);
		pause();
	}
	close(own);
	close(ready[1]);
	cr_assert_eq(read(ready[0], &(char){ 0 }, 1), 0);
	close(ready[0]);
	return pid;
}

static void lose_lock_file(void)
{
	close(lock_fd);
	close(liveness_fd);
	remove_dir();
}

static struct other_lock_files find(const char *name)
{
	struct other_lock_files found = { 0 };
	int fd = acquire(name);

	other_lock_files_removed(&found, fd, false);
	close(fd);
	return found;
}

Test(other_lock_files, a_keeper_is_found_for_its_own_socket_only)
{
	start_process(true);
	lose_lock_file();
	cr_expect(find("s").has_keeper);
	cr_expect_not(find("t").has_keeper);
}

Test(other_lock_files, a_command_is_waited_for_and_a_daemon_that_it_left_is_not)
{
	pid_t command = start_process(false);

	start_process(false);
	cr_assert_eq(process_list_note(
			     &(struct ipc_message){ .kind = IPC_SESSION_BEGINS, .slot = 1, .pid = (uint32_t)command },
			     NULL, 0),
		     0);
	lose_lock_file();
	cr_expect_not(find("s").has_keeper);
	cr_expect_gt(find("s").processes, 0);
	kill(command, SIGKILL);
	waitpid(command, NULL, 0);
	cr_expect_eq(find("s").processes, 0);
}
