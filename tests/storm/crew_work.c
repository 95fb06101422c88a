/* SPDX-License-Identifier: Apache-2.0 */
/* A worker of the crew: its session, its loop, and its turns on locks. */
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "shm/token.h"
#include "tests/storm/crew_inside.h"
#include "tests/storm/key.h"

#define AGENT_TIMEOUT_MS 3000
#define STUCK_NS (15 * NS_PER_S) /* each waiter ahead needs milliseconds, so such a wait was forgotten */

static const struct crew_worker *this_worker;

void crew_breaks(const char *format, ...)
{
	va_list args;

	if (__atomic_fetch_add(&crew->broken, 1, __ATOMIC_ACQ_REL))
		return;
	crew->broken_turn = this_worker->turn;
	va_start(args, format);
	vsnprintf(crew->words, sizeof(crew->words), format, args);
	va_end(args);
}

static bool stopping(void)
{
	return __atomic_load_n(&crew->stop, __ATOMIC_ACQUIRE) || crew_broken();
}

static bool life_goes_on(const struct self *me)
{
	return me->life % 2 == 0 && __atomic_load_n(&crew->lives[me->host], __ATOMIC_ACQUIRE) == me->life;
}

/* With leases that is for its host's lease to say, once its deadline has passed. */
static void expect_loss(struct self *me, const char *what)
{
	uint64_t now = now_ns();

	if (life_goes_on(me) && (!crew->leases || now < me->t->lease_ns))
		crew_breaks("worker %u on host %u: %s, though nothing ended; its lease had %lld ms left", me->w,
			    me->host, what, ((long long)me->t->lease_ns - (long long)now) / (long long)NS_PER_MS);
}

/* The end of this host's lease; 0: not to be had. */
static uint64_t deadline(struct self *me)
{
	struct paxshm_status status = PAXSHM_INIT(status);

	return crew->leases && paxshm_status(me->session, 0, &status) == 0 ? status.lease_until_ns : 0;
}

/* A turn of its own; what the others need of it is written before it can be seen (crew_kill() looks for it). */
static bool begin_turn(struct self *me, const struct errand *errand)
{
	size_t at = __atomic_fetch_add(&crew->used, 1, __ATOMIC_RELAXED);

	if (at >= crew->room)
		return false;
	me->t = &crew->turns[at];
	*me->t = (struct history_turn){ .key = errand->number,
					.shared = errand->shared,
					.limit = errand->limit,
					.process = (uint32_t)getpid(),
					.host = (uint16_t)me->host };
	__atomic_store_n(&me->t->called_ns, now_ns(), __ATOMIC_RELEASE);
	__atomic_store_n(&crew->workers[me->w].turn, at + 1, __ATOMIC_RELEASE);
	return true;
}

/* The deadline that was shown between our grant and a
 * "yes" was that of the life in which it was granted. */
bool crew_holds(struct self *me)
{
	bool waited = false;

	for (;;) {
		uint64_t shown = waited ? 0 : deadline(me), called = now_ns(); /* the check alone must find out */
		int rc = paxshm_lock_check(me->lock);

		if (rc == 0) {
			me->t->lease_ns = MAX(me->t->lease_ns, shown);
			__atomic_store_n(&me->t->proved_ns, called, __ATOMIC_RELEASE);
			__atomic_fetch_add(&crew->resumptions, waited, __ATOMIC_RELAXED);
			return true;
		}
		if (rc == -ESTALE) {
			me->t->lost_ns = called;
			me->t->end = HISTORY_LOST;
			expect_loss(me, "a lock was lost");
			return false;
		}
		if (rc != -ENETUNREACH || !crew->leases) {
			crew_breaks("worker %u: check: %s", me->w, paxshm_strerror(rc));
			return false;
		}
		if (!waited) {
			expect_loss(me, "a lock was suspended");
			__atomic_fetch_add(&crew->suspensions[me->host], 1, __ATOMIC_RELAXED);
		}
		waited = true;
		nap_us(1000);
	}
}

/* An era begins with empty tables: who held a lock before is not known there. */
static bool same_era(uint64_t token, uint64_t other)
{
	return token / era_begin(1) == other / era_begin(1);
}

/* Without leases only death ends a turn early. A killed process is a holder until its last instruction. */
static void replace_writer(struct self *me, bool is_inside)
{
	char state = is_inside ? process_state(&me->resource->writer) : 0;

	if (state && state != 'X') /* X: its parent is reaping it */
		crew_breaks("worker %u owns key %llu, and process %d is inside, in state %c", me->w,
			    (unsigned long long)me->t->key, (int)me->resource->writer.pid, state);
	me->resource->writer = me->process;
}

