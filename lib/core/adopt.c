/* SPDX-License-Identifier: Apache-2.0 */
/*
 * adopt: makes the session live as long as another process: paxshm_adopt() for any, paxshm_life_fd() for a child that
 * inherits the descriptor. A question about a process goes to the agent in the same way as an adoption.
 */
#define _GNU_SOURCE
#include <poll.h>
#include <sys/socket.h>

#include "lib/base/compat.h"
#include "lib/core/session.h"

/* The caller holds adopt_mutex. */
static void drain(struct paxshm_session *s, bool *ret_looked)
{
	char byte;
	ssize_t n;

	while ((n = recv(s->socket, &byte, 1, MSG_DONTWAIT | MSG_TRUNC)) > 0)
		if (n > 1)
			*ret_looked = true;
		else if (s->adopts_unanswered)
			s->adopts_unanswered--;
}

void adopt_drain(struct paxshm_session *s)
{
	bool looked = false;

	if (pthread_mutex_trylock(&s->adopt_mutex)) /* a thread in paxshm_adopt() reads it all, and stirs */
		return;
	drain(s, &looked);
	pthread_mutex_unlock(&s->adopt_mutex);
}

/* The answer is one byte: 0 or an errno. */
static int adopt_answer(struct paxshm_session *s, uint64_t deadline_ns, int *ret_answer, bool *ret_looked)
{
	struct pollfd p = { .fd = s->socket, .events = POLLIN };
	unsigned char answer;

	for (;;) {
		ssize_t n = recv(s->socket, &answer, 1, MSG_DONTWAIT | MSG_TRUNC);
		uint64_t now = sys_now_ns();

		if (n > 1) { /* SOCKET_LOOK; or a repeated welcome: the agent died while it sent the first */
			*ret_looked = true;
			continue;
		}
		if (n == 1) {
			*ret_answer = -(int)answer;
			return 0;
		}
		if (n == 0 || (errno != EAGAIN && errno != EINTR) || now >= deadline_ns)
			return -ENOTCONN;
		poll(&p, 1, (int)MIN((deadline_ns - now) / NS_PER_MS + 1, 1000u));
	}
}

static int adopt_ask(struct paxshm_session *s, char kind, int pidfd, uint64_t deadline_ns)
{
	struct pollfd p = { .fd = s->socket, .events = POLLOUT };
	int rc;

	while ((rc = sys_send_fds(s->socket, &kind, 1, &pidfd, 1, MSG_DONTWAIT | MSG_NOSIGNAL)) == -EAGAIN ||
	       rc == -EINTR) {
		if (sys_now_ns() >= deadline_ns)
			return -ENOTCONN;
		poll(&p, 1, 100);
	}
	return rc == -EPIPE || rc == -ECONNRESET ? -ENOTCONN : rc;
}

/* Sends SOCKET_ADOPT or SOCKET_IDENTIFY, and returns the answer. The caller holds adopt_mutex. */
static int exchange(struct paxshm_session *s, char kind, int pidfd, bool *ret_looked)
{
	uint64_t deadline_ns = sys_now_ns() + s->agent_timeout_ns;
	int answer = 0, rc;

	drain(s, ret_looked); /* the agent does not answer into a full socket */
	rc = adopt_ask(s, kind, pidfd, deadline_ns);
	if (rc)
		return rc;
	/* Answers come in order: those to abandoned calls first. */
	for (s->adopts_unanswered++; s->adopts_unanswered; s->adopts_unanswered--)
		if ((rc = adopt_answer(s, deadline_ns, &answer, ret_looked)))
			return rc;
	return answer;
}

static void unlock(struct paxshm_session *s, bool looked)
{
	pthread_mutex_unlock(&s->adopt_mutex);
	if (looked) { /* what paxshm_next_event() would have found in the socket */
		pthread_mutex_lock(&s->mutex);
		session_stir(s);
		pthread_mutex_unlock(&s->mutex);
	}
}

int paxshm_adopt(paxshm_session *s, int pidfd)
{
	int rc = session_check(s);
	bool looked = false;

	if (rc)
		return rc;
	if (pidfd < 0)
		return -EINVAL;
	if (s->look_only)
		return -EACCES;
	if (session_ended(s) || !session_has_socket(s))
		return -ENOTCONN;
	pthread_mutex_lock(&s->adopt_mutex);
	rc = exchange(s, SOCKET_ADOPT, pidfd, &looked);
	unlock(s, looked);
	return rc;
}

int adopt_identify(struct paxshm_session *s, pid_t pid, uint32_t *ret_pid, uint64_t *ret_start)
{
	bool looked = false;

	if (session_ended(s) || !session_has_socket(s))
		return -ENOTCONN;
	if (!session_agent_offers(s, &s->rings->identifies))
		return -ENOSYS;
	int pidfd = compat_pidfd_open(pid);

	if (pidfd < 0)
		return errno == EINVAL || errno == ENOENT ? -ESRCH : -errno; /* the number of a thread */
	pthread_mutex_lock(&s->adopt_mutex);
	int rc = exchange(s, SOCKET_IDENTIFY, pidfd, &looked);

	if (rc == 0) {
		*ret_pid = atom_load_acquire(&s->rings->identified_pid); /* pairs with the agent's identify() */
		*ret_start = atom_load_relaxed(&s->rings->identified_start);
	}
	unlock(s, looked);
	close(pidfd);
	return rc;
}

int paxshm_life_fd(paxshm_session *s)
{
	int rc = session_check(s);

	if (rc)
		return rc;
	if (s->life_fd < 0)
		return -EINVAL;
	return descriptor_is_file(s->life_fd, &s->life_id) ? s->life_fd : -EBADF;
}
