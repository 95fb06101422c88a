/* SPDX-License-Identifier: Apache-2.0 */
/* The loop of a worker that locks without a pause (WORKLOAD_RACE). It keeps its handles, so a kill mostly finds it
 * inside the library. Its replacement has the same private keys, so those change holders only through a death. */
#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "tests/storm/workload_internal.h"
#include "tests/storm/key.h"

#define PRIVATE_KEYS 2
#define STAY_NS 5000
#define SESSION_TURNS 1024 /* the average number of acquires before the worker opens a new session */

static paxshm_lock_handle *handles[WORKLOAD_KEYS]; /* each is created on first use in the current session */

static void enter_again(struct self *me)
{
	struct paxshm_grant again = PAXSHM_INIT(again);
	int rc = paxshm_lock_acquire(me->lock, NULL, &again);

	if (rc == 0)
		rc = paxshm_lock_release(me->lock);
	if (rc || !(again.flags & PAXSHM_REENTERED) || again.token != me->t->token)
		workload_fail("worker %u enters key %" PRIu64 " again: %s, token %" PRIu64 " after %" PRIu64
			      ", flags %u",
			      me->w, me->t->key, paxshm_strerror(rc), again.token, me->t->token, again.flags);
}

static void stay(struct self *me)
{
	if (up_to(me, 63) == 0)
		enter_again(me);
	if (up_to(me, 7) == 0)
		workload_spin_ns(up_to(me, STAY_NS));
}

static int take(struct self *me, uint64_t key, void (*inside)(struct self *me))
{
	if (!handles[key]) {
		struct path_key path = storm_key((unsigned)key);
		int rc = paxshm_lock_ref(me->session, path.text, strlen(path.text), &handles[key]);

		if (rc) {
			workload_fail("worker %u: ref: %s", me->w, paxshm_strerror(rc));
			return rc;
		}
	}
	me->lock = handles[key];
	return workload_use_lock(me, &(struct turn_plan){ .number = key, .inside = inside });
}

static int take_alone(struct self *me, uint64_t key)
{
	return take(me, key, stay);
}

static void take_hot_key_too(struct self *me)
{
	workload_nest(me, take_alone, up_to(me, WORKLOAD_HOT_KEYS - 1));
	stay(me);
}

int workload_race(struct self *me)
{
	uint64_t private = WORKLOAD_HOT_KEYS + me->w * PRIVATE_KEYS + up_to(me, PRIVATE_KEYS - 1);

	if (up_to(me, SESSION_TURNS - 1) == 0) {
		memset(handles, 0, sizeof(handles));
		return -ECANCELED;
	}
	switch (up_to(me, 3)) {
	case 0: return take_alone(me, private);
	case 1: return take(me, private, take_hot_key_too);
	default: return take_alone(me, up_to(me, WORKLOAD_HOT_KEYS - 1));
	}
}
