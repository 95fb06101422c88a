/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/key/handle.h"

#include <errno.h>

#include "lib/base/print.h"
#include "lib/job/batch_job.h"
#include "lib/file_lock/file_exclusion.h"
#include "lib/session/files.h"
#include "lib/session/lease.h"
#include "shm/interrupt.h"
#include "shm/lock_access.h"

#define HANDLE_ALIGN 64u
#define TURN_EVERY_NS NS_PER_S /* a thread that waits for another one checks meanwhile that the session has not ended */
#define TURN_QUIET_NS (10 * NS_PER_S)

uint64_t handle_thread_number(void)
{
	static uint64_t threads;
	static thread_local uint64_t number;

	if (!number)
		number = atom_add_relaxed(&threads, 1) + 1;
	return number;
}

struct paxshm_lock_handle *handle_new(struct paxshm_session *s, const void *key, size_t len, uint64_t thread)
{
	struct paxshm_lock_handle *l = aligned_alloc(HANDLE_ALIGN, align_up(sizeof(*l) + len + 1, HANDLE_ALIGN));

	if (!l)
		return NULL;
	memset(l, 0, sizeof(*l) + len + 1);
	l->session = s;
	l->mine = s->mine;
	l->bias = (struct bias){ .thread = BIAS_NOBODY, .shared = BIAS_DEFERRED };
	l->is_file = key_is_path(key, len) && files_are_shared(s);
	l->thread = thread;
	l->key_len = (uint32_t)len;
	memcpy(l->key, key, len);
	return l;
}

static int ref(paxshm_session *s, const void *key, size_t len, uint16_t limit, bool routes,
	       paxshm_lock_handle **ret_handle)
{
	struct paxshm_lock_handle *l;
	int rc = session_check(s);

	if (rc == 0)
		rc = ret_handle ? key_check(key, len) : -EINVAL;
	if (rc || (routes && (rc = files_route(&s, key, len, NULL))))
		return rc;
	l = handle_new(s, key, len, 0);
	if (!l)
		return -ENOMEM;
	l->limit = limit;
	l->is_auxiliary = !routes;
	l->is_file &= routes;
	pthread_mutex_lock(&s->mutex);
	handle_link(l, &s->handles);
	pthread_mutex_unlock(&s->mutex);
	*ret_handle = l;
	return 0;
}

int paxshm_lock_ref(paxshm_session *s, const void *key, size_t len, paxshm_lock_handle **ret_handle)
{
	return ref(s, key, len, 0, true, ret_handle);
}

int handle_ref(paxshm_session *s, const void *key, size_t len, paxshm_lock_handle **ret_handle)
{
	return ref(s, key, len, 0, false, ret_handle);
}

static_assert(PAXSHM_PERMITS_MAX == PERMITS_MAX && PAXSHM_PERMIT(UINT64_MAX) == PERMIT_MODULUS - 1, "as in the tables");

int paxshm_semaphore_ref(paxshm_session *s, const void *key, size_t len, uint32_t limit,
			 paxshm_lock_handle **ret_handle)
{
	return limit && limit <= PERMITS_MAX ? ref(s, key, len, (uint16_t)limit, true, ret_handle) : -EINVAL;
}

int paxshm_lock_unref(paxshm_lock_handle *l)
{
	int rc = handle_check(l);

	if (rc)
		return rc;
	struct paxshm_session *s = l->session;
	pthread_mutex_lock(&s->mutex);
	if (l->depth || l->busy)
		rc = -EBUSY;
	else
		handle_unlink(l);
	pthread_mutex_unlock(&s->mutex);
	if (rc == 0)
		handle_free(l);
	return rc;
}

/* ---- what it owns ---- */

int handle_state(const struct paxshm_lock_handle *l)
{
	const struct paxshm_session *s = l->session;
	int rc = lease_state(s, atom_load_relaxed(&l->incarnation));

	if (rc == -ESTALE || atom_load_relaxed(&l->mode) != PAXSHM_EX ||
	    gate_holds(&s->view.gates[atom_load_relaxed(&l->gate)], s->slot, atom_load_relaxed(&l->gate_count)))
		return rc;
	return atom_load_relaxed(&l->mode) == PAXSHM_EX ? -ESTALE : rc; /* another thread may have converted it */
}

int handle_reenter(struct paxshm_lock_handle *l, uint32_t mode)
{
	uint32_t depth = atom_load_relaxed(&l->depth);
	int rc;

	if (mode == PAXSHM_EX && atom_load_relaxed(&l->mode) != PAXSHM_EX && !l->is_name)
		return -EDEADLK;
	rc = handle_state(l);
	if (rc == 0 && depth == UINT32_MAX)
		rc = -ENOSPC;
	if (rc == 0)
		atom_store_release(&l->depth, depth + 1);
	return rc;
}

/* ---- exclusive use by one thread ---- */

/* Whether another thread has acquired an exclusive lock or a permit through this handle. A name, like a lock that the
 * library takes for itself, belongs to all threads. The caller holds the mutex. */
static bool is_held_by_other_thread(const struct paxshm_lock_handle *l)
{
	return l->depth && (l->mode == PAXSHM_EX || l->limit) && !l->is_auxiliary && l->acquirer != bias_this_thread();
}

