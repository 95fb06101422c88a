/* SPDX-License-Identifier: Apache-2.0 */
/*
 * file_sequence: the one sequence in which the lock of a file is acquired (file_exclusion.h has its parts). It decides
 * the steps, and waits for no holder. Its caller carries out l->file->step, and reports the result.
 *
 *   ASK the key → ASK the second key → [ASK the link key] → try the byte-range locks → HELD
 *        ↑                                                       ↓ refused   ↑
 *        └── the file seems free ── BEGIN_ANEW ←── after 50 ms ─ PAUSE ──────┘
 *
 * A waiter behind another service holds no key. If it did and were killed, the next holder would have to wait for its
 * lease, and would be told that a writer had died. A waiter also begins anew if its host is cut off, because a pool
 * keeps the locks that programs on such a host hold.
 *
 * Used by: file_wait.c, which blocks, and async.c, which does not.
 */
#ifndef PAXSHM_LIB_FILE_LOCK_FILE_SEQUENCE_H
#define PAXSHM_LIB_FILE_LOCK_FILE_SEQUENCE_H

#include "lib/file_lock/file_exclusion.h"

/* Begins an acquire, whose first step asks for the handle's own key. Returns as file_exclusion_locate(). */
int file_sequence_begin(struct paxshm_lock_handle *l, uint32_t mode, bool by_agent);

/* Returns the options with which to ask for the key of the present step. The caller may hold the mutex. */
struct paxshm_acquire file_sequence_options(const struct paxshm_lock_handle *l, const struct paxshm_acquire *how);

/* Takes the result of the present step, which is 0 or negative errno, and replaces the step with the next one. */
void file_sequence_step(struct paxshm_lock_handle *l, const struct paxshm_acquire *how, int result);

/* Gives back all that the acquire holds, if anything, and returns to the first step. */
void file_sequence_give_back(struct paxshm_lock_handle *l);

#endif
