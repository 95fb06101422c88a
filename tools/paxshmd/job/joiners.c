/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxshmd/job/joiners.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "lib/job/advice.h"
#include "lib/job/job_sharing.h"
#include "lib/process/fork.h"
#include "shm/sys.h"
#include "tools/paxshmd/common/files.h"
#include "tools/paxshmd/config/config.h"

static int watch(const struct joiners *j, int fd)
{
	return epoll_ctl(j->poll_fd, EPOLL_CTL_ADD, fd, &(struct epoll_event){ .events = EPOLLIN, .data.fd = fd });
}

static int listen_at(const char *name, const char *suffix, int *ret)
{
	struct sockaddr_un address;
	socklen_t len = job_sharing_address(name, suffix, &address);

	*ret = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	int rc = *ret < 0 || bind(*ret, (struct sockaddr *)&address, len) || listen(*ret, SOMAXCONN) ? -errno : 0;

	if (rc)
		fd_close(ret);
	return rc;
}

static int take_name(struct joiners *j, const char *name)
{
	int rc = listen_at(name, "", &j->listen_fd);

	if (rc)
		return rc;
	(void)listen_at(name, JOB_SHARING_REQUESTS, &j->request_fd); /* joiners can do without it */
	j->poll_fd = epoll_create1(EPOLL_CLOEXEC);
	return j->poll_fd < 0 || watch(j, j->listen_fd) ? -errno : 0;
}

/* The first joiner may wait for all its children, or kill them, while other joiners need this agent. */
static int detach(void)
{
	pid_t pid = fork_child(FORK_SURVIVES);

	if (pid > 0)
		_exit(EXIT_SUCCESS);
	return pid;
}

int joiners_listen(struct joiners *j, const char *name, char *why)
{
	int rc = take_name(j, name);

	if (rc == -EADDRINUSE)
		return -ECANCELED;
	if (!rc)
		rc = detach();
	return rc ? because(why, rc, "cannot listen for other processes: %s", advice_strerror(-rc)) : 0;
}

int joiners_accept(int listen_fd)
{
	int fd;

	while ((fd = accept4(listen_fd, NULL, NULL, SOCK_CLOEXEC)) >= 0 && !job_sharing_is_own(fd))
		close(fd);
	return fd;
}

static void admit(struct joiners *j, const struct channel *c, const char *socket, const char *trouble)
{
	int fd;

	while (j->count < JOINERS_MAX && (fd = joiners_accept(j->listen_fd)) >= 0) {
		if (watch(j, fd)) {
			close(fd);
			continue;
		}
		j->count++;
		channel_write_to(c, fd, *trouble ? "failed" : "ready", *trouble ? trouble : socket);
	}
	if (j->count == JOINERS_MAX || errno != EAGAIN) /* the latter: no descriptor is left */
		joiners_close(j, c, NULL);
}

void joiners_attend(struct joiners *j, const struct channel *c, const char *socket, const char *trouble)
{
	struct epoll_event event;

	while (epoll_wait(j->poll_fd, &event, 1, 0) == 1) {
		if (event.data.fd == j->listen_fd) {
			admit(j, c, socket, trouble);
			continue;
		}
		/* A joiner writes nothing. A keeper that is being forked may have the descriptor, too. */
		epoll_ctl(j->poll_fd, EPOLL_CTL_DEL, event.data.fd, NULL);
		close(event.data.fd);
		j->count--;
		j->left_ns = sys_now_ns();
	}
}

void joiners_close(struct joiners *j, const struct channel *c, const char *why)
{
	int fd;

	if (j->listen_fd < 0)
		return;
	while (why && (fd = joiners_accept(j->listen_fd)) >= 0) {
		channel_write_to(c, fd, "failed", why);
		close(fd);
	}
	epoll_ctl(j->poll_fd, EPOLL_CTL_DEL, j->listen_fd, NULL);
	fd_close(&j->request_fd);
	fd_close(&j->listen_fd);
}
