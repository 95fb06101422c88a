/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/file_lock/file_exclusion.h"

#include "lib/base/print.h"
#include "lib/file_lock/hidden/byte_range.h"
#include "lib/file/place.h"
#include "lib/file_lock/hidden/pool_file.h"
#include "lib/file_lock/hidden/tree.h"
#include "lib/job/batch_job.h"
#include "lib/locks/lock.h"
#include "lib/key/lock_key.h"
#include "lib/private.h"
#include "lib/session/files.h"
#include "lib/session/lease.h"
#include "lib/strerror.h"
#include "shm/interrupt.h"

#define PERIOD_S 8u /* for so long a process trusts a file's place, and whether it needs byte-range locks */
#define DIRECTORIES 256u
#define NEED_BITS ((uint64_t)3)
#define PAUSE_MAX_NS (2 * NS_PER_S)
#define TRY_REFUSALS 6u    /* about 50 ms, because two services that try at once may both be refused */
#define QUIET_REFUSALS 12u /* about 3 s */

_Static_assert(PAXSHM_PERMITS_MAX <= RANGE_PERMITS_MAX, "each permit needs bytes of its own");

static __thread struct range_obstacle obstacle; /* paxshm_strerror() refers to its text */

/* A new incarnation begins a new period, because another pool may have found this one idle. */
static inline uint64_t period_of(const struct paxshm_session *s)
{
	return (atom_load_relaxed(&s->tables->incarnation) << 32) + lease_second() / PERIOD_S + 1;
}

static inline void set_keys(struct file_exclusion *x, uint32_t keys)
{
	atom_store_relaxed(&x->keys, keys);
}

/* ---- the uncontended paths ---- */

ALWAYS_INLINE enum local_lock take(struct paxshm_lock_handle *l, uint32_t mode, uint32_t *ret_gate)
{
	if (unlikely(mode != PAXSHM_EX))
		return local_share_take(l, ret_gate) ? LOCAL_LOCK_OWNED : LOCAL_LOCK_NOT;
	return local_lock_known(l) ? local_lock_take(l) : LOCAL_LOCK_NOT;
}

/* Follows up on take(), which may have to wait for room in the ring. */
static void settle(struct paxshm_lock_handle *l, enum local_lock got, uint32_t gate, bool keeps)
{
	l->died |= got == LOCAL_LOCK_VOID; /* so it goes back to the agent */
	if (got != LOCAL_LOCK_NOT && !keeps)
		lock_put_key(l, true);
	call_report_gate(l->session, gate, (struct wait_limit){ .deadline_ns = 0 });
}

enum local_lock file_exclusion_acquire_at_once(struct paxshm_lock_handle *l, uint32_t mode, struct paxshm_grant *grant)
{
	if (unlikely(atom_load_relaxed(&l->pathless) == file_key_heads + 1))
		return mode == PAXSHM_EX ? local_lock_acquire(l, grant) : local_share_acquire(l, grant);
	if (!bias_enter(&l->bias))
		return LOCAL_LOCK_NOT;
	if (unlikely(atom_load_relaxed(&l->depth)))
		return local_lock_reenter(l, mode, grant) ? LOCAL_LOCK_OWNED : LOCAL_LOCK_NOT;
	struct file_exclusion *x = l->file;

	if (unlikely(l->busy || !x || x->need != RANGE_NEEDLESS || x->decided != period_of(l->session))) {
		bias_leave(&l->bias);
		return LOCAL_LOCK_NOT;
	}
	struct paxshm_lock_handle *second = x->second;
	uint32_t gates[2] = { 0 };
	enum local_lock got = take(l, mode, &gates[0]);
	enum local_lock also = got == LOCAL_LOCK_OWNED ? take(second, mode, &gates[1]) : LOCAL_LOCK_NOT;
	bool owned = also == LOCAL_LOCK_OWNED && !file_cache_refresh_is_due(l) && !file_cache_refresh_is_due(second) &&
		     (mode != PAXSHM_EX || second->gate_count - l->gate_count == x->lead);

	if (owned) {
		set_keys(x, 2);
		if (unlikely(second->died))
			l->died = true;
		if (grant)
			local_lock_describe(l, grant);
	}
	if (!unlikely(!owned || gates[0] || gates[1])) {
		atom_store_release(&l->depth, 1u); /* pairs with the acquire in paxshm_lock_check() */
		bias_leave(&l->bias);
		return LOCAL_LOCK_OWNED;
	}
	l->busy = true;
	bias_leave(&l->bias);
	settle(second, also, gates[1], owned);
	settle(l, got, gates[0], owned);
	handle_leave(l, owned);
	return owned ? LOCAL_LOCK_OWNED : got == LOCAL_LOCK_VOID ? got : LOCAL_LOCK_NOT;
}

