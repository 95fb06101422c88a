/* SPDX-License-Identifier: Apache-2.0 */
/* A worker process of the storm: its session, its main loop, and its acquires and releases. */
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "shm/token.h"
#include "tests/storm/workload_internal.h"
#include "tests/storm/key.h"

#define AGENT_TIMEOUT_MS 3000
#define STUCK_NS (15 * NS_PER_S) /* an acquire that takes this long means a forgotten waiter */

static const struct workload_worker *this_worker;

void workload_fail(const char *format, ...)
{
	va_list args;

	if (__atomic_fetch_add(&workload->broken, 1, __ATOMIC_ACQ_REL))
		return;
	workload->broken_turn = this_worker->turn;
	va_start(args, format);
	vsnprintf(workload->words, sizeof(workload->words), format, args);
	va_end(args);
}

static bool stopping(void)
{
	return __atomic_load_n(&workload->stop, __ATOMIC_ACQUIRE) || workload_violation();
}

static bool host_has_not_ended(const struct self *me)
{
	return me->host_ends % 2 == 0 &&
	       __atomic_load_n(&workload->host_ends[me->host], __ATOMIC_ACQUIRE) == me->host_ends;
}

/* Fails unless this worker's lock may be lost or suspended now: its host lost its state, or its lease expired. */
static void expect_loss(struct self *me, const char *what)
{
	uint64_t now = now_ns();

	if (host_has_not_ended(me) && (!workload->leases || now < me->t->lease_ns))
		workload_fail("worker %u on host %u: %s, though nothing ended; its lease had %lld ms left", me->w,
			      me->host, what, ((long long)me->t->lease_ns - (long long)now) / (long long)NS_PER_MS);
}

/* Returns the end of this host's lease, or 0 if that is unknown. */
static uint64_t deadline(struct self *me)
{
	struct paxshm_status status = PAXSHM_INIT(status);

	return workload->leases && paxshm_status(me->session, 0, &status) == 0 ? status.lease_until_ns : 0;
}

/* Allocates the record of an acquire, and fills it in before publishing it, because workload_reap() may read it at any
 * time. Returns false if there is no room. */
static bool begin_turn(struct self *me, const struct turn_plan *plan)
{
	size_t at = __atomic_fetch_add(&workload->used, 1, __ATOMIC_RELAXED);

	if (at >= workload->room)
		return false;
	me->t = &workload->turns[at];
	*me->t = (struct history_turn){ .key = plan->number,
					.shared = plan->shared,
					.limit = plan->limit,
					.process = (uint32_t)getpid(),
					.host = (uint16_t)me->host };
	__atomic_store_n(&me->t->called_ns, now_ns(), __ATOMIC_RELEASE);
	__atomic_store_n(&workload->workers[me->w].turn, at + 1, __ATOMIC_RELEASE);
	return true;
}

/* Checks the lock, and waits while it is suspended. It records the lease's end only if a successful check follows,
 * which proves that this lease belongs to the incarnation in which the lock was granted. */
bool workload_holds(struct self *me)
{
	bool waited = false;

	for (;;) {
		uint64_t shown = waited ? 0 : deadline(me), called = now_ns(); /* 0 after a suspension */
		int rc = paxshm_lock_check(me->lock);

		if (rc == 0) {
			me->t->lease_ns = MAX(me->t->lease_ns, shown);
			__atomic_store_n(&me->t->proved_ns, called, __ATOMIC_RELEASE);
			__atomic_fetch_add(&workload->resumptions, waited, __ATOMIC_RELAXED);
			return true;
		}
		if (rc == -ESTALE) {
			me->t->lost_ns = called;
			me->t->end = HISTORY_LOST;
			expect_loss(me, "a lock was lost");
			return false;
		}
		if (rc != -ENETUNREACH || !workload->leases) {
			workload_fail("worker %u: check: %s", me->w, paxshm_strerror(rc));
			return false;
		}
		if (!waited) {
			expect_loss(me, "a lock was suspended");
			__atomic_fetch_add(&workload->suspensions[me->host], 1, __ATOMIC_RELAXED);
		}
		waited = true;
		nap_us(1000);
	}
}

/* Returns whether two tokens come from the same era. Only then can the earlier holder's death be reported. */
static bool same_era(uint64_t token, uint64_t other)
{
	return token / era_begin(1) == other / era_begin(1);
}

