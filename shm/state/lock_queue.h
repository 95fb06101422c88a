/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lock_queue: the two lists of a lock entry, its wait queue and its shared holders, and who is next. Both consist of
 * entries of one pool, so a waiter becomes a holder in place.
 *
 * Functions with a parameter `v` change a value that is not published yet: the caller publishes it at the end. Readers
 * walk the holders that the published value leads to, so no entry of them is freed before another value is published.
 *
 * Pure and deterministic. Only for lock_table.
 */
#ifndef PAXSHM_SHM_STATE_LOCK_QUEUE_H
#define PAXSHM_SHM_STATE_LOCK_QUEUE_H

#include "shm/table/table.h"

/* ---- the wait queue, oldest first ---- */

/* Returns the host's entry in the queue, or 0 if it has none. *ret_before is the entry before it, or 0. */
uint32_t lock_queue_find(const struct tables *t, uint32_t row, uint16_t host, uint32_t *ret_before);
void lock_queue_remove(struct tables *t, struct undo *u, uint32_t row, uint32_t wait, uint32_t before);
/* False: the pool is empty. */
bool lock_queue_append(struct tables *t, struct undo *u, uint32_t row, uint16_t host, uint64_t incarnation,
		       struct lock_access wanted);
/* Whether the entry's incarnation is registered and not down. */
bool lock_queue_alive(const struct tables *t, const struct table_wait *w);

/* ---- shared holders, newest first ---- */

/*
 * These return a holder's entry, or 0, and the entry before it in *ret_before. A host may have many permits, so they
 * find, in this order: its newest entry, the entry of a given delegation, and the newest entry of an ended incarnation.
 */
uint32_t lock_queue_holder(const struct tables *t, const struct lock_value *v, uint16_t host, uint32_t *ret_before);
uint32_t lock_queue_delegated(const struct tables *t, const struct lock_value *v, uint16_t host, uint64_t delegation,
			      uint32_t *ret_before);
uint32_t lock_queue_ended(const struct tables *t, const struct lock_value *v, uint16_t host, uint32_t *ret_before);
/* `before`: the holder before it; 0: it is the first. The caller frees the entry after it has published the value. */
void lock_queue_remove_holder(struct tables *t, struct undo *u, struct lock_value *v, uint32_t holder, uint32_t before);

/* ---- grants ---- */

/* The value of a lock without a holder. */
struct lock_value lock_queue_vacant(uint64_t base, bool died, uint32_t waiting);
/* Grants it to one host in exclusive mode. */
void lock_queue_grant(struct tables *t, struct undo *u, struct lock_value *v, uint16_t host, uint64_t incarnation);
/* Makes a host a shared holder without queueing it. The pool must have a free entry. */
void lock_queue_grant_shared(struct tables *t, struct undo *u, struct lock_value *v, uint16_t host,
			     uint64_t incarnation);
/* Grants the lock to all waiters at the head that fit with its holders, and drops entries of ended
 * incarnations on the way. Afterwards the head is empty or does not fit. True if the lock was granted to a host. */
bool lock_queue_serve(struct tables *t, struct undo *u, uint32_t row, struct lock_value *v);

#endif
