/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include <criterion/criterion.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/process/fork.h"

TestSuite(fork, .timeout = 30);

static void in_child(bool (*holds)(void))
{
	pid_t pid = fork_child(SIGKILL);

	if (pid == 0)
		_exit(!holds());
	cr_assert_eq(wait_for_child(pid), 0);
}

/* Returns the status of a child that got SIGTERM after its parent had ended. */
static int end_of_orphan(int death_signal)
{
	int fd;
	pid_t orphan;

	prctl(PR_SET_CHILD_SUBREAPER, 1);
	pid_t parent = fork_with_socket(SIGKILL, SOCK_STREAM, &fd);

	if (parent == 0) {
		if (fork_child(death_signal) == 0)
			(void)!write(fd, &(pid_t){ getpid() }, sizeof(pid_t));
		for (;;)
			pause();
	}
	cr_assert_eq(read(fd, &orphan, sizeof(orphan)), sizeof(orphan));
	kill(parent, SIGKILL);
	cr_assert_eq(wait_for_child(parent), SIGKILL);
	kill(orphan, SIGTERM);
	return wait_for_child(orphan);
}

Test(fork, a_child_ends_with_its_parent_on_request)
{
	cr_assert_eq(end_of_orphan(SIGKILL), SIGKILL);
	cr_assert_eq(end_of_orphan(FORK_SURVIVES), SIGTERM);
}

static bool notices_another_parent(void)
{
	return fork_end_with(getppid(), SIGKILL) && !fork_end_with(getpid(), SIGKILL);
}

Test(fork, a_parent_that_has_ended_already_is_noticed)
{
	in_child(notices_another_parent);
}

Test(fork, each_process_has_only_its_own_end_of_the_socket)
{
	char byte;
	int fd;
	pid_t pid = fork_with_socket(SIGKILL, SOCK_SEQPACKET, &fd);

	if (pid == 0)
		_exit(0);
	cr_assert_eq(read(fd, &byte, 1), 0);
	cr_assert_eq(fcntl(fd, F_GETFD), FD_CLOEXEC);
	cr_assert_eq(wait_for_child(pid), 0);

	pid = fork_with_socket(SIGKILL, SOCK_SEQPACKET, &fd);
	if (pid == 0)
		_exit(read(fd, &byte, 1) != 0);
	close(fd);
	cr_assert_eq(wait_for_child(pid), 0);
}

/* Opens a file on each of the descriptors 0 to 7, and seeks to the descriptor's number plus 10 to identify it later. */
static void number_files(void)
{
	for (int fd = 0; fd < 8; fd++)
		lseek(dup2(memfd_create("numbered", 0), fd), 10 + fd, SEEK_SET);
}

static bool was(int fd, int before)
{
	return lseek(fd, 0, SEEK_CUR) == 10 + before && fcntl(fd, F_GETFD) == (fd > 2 ? FD_CLOEXEC : 0);
}

static bool keeps_fds(void)
{
	number_files();
	return fork_keep_fds((int[]){ 4, FD_NULL, 2, 0, 3, 4 }, 6) && was(0, 4) && write(1, "x", 1) == 1 &&
	       lseek(1, 0, SEEK_CUR) == 0 && was(2, 2) && was(3, 0) && was(4, 3) && was(5, 4) &&
	       fcntl(6, F_GETFD) < 0 && fcntl(7, F_GETFD) < 0 && !fork_keep_fds((int[]){ -1 }, 1);
}

Test(fork, descriptors_may_change_places_and_all_others_are_closed)
{
	in_child(keeps_fds);
}

static bool sets_stdio(void)
{
	number_files();
	return fork_set_stdio(FD_NULL, 2, 1) && read(0, &(char){ 0 }, 1) == 0 && was(1, 2) && was(2, 1) &&
	       lseek(7, 0, SEEK_CUR) == 17;
}

Test(fork, setting_the_standard_descriptors_leaves_the_others)
{
	in_child(sets_stdio);
}

static void expect_exit(char *command, int status, const char *message)
{
	char text[128] = "";
	int fd;
	pid_t pid = fork_with_socket(SIGKILL, SOCK_STREAM, &fd);

	if (pid == 0 && fork_set_stdio(FD_NULL, FD_NULL, fd))
		exec_command("tool", (char *[]){ command, NULL });
	cr_assert_eq(wait_for_child(pid), W_EXITCODE(status, 0));
	cr_assert_geq(read(fd, text, sizeof(text) - 1), 0);
	cr_assert_str_eq(text, message);
}

Test(fork, a_command_fails_as_in_a_shell)
{
	expect_exit("true", 0, "");
	expect_exit("/nowhere", 127, "tool: /nowhere: No such file or directory\n");
	expect_exit("/etc/passwd", 126, "tool: /etc/passwd: Permission denied\n");
}
