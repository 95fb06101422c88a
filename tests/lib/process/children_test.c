/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include <criterion/criterion.h>
#include <pthread.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "lib/process/children.h"
#include "lib/process/fork.h"

TestSuite(children, .timeout = 30);

struct seen {
	unsigned n;
	long sum;
};

static void see(pid_t child, void *context)
{
	struct seen *seen = context;

	seen->n++;
	seen->sum += child;
}

/* Starts a child, which exits when this process closes their socket. */
static pid_t start_child(void)
{
	int fd;
	pid_t pid = fork_with_socket(FORK_SURVIVES, SOCK_STREAM, &fd);

	if (pid == 0)
		_exit((int)read(fd, &(char){ 0 }, 1));
	return pid;
}

static void *visit_in_thread(void *first)
{
	pid_t second = start_child();
	struct seen seen = { 0 };

	children_visit(getpid(), see, &seen);
	return seen.n == 2 && seen.sum == (long)*(pid_t *)first + second ? first : NULL;
}

Test(children, those_of_all_threads_are_visited)
{
	pid_t first = start_child();
	pthread_t thread;
	void *found;

	cr_assert_eq(pthread_create(&thread, NULL, visit_in_thread, &first), 0);
	pthread_join(thread, &found);
	cr_assert_not_null(found);
}

Test(children, a_signal_reaches_children_and_no_grandchild)
{
	pid_t sibling = start_child(), grandchild;
	int fd;

	prctl(PR_SET_CHILD_SUBREAPER, 1);
	pid_t child = fork_with_socket(SIGKILL, SOCK_STREAM, &fd);

	if (child == 0) {
		grandchild = fork_child(FORK_SURVIVES);
		if (grandchild) {
			signal(SIGUSR1, SIG_IGN); /* stay alive, or the test would adopt the grandchild */
			(void)!write(fd, &grandchild, sizeof(grandchild));
		}
		_exit((int)read(fd, &(char){ 0 }, 1));
	}
	cr_assert_eq(read(fd, &grandchild, sizeof(grandchild)), sizeof(grandchild));
	children_signal(SIGUSR1);
	cr_assert_eq(wait_for_child(sibling), SIGUSR1);
	close(fd);
	cr_assert_eq(wait_for_child(child), 0);
	cr_assert_eq(wait_for_child(grandchild), 0);
}
