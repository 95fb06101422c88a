/* SPDX-License-Identifier: Apache-2.0 */
/*
 * adopt: makes the session live as long as another process: paxshm_adopt() for any, paxshm_life_fd() for a child that
 * inherits the descriptor.
 */
#define _GNU_SOURCE
#include <poll.h>
#include <sys/socket.h>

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

static int adopt_ask(struct paxshm_session *s, int pidfd, uint64_t deadline_ns)
{
	struct pollfd p = { .fd = s->socket, .events = POLLOUT };
	char adopt = SOCKET_ADOPT;
	int rc;

	while ((rc = sys_send_fds(s->socket, &adopt, 1, &pidfd, 1, MSG_DONTWAIT | MSG_NOSIGNAL)) == -EAGAIN ||
	       rc == -EINTR) {
		if (sys_now_ns() >= deadline_ns)
			return -ENOTCONN;
		poll(&p, 1, 100);
	}
	return rc == -EPIPE || rc == -ECONNRESET ? -ENOTCONN : rc;
}

int paxshm_adopt(paxshm_session *s, int pidfd)
{
	int answer = 0, rc = session_check(s);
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
	uint64_t deadline_ns = sys_now_ns() + s->agent_timeout_ns;
	drain(s, &looked); /* the agent does not answer into a full socket */
	rc = adopt_ask(s, pidfd, deadline_ns);
	if (rc == 0) {
		s->adopts_unanswered++;
		/* Answers come in order: those to abandoned calls first. */
		while (rc == 0 && s->adopts_unanswered) {
			rc = adopt_answer(s, deadline_ns, &answer, &looked);
			if (rc == 0)
				s->adopts_unanswered--;
		}
	}
	pthread_mutex_unlock(&s->adopt_mutex);
	if (looked) { /* what paxshm_next_event() would have found in the socket */
		pthread_mutex_lock(&s->mutex);
		session_stir(s);
		pthread_mutex_unlock(&s->mutex);
	}
	return rc ? rc : answer;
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