/* Records this worker as the latest writer of the protected resource. If the previous writer is still in the critical
 * section, it must be dead: without leases, a process stays the holder until its last instruction. */
static void replace_writer(struct self *me, bool is_inside)
{
	char state = is_inside ? process_state(&me->resource->writer) : 0;

	if (state && state != 'X') /* state X is a dead process that is being reaped */
		workload_fail("worker %u owns key %llu, and process %d is inside, in state %c", me->w,
			      (unsigned long long)me->t->key, (int)me->resource->writer.pid, state);
	me->resource->writer = me->process;
}

/* Enters the critical section by writing the token to the key's resource. Returns false if the token is stale. */
static bool enter(struct self *me, const struct paxshm_grant *grant)
{
	uint64_t seen = __atomic_load_n(&me->resource->word, __ATOMIC_ACQUIRE);

	me->resource->deaths_reported += (grant->flags & PAXSHM_OWNER_DIED) != 0;
	if (!workload->leases)
		replace_writer(me, seen & 1);
	do {
		if (seen >> 1 >= grant->token) {
			if (workload_holds(me))
				workload_fail(
					"worker %u owns key %llu with token %llu, and token %llu was there before",
					me->w, (unsigned long long)me->t->key, (unsigned long long)grant->token,
					(unsigned long long)(seen >> 1));
			return false;
		}
	} while (!__atomic_compare_exchange_n(&me->resource->word, &seen, grant->token << 1 | 1, false,
					      __ATOMIC_ACQ_REL, __ATOMIC_ACQUIRE));
	if ((seen & 1) && same_era(seen >> 1, grant->token) && !(grant->flags & PAXSHM_OWNER_DIED))
		workload_fail(
			"worker %u, token %llu of key %llu: token %llu is inside, and nobody said that its owner died",
			me->w, (unsigned long long)grant->token, (unsigned long long)me->t->key,
			(unsigned long long)(seen >> 1));
	return true;
}

static void leave(struct self *me, uint64_t token)
{
	uint64_t ours = token << 1 | 1, seen = ours;

	if (__atomic_compare_exchange_n(&me->resource->word, &seen, token << 1, false, __ATOMIC_ACQ_REL,
					__ATOMIC_ACQUIRE))
		return;
	if (workload_holds(me))
		workload_fail("worker %u owns key %llu with token %llu, and token %llu came while it was inside", me->w,
			      (unsigned long long)me->t->key, (unsigned long long)token,
			      (unsigned long long)(seen >> 1));
}

static bool keeps_lock(const struct self *me)
{
	return __atomic_load_n(&workload->keeping_locks[me->host], __ATOMIC_ACQUIRE) && !stopping() &&
	       (me->job != WORKLOAD_RACE || me->t->key < WORKLOAD_HOT_KEYS);
}

static void hold(struct self *me, const struct turn_plan *plan, const struct paxshm_grant *grant)
{
	bool inside, ours;

	if (!workload_holds(me) || me->job == WORKLOAD_PROBE)
		return;
	inside = me->resource && enter(me, grant);
	if (plan->inside && me->t->end != HISTORY_LOST)
		plan->inside(me);
	if (me->job != WORKLOAD_RACE && up_to(me, 3) == 0)
		nap_us(up_to(me, up_to(me, 15) ? 200 : 4000));
	while ((ours = workload_holds(me)) && keeps_lock(me))
		nap_us(500);
	if (ours && inside)
		leave(me, grant->token);
}

static void release(struct self *me)
{
	struct history_turn *t = me->t;
	int rc;

	__atomic_store_n(&t->release_ns, now_ns(), __ATOMIC_RELEASE);
	rc = paxshm_lock_release(me->lock);
	__atomic_store_n(&t->released_ns, now_ns(), __ATOMIC_RELEASE);
	/* A lock that was reported as lost must stay lost. */
	if (rc == 0 && t->end == HISTORY_LOST)
		workload_fail("worker %u: released what it was told it had lost", me->w);
	else if (rc == -ESTALE && t->end != HISTORY_LOST)
		expect_loss(me, "a release came too late");
	else if (rc && rc != -ESTALE && !(rc == -ENETUNREACH && workload->leases))
		workload_fail("worker %u: release: %s", me->w, paxshm_strerror(rc));
	if (rc == -ESTALE && !t->lost_ns)
		t->lost_ns = t->release_ns;
	if (rc != -ENETUNREACH) /* record no outcome for a suspended lock: it is unknown */
		t->end = rc ? HISTORY_LOST : HISTORY_RELEASED;
}