/* Writes to the resource as an owner does. False: we are not the owner. */
static bool enter(struct self *me, const struct paxshm_grant *grant)
{
	uint64_t seen = __atomic_load_n(&me->resource->word, __ATOMIC_ACQUIRE);

	me->resource->deaths_told += (grant->flags & PAXSHM_OWNER_DIED) != 0;
	if (!crew->leases)
		replace_writer(me, seen & 1);
	do {
		if (seen >> 1 >= grant->token) {
			if (crew_holds(me))
				crew_breaks("worker %u owns key %llu with token %llu, and token %llu was there before",
					    me->w, (unsigned long long)me->t->key, (unsigned long long)grant->token,
					    (unsigned long long)(seen >> 1));
			return false;
		}
	} while (!__atomic_compare_exchange_n(&me->resource->word, &seen, grant->token << 1 | 1, false,
					      __ATOMIC_ACQ_REL, __ATOMIC_ACQUIRE));
	if ((seen & 1) && same_era(seen >> 1, grant->token) && !(grant->flags & PAXSHM_OWNER_DIED))
		crew_breaks(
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
	if (crew_holds(me))
		crew_breaks("worker %u owns key %llu with token %llu, and token %llu came while it was inside", me->w,
			    (unsigned long long)me->t->key, (unsigned long long)token, (unsigned long long)(seen >> 1));
}

static bool clings(const struct self *me)
{
	return __atomic_load_n(&crew->clinging[me->host], __ATOMIC_ACQUIRE) && !stopping() &&
	       (me->job != CREW_RACE || me->t->key < CREW_HOT_KEYS);
}

static void hold(struct self *me, const struct errand *errand, const struct paxshm_grant *grant)
{
	bool inside, ours;

	if (!crew_holds(me) || me->job == CREW_PROBE)
		return;
	inside = me->resource && enter(me, grant);
	if (errand->inside && me->t->end != HISTORY_LOST)
		errand->inside(me);
	if (me->job != CREW_RACE && up_to(me, 3) == 0)
		nap_us(up_to(me, up_to(me, 15) ? 200 : 4000));
	while ((ours = crew_holds(me)) && clings(me))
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
	/* Once lost, for ever lost. */
	if (rc == 0 && t->end == HISTORY_LOST)
		crew_breaks("worker %u: released what it was told it had lost", me->w);
	else if (rc == -ESTALE && t->end != HISTORY_LOST)
		expect_loss(me, "a release came too late");
	else if (rc && rc != -ESTALE && !(rc == -ENETUNREACH && crew->leases))
		crew_breaks("worker %u: release: %s", me->w, paxshm_strerror(rc));
	if (rc == -ESTALE && !t->lost_ns)
		t->lost_ns = t->release_ns;
	if (rc != -ENETUNREACH) /* suspended: how it ended nobody can tell */
		t->end = rc ? HISTORY_LOST : HISTORY_RELEASED;
}

/* All the ways to ask. */
static struct paxshm_acquire some_way(struct self *me, const struct errand *errand)
{
	struct paxshm_acquire how = PAXSHM_INIT(how);

	how.mode = errand->shared ? PAXSHM_PR : PAXSHM_EX;
	if (me->job == CREW_PROBE)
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
	case -ENETUNREACH: return crew->leases || how->no_quorum == PAXSHM_RETURN;
	case -ENOTCONN: return crew->leases;
	default: return false;
	}
}

/* One acquire and what follows. 0, or why the session is of no more use. */
static int acquire(struct self *me, const struct errand *errand)
{
	struct paxshm_acquire how = some_way(me, errand);
	struct paxshm_grant grant = PAXSHM_INIT(grant);
	struct history_turn *t = me->t;
	int rc = paxshm_lock_acquire(me->lock, &how, &grant);
	uint64_t returned = now_ns();

	t->token = rc ? 0 : grant.token;
	t->outcome = rc ? HISTORY_REFUSED : HISTORY_GRANTED;
	/* It counts from this instruction on: killed before, and the outcome is unknown. */
	__atomic_store_n(&t->returned_ns, returned, __ATOMIC_RELEASE);
	if (!crew->leases && returned - t->called_ns > STUCK_NS)
		crew_breaks("worker %u was stuck in an acquire of key %llu", me->w, (unsigned long long)t->key);
	if (rc == 0) {
		hold(me, errand, &grant);
		release(me);
		__atomic_fetch_add(&crew->workers[me->w].granted, 1, __ATOMIC_RELAXED);
		return 0;
	}
	if (!may_refuse(&how, rc))
		crew_breaks("worker %u: acquire: %s", me->w, paxshm_strerror(rc));
	return rc == -ENOTCONN ? rc : 0;
}

