/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/file_lock/file_sequence.h"

#include "lib/file_lock/file_range.h"
#include "lib/file_lock/path_facts.h"
#include "lib/key/lock_key.h"
#include "lib/private.h"
#include "lib/session/lease.h"

static bool awaits_quorum(const struct paxshm_acquire *how)
{
	return how->no_quorum == PAXSHM_RETRY && !(how->flags & PAXSHM_NOWAIT);
}

/* ---- keys ---- */

static struct file_step ask_first(struct paxshm_lock_handle *l)
{
	return (struct file_step){ .kind = FILE_ASK, .key = l };
}

/* Only the agent's grant names a streak (file_cache.h), so the agent grants all keys or none. */
static struct file_step ask_later(const struct paxshm_lock_handle *l, struct paxshm_lock_handle *key)
{
	bool first_has_streak = l->streak && l->streak_token == l->token;

	return (struct file_step){ .kind = FILE_ASK, .key = key, .by_agent = first_has_streak };
}

static void count_granted_key(struct paxshm_lock_handle *l)
{
	struct file_exclusion *x = l->file;

	if (x->step.key == l) {
		bool has_gate = l->mode == PAXSHM_EX || l->note;

		x->second->partner = has_gate ? l->gate : 0;
	} else if (x->step.key != x->second) {
		x->link->is_granted = true;
	}
	atom_store_relaxed(&x->keys, x->keys + 1);
	handle_withhold(l, (uint8_t)x->keys);
}

static void put_keys(struct paxshm_lock_handle *l)
{
	if (!l->file->keys)
		return;
	handle_withhold(l, 0);
	file_exclusion_put_later_keys(l, true);
	lock_put_key(l, true);
}

/* Sets `link` if the file has several links. Nobody who locks this path can replace the file now, because the handle
 * has both of the path's keys. Returns 0 or -ENOMEM. */
static int look_for_links(const struct paxshm_lock_handle *l)
{
	struct file_exclusion *x = l->file;
	uint64_t period = file_period(l->session);

	if (x->link || x->single_link_period == period)
		return 0;
	uint64_t inode = 0;

	if (!path_facts_have(PATH_HAS_NO_OTHER_LINK, x->path, period))
		inode = link_key_inode(x->path);
	if (!inode) {
		path_facts_add(PATH_HAS_NO_OTHER_LINK, x->path, period);
		x->single_link_period = period;
		return 0;
	}
	x->link = link_key_ref(l, inode, x->links_of_call);
	return x->link ? 0 : -ENOMEM;
}

/* ---- the ways in which a round ends ---- */

static struct file_step fail(struct paxshm_lock_handle *l, int error)
{
	file_sequence_give_back(l);
	return (struct file_step){ .kind = FILE_FAILED, .error = error };
}

static struct file_step pause_without_keys(struct file_exclusion *x)
{
	uint64_t pause_ns = file_range_pause_ns(FILE_RANGE_REFUSALS + x->rounds);

	if (x->is_behind_other)
		pause_ns = turn_pause_ns(&x->turn);
	x->rounds++;
	x->refusals = 0;
	return (struct file_step){ .kind = FILE_BEGIN_ANEW, .until_ns = sys_now_ns() + pause_ns };
}

static struct file_step begin_anew(struct paxshm_lock_handle *l)
{
	file_sequence_give_back(l);
	return pause_without_keys(l->file);
}

/* Gives the keys back, but keeps the mark in the shared lock file, because the wait for the other service goes on. */
static struct file_step wait_behind_other(struct paxshm_lock_handle *l)
{
	put_keys(l);
	l->file->is_behind_other = true;
	return pause_without_keys(l->file);
}

static struct file_step hold(struct paxshm_lock_handle *l)
{
	struct file_exclusion *x = l->file;
	bool two_keys_suffice = !x->link && x->need == RANGE_NEEDLESS;
	bool is_of_one_period = x->need_period == x->path_period && x->single_link_period == x->path_period;

	l->died |= x->second->died || (x->link && x->link->key->died);
	x->lead = x->second->gate_count - l->gate_count;
	x->warm_period = two_keys_suffice && is_of_one_period ? x->path_period : 0;
	l->refreshed = 0; /* the uncontended path is closed until the cache has been refreshed */
	return (struct file_step){ .kind = FILE_HELD };
}

