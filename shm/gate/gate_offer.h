/* SPDX-License-Identifier: Apache-2.0 */
/*
 * gate_offer: serves programs linked with an older libpaxshm. Two of them that contend for a lock pass it to each other
 * before the other has asked: the releaser writes an offer into the gate's word, and the other process accepts it
 * without writing there. All other code reads gates by gate_load_word(), which resolves offers, and sees plain words
 * only.
 *
 *   offered   (count c, record r, its session's slot, OFFERED)
 *             the slot owns c if r is EXPECTS(c-1) at this gate; otherwise the gate is free
 *   frozen    the same and WATCHED
 *             can no longer be accepted. If r is EXPECTS(c-1) it becomes CHOSEN(c), which tells its thread that it owns
 *             the gate. Then the word becomes a plain one
 *
 * The older program writes EXPECTS into its record, then reads the word. Here the word is frozen, then the record is
 * read. So at least one of the two sees the other. Any process may repeat any of these swaps: nobody waits for one that
 * died.
 *
 * Compatibility: stays, for old programs.
 */
#ifndef PAXSHM_SHM_GATE_GATE_OFFER_H
#define PAXSHM_SHM_GATE_GATE_OFFER_H

#include "shm/gate/gate.h"

/* The plain word that `word`, an offer, amounts to at this moment. Writes nothing. */
uint64_t gate_offer_read(const struct gate_view *v, uint32_t gate, uint64_t word);

#endif
