/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/session/files.h"

#include "lib/file/file_system.h"
#include "lib/strerror.h"

/* Sessions that have ended stay in the list until the close, because the program may have their handles. */
int files_enter(struct paxshm_session **at, uint64_t until_ns, uint64_t *deadline_ns)
{
	struct paxshm_session *s = *at, *before = atom_load_acquire(&s->files.session), *fresh = NULL;
	files_open *open = atom_load_relaxed(&s->files.open);
	uint64_t begun_ns = sys_now_ns();
	bool interrupted = false;
	int rc = 0;

	if (open && (!before || session_ended(before)))
		rc = open(s, session_wait_limit(s, until_ns, &interrupted), &fresh);
	pthread_mutex_lock(&s->mutex);
	if (fresh && rc == 0 && s->files.session == before &&
	    (s->event_fd < 0 || (rc = descriptor_watch(s->event_fd, fresh->event_fd)) == 0)) {
		fresh->files.job = s;
		fresh->files.older = before;
		atom_store_release(&s->files.session, fresh);
		fresh = NULL;
	}
	*at = s->files.session ? s->files.session : s;
	pthread_mutex_unlock(&s->mutex);
	if (fresh)
		s->absent.close(fresh);
	if (deadline_ns && *deadline_ns > begun_ns && *deadline_ns < NEVER / 2)
		*deadline_ns += sys_now_ns() - begun_ns;
	return rc;
}

int files_check_reach(const struct paxshm_lock_handle *l)
{
	char path[PATH_MAX];

	if (!l->session->files.is_local || l->is_name || !file_key_path((const char *)l->key, l->key_len, path) ||
	    !file_system_properties(path))
		return 0;
	strerror_set_files_failure(
		"the file is shared with other machines, but ~/.paxshm is on a local disk; make that a "
		"link to a shared directory, or set PAXSHM_POOL=mine if they see this home");
	return -EHOSTDOWN;
}

int files_check_value(const struct paxshm_session *s, const void *key, size_t len)
{
	char path[PATH_MAX];

	return s->files.job && !file_key_path(key, len, path) ? -EREMOTE : 0;
}