int crew_use_lock(struct self *me, const struct errand *errand)
{
	me->resource = errand->number < CREW_KEYS ? &crew->resource[errand->number] : NULL;
	return begin_turn(me, errand) ? acquire(me, errand) : -ENOSPC;
}

int crew_take_turn(struct self *me, const struct errand *errand)
{
	size_t len = strlen(errand->key);
	int rc = errand->limit ? paxshm_semaphore_ref(me->session, errand->key, len, errand->limit, &me->lock)
			       : paxshm_lock_ref(me->session, errand->key, len, &me->lock);

	if (rc) {
		crew_breaks("worker %u: ref: %s", me->w, paxshm_strerror(rc));
		return rc;
	}
	rc = crew_use_lock(me, errand);
	paxshm_lock_unref(me->lock);
	return rc;
}

static int lock_key(struct self *me, uint64_t number, void (*inside)(struct self *me))
{
	struct errand errand = { .number = number, .inside = inside };

	if (crew_is_probe(number))
		snprintf(errand.key, sizeof(errand.key), "/%u%s", me->w, path_key((unsigned)number).text);
	else
		strcpy(errand.key, storm_key((unsigned)number).text);
	return crew_take_turn(me, &errand);
}

void crew_nest(struct self *me, int (*take)(struct self *me, uint64_t key), uint64_t key)
{
	struct crew_worker *worker = &crew->workers[me->w];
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

/* Only a later key is taken, so there is never a deadlock. */
static void lock_later_key(struct self *me)
{
	crew_nest(me, lock_plainly, me->t->key + 1 + up_to(me, CREW_HOT_KEYS - 2 - me->t->key));
}

static int lock_hot_key(struct self *me)
{
	uint64_t number = up_to(me, CREW_HOT_KEYS - 1);

	return lock_key(me, number, number < CREW_HOT_KEYS - 1 && up_to(me, 3) == 0 ? lock_later_key : NULL);
}

static int work_once(struct self *me)
{
	switch (me->job) {
	case CREW_HOT: return lock_hot_key(me);
	case CREW_COLD: return lock_plainly(me, CREW_HOT_KEYS + up_to(me, CREW_COLD_KEYS - 1));
	case CREW_PERMIT: return crew_use_semaphore(me);
	case CREW_COUNT: return crew_draw(me);
	case CREW_RACE: return crew_race(me);
	case CREW_SWEEP: return lock_plainly(me, crew->workers[me->w].granted % CREW_KEYS);
	default: return lock_plainly(me, PROBES * (me->w + 1) + crew->workers[me->w].number++);
	}
}

static bool open_session(struct self *me)
{
	struct paxshm_options options = PAXSHM_INIT(options);
	int rc;

	options.socket = rig->host[me->host].socket;
	if (crew->leases) { /* else the defaults */
		options.flags = PAXSHM_DEADLOCKS;
		options.agent_timeout_ms = AGENT_TIMEOUT_MS;
	}
	while (!stopping()) {
		me->life = __atomic_load_n(&crew->lives[me->host], __ATOMIC_ACQUIRE);
		rc = paxshm_open(&me->session, &options);
		if (rc == 0)
			return true;
		if (rc != -ECONNREFUSED && rc != -ENOTCONN)
			crew_breaks("worker %u: open: %s (%s)", me->w, paxshm_strerror(rc), paxshm_open_reason());
		nap_us(5000);
	}
	return false;
}

/* -ENOTCONN may also say that the agent was silent for a while; then the session goes on. */
static bool session_over(struct self *me)
{
	struct paxshm_status status = PAXSHM_INIT(status);

	if (paxshm_status(me->session, 0, &status) != -ENOTCONN)
		return false;
	if (life_goes_on(me))
		crew_breaks("worker %u on host %u: a session is over, though nothing ended", me->w, me->host);
	return true;
}

/* Until the crew ends, or the session is of no more use. */
static void work(struct self *me)
{
	while (!stopping()) {
		int rc = work_once(me);

		if (rc == -ECANCELED || (rc == -ENOTCONN && session_over(me)))
			return;
		if (rc)
			nap_us(2000);
		else if (me->job != CREW_RACE)
			nap_us(crew->slowness * up_to(me, me->job == CREW_HOT || me->job == CREW_COLD ? 1500 : 3000));
	}
}

_Noreturn void crew_work(unsigned w, uint64_t seed)
{
	struct self me = { .w = w, .host = crew->workers[w].host, .job = crew->workers[w].job, .random = seed };

	this_worker = &crew->workers[w];
	me.process = process_of(getpid());
	while (open_session(&me)) {
		work(&me);
		int rc = paxshm_close(me.session);

		if (rc)
			crew_breaks("worker %u: close: %s", w, paxshm_strerror(rc));
	}
	_exit(0);
}
