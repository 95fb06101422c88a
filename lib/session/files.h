/* SPDX-License-Identifier: Apache-2.0 */
/*
 * files: a job's own cluster grants no lock of a file, because other jobs use the same files. A session with such a
 * cluster passes those keys to a second session, which it opens on first use. Handles belong to the session that has
 * made them, so only the calls that take a session must know of this.
 */
#ifndef PAXSHM_LIB_SESSION_FILES_H
#define PAXSHM_LIB_SESSION_FILES_H

#include "lib/file/file_key.h"
#include "lib/session/session.h"

/* Replaces *s with its session for files, which it opens if there is none or that has ended. It waits until `until_ns`,
 * and adds the time of the wait to *deadline_ns, which may be NULL or 0. */
int files_enter(struct paxshm_session **s, uint64_t until_ns, uint64_t *deadline_ns);

/* Replaces *s with the session that serves the key. The caller has checked both. */
static inline int files_route(struct paxshm_session **s, const void *key, size_t len, uint64_t *deadline_ns)
{
	if (!unlikely(atom_load_relaxed(&(*s)->files.open) != NULL) || !key_is_of_file(key, len))
		return 0;
	struct paxshm_session *open = atom_load_acquire(&(*s)->files.session);

	if (unlikely(!open || session_ended(open)))
		return files_enter(s, NEVER, deadline_ns);
	*s = open;
	return 0;
}

/* As session_check_key(), and then files_route(). */
static inline int files_check_key(struct paxshm_session **s, const void *key, size_t len)
{
	int rc = session_check_key(*s, key, len);

	return rc ? rc : files_route(s, key, len, NULL);
}

/* Returns the session that has served the key so far. It opens none. */
static inline struct paxshm_session *files_peek(struct paxshm_session *s, const void *key, size_t len)
{
	struct paxshm_session *open = atom_load_acquire(&s->files.session);

	return open && key_is_of_file(key, len) ? open : s;
}

/* Returns -EREMOTE for a value or counter whose key only looks like a file's: its program expects one for each job. */
int files_check_value(const struct paxshm_session *s, const void *key, size_t len);

/* Returns -EHOSTDOWN if other machines can reach the file, but not the default pool. */
int files_check_reach(const struct paxshm_lock_handle *l);

#endif