/* The key goes first here, so that nothing has changed if a waiter keeps it from being freed at once. */
bool file_exclusion_release_at_once(struct paxshm_lock_handle *l)
{
	struct file_exclusion *x = l->file;
	struct paxshm_lock_handle *second = x->second;
	struct paxshm_session *s = l->session;
	bool is_exclusive = l->mode == PAXSHM_EX;

	if (unlikely(x->range.holds || session_ended(s) ||
		     !lease_valid_by_second(s->tables, l->incarnation, lease_second()) ||
		     !(is_exclusive ? local_lock_free_gate(l) : l->note && second->note))) {
		bias_leave(&l->bias);
		return false;
	}
	set_keys(x, 0);
	atom_store_release(&l->depth, 0u);
	if (unlikely(!is_exclusive)) {
		uint32_t gates[] = { local_share_leave(second), local_share_leave(l) };

		bias_leave(&l->bias);
		for (size_t i = 0; i < ARRAY_LEN(gates); i++)
			call_report_gate(s, gates[i], (struct wait_limit){ .deadline_ns = NEVER });
	} else if (unlikely(!local_lock_free_gate(second))) {
		l->busy = true;
		bias_leave(&l->bias);
		lock_put_key(second, false);
		handle_leave(l, false);
	} else {
		bias_leave(&l->bias);
	}
	return true;
}

/* ---- the second key ---- */

static int create(struct paxshm_lock_handle *l)
{
	struct file_exclusion *x = calloc(1, sizeof(*x));

	if (!x || !(x->second = handle_new(l->session, (char[PLACE_KEY_LEN]){ 0 }, PLACE_KEY_LEN, 0))) {
		free(x);
		return -ENOMEM;
	}
	x->second->is_auxiliary = true;
	x->second->limit = l->limit;
	atom_store_release(&l->file, x);
	return 0;
}

int file_exclusion_prepare(struct paxshm_lock_handle *l)
{
	uint64_t period = period_of(l->session), heads = file_key_heads;
	char path[PATH_MAX];

	if (l->file) {
		l->file->refusals = 0;
		atom_store_relaxed(&l->file->was_suspended, false);
	}
	if (l->file && l->file->located == period)
		return 0;
	if (!file_key_path((const char *)l->key, l->key_len, path)) {
		atom_store_relaxed(&l->pathless, heads + 1);
		return 0;
	}
	if (!l->file && create(l) < 0)
		return -ENOMEM;
	uint64_t place = place_of_file(path);

	if (place != l->partner) {
		file_key_of_place(place, l->file->second->key);
		local_lock_set_gate(l->file->second, 0, 0);
	}
	l->partner = place;
	l->file->located = period;
	return 0;
}

void file_exclusion_count_key(struct paxshm_lock_handle *l)
{
	l->file->second->partner = l->mode == PAXSHM_EX || l->note ? l->gate : 0;
	set_keys(l->file, l->file->keys + 1);
	handle_withhold(l, (uint8_t)l->file->keys);
}

/* A pool keeps the locks that a program on a cut-off host holds, so this waits for no quorum. Only the agent's grant
 * names a streak (file_cache.h), so the agent grants both keys or neither. */
static int acquire_second(struct paxshm_lock_handle *l, struct paxshm_acquire how, struct wait_limit wait_limit,
			  struct paxshm_who *ret_holder)
{
	bool awaits_quorum = how.no_quorum == PAXSHM_RETRY && !(how.flags & PAXSHM_NOWAIT);
	bool by_agent = l->streak && l->streak_token == l->token;

	if (awaits_quorum)
		how.no_quorum = PAXSHM_RETURN;
	int rc = lock_take_key(l->file->second, &how, l->mode, by_agent, wait_limit, ret_holder, NULL);

	if (rc == 0)
		file_exclusion_count_key(l);
	return rc == LOCAL_WAIT_ASK || (rc == -ENETUNREACH && awaits_quorum) ? -EAGAIN : rc;
}

/* ---- the byte-range locks ---- */

