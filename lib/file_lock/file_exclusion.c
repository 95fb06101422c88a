/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/file_lock/file_exclusion.h"

#include "lib/file/path.h"
#include "lib/file/place.h"
#include "lib/file_lock/file_range.h"
#include "lib/file_lock/path_facts.h"
#include "lib/key/lock_key.h"
#include "lib/session/files.h"

static int create(struct paxshm_lock_handle *l)
{
	struct file_exclusion *x = calloc(1, sizeof(*x));

	if (!x)
		return -ENOMEM;
	x->second = handle_new(l->session, (char[PLACE_KEY_LEN]){ 0 }, PLACE_KEY_LEN, 0);
	if (!x->second) {
		free(x);
		return -ENOMEM;
	}
	x->second->is_auxiliary = true;
	x->second->limit = l->limit;
	atom_store_release(&l->file, x);
	return 0;
}

/* Returns as file_exclusion_locate(). */
static int find_path(const struct paxshm_lock_handle *l, uint64_t period, char ret[PATH_MAX])
{
	char resolved[PATH_MAX];
	unsigned tries = 0;
	int rc;

	if (!file_key_path((const char *)l->key, l->key_len, ret))
		return files_refuse_shortened_key();
	if (path_facts_have(PATH_IS_RESOLVED, ret, period))
		return 0;
	do
		rc = path_resolve_if_possible(ret, resolved);
	while (hidden_file_retry(&rc, &tries));
	if (rc)
		return -EIO;
	path_facts_add(PATH_IS_RESOLVED, resolved, period);
	memcpy(ret, resolved, strlen(resolved) + 1);
	return 0;
}

int file_exclusion_locate(struct paxshm_lock_handle *l)
{
	uint64_t period = file_period(l->session);
	char path[PATH_MAX];

	if (l->file && l->file->path_period == period)
		return 0;
	int rc = find_path(l, period, path);

	if (rc == 0 && !l->file)
		rc = create(l);
	if (rc)
		return rc;
	struct file_exclusion *x = l->file;
	char *copy = strdup(path);

	if (!copy)
		return -ENOMEM;
	free(x->path);
	x->path = copy;
	x->path_period = period;
	x->warm_period = x->need_period = x->single_link_period = 0; /* those may have concerned another path */

	uint64_t place = place_of_file(path);

	if (place != l->partner) {
		file_key_of_place(place, x->second->key);
		local_lock_set_gate(x->second, 0, 0);
	}
	l->partner = place;
	return 0;
}

/* Takes the byte-range locks again after a suspension, because a file server ends the locks of a node that was cut off,
 * although the pool may have kept its keys. Only the thread that has acquired the lock does so. */
static void renew_after_suspension(struct paxshm_lock_handle *l)
{
	struct file_exclusion *x = l->file;
	struct paxshm_session *s = l->session;

	pthread_mutex_lock(&s->mutex);
	bool is_held_by_this_thread = l->depth && !l->busy && l->acquirer == bias_this_thread();

	if (is_held_by_this_thread && x->range.holds) {
		l->busy = true;
		pthread_mutex_unlock(&s->mutex);
		if (file_range_renew(l, false))
			atom_store_relaxed(&x->is_lost, true);
		atom_store_relaxed(&x->was_suspended, false);
		pthread_mutex_lock(&s->mutex);
		l->busy = false;
	}
	pthread_mutex_unlock(&s->mutex);
}

int file_exclusion_check(struct paxshm_lock_handle *l, int state)
{
	struct file_exclusion *x = l->file;

	if (state == -ENETUNREACH)
		atom_store_relaxed(&x->was_suspended, true);
	if (state == 0 && atom_load_relaxed(&x->was_suspended))
		renew_after_suspension(l);
	return atom_load_relaxed(&x->is_lost) ? -ESTALE : state;
}

static void put_link_key(const struct paxshm_lock_handle *l, bool is_undone)
{
	struct link_key *link = l->file->link;

	pthread_mutex_lock(&l->session->mutex); /* deadlock_watch.c may be reading it */
	l->file->link = NULL;
	pthread_mutex_unlock(&l->session->mutex);
	if (!link_key_unref(link))
		return;
	if (link->is_granted)
		lock_put_key(link->key, is_undone);
	link_key_free(link);
}

void file_exclusion_put_later_keys(struct paxshm_lock_handle *l, bool is_undone)
{
	struct file_exclusion *x = l->file;

	if (x->link)
		put_link_key(l, is_undone);
	if (x->keys >= 2)
		lock_put_key(x->second, is_undone);
	atom_store_relaxed(&x->keys, 0u);
}

/* The byte-range locks are released before the keys. Otherwise this service's next holder could find the holder file,
 * and take it for its own, just before this holder removes it. */
int file_exclusion_release(struct paxshm_lock_handle *l, bool is_undone)
{
	struct file_exclusion *x = l->file;
	bool is_lost = !file_range_release(l) || x->is_lost;

	file_exclusion_put_later_keys(l, is_undone);
	atom_store_relaxed(&x->is_lost, false);
	return is_lost ? -ESTALE : 0;
}
