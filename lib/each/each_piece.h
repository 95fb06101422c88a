/* SPDX-License-Identifier: Apache-2.0 */
/*
 * each_piece: one worker's attempt at one piece, which is an attempt of `once` with a count in the run's notes.
 *
 * Used by: the other files of `each`.
 */
#ifndef PAXSHM_LIB_EACH_EACH_PIECE_H
#define PAXSHM_LIB_EACH_EACH_PIECE_H

#include "lib/each/each_notes.h"

enum each_try {
	TRY_BEGUN,
	TRY_DONE,
	TRY_BUSY,     /* Somebody else has the lock. The piece has a note, so that idle workers watch it. */
	TRY_GIVEN_UP, /* This run begins it no more. */
	TRY_REFUSED,  /* `once` has refused it with a message, or it has nothing to restamp. The run gives it up. */
};

struct each_piece {
	uint32_t piece;
	paxshm_once *once; /* After TRY_BEGUN, this has the lock. The caller frees it. */
	struct paxshm_grant grant;
};

/* Begins the piece unless it must wait. `s` serves the keys of files. Returns an enum each_try, or an error for which
 * the piece is not to blame. */
int each_piece_try(struct each_piece *p, const struct each_notes *notes, paxshm_session *s, uint32_t piece);

/* Returns whether a process is known to hold the piece's lock. It needs no file operation, and so misses some. */
bool each_piece_has_holder(struct each_list *list, paxshm_session *s, uint32_t piece);
/* Returns 1 if anybody holds the piece's lock exclusively, and otherwise 0 or an error. */
int each_piece_is_locked(struct each_list *list, paxshm_session *s, uint32_t piece);
/* Returns whether an attempt has ended and left unfinished output, and then prints how the user can accept that. */
bool each_piece_tell_if_partial(struct each_list *list, paxshm_session *s, uint32_t piece);

#endif
