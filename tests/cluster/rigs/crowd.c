/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tests/cluster/rigs/crowd.h"

#include <errno.h>
#include <netinet/in.h>
#include <signal.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "shm/atom.h"
#include "tests/cluster/rigs/rig.h"

#define EVENTS 256
#define PAUSE_MS 5 /* the delay before a retry if connect() has failed */

struct crowd {
	struct sockaddr_in address;
	unsigned connections;
	char says[16];
	pid_t pid;
	uint64_t opened;
};

/* Opens one connection. SO_LINGER makes close() reset it, so that its port is free again at once. */
static int open_one(struct crowd *c, int events)
{
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	struct epoll_event event = { .events = EPOLLIN | EPOLLRDHUP | (*c->says ? EPOLLOUT : 0u), .data.fd = fd };

	if (fd < 0)
		return -errno;
	setsockopt(fd, SOL_SOCKET, SO_LINGER, &(struct linger){ .l_onoff = 1 }, sizeof(struct linger));
	if ((connect(fd, (struct sockaddr *)&c->address, sizeof(c->address)) && errno != EINPROGRESS) ||
	    epoll_ctl(events, EPOLL_CTL_ADD, fd, &event)) {
		close(fd);
		return -EAGAIN;
	}
	atom_store_release(&c->opened, c->opened + 1);
	return 0;
}

/* Handles an epoll event. Sends the bytes `says` if the connection is up; otherwise closes it and returns false. */
static bool speak(const struct crowd *c, int events, const struct epoll_event *event)
{
	struct epoll_event wait = { .events = EPOLLIN | EPOLLRDHUP, .data = event->data };

	if (event->events == EPOLLOUT && send(event->data.fd, c->says, strlen(c->says), MSG_NOSIGNAL) >= 0 &&
	    epoll_ctl(events, EPOLL_CTL_MOD, event->data.fd, &wait) == 0)
		return true;
	close(event->data.fd);
	return false;
}

static _Noreturn void keep_open(struct crowd *c, pid_t parent)
{
	int events = epoll_create1(EPOLL_CLOEXEC);
	struct epoll_event ended[EVENTS];
	unsigned open = 0;

	prctl(PR_SET_PDEATHSIG, SIGKILL);
	while (getppid() == parent) {
		while (open < c->connections && open_one(c, events) == 0)
			open++;
		int n = epoll_wait(events, ended, EVENTS, open < c->connections ? PAUSE_MS : 1000);
		for (int i = 0; i < n; i++)
			open -= !speak(c, events, &ended[i]);
	}
	_exit(0);
}

struct crowd *crowd_new(unsigned host, unsigned connections, const char *says)
{
	struct crowd *c = mmap(NULL, sizeof(*c), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	pid_t parent = getpid(), pid;

	cr_assert_neq(c, MAP_FAILED);
	c->connections = connections;
	snprintf(c->says, sizeof(c->says), "%s", says);
	c->address = (struct sockaddr_in){ .sin_family = AF_INET,
					   .sin_port = htons(rig->host[host].port),
					   .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	fflush(NULL);
	pid = fork();
	if (pid == 0)
		keep_open(c, parent);
	cr_assert(pid > 0);
	c->pid = pid;
	RIG_WAIT(crowd_opened(c) >= connections, "all of the crowd are there");
	return c;
}

void crowd_free(struct crowd *c)
{
	kill(c->pid, SIGKILL);
	waitpid(c->pid, NULL, 0);
	munmap(c, sizeof(*c));
}

uint64_t crowd_opened(const struct crowd *c)
{
	return atom_load_acquire(&c->opened);
}