/* Returns as pool_file_decide(), and remembers the answer for the file's directory. */
static int decide(const struct paxshm_session *s, const char *path, uint64_t period)
{
	static uint64_t known[DIRECTORIES]; /* atomic */
	uint64_t question = hash_bytes(hash_mix(s->serial) ^ period, path, (size_t)(strrchr(path, '/') - path));
	uint64_t *entry = &known[question % DIRECTORIES], last = atom_load_relaxed(entry);
	struct lock_service service = files_service(s);

	if ((last ^ question) <= NEED_BITS)
		return (int)(last & NEED_BITS);
	int rc = pool_file_decide(path, &service, obstacle.why);

	if (rc == RANGE_UNMARKED)
		rc = files_check_unmarked(s, path) ?: RANGE_NEEDLESS;
	else if (rc == -EHOSTDOWN)
		strerror_set_files_failure(REASON_OTHER, obstacle.why);
	if (rc >= 0)
		atom_store_relaxed(entry, (question & ~NEED_BITS) | (unsigned)rc);
	return rc;
}

/* Permits exclude all holders of other services, whose number nobody can count. */
static int lock_range(const struct paxshm_lock_handle *l, uint32_t flags, struct range_lock *ret)
{
	char path[PATH_MAX];
	struct range_request request = { .path = path,
					 .service = files_service(l->session),
					 .need = l->file->need,
					 .is_shared = l->mode != PAXSHM_EX && !l->limit,
					 .permits = l->limit,
					 .permit = l->limit ? permit_number(l->file->second->token) : 0,
					 .is_look_of_once = flags & ACQUIRE_ONLY_LOOKS };

	(void)file_key_path((const char *)l->key, l->key_len, path);
	int rc = range_lock_acquire(&request, ret, &obstacle);

	if (rc == -EHOSTDOWN || rc == -EBUSY)
		strerror_set_files_failure(rc == -EBUSY ? REASON_HELD_ELSEWHERE : REASON_OTHER, obstacle.why);
	return rc;
}

/* Says why a wait is long. Even a quiet or a short one names a holder file, because that may never go away. The threads
 * of a process print only one line for a file. */
static void explain(const struct paxshm_lock_handle *l)
{
	static uint64_t last_place;
	char key[ESCAPED_MAX];

	if ((obstacle.is_holder_file || !batch_warnings_silenced()) &&
	    atom_exchange_seq_cst(&last_place, l->partner) != l->partner)
		print_error("paxshm: waiting for %s: %s\n", escape_key(l->key, l->key_len, key), obstacle.why);
}

static __attribute__((noinline)) int decide_and_lock(struct paxshm_lock_handle *l, uint32_t flags, uint64_t period)
{
	struct file_exclusion *x = l->file;
	char path[PATH_MAX];

	(void)file_key_path((const char *)l->key, l->key_len, path);
	int rc = decide(l->session, path, period);

	if (rc == RANGE_NEEDLESS && tree_may_be_shared_directory(path))
		rc = RANGE_ON_EXISTING;
	if (rc >= 0) {
		x->need = (enum range_need)rc;
		x->decided = x->located == period ? period : 0;
		rc = x->need == RANGE_NEEDLESS ? 0 : lock_range(l, flags, &x->range);
	}
	if (rc == -EBUSY && x->refusals >= QUIET_REFUSALS)
		explain(l);
	if (rc == -ENOLCK)
		return files_refuse_job();
	return rc == -ENOSPC ? -EDQUOT : rc; /* callers would interpret -ENOSPC as a full lock table */
}

int file_exclusion_try_range(struct paxshm_lock_handle *l, const struct paxshm_acquire *how)
{
	struct file_exclusion *x = l->file;
	uint64_t period = period_of(l->session);
	bool is_try = how->flags & PAXSHM_NOWAIT;
	int rc = x->decided == period && x->need == RANGE_NEEDLESS ? 0 : decide_and_lock(l, how->flags, period);
	int state = handle_state(l) ?: handle_state(x->second); /* the wait may have outlasted the lease */

	if (state)
		return state == -ENETUNREACH && (is_try || how->no_quorum != PAXSHM_RETRY) ? state : -EAGAIN;
	if (rc)
		return rc == -EBUSY && (!is_try || x->refusals < TRY_REFUSALS) ? -EINPROGRESS : rc;
	l->died |= x->second->died;
	x->lead = x->second->gate_count - l->gate_count;
	l->refreshed = 0; /* the uncontended path is closed until the cache has been refreshed */
	return 0;
}

