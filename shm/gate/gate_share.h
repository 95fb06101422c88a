/* SPDX-License-Identifier: Apache-2.0 */
/*
 * gate_share: readers acquire and release a lock that their host shares, without the agent. A reader writes a note
 * into a record of its own session. The agent reads the notes only when it needs to know whether anybody holds the
 * lock (as in BRAVO: Dice and Kogan 2019).
 *
 *   share word   of a gate: opening 31 | SHARE_OPEN | drawn 32. `drawn` counts tokens from the base in the terms.
 *                `opening` rises each time the agent opens the word. The terms change only while it is closed.
 *   note         names a gate, and its delegation by `opened_at` of the terms. A note of an earlier delegation holds
 *                nobody up. SHARE_WANTED: the agent waits for this reader.
 *
 *   reader   share_look() → share_note() → share_draw() → checks the lease → … → share_leave()
 *   agent    share_close() → share_want_reader() until none is left → releases the lock
 *
 * Why each rule:
 *   - The note is written before the draw. Drawing and closing change the same word, so one of them comes first: either
 *     the agent sees the note, or the reader sees the word closed. These two operations are the only fences.
 *   - The terms are read between the look and the draw, and the draw finds the same opening. So the terms were those
 *     of this opening, and the token is nobody else's.
 *   - The agent marks a note and the reader clears it, each by one operation on the note's word. Either the reader
 *     sees the mark and tells the agent, or the agent sees that the reader has left.
 *   - A reader counts as a holder from its note on. A reader whose draw fails leaves as a holder does.
 *
 * The steps are pure. A faulty process may have written anything into the arena: then a note may hold a writer up until
 * its session ends, or a token may be drawn twice. No token leaves the range in the terms.
 *
 * Limit: a thread that is stopped between look and draw while the word is opened exactly 2^31 times could be fooled.
 */
#ifndef PAXSHM_SHM_GATE_GATE_SHARE_H
#define PAXSHM_SHM_GATE_GATE_SHARE_H

#include "lib/base/base.h"
#include "shm/gate/gate.h"
#include "shm/token.h"

#define SHARE_OPEN (1ull << 32)
#define SHARE_WANTED 1ull
#define SHARE_PLACES 32u /* notes of a session, at most: those of its first records */

static inline uint32_t share_drawn(uint64_t word)
{
	return (uint32_t)word;
}

static inline uint64_t share_note_word(uint32_t gate, uint32_t opened_at)
{
	return (uint64_t)opened_at << 32 | (uint64_t)gate << 1;
}

/* Returns the bits that this note sets in a gate's `noted`, which narrows the agent's search for notes. */
static inline uint64_t share_noted_bits(uint32_t slot, uint32_t place)
{
	return 1ull << (32 + place) | 1ull << slot % 32;
}

static inline uint32_t share_places(const struct gate_view *v)
{
	return MIN(v->records_each, SHARE_PLACES);
}

static inline struct share_note *share_note_at(const struct gate_view *v, uint32_t slot, uint32_t place)
{
	return &v->records[(slot - 1) * v->records_each + 1 + place].note;
}

/* ---- a reader; its gate and slot are in range ---- */

struct share_offer { /* what one opening allows */
	uint64_t word, base, incarnation;
	uint32_t range, opened_at;
	bool died; /* the last exclusive holder died */
};

/*
 * Reads the terms of the current opening into *ret. Returns false if the word is closed, the tokens are used up, or the
 * gate's serial is no longer `serial`, which means that it serves another key.
 */
static inline bool share_look(const struct gate *g, const struct gate_terms *t, uint32_t serial,
			      struct share_offer *ret)
{
	ret->word = atom_load_acquire(&g->share); /* pairs with the release in share_open() */
	if (unlikely(!(ret->word & SHARE_OPEN)))
		return false;
	ret->base = atom_load_relaxed(&t->base);
	ret->incarnation = atom_load_relaxed(&t->incarnation);
	ret->range = atom_load_relaxed(&t->range);
	ret->opened_at = atom_load_relaxed(&t->opened_at);
	ret->died = gate_flags(atom_load_relaxed(&g->word)) & GATE_DIED;
	if (unlikely(atom_load_relaxed(&t->serial) != serial))
		return false;
	return !unlikely(share_drawn(ret->word) >= ret->range);
}

