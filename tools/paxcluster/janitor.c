/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxcluster/janitor.h"

#include <errno.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/process/fork.h"

[[noreturn]] static void work(const struct cluster *c, bool keep, int fd)
{
	ssize_t got;
	sigset_t all;
	char byte;

	/* The janitor must survive the signal that kills paxcluster, and must not keep paxcluster's output open. */
	sigfillset(&all);
	sigprocmask(SIG_SETMASK, &all, NULL);
	setsid();
	fork_set_stdio(FD_NULL, FD_NULL, FD_NULL);
	while ((got = read(fd, &byte, 1)) < 0 && errno == EINTR)
		;
	if (got != 0)
		_exit(0);
	cluster_stop(c);
	keep ? cluster_unplug(c) : cluster_remove(c);
	_exit(0);
}

void janitor_hire(struct janitor *j, const struct cluster *c, bool keep)
{
	int fd;
	pid_t pid = fork_with_socket(FORK_SURVIVES, SOCK_STREAM, &fd);

	if (pid == 0)
		work(c, keep, fd);
	*j = pid > 0 ? (struct janitor){ .pid = pid, .fd = fd } : (struct janitor){ 0 };
}

void janitor_dismiss(struct janitor *j)
{
	if (!j->pid)
		return;
	while (write(j->fd, "", 1) < 0 && errno == EINTR)
		;
	close(j->fd);
	waitpid(j->pid, NULL, 0);
	*j = (struct janitor){ 0 };
}
