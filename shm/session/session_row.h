/* SPDX-License-Identifier: Apache-2.0 */
/*
 * session_row: writes and reads the row that names the process of a session. It can change while the session owns
 * locks: when the session adopts a process, and when that one ends or executes another program. `pid` is 0 during the
 * change, and a reader reads the row twice: so it never mixes two processes. Pure.
 */
#ifndef PAXSHM_SHM_SESSION_SESSION_ROW_H
#define PAXSHM_SHM_SESSION_SESSION_ROW_H

#include <string.h>

#include "shm/atom.h"
#include "shm/layout.h"

#define SESSION_ROW_WORDS (sizeof(struct session_row) / 8)

static inline void session_row_write(struct session_row *row, const struct session_row *now)
{
	const uint64_t *from = (const uint64_t *)now;
	uint64_t *to = (uint64_t *)row;

	atom_store_relaxed(&row->pid, 0u);
	atom_fence_release(); /* pairs with the second look in session_row_read() */
	for (unsigned i = 1; i < SESSION_ROW_WORDS; i++)
		atom_store_relaxed(&to[i], from[i]);
	atom_store_relaxed(&row->uid, now->uid);
	atom_store_release(&row->pid, now->pid); /* pairs with the first look in session_row_read() */
}

/* Copies the row to *ret. Returns false if no process has the slot, or the row is being written. */
static inline __attribute__((always_inline)) bool session_row_read(const struct session_row *row,
								   struct session_row *ret)
{
	const uint64_t *from = (const uint64_t *)row;
	uint64_t seen[SESSION_ROW_WORDS], moved = 0;

	/*
	 * The loops are unrolled so that the words stay in registers. On the stack they would be stored by 8 bytes and
	 * loaded by 16, which stalls the processor and keeps consecutive lookups from overlapping.
	 */
#pragma GCC unroll 4
	for (unsigned i = 0; i < SESSION_ROW_WORDS; i++)
		seen[i] = atom_load_acquire(&from[i]);
#pragma GCC unroll 4
	for (unsigned i = 0; i < SESSION_ROW_WORDS; i++)
		moved |= seen[i] ^ atom_load_relaxed(&from[i]);
	memcpy(ret, seen, sizeof(*ret));
	return ret->pid && !moved;
}

#endif
