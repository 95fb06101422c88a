/* SPDX-License-Identifier: Apache-2.0 */
#include "shm/state/lock_queue.h"
#include "shm/state/host_table.h"
#include "shm/state/level.h"

/* Finds the entry of a host in the list that begins at `at`. */
static uint32_t find_host(const struct tables *t, uint32_t at, uint16_t host, uint32_t *ret_before)
{
	uint32_t before = 0;

	while (at && tables_wait(t, at)->host != host) {
		before = at;
		at = tables_wait(t, at)->next;
	}
	*ret_before = before;
	return at;
}

/* ---- the wait queue: singly linked, oldest first ---- */

uint32_t lock_queue_find(const struct tables *t, uint32_t row, uint16_t host, uint32_t *ret_before)
{
	return find_host(t, tables_row(t, row)->queue_head, host, ret_before);
}

void lock_queue_remove(struct tables *t, struct undo *u, uint32_t row, uint32_t wait, uint32_t before)
{
	struct table_row *r = tables_row(t, row);
	uint32_t next = tables_wait(t, wait)->next;

	ASSERT(wait == (before ? tables_wait(t, before)->next : r->queue_head));
	ASSERT(!next == (wait == r->queue_tail));
	if (before)
		SET_RELEASE(u, tables_wait(t, before)->next, next);
	else
		SET(u, r->queue_head, next);
	if (!next)
		SET(u, r->queue_tail, before);
	table_wait_free(t, u, wait);
}

bool lock_queue_append(struct tables *t, struct undo *u, uint32_t row, uint16_t host, uint64_t incarnation,
		       struct lock_access wanted)
{
	struct table_row *r = tables_row(t, row);
	uint32_t wait = table_wait_new(t, u);

	if (!wait)
		return false;
	table_wait_set(t, u, wait,
		       &(struct table_wait){
			       .incarnation = incarnation, .limit = wanted.limit, .host = host, .mode = wanted.mode });
	if (r->queue_tail)
		SET_RELEASE(u, tables_wait(t, r->queue_tail)->next, wait);
	else
		SET(u, r->queue_head, wait);
	SET(u, r->queue_tail, wait);
	return true;
}

bool lock_queue_alive(const struct tables *t, const struct table_wait *w)
{
	return host_table_alive(t, w->host) == w->incarnation;
}

/* ---- shared holders: singly linked from the value, newest first ---- */

uint32_t lock_queue_holder(const struct tables *t, const struct lock_value *v, uint16_t host, uint32_t *ret_before)
{
	return find_host(t, v->holder, host, ret_before);
}

uint32_t lock_queue_delegated(const struct tables *t, const struct lock_value *v, uint16_t host, uint64_t delegation,
			      uint32_t *ret_before)
{
	uint32_t before = 0, at = v->holder;

	while (at && (tables_wait(t, at)->host != host || tables_wait(t, at)->delegation != delegation)) {
		before = at;
		at = tables_wait(t, at)->next;
	}
	*ret_before = before;
	return at;
}

uint32_t lock_queue_ended(const struct tables *t, const struct lock_value *v, uint16_t host, uint32_t *ret_before)
{
	uint32_t before = 0, at = v->holder;

	while (at && (tables_wait(t, at)->host != host || lock_queue_alive(t, tables_wait(t, at)))) {
		before = at;
		at = tables_wait(t, at)->next;
	}
	*ret_before = before;
	return at;
}

/* The removed entry keeps its content, because readers may be walking the list. Until another value is published
 * they count one holder too few and start again. */
void lock_queue_remove_holder(struct tables *t, struct undo *u, struct lock_value *v, uint32_t holder, uint32_t before)
{
	struct table_wait w = { 0 };

	ASSERT(v->holders != 0);
	ASSERT(holder == (before ? tables_wait(t, before)->next : v->holder));
	if (before) {
		w = *tables_wait(t, before);
		w.next = tables_wait(t, holder)->next;
		table_wait_set(t, u, before, &w);
	} else {
		v->holder = tables_wait(t, holder)->next;
	}
	v->holders--;
	if (tables_wait(t, holder)->host == t->self)
		v->gate = 0; /* this host has no gate for it any more */
}

/* ---- grants ---- */

static uint64_t next_delegation(struct tables *t, struct undo *u)
{
	SET(u, t->agreed.delegations, t->agreed.delegations + 1);
	return t->agreed.delegations;
}

struct lock_value lock_queue_vacant(uint64_t base, bool died, uint32_t waiting)
{
	return (struct lock_value){ .base = base, .flags = died ? LOCK_DIED : 0, .waiting = (uint16_t)waiting };
}

void lock_queue_grant(struct tables *t, struct undo *u, struct lock_value *v, uint16_t host, uint64_t incarnation)
{
	ASSERT(v->base != 0); /* token 0 means none */
	ASSERT(v->delegation == 0);
	ASSERT(v->holders == 0);
	v->delegation = next_delegation(t, u);
	v->incarnation = incarnation;
	v->host = host;
	v->mode = LOCK_MODE_EX;
}

static uint32_t free_permit_number(const struct tables *t, const struct lock_value *v)
{
	struct permit_set set = { 0 };

	for (uint32_t at = v->holder; at; at = tables_wait(t, at)->next)
		permit_set_add(&set, tables_wait(t, at)->base);
	return permit_set_lowest_free(&set);
}

/* Turns a waiter into a holder, at the front of the list. */
static void grant_shared(struct tables *t, struct undo *u, struct lock_value *v, uint32_t wait)
{
	struct table_wait w = *tables_wait(t, wait);

	ASSERT(v->base != 0);
	ASSERT(w.delegation == 0); /* it waits */
	ASSERT(lock_value_fits(v, lock_wait_access(&w)));
	w.delegation = v->delegation = next_delegation(t, u);
	v->limit = w.limit;
	w.base = v->limit ? token_of_permit(v->base, free_permit_number(t, v)) : v->base;
	ASSERT(!v->limit || permit_number(w.base) < v->limit);
	w.next = v->holder;
	table_wait_set(t, u, wait, &w);
	v->mode = LOCK_MODE_PR;
	v->base = token_after(w.base, v->limit ? 1 : tables_shared_range(t));
	v->holder = wait;
	v->holders++;
}

void lock_queue_grant_shared(struct tables *t, struct undo *u, struct lock_value *v, uint16_t host,
			     uint64_t incarnation)
{
	uint32_t wait = table_wait_new(t, u);

	ASSERT(wait != 0);
	table_wait_set(t, u, wait,
		       &(struct table_wait){ .incarnation = incarnation, .host = host, .mode = LOCK_MODE_PR });
	grant_shared(t, u, v, wait);
}

bool lock_queue_serve(struct tables *t, struct undo *u, uint32_t row, struct lock_value *v)
{
	struct table_row *r = tables_row(t, row);
	uint32_t at = r->queue_head;
	bool granted = false;

	while (at && v->mode != LOCK_MODE_EX) {
		struct table_wait w = *tables_wait(t, at);
		bool alive = lock_queue_alive(t, &w);

		if (alive && !lock_value_fits(v, lock_wait_access(&w)))
			break;
		ASSERT(v->waiting != 0);
		v->waiting--;
		if (alive && w.mode == LOCK_MODE_PR) {
			grant_shared(t, u, v, at);
		} else {
			table_wait_free(t, u, at);
			if (alive)
				lock_queue_grant(t, u, v, w.host, w.incarnation);
		}
		granted |= alive;
		at = w.next;
	}
	if (at != r->queue_head) {
		SET(u, r->queue_head, at);
		if (!at)
			SET(u, r->queue_tail, 0);
	}
	return granted;
}
