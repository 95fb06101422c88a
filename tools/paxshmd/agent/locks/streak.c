/* SPDX-License-Identifier: Apache-2.0 */
/*
 * streak: successive delegations of a lock to this host, in one mode, between which no other host can have held it in a
 * conflicting way. A pool's guest releases a lock after each use (reuse.c). Within a streak, its programs may treat
 * their cache of the locked file as if the host had kept the lock (lib/file_lock/file_cache.h).
 *
 * Why this is safe: another host gets a lock only by an ACQUIRE in the log, and a direct hand-off only goes to a host
 * whose ACQUIRE is there. If that command precedes a delegation to this host, the other host is done with the lock, or
 * shares it with this host, or is in the wait queue, which ends the streak. If it follows, this host applies it before
 * its next delegation begins, which also ends the streak. A snapshot may hide such a command, so it ends all streaks.
 *
 * Streaks are not agent state. One that is forgotten or displaced only costs a refresh. Keys with equal hashes share a
 * streak, and whatever ends it for one key ends it for both.
 */
#include "tools/paxshmd/agent/internal.h"

/* The longest time between two delegations of a streak. A site keeps an idle lock for as long, so a change that was
 * made without the lock is seen just as soon. */
#define GAP_NS (30 * NS_PER_S)

static struct streak *slot_of(const struct agent *a, uint64_t hash)
{
	return &a->streaks.slots[hash % STREAK_SLOTS];
}

/* Returns a number that rises with each snapshot and each incarnation. */
static uint64_t epoch(const struct agent *a)
{
	return a->streaks.snapshots + a->state.header->incarnation;
}

void streaks_end_all(struct agent *a)
{
	a->streaks.snapshots++;
}

void streak_delegated(struct agent *a, const struct host_lock *l)
{
	const struct host_lock *first = second_key_first(a, l);
	uint64_t partner = first ? first->hash : 0;
	struct streak *s = slot_of(a, l->hash);

	if (!a->config.is_guest)
		return;
	if (s->hash != l->hash || s->partner != partner || s->mode != l->mode || s->epoch != epoch(a) ||
	    a->now_ns >= s->until_ns)
		*s = (struct streak){ .hash = l->hash, .first = l->delegation, .epoch = epoch(a), .mode = l->mode };
	s->partner = partner;
	s->latest = l->delegation;
	s->until_ns = host_lock_value(a, l).waiting ? 0 : a->now_ns + GAP_NS;
}

/* Another reader ends a writer's streak, because the next write needs a later time stamp than that reader has seen. */
void streak_wanted_elsewhere(struct agent *a, uint64_t hash, struct lock_access wanted)
{
	struct streak *s = slot_of(a, hash);

	if (a->config.is_guest && s->hash == hash &&
	    (s->mode == LOCK_MODE_EX || wanted.mode == LOCK_MODE_EX || wanted.limit))
		s->until_ns = 0;
}

uint64_t streak_of(const struct agent *a, const struct host_lock *l)
{
	const struct streak *s = slot_of(a, l->hash);

	return a->config.is_guest && !l->name && s->hash == l->hash && s->latest == l->delegation ? s->first : 0;
}
