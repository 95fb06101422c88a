/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/python/extension/session.h"

#include "lib/core/session.h"

uint64_t session_generation = 1;
static struct session *current;

/* For a message that is under way. Sending it again after -EINTR could deliver it twice. */
static bool run_signal_handlers(void)
{
	PyGILState_STATE state = PyGILState_Ensure();
	bool resumes = PyErr_CheckSignals() == 0;

	PyGILState_Release(state);
	return resumes;
}

/* Threads may open at the same time: a mutex could be left locked by fork(). The first session is kept. */
static bool open_current(uint64_t deadline_ns)
{
	struct paxshm_options options = PAXSHM_INIT(options);
	paxshm_session *s;
	int rc;

	options.flags = PAXSHM_INTERRUPTIBLE | PAXSHM_WAIT;
	options.deadline_ns = deadline_ns;
	RESTARTED(rc, paxshm_open(&s, &options));
	if (rc) {
		convert_error(rc, paxshm_open_reason(), NULL, NULL);
		return false;
	}
	if (!current && (current = malloc(sizeof(*current)))) {
		*current = (struct session){ .s = s, .refs = 1 };
		s->messaging.resumes = run_signal_handlers;
		return true;
	}
	paxshm_close(s);
	if (!current)
		PyErr_NoMemory();
	return current;
}

struct session *session_ref(uint64_t deadline_ns)
{
	if (!current && !open_current(deadline_ns))
		return NULL;
	current->refs++;
	return current;
}

void session_unref(struct session *session)
{
	if (--session->refs)
		return;
	paxshm_close(session->s);
	free(session);
}

void session_forget(void)
{
	current = NULL;
	session_generation++;
}

void session_drop(void)
{
	struct session *session = current;

	session_forget();
	if (session)
		session_unref(session);
}

void session_drop_if_ended(struct session *session)
{
	if (session == current && session_poll_ended(session->s)) {
		session_forget();
		session->refs--; /* the caller has another reference */
	}
}

bool session_finish(struct session *session, int rc, const struct key *key)
{
	if (rc < 0) {
		const char *obstacle = rc == -ETIMEDOUT || rc == -ENETUNREACH ? paxshm_obstacle(session->s) : NULL;

		if (rc == -ENOTCONN)
			session_drop_if_ended(session);
		convert_error(rc, obstacle ? obstacle : paxshm_strerror(rc), key, NULL);
	}
	session_unref(session);
	return rc >= 0;
}