/* Chooses random options for an acquire: mostly a plain wait, sometimes no wait, a deadline or PAXSHM_RETURN. */
static struct paxshm_acquire random_options(struct self *me, const struct turn_plan *plan)
{
	struct paxshm_acquire how = PAXSHM_INIT(how);

	how.mode = plan->shared ? PAXSHM_PR : PAXSHM_EX;
	if (me->job == WORKLOAD_PROBE)
		return how;
	switch (up_to(me, 15)) {
	case 0: how.flags = PAXSHM_NOWAIT; break;
	case 1: how.deadline_ns = now_ns() + up_to(me, 30 * NS_PER_MS); break;
	case 2: how.no_quorum = PAXSHM_RETURN; break;
	}
	return how;
}

static bool may_refuse(const struct paxshm_acquire *how, int rc)
{
	switch (rc) {
	case -EBUSY: return (how->flags & PAXSHM_NOWAIT) != 0;
	case -ETIMEDOUT: return how->deadline_ns != 0;
	case -ENETUNREACH: return workload->leases || how->no_quorum == PAXSHM_RETURN;
	case -ENOTCONN: return workload->leases;
	default: return false;
	}
}

/* Acquires, holds and releases the lock once. Returns 0, or -ENOTCONN if the session may have ended. */
static int acquire(struct self *me, const struct turn_plan *plan)
{
	struct paxshm_acquire how = random_options(me, plan);
	struct paxshm_grant grant = PAXSHM_INIT(grant);
	struct history_turn *t = me->t;
	int rc = paxshm_lock_acquire(me->lock, &how, &grant);
	uint64_t returned = now_ns();

	t->token = rc ? 0 : grant.token;
	t->outcome = rc ? HISTORY_REFUSED : HISTORY_GRANTED;
	/* This store publishes the outcome. If the worker is killed earlier, the outcome counts as unknown. */
	__atomic_store_n(&t->returned_ns, returned, __ATOMIC_RELEASE);
	if (!workload->leases && returned - t->called_ns > STUCK_NS)
		workload_fail("worker %u was stuck in an acquire of key %llu", me->w, (unsigned long long)t->key);
	if (rc == 0) {
		hold(me, plan, &grant);
		release(me);
		__atomic_fetch_add(&workload->workers[me->w].granted, 1, __ATOMIC_RELAXED);
		return 0;
	}
	if (!may_refuse(&how, rc))
		workload_fail("worker %u: acquire: %s", me->w, paxshm_strerror(rc));
	return rc == -ENOTCONN ? rc : 0;
}

int workload_use_lock(struct self *me, const struct turn_plan *plan)
{
	me->resource = plan->number < WORKLOAD_KEYS ? &workload->resource[plan->number] : NULL;
	return begin_turn(me, plan) ? acquire(me, plan) : -ENOSPC;
}

int workload_take_turn(struct self *me, const struct turn_plan *plan)
{
	size_t len = strlen(plan->key);
	int rc = plan->limit ? paxshm_semaphore_ref(me->session, plan->key, len, plan->limit, &me->lock)
			     : paxshm_lock_ref(me->session, plan->key, len, &me->lock);

	if (rc) {
		workload_fail("worker %u: ref: %s", me->w, paxshm_strerror(rc));
		return rc;
	}
	rc = workload_use_lock(me, plan);
	paxshm_lock_unref(me->lock);
	return rc;
}

static int lock_key(struct self *me, uint64_t number, void (*inside)(struct self *me))
{
	struct turn_plan plan = { .number = number, .inside = inside };

	if (workload_is_probe(number))
		snprintf(plan.key, sizeof(plan.key), "%u%s", me->w, path_key((unsigned)number).text);
	else
		strcpy(plan.key, storm_key((unsigned)number).text);
	return workload_take_turn(me, &plan);
}