/* The holder may be waiting for this thread, as for an OpenMP worker, and no agent can see that. */
static __attribute__((noinline)) void explain_turn(const struct paxshm_lock_handle *l)
{
	static uint32_t printed;
	char key[ESCAPED_MAX];

	if (!batch_warnings_silenced() && !atom_exchange_seq_cst(&printed, 1u))
		print_error("paxshm: possible deadlock: a thread has waited 10 s for %s, which another thread holds "
			    "through the same handle; a worker must not acquire what its parent holds\n",
			    escape_key(l->key, l->key_len, key));
}

/* Waits until another thread of this process may have finished. The caller holds the mutex; it is released during
 * the wait. *since_ns is 0 at first, and then the time at which this thread found the lock held. */
static int turn_wait(const struct paxshm_lock_handle *l, struct wait_limit wait_limit, uint64_t *since_ns)
{
	struct paxshm_session *s = l->session;
	uint32_t turn = atom_load_seq_cst(&s->turn);
	int rc;

	if (l->depth && !*since_ns)
		*since_ns = sys_now_ns();
	s->turn_waiters++;
	pthread_mutex_unlock(&s->mutex);
	if (*since_ns && sys_now_ns() >= *since_ns + TURN_QUIET_NS)
		explain_turn(l);
	rc = session_poll_ended(s) ? -ENOTCONN : wait_limit_over(wait_limit);
	if (rc == 0)
		interrupt_futex_wait(&s->turn, turn, MIN(sys_now_ns() + TURN_EVERY_NS, wait_limit.deadline_ns),
				     wait_limit.interrupted);
	pthread_mutex_lock(&s->mutex);
	s->turn_waiters--;
	return rc;
}

/* Enables biased locking in a process that already had threads at open. Registration is slow, so it happens only after
 * the mutex has cost about as much time. The mutex is released during the registration. */
static void bias_if_worthwhile(struct paxshm_session *s)
{
	if (s->biased || ++s->unbiased_enters % HANDLE_BIAS_AFTER)
		return;
	pthread_mutex_unlock(&s->mutex);
	bool registered = bias_register();

	pthread_mutex_lock(&s->mutex);
	s->biased |= registered;
}

int handle_enter(struct paxshm_lock_handle *l, uint32_t mode, uint32_t flags, struct wait_limit wait_limit,
		 uint64_t *ret_token)
{
	struct paxshm_session *s = l->session;
	uint64_t since_ns = 0;
	int rc = 0;

	if (bias_enter(&l->bias)) {
		bool first = !l->busy && !l->depth;

		if (first)
			l->busy = true;
		bias_leave(&l->bias);
		if (first)
			return HANDLE_ENTERED;
	}
	pthread_mutex_lock(&s->mutex);
	if (!(flags & PAXSHM_ASYNC))
		bias_if_worthwhile(s);
	bias_claim(&l->bias);
	if (s->biased && l->bias.shared == BIAS_DEFERRED)
		atom_store_relaxed(&l->bias.shared, 0u);
	while (rc == 0 && (l->busy || is_held_by_other_thread(l))) {
		if (l->async_slot || flags & PAXSHM_ASYNC)
			rc = -EALREADY;
		else
			rc = flags & PAXSHM_NOWAIT ? -EBUSY : turn_wait(l, wait_limit, &since_ns);
	}
	bool owned = rc == 0 && l->depth;
	if (owned) {
		rc = handle_reenter(l, mode);
		*ret_token = l->token;
		if (l->acquirer != bias_this_thread())
			l->acquirer = 0;
		if (rc == 0)
			rc = HANDLE_REENTERED;
	} else if (rc == 0) {
		l->busy = true;
		/* This stays correct for as long as the handle is biased to this thread. */
		l->acquirer = bias_this_thread();
		rc = HANDLE_ENTERED;
	}
	pthread_mutex_unlock(&s->mutex);
	/* session_poll_ended() makes system calls, so it runs after the mutex is released. */
	return owned && rc == -ENETUNREACH && session_poll_ended(s) ? -ESTALE : rc;
}

void handle_withhold(struct paxshm_lock_handle *l, uint8_t grants)
{
	if (atom_load_relaxed(&l->withheld) != grants)
		session_withhold(l->session, grants - atom_exchange_seq_cst(&l->withheld, grants));
}

void handle_leave_locked(struct paxshm_lock_handle *l, bool owned)
{
	ASSERT(l->busy && !l->depth);
	handle_withhold(l, 0);
	if (owned) {
		/* These are atomic, because paxshm_next_event() may still be looking at the previous acquisition. */
		atom_store_relaxed(&l->told_lost, false);
		atom_store_relaxed(&l->told_wanted, 0);
		atom_store_release(&l->depth, 1u); /* pairs with the acquire in paxshm_lock_check() */
	}
	l->busy = false;
}

void handle_leave(struct paxshm_lock_handle *l, bool owned)
{
	struct paxshm_session *s = l->session;

	/* If the handle is still biased to this thread, no other thread can be waiting for it. */
	if (bias_enter(&l->bias)) {
		handle_leave_locked(l, owned);
		bias_leave(&l->bias);
		return;
	}
	pthread_mutex_lock(&s->mutex);
	handle_leave_locked(l, owned);
	bool waited = s->turn_waiters;
	pthread_mutex_unlock(&s->mutex);
	if (waited)
		session_wake_threads(s);
}
