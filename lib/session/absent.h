/* SPDX-License-Identifier: Apache-2.0 */
/*
 * absent: a PAXSHM_LOOK session in a space that does not exist. It reads empty tables, which the site's agent keeps
 * fresh. That agent hangs up when the space is created; the session then opens a successor, and every call that reads
 * goes there. So a read-only session stays usable across the creation of its space.
 */
#ifndef PAXSHM_LIB_SESSION_ABSENT_H
#define PAXSHM_LIB_SESSION_ABSENT_H

#include "lib/session/session.h"

struct paxshm_session *absent_successor(struct paxshm_session *s);

/* Returns the session to read from: `s`, unless it has a successor. Every public call that reads begins with this. */
static inline struct paxshm_session *absent_follow(struct paxshm_session *s)
{
	return unlikely(s && s->absent.reopen) ? absent_successor(s) : s;
}

/* Implements PAXSHM_LINEARIZABLE: calls `read` with a temporary new session, because opening one asks the voters
 * whether the space exists now. */
typedef int absent_read(paxshm_session *s, const void *key, size_t len, uint32_t flags, struct paxshm_who *ret_who);
int absent_read_now(const struct paxshm_session *s, absent_read *read, const void *key, size_t len,
		    struct paxshm_who *ret_who);

#endif