void workload_nest(struct self *me, int (*take)(struct self *me, uint64_t key), uint64_t key)
{
	struct workload_worker *worker = &workload->workers[me->w];
	struct self inner = *me;

	__atomic_store_n(&worker->outer, worker->turn, __ATOMIC_RELEASE);
	take(&inner, key);
	__atomic_store_n(&worker->turn, worker->outer, __ATOMIC_RELEASE);
	__atomic_store_n(&worker->outer, 0, __ATOMIC_RELEASE);
	me->random = inner.random;
}

static int lock_plainly(struct self *me, uint64_t number)
{
	return lock_key(me, number, NULL);
}

/* Takes a nested lock. Its key comes later than the held one, so there is never a deadlock. */
static void lock_later_key(struct self *me)
{
	workload_nest(me, lock_plainly, me->t->key + 1 + up_to(me, WORKLOAD_HOT_KEYS - 2 - me->t->key));
}

static int lock_hot_key(struct self *me)
{
	uint64_t number = up_to(me, WORKLOAD_HOT_KEYS - 1);

	return lock_key(me, number, number < WORKLOAD_HOT_KEYS - 1 && up_to(me, 3) == 0 ? lock_later_key : NULL);
}

static int work_once(struct self *me)
{
	switch (me->job) {
	case WORKLOAD_HOT: return lock_hot_key(me);
	case WORKLOAD_COLD: return lock_plainly(me, WORKLOAD_HOT_KEYS + up_to(me, WORKLOAD_COLD_KEYS - 1));
	case WORKLOAD_PERMIT: return workload_use_semaphore(me);
	case WORKLOAD_COUNT: return workload_draw(me);
	case WORKLOAD_RACE: return workload_race(me);
	case WORKLOAD_SWEEP: return lock_plainly(me, workload->workers[me->w].granted % WORKLOAD_KEYS);
	default: return lock_plainly(me, PROBES * (me->w + 1) + workload->workers[me->w].number++);
	}
}

static bool open_session(struct self *me)
{
	struct paxshm_options options = PAXSHM_INIT(options);
	int rc;

	options.socket = rig->host[me->host].socket;
	if (workload->leases) { /* kills_test.c has no leases, and keeps the default options */
		options.flags = PAXSHM_DEADLOCKS | PAXSHM_KEEP_RUNNING;
		options.agent_timeout_ms = AGENT_TIMEOUT_MS;
	}
	while (!stopping()) {
		me->host_ends = __atomic_load_n(&workload->host_ends[me->host], __ATOMIC_ACQUIRE);
		rc = paxshm_open(&me->session, &options);
		if (rc == 0)
			return true;
		/* The timeout may also end just after a host has returned, while its space starts: paxshm_open(3). */
		if (rc != -ECONNREFUSED && rc != -ENOTCONN &&
		    !(rc == -ENETUNREACH && strstr(paxshm_open_reason(), "is starting")))
			workload_fail("worker %u: open: %s (%s)", me->w, paxshm_strerror(rc), paxshm_open_reason());
		nap_us(5000);
	}
	return false;
}

/* Returns whether the session has ended. A call also fails with -ENOTCONN if the agent was only silent for a while. */
static bool session_over(struct self *me)
{
	struct paxshm_status status = PAXSHM_INIT(status);

	if (paxshm_status(me->session, 0, &status) != -ENOTCONN)
		return false;
	if (host_has_not_ended(me))
		workload_fail("worker %u on host %u: a session is over, though nothing ended", me->w, me->host);
	return true;
}

/* Acquires and releases locks until the workload stops or the worker needs a new session. */
static void work(struct self *me)
{
	while (!stopping()) {
		int rc = work_once(me);

		if (rc == -ECANCELED || (rc == -ENOTCONN && session_over(me)))
			return;
		if (rc)
			nap_us(2000);
		else if (me->job != WORKLOAD_RACE)
			nap_us(workload->slowness *
			       up_to(me, me->job == WORKLOAD_HOT || me->job == WORKLOAD_COLD ? 1500 : 3000));
	}
}

_Noreturn void workload_work(unsigned w, uint64_t seed)
{
	struct self me = { .w = w, .host = workload->workers[w].host, .job = workload->workers[w].job, .random = seed };

	this_worker = &workload->workers[w];
	me.process = process_of(getpid());
	while (open_session(&me)) {
		work(&me);
		int rc = paxshm_close(me.session);

		if (rc)
			workload_fail("worker %u: close: %s", w, paxshm_strerror(rc));
	}
	_exit(0);
}