/* Takes a free note of the session, and tries *place first. NULL: all are in use. */
static inline struct share_note *share_note(const struct gate_view *v, uint32_t gate, const struct share_offer *offer,
					    uint32_t slot, uint32_t *place)
{
	for (uint32_t left = share_places(v); left; left--, *place = (*place + 1) % share_places(v)) {
		struct share_note *note = share_note_at(v, slot, *place);

		/* Acquire: pairs with share_leave() of another thread. The draw publishes both changes. */
		if (unlikely(atom_load_relaxed(&note->word) != 0) ||
		    unlikely(!atom_cas_acq_rel(&note->word, 0, share_note_word(gate, offer->opened_at))))
			continue;
		uint64_t bits = share_noted_bits(slot, *place);

		if (unlikely((atom_load_relaxed(&v->gates[gate].noted) & bits) != bits))
			atom_or_seq_cst(&v->gates[gate].noted, bits);
		return note;
	}
	return NULL;
}

/*
 * Increments the share word, and returns its previous value. Release: pairs with share_close(). seq_cst keeps the reads
 * of the lease after it.
 */
static inline uint64_t share_count_one(struct gate *g)
{
	return atom_add_seq_cst(&g->share, 1);
}

/* The next token. 0: the opening of the offer has ended, or its tokens are used up. */
static inline uint64_t share_draw(struct gate *g, const struct share_offer *offer)
{
	uint64_t word = share_count_one(g);

	if (unlikely((word ^ offer->word) >> 32))
		return 0;
	if (unlikely(share_drawn(word) >= offer->range))
		return 0;
	return token_after(offer->base, share_drawn(word));
}

/*
 * Returns true for the token in the middle of the range. Its reader notifies the agent, which then asks for more tokens
 * in time.
 */
static inline bool share_is_halfway(const struct share_offer *offer, uint64_t token)
{
	return token - offer->base == offer->range / 2;
}

/* Publishes the reader's token and start time, for holder queries and deadlock detection. */
static inline void share_show(struct share_note *note, uint64_t token, uint64_t since_ns)
{
	atom_store_relaxed(&note->since_ns, since_ns);
	atom_store_release(&note->token, token); /* pairs with the acquire in share_next_reader() */
}

/* Frees the note; the agent does it for a session that has ended. Returns the gate of which the agent must be told;
 * 0: none. */
static inline uint32_t share_leave(struct share_note *note)
{
	atom_store_relaxed(&note->token, (uint64_t)0);
	/* Release: pairs with the loads in share_want_reader(), so a writer comes after all that this reader did. */
	uint64_t word = atom_exchange_seq_cst(&note->word, (uint64_t)0);

	return word & SHARE_WANTED ? (uint32_t)word >> 1 : 0;
}

/* ---- who shares a lock ---- */

struct share_reader {
	uint32_t slot, place;     /* of its note; zeros: before the first */
	uint64_t token, since_ns; /* zeros: it has not shown them yet */
};

/* Moves *at to the next reader of the gate's delegation, which held the lock at an instant of the call. false: there is
 * none. Writes nothing to the arena. */
bool share_next_reader(const struct gate_view *v, uint32_t gate, struct share_reader *at);

/* ---- the agent; each step may be repeated, also by a new agent ---- */

/* For a new delegation: the word is closed, no token is drawn, and no note counts. */
void share_begin(struct gate *g);

/* Sets the count of a closed word. */
void share_set_drawn(struct gate *g, uint32_t drawn);

/* Opens the share word. The terms and the count must be written first. */
void share_open(struct gate *g);
void share_close(struct gate *g);

/*
 * Marks the note of one remaining reader, which will then notify the agent when it leaves. Returns false if no reader
 * is left. The share word must be closed.
 */
bool share_want_reader(const struct gate_view *v, uint32_t gate);

#endif