/* Pauses double, so that many waiters leave the server time to grant the lock. */
uint64_t file_exclusion_pause_ns(struct paxshm_lock_handle *l)
{
	uint64_t most_ns = MIN(NS_PER_MS << MIN(l->file->refusals, QUIET_REFUSALS), PAUSE_MAX_NS);

	l->file->refusals++;
	return most_ns - hash_mix(sys_now_ns()) % (most_ns / 2);
}

int file_exclusion_pause(struct paxshm_lock_handle *l, struct wait_limit wait_limit)
{
	struct paxshm_session *s = l->session;
	uint64_t until_ns = MIN(sys_now_ns() + file_exclusion_pause_ns(l), wait_limit.deadline_ns);
	uint32_t turn = atom_load_seq_cst(&s->turn); /* paxshm_cancel() changes it */
	int rc = session_wait_over(s, wait_limit);

	if (rc)
		return rc;
	do {
		interrupt_futex_wait(&s->turn, turn, until_ns, wait_limit.interrupted);
		turn = atom_load_seq_cst(&s->turn);
	} while ((rc = session_wait_over(s, wait_limit)) == 0 && sys_now_ns() < until_ns);
	return rc == -ETIMEDOUT ? 0 : rc; /* one more try at the deadline */
}

int file_exclusion_renew_range(struct paxshm_lock_handle *l, bool has_converted)
{
	struct file_exclusion *x = l->file;
	struct range_lock renewed = { 0 };
	int rc;

	if (!x->range.holds)
		return 0;
	if (!range_lock_is_held(&x->range))
		atom_store_relaxed(&x->is_lost, true);
	for (x->refusals = 0; (rc = lock_range(l, 0, &renewed)) == -EBUSY && x->refusals < TRY_REFUSALS;)
		(void)file_exclusion_pause(l, (struct wait_limit){ .deadline_ns = NEVER });
	if (rc)
		return rc;
	(void)range_lock_release(&x->range, has_converted && handle_state(l) == 0); /* else a holder file stays */
	x->range = renewed;
	return 0;
}

/* A file server ends the locks of a node that was cut off, although the pool may have kept its keys. */
int file_exclusion_check(struct paxshm_lock_handle *l, int state)
{
	struct file_exclusion *x = l->file;
	struct paxshm_session *s = l->session;

	if (state == -ENETUNREACH)
		atom_store_relaxed(&x->was_suspended, true);
	if (state == 0 && atom_load_relaxed(&x->was_suspended)) {
		pthread_mutex_lock(&s->mutex);
		if (l->depth && !l->busy && l->acquirer == bias_this_thread() && x->range.holds) {
			l->busy = true;
			pthread_mutex_unlock(&s->mutex);
			if (file_exclusion_renew_range(l, false))
				atom_store_relaxed(&x->is_lost, true);
			atom_store_relaxed(&x->was_suspended, false);
			pthread_mutex_lock(&s->mutex);
			l->busy = false;
		}
		pthread_mutex_unlock(&s->mutex);
	}
	return atom_load_relaxed(&x->is_lost) ? -ESTALE : state;
}

/* ---- all steps ---- */

int file_exclusion_complete(struct paxshm_lock_handle *l, const struct paxshm_acquire *how,
			    struct wait_limit wait_limit, struct paxshm_who *ret_holder)
{
	int rc = acquire_second(l, *how, wait_limit, ret_holder);

	while (rc == 0 && (rc = file_exclusion_try_range(l, how)) == -EINPROGRESS)
		rc = how->flags & PAXSHM_ASYNC ? -EAGAIN : file_exclusion_pause(l, wait_limit);
	if (rc)
		file_exclusion_give_back(l);
	return rc;
}

/* The byte-range locks go first, because this service's next holder would take a holder file for its own. */
int file_exclusion_release(struct paxshm_lock_handle *l, bool is_undone)
{
	struct file_exclusion *x = l->file;
	bool is_lost = (x->range.holds && !range_lock_release(&x->range, handle_state(l) == 0)) || x->is_lost;

	if (x->keys == 2)
		lock_put_key(x->second, is_undone);
	set_keys(x, 0);
	atom_store_relaxed(&x->is_lost, false);
	return is_lost ? -ESTALE : 0;
}

void file_exclusion_give_back(struct paxshm_lock_handle *l)
{
	handle_withhold(l, 0);
	(void)file_exclusion_release(l, true);
	lock_put_key(l, true);
}
