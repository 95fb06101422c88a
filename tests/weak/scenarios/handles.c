/* SPDX-License-Identifier: Apache-2.0 */
/* Scenarios for the threads of one program: the bias of a handle, and the handles behind paxshm_lock(). */
#include "tests/weak/scenarios/locks.h"

#define PID 201u

/* ---- the bias (lib/key/bias.h) ---- */

static paxshm_lock_handle *common; /* of keys[0] */

static void prepare_common(void)
{
	keys_prepare();
	CHECK(paxshm_lock_ref(program_of(PID)->session, keys[0].name, strlen(keys[0].name), &common) == 0);
}

/* The process had threads at its open, and registers for membarrier(2) during its third acquire. */
static void prepare_late_bias(void)
{
	program_of(PID)->session->biased = false;
	program_of(PID)->session->unbiased_enters = HANDLE_BIAS_AFTER - 3;
	prepare_common();
}

/* The owner of a lock is the handle, so its threads do not exclude each other. They count as readers. */
static void use_common(void)
{
	CHECK(paxshm_lock_acquire(common, NULL, NULL) == 0);
	key_enter(&keys[0], false);
	CHECK(paxshm_lock_check(common) == 0);
	key_leave(&keys[0]);
	CHECK(paxshm_lock_release(common) == 0);
}

static void shares_handle(struct program *p)
{
	delay(weak_random(2) ? 600 : 1);
	for (unsigned round = 0; round < ROUNDS; round++)
		use_common();
	(void)p;
}

/* The process registers while this thread holds the lock, so a recursive acquire enables the handle's bias. */
static void holds_while_registering(struct program *p)
{
	CHECK(paxshm_lock_acquire(common, NULL, NULL) == 0);
	for (unsigned round = 0; round < ROUNDS; round++)
		use_common();
	while (!p->session->biased) /* the other thread may be the one that registers */
		weak_yield();
	use_common();
	CHECK(common->bias.shared != BIAS_DEFERRED);
	CHECK(paxshm_lock_release(common) == 0);
	for (unsigned round = 0; round < ROUNDS; round++)
		use_common();
}

/* ---- the handles of a thread (lib/key/thread_handles.h) ---- */

static paxshm_lock_handle *lost;
static struct weak_signal lock_is_lost;

/* No quota is left, so a thread evicts as soon as it has more than IDLE_EACH idle handles. One of the first evictions
 * also looks for threads that have ended. */
static void prepare_evictions(void)
{
	keys_prepare();
	program_of(PID)->session->by_key.quotas = IDLE_SHARED;
	program_of(PID)->session->by_key.evictions = UINT32_MAX - 8;
}

/* A refused acquire gives the key a handle too, and takes neither the mutex nor the agent's time. */
static void touch_key(struct program *p, unsigned number)
{
	struct paxshm_acquire invalid = PAXSHM_INIT(invalid);
	char name[16];

	invalid.mode = UINT32_MAX;
	snprintf(name, sizeof(name), "idle%u", number);
	CHECK(paxshm_lock_with(p->session, name, &invalid, NULL) == -EINVAL);
}

/* Makes handles enter and leave the thread's list of active ones, and has some of them evicted. */
static void changes_handles(struct program *p)
{
	for (unsigned i = 0; i < IDLE_EACH; i++)
		touch_key(p, i);
	for (unsigned round = 0; round < ROUNDS; round++) {
		struct key *k = &keys[weak_random(2)];

		CHECK(paxshm_lock(p->session, k->name) == 0);
		key_enter(k, true);
		for (unsigned n = weak_random(4); n; n--)
			touch_key(p, weak_random(2 * IDLE_EACH));
		key_leave(k);
		CHECK(paxshm_unlock(p->session, k->name) == 0);
	}
}

/* Its first lock stays at the end of its list, and seems to belong to an ended incarnation. */
static void loses_lock(struct program *p)
{
	CHECK(paxshm_lock(p->session, "lost") == 0);
	CHECK(paxshm_handle(p->session, "lost", &lost) == 0);
	lost->incarnation++;
	weak_send(&lock_is_lost);
	changes_handles(p);
}

/* Its first call frees the first role's table. Only the kernel orders that after the other thread's accesses. */
static void follows_ended_thread(struct program *p)
{
	while (role_thread(0)->is_alive)
		weak_yield();
	touch_key(p, 0);
	CHECK(p->session->by_key.n == 1);
	changes_handles(p);
}

/* Each walk over the changing lists must reach the lost lock, and must report no other one. */
static void walks_handles(struct program *p)
{
	weak_receive(&lock_is_lost, NEVER);
	for (unsigned n = 0; n < 400 && (role_thread(0)->is_alive || role_thread(1)->is_alive); n++) {
		struct paxshm_event e = PAXSHM_INIT(e);

		CHECK(paxshm_next_event(p->session, &e) == 1);
		CHECK(e.kind == PAXSHM_EVENT_LOST && e.lock == lost);
		lost->told_lost = false;
		delay(4);
	}
}

/* clang-format off */
const struct scenario handle_scenarios[] = {
	{ "bias", prepare_common, { { shares_handle, PID }, { shares_handle, PID } }, .keys = 1 },
	{ "bias-wait", prepare_common, { { shares_handle, PID }, { shares_handle, PID }, { takes_locks, 202 } },
	  .keys = 1 },
	{ "bias-late", prepare_late_bias, { { shares_handle, PID }, { shares_handle, PID }, { takes_locks, PID } },
	  .keys = 1 },
	{ "bias-held", prepare_late_bias,
	  { { holds_while_registering, PID }, { shares_handle, PID }, { takes_locks, 202 } }, .keys = 1 },
	{ "walk", prepare_evictions, { { loses_lock, PID }, { changes_handles, PID }, { walks_handles, PID } },
	  .keys = 2 },
	{ "sweep", prepare_evictions, { { loses_lock, PID }, { follows_ended_thread, PID }, { walks_handles, PID } },
	  .keys = 2 },
	{ 0 },
};
/* clang-format on */
