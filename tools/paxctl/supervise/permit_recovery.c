/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxctl/supervise/permit_recovery.h"

#include <errno.h>
#include <string.h>

#include "lib/base/base.h"
#include "tools/common/process_tree.h"

#define HOLDERS_SEEN 256u

void permit_recovery_drop(paxshm_lock_handle **handle)
{
	if (!*handle)
		return;
	(void)paxshm_lock_undo(*handle);
	(void)paxshm_lock_unref(*handle);
	*handle = nullptr;
}

static void drop_collected(struct permit_recovery *r)
{
	for (uint32_t number = 0; number < r->semaphore.limit; number++)
		permit_recovery_drop(&r->collected[number]);
}

static bool is_held(paxshm_lock_handle *handle)
{
	return handle && paxshm_lock_check(handle) != -ESTALE;
}

/* ---- others that wait ---- */

struct holder_search {
	struct paxshm_who holders[HOLDERS_SEEN];
	int n_holders;
	bool has_descendant;
};

static void note_holder(pid_t in_proc, void *context)
{
	struct holder_search *search = context;
	pid_t pid = descendant_pid(in_proc);

	for (int i = 0; pid && i < MIN(search->n_holders, (int)HOLDERS_SEEN); i++)
		search->has_descendant |= (pid_t)search->holders[i].pid == pid;
}

static bool has_key(const struct paxshm_lock_info *lock, const char *key)
{
	return lock->key_len == strlen(key) && memcmp(lock->key, key, lock->key_len) == 0;
}

/* Returns whether a process of the paused command holds a lock that somebody else wants. That can happen because a
 * process that was waiting for a lock when it was paused is still granted that lock. The recovery's own keys are left
 * out, because the command is shown as their holder. */
static bool command_is_in_the_way(const struct permit_recovery *r)
{
	paxshm_session *s = r->semaphore.s;
	struct paxshm_lock_info lock = PAXSHM_INIT(lock);
	struct holder_search search = { .holders = { PAXSHM_INIT(search.holders[0]) } };

	for (uint32_t cursor = 0; !search.has_descendant && paxshm_next_lock(s, &cursor, &lock) == 1;) {
		bool is_wanted = lock.waiting || lock.waiters;

		if (!is_wanted || has_key(&lock, r->semaphore.key) || has_key(&lock, r->turn_key))
			continue;
		search.n_holders = paxshm_holders(s, lock.key, lock.key_len, search.holders, HOLDERS_SEEN);
		process_tree_visit(note_holder, &search);
	}
	return search.has_descendant;
}

/* A caller that wants the key as a lock, or with another limit, needs all permits released. The next request would wait
 * behind it forever. */
static void look_at_waiters(struct permit_recovery *r)
{
	if (conflict_other_limit(&r->semaphore, true))
		drop_collected(r);
	r->is_in_the_way = command_is_in_the_way(r);
}

/* ---- requests ---- */

static void take_grant(struct permit_recovery *r, const struct paxshm_grant *grant)
{
	paxshm_lock_handle **place = r->turn ? &r->collected[PAXSHM_PERMIT(grant->token)] : &r->turn;

	permit_recovery_drop(place); /* a permit that was lost again */
	*place = r->request;
	r->request = nullptr;
}

static void take_refusal(struct permit_recovery *r, uint64_t now_ms)
{
	permit_recovery_drop(&r->request);
	r->retry_ms = now_ms + PERMIT_RECOVERY_LOOK_MS;
}

void permit_recovery_take_event(struct permit_recovery *r, const struct paxshm_event *event, uint64_t now_ms)
{
	if (!r->request || event->lock != r->request)
		return;
	if (event->kind == PAXSHM_EVENT_GRANTED)
		take_grant(r, &event->grant);
	else if (event->kind == PAXSHM_EVENT_REFUSED)
		take_refusal(r, now_ms);
}

/* Asks for the turn, or for one more permit if the turn is held. */
static void ask(struct permit_recovery *r, uint64_t now_ms)
{
	const struct wanted *w = &r->semaphore;
	struct paxshm_acquire how = { .size = sizeof(how), .flags = PAXSHM_ASYNC };
	struct paxshm_grant grant = PAXSHM_INIT(grant);
	int rc;

	if (r->turn)
		rc = paxshm_semaphore_ref(w->s, w->key, strlen(w->key), w->limit, &r->request);
	else
		rc = paxshm_lock_ref(w->s, r->turn_key, strlen(r->turn_key), &r->request);
	if (rc == 0)
		rc = paxshm_lock_acquire(r->request, &how, &grant);
	if (rc == 0)
		take_grant(r, &grant);
	else if (rc != -EINPROGRESS)
		take_refusal(r, now_ms);
}

static bool is_complete(const struct permit_recovery *r)
{
	for (unsigned i = 0; i < r->n_lost; i++)
		if (!is_held(r->collected[PAXSHM_PERMIT(r->lost[i].token)]))
			return false;
	return true;
}

static void finish(struct permit_recovery *r, paxshm_lock_handle **ret_permits)
{
	for (unsigned i = 0; i < r->n_lost; i++) {
		uint32_t number = PAXSHM_PERMIT(r->lost[i].token);

		ret_permits[i] = r->collected[number];
		r->collected[number] = nullptr;
	}
	drop_collected(r);
	permit_recovery_drop(&r->turn);
	r->is_in_the_way = false;
}

bool permit_recovery_advance(struct permit_recovery *r, uint64_t now_ms, paxshm_lock_handle **ret_permits)
{
	while (!r->request && now_ms >= r->retry_ms) {
		if (is_complete(r)) {
			finish(r, ret_permits);
			return true;
		}
		if (!is_held(r->turn)) {
			drop_collected(r);
			permit_recovery_drop(&r->turn);
		}
		ask(r, now_ms);
	}
	if (now_ms >= r->look_ms) {
		r->look_ms = now_ms + PERMIT_RECOVERY_LOOK_MS;
		look_at_waiters(r);
	}
	return false;
}
