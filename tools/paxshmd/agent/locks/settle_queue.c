/* SPDX-License-Identifier: Apache-2.0 */
/* settle_queue: decides when settle.c looks at a host lock again. */
#include "tools/paxshmd/agent/internal.h"

#define PAUSE_MAX_NS NS_PER_S
#define PASS_LOCKS 64u /* host locks that a pass queues in one turn, which takes about 20 us */

void settle_with_room(struct agent *a, uint32_t i)
{
	struct settle_queue *q = &a->settle_queue;
	uint32_t n = a->state.header->n_locks;

	if (q->queued[i])
		return;
	ASSERT(q->count < n);
	q->queued[i] = 1;
	q->ring[(q->first + q->count++) % n] = i;
}

void settle_next_turn(struct agent *a, uint32_t i)
{
	settle_with_room(a, i);
	a->settle_queue.next_turn = true;
}

void settle_all_next_turn(struct agent *a)
{
	for (uint32_t i = 1; i <= a->state.header->locks_high; i++)
		if (a->state.locks[i].key_len)
			settle_next_turn(a, i);
}

void settle_all_soon(struct agent *a)
{
	if (a->settle_queue.pass_at)
		a->settle_queue.pass_again = true;
	else if (a->state.header->locks_high)
		a->settle_queue.pass_at = 1;
}

bool settle_pass_goes_on(const struct agent *a)
{
	return a->settle_queue.pass_at != 0;
}

static void queue_some_of_all(struct agent *a)
{
	struct settle_queue *q = &a->settle_queue;

	for (uint32_t n = PASS_LOCKS; n && q->pass_at; n--) {
		if (a->state.locks[q->pass_at].key_len)
			settle_next_turn(a, q->pass_at);
		if (q->pass_at++ < a->state.header->locks_high)
			continue;
		q->pass_at = q->pass_again;
		q->pass_again = false;
	}
}

bool settle_due(const struct agent *a)
{
	return a->settle_queue.next_turn || (a->settle_queue.count && commands_room(a));
}

bool settle_queue_begin(struct agent *a)
{
	queue_some_of_all(a);
	bool any = a->settle_queue.next_turn;

	a->settle_queue.next_turn = false;
	return any;
}

uint32_t settle_queue_take(struct agent *a)
{
	struct settle_queue *q = &a->settle_queue;
	uint32_t i = q->ring[q->first];

	q->first = (q->first + 1) % a->state.header->n_locks;
	q->count--;
	q->queued[i] = 0;
	return i;
}

void recheck_later(struct agent *a, uint32_t i)
{
	struct recheck *r = &a->recheck;

	if (r->queued[i])
		return;
	r->queued[i] = 1;
	r->locks[r->count++] = i;
	r->at_ns = MIN(r->at_ns, a->now_ns + r->pause_ns);
}

void recheck_pause(struct agent *a, uint64_t pause_ns)
{
	a->recheck.pause_ns = pause_ns;
}

void recheck_soon(struct agent *a)
{
	if (!a->recheck.count)
		return;
	a->recheck.at_ns = MIN(a->recheck.at_ns, a->now_ns);
	a->recheck.pause_ns = MAX(a->recheck.pause_ns / 2, NS_PER_MS);
}

void recheck_tick(struct agent *a)
{
	struct recheck *r = &a->recheck;

	if (!r->count || a->now_ns < r->at_ns)
		return;
	r->at_ns = NEVER;
	r->pause_ns = MIN(2 * r->pause_ns, PAUSE_MAX_NS);
	for (uint32_t k = 0; k < r->count; k++) {
		r->queued[r->locks[k]] = 0;
		settle_next_turn(a, r->locks[k]);
	}
	r->count = 0;
}

uint64_t recheck_wake_at(const struct agent *a)
{
	return a->recheck.count ? a->recheck.at_ns : NEVER;
}
