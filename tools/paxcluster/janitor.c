/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxcluster/janitor.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

static _Noreturn void work(const struct cluster *c, bool keep, int fd)
{
	int null = open("/dev/null", O_RDWR);
	ssize_t got;
	sigset_t all;
	char byte;

	/* Signals are for others, and whoever reads paxcluster's output shall not wait for us. */
	sigfillset(&all);
	sigprocmask(SIG_SETMASK, &all, NULL);
	setsid();
	for (int i = STDIN_FILENO; i <= STDERR_FILENO; i++)
		dup2(null, i);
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
	int ends[2];

	*j = (struct janitor){ 0 };
	if (pipe2(ends, O_CLOEXEC) < 0)
		return;
	pid_t pid = fork();
	if (pid == 0) {
		close(ends[1]);
		work(c, keep, ends[0]);
	}
	close(ends[0]);
	if (pid > 0)
		*j = (struct janitor){ .pid = pid, .fd = ends[1] };
	else
		close(ends[1]);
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
