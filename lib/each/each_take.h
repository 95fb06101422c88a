/* SPDX-License-Identifier: Apache-2.0 */
/*
 * each_take: the two ways in which a worker finds its next piece.
 *
 * Used by: each.c and each_turn.c.
 */
#ifndef PAXSHM_LIB_EACH_EACH_TAKE_H
#define PAXSHM_LIB_EACH_EACH_TAKE_H

#include "lib/each/each_worker.h"

/* Tries the piece at the cursor's next position. Returns STEP_HAS_PIECE, STEP_GOES_ON or an error. */
int each_take_from_cursor(struct paxshm_each *e);

/* Tries the pieces that have notes. Returns TRY_BEGUN, TRY_BUSY if any must be awaited, TRY_DONE, or an error. */
int each_take_from_notes(struct paxshm_each *e, struct wait_limit limit);

#endif