/* ---- the steps ---- */

/* Returns as handle_state(), for all keys together. */
static int state_of_keys(const struct paxshm_lock_handle *l)
{
	const struct file_exclusion *x = l->file;
	int state = handle_state(l);

	if (state == 0)
		state = handle_state(x->second);
	if (state == 0 && x->link)
		state = handle_state(x->link->key);
	return state;
}

static struct file_step pause_with_keys(struct file_exclusion *x)
{
	uint64_t pause_ns = file_range_pause_ns(x->refusals);

	x->refusals++;
	return (struct file_step){ .kind = FILE_PAUSE, .until_ns = sys_now_ns() + pause_ns };
}

static struct file_step try_ranges(struct paxshm_lock_handle *l, const struct paxshm_acquire *how)
{
	struct file_exclusion *x = l->file;
	int rc = file_range_try(l, how);
	int state = state_of_keys(l); /* the file server may have taken longer than the lease */

	if (state == -ENETUNREACH && !awaits_quorum(how))
		return fail(l, state);
	if (state)
		return begin_anew(l);
	if (rc == 0)
		return hold(l);
	if (rc != -EBUSY)
		return fail(l, rc);
	if (x->refusals < FILE_RANGE_REFUSALS)
		return pause_with_keys(x);
	if (how->flags & PAXSHM_NOWAIT)
		return fail(l, rc);
	return wait_behind_other(l);
}

/* A waiter behind another service asks for its key only when the file seems free. If the host has no lease, it asks at
 * once, because that request reports the outage or waits for its end. */
static struct file_step after_pause_without_keys(struct paxshm_lock_handle *l, const struct paxshm_acquire *how)
{
	const struct paxshm_session *s = l->session;
	bool has_lease = lease_state(s, atom_load_acquire(&s->tables->incarnation)) == 0;

	if (!has_lease)
		file_sequence_give_back(l);
	if (l->file->is_behind_other && file_range_is_busy(l, how))
		return pause_without_keys(l->file);
	return ask_first(l);
}

static struct file_step next_step(struct paxshm_lock_handle *l, const struct paxshm_acquire *how, int result)
{
	struct file_exclusion *x = l->file;

	if (result == -ENETUNREACH && x->keys && awaits_quorum(how))
		return begin_anew(l);
	if (result)
		return fail(l, result);
	if (x->step.kind == FILE_BEGIN_ANEW)
		return after_pause_without_keys(l, how);
	if (x->step.kind == FILE_ASK)
		count_granted_key(l);
	if (x->keys == 1)
		return ask_later(l, x->second);
	if (!(how->flags & ACQUIRE_HOLDS_OTHER_LINK) && look_for_links(l) < 0)
		return fail(l, -ENOMEM);
	if (x->link && !x->link->is_granted)
		return ask_later(l, x->link->key);
	return try_ranges(l, how);
}

int file_sequence_begin(struct paxshm_lock_handle *l, uint32_t mode, bool by_agent)
{
	int rc = file_exclusion_locate(l);

	if (rc)
		return rc;
	struct file_exclusion *x = l->file;

	x->mode = mode;
	x->refusals = x->rounds = 0;
	x->is_behind_other = false;
	atom_store_relaxed(&x->was_suspended, false);
	x->step = ask_first(l);
	x->step.by_agent = by_agent;
	return 0;
}

/* No key is held during the wait for a quorum: next_step() begins anew instead. */
struct paxshm_acquire file_sequence_options(const struct paxshm_lock_handle *l, const struct paxshm_acquire *how)
{
	struct paxshm_acquire options = *how;

	if (l->file->step.key != l && awaits_quorum(how))
		options.no_quorum = PAXSHM_RETURN;
	return options;
}

void file_sequence_step(struct paxshm_lock_handle *l, const struct paxshm_acquire *how, int result)
{
	l->file->step = next_step(l, how, result);
}

void file_sequence_give_back(struct paxshm_lock_handle *l)
{
	(void)file_range_release(l);
	put_keys(l);
	l->file->is_behind_other = false;
	l->file->step = ask_first(l);
}
