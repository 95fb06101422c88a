/* SPDX-License-Identifier: Apache-2.0 */
/*
 * each_wait: keeps the wait for a busy piece from being a silent hang. Only the holder of the turn calls this.
 *
 * Used by: each_take.c.
 */
#ifndef PAXSHM_LIB_EACH_EACH_WAIT_H
#define PAXSHM_LIB_EACH_EACH_WAIT_H

#include "lib/each/each_notes.h"

/* Returns -EDEADLK, after a message, if this thread or a paxctl around it holds the piece's lock, and otherwise 0. */
int each_wait_refuse_own_lock(struct each_list *list, paxshm_session *s, uint32_t piece);

/* After ten seconds, names the piece's holder if that is suspended, cut off or gone. paxctl also names a holder that is
 * not a worker. All workers of a plan together print one line. */
void each_wait_explain(const struct each_notes *notes, paxshm_session *s, uint64_t plan, uint32_t piece,
		       uint64_t waited_ns);

#endif
