/* SPDX-License-Identifier: Apache-2.0 */
/* slot_queue: call slots, first in, first out. A slot is in a queue at most once, so a queue is never full. */
#ifndef PAXSHM_LIB_SESSION_SLOT_QUEUE_H
#define PAXSHM_LIB_SESSION_SLOT_QUEUE_H

#include "lib/base/base.h"
#include "shm/layout.h"

static_assert(RING_CALLS <= UINT8_MAX + 1, "a slot fits into a byte");

struct slot_queue {
	uint32_t head, count;
	uint8_t slots[RING_CALLS];
};

static inline void slot_queue_push(struct slot_queue *q, unsigned slot)
{
	ASSERT(q->count < RING_CALLS);
	q->slots[(q->head + q->count++) % RING_CALLS] = (uint8_t)slot;
}

static inline unsigned slot_queue_first(const struct slot_queue *q)
{
	ASSERT(q->count);
	return q->slots[q->head % RING_CALLS];
}

static inline unsigned slot_queue_pop(struct slot_queue *q)
{
	unsigned slot = slot_queue_first(q);

	q->head++;
	q->count--;
	return slot;
}

/* The slot need not be in the queue. */
static inline void slot_queue_remove(struct slot_queue *q, unsigned slot)
{
	for (uint32_t n = q->count; n; n--) {
		unsigned first = slot_queue_pop(q);

		if (first != slot)
			slot_queue_push(q, first);
	}
}

#endif
