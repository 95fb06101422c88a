/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/session/absent.h"

/* Opens the successor, or returns NULL. `s` is kept until it is closed, because other threads may be reading it. After
 * a failure `s` behaves like any ended session, and the next call tries again. */
static struct paxshm_session *open_successor(struct paxshm_session *s)
{
	struct paxshm_session *next = NULL;

	pthread_mutex_lock(&s->absent.mutex);
	if (!s->absent.successor && s->absent.reopen(s, &next) == 0)
		atom_store_release(&s->absent.successor, next);
	next = s->absent.successor;
	pthread_mutex_unlock(&s->absent.mutex);
	return next;
}

struct paxshm_session *absent_successor(struct paxshm_session *s)
{
	while (s->absent.reopen && !session_check(s) && session_poll_ended(s)) {
		struct paxshm_session *next = atom_load_acquire(&s->absent.successor);

		if (!next && atom_load_acquire(&s->ended) == ENDED_BY_AGENT)
			next = open_successor(s);
		if (!next)
			break;
		s = next;
	}
	return s;
}

int absent_read_now(const struct paxshm_session *s, absent_read *read, const void *key, size_t len,
		    struct paxshm_who *ret_who)
{
	struct paxshm_session *now;
	int rc = s->absent.reopen(s, &now);

	if (rc)
		return rc == -ENETUNREACH || rc == -EINTR ? rc : -ENOTCONN;
	rc = read(now, key, len, now->absent.reopen ? 0 : PAXSHM_LINEARIZABLE, ret_who);
	s->absent.close(now);
	return rc;
}
