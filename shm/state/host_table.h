/* SPDX-License-Identifier: Apache-2.0 */
/*
 * host_table: which incarnation of each host is registered, and how far its commands were applied.
 *
 * Invariants: an incarnation is the slot of its HOST_UP, so it rises. It ends when it is declared down, or when an heir
 * takes its place. last_number counts up by one within an incarnation, so each command takes effect once. `sweep` below
 * HOST_SWEPT means that locks of ended incarnations may be left. An ended incarnation is granted nothing, so what was
 * cleaned up stays so.
 *
 * Pure and deterministic.
 */
#ifndef PAXSHM_SHM_STATE_HOST_TABLE_H
#define PAXSHM_SHM_STATE_HOST_TABLE_H

#include "shm/table/table.h"

/*
 * Registers a new incarnation at `slot` in place of the incarnation `expected` (0: the first). It does so, and returns
 * true, only if that incarnation has ended: either it was declared down, or the new one names the nonce of its agent
 * state (`heir_of`). Only a keeper on the same machine knows that nonce, and it names it only when every process of the
 * old incarnation has ended.
 */
bool host_table_up(struct tables *t, struct undo *u, uint16_t host, uint64_t nonce, uint64_t expected, uint64_t heir_of,
		   uint64_t slot);

/* The leader of `ballot` declares this incarnation down. False: it has ended already, or a later leader has begun
 * since and may have renewed its lease. */
bool host_table_down(struct tables *t, struct undo *u, uint16_t host, uint64_t incarnation, uint64_t ballot);

/* The incarnation that may hold and wait for locks now; 0: none. */
static inline uint64_t host_table_alive(const struct tables *t, uint16_t host)
{
	const struct host_row *h = tables_host(t, host);

	return h->down ? 0 : h->incarnation;
}

/* Accepts a command's number: true if it is the next of the registered incarnation. */
bool host_table_take(struct tables *t, struct undo *u, uint16_t host, uint64_t incarnation, uint64_t number);

#endif
