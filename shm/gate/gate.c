/* SPDX-License-Identifier: Apache-2.0 */
/*
 * gate: see gate.h. k is the count of the releaser's acquisition. Each memory order names its other half. Every swap of
 * the word acquires or releases, and all are read-modify-writes: a load that reads one of them also sees what came
 * before the earlier ones.
 */
#include "shm/gate/gate.h"

#include "shm/gate/gate_words.h"

/* ---- arrive ---- */

/* Returns GATE_DONE if the record is in no queue, GATE_WAITS if it is in one, or GATE_AGAIN or GATE_CORRUPT. */
static enum gate_next where_it_stands(const struct gate_view *v, const struct gate_record *r)
{
	uint32_t gate = atom_load_relaxed(&r->gate);

	return gate_at(v, gate) ? gate_reach(v, gate, (uint32_t)(r - v->records)) : GATE_DONE;
}

/*
 * Returns true if a GONE record has left its queue. Only a walk of the queue can tell: the process that marked the
 * record may have died before removing it, and the agent raises counts without looking at the queue. Once the record is
 * out, the word has changed, so no swap of an older value can succeed.
 */
static bool gone_is_out(const struct gate_view *v, const struct gate_record *r)
{
	return where_it_stands(v, r) == GATE_DONE;
}

static bool out_is_old(const struct gate_view *v, const struct gate_record *r, uint64_t state, uint32_t gate)
{
	uint64_t word = gate_load_word(v, gate);

	/* A free gate is safe too, because its next acquisition raises the count. */
	return atom_load_relaxed(&r->gate) != gate || gate_owner(word) == 0 || gate_count(word) != count_of(state);
}

static enum gate_next back_in_queue(struct gate_record *r, struct gate_place *p, uint64_t state)
{
	if (atom_load_relaxed(&r->gate) != p->gate)
		return GATE_BUSY;
	if (!atom_cas_acq_rel(&r->state, state, state_word(gen_of(state), GATE_RECORD_WAIT, 0)))
		return GATE_AGAIN;
	p->gen = gen_of(state);
	p->watches = false;
	return GATE_WAITS;
}

/* Returns true if a new waiter may watch the word: the queue is empty, and the agent does not own the gate. */
static bool may_watch(uint64_t word)
{
	return gate_top(word) == 0 && gate_owner(word) != GATE_AGENT;
}

/* Makes the record ready to be pushed. DONE; WAITS: it is still in this queue; AGAIN, BUSY. */
static enum gate_next record_take(const struct gate_view *v, struct gate_place *p, uint64_t now_ns)
{
	struct gate_record *r = record_at(v, p->record);
	uint64_t state = atom_load_acquire(&r->state);
	uint32_t gen = gen_of(state);
	enum gate_next stands;

	switch (gate_record_state(state)) {
	case GATE_RECORD_FREE: break;
	case GATE_RECORD_OUT:
		if (!out_is_old(v, r, state, p->gate))
			return GATE_BUSY;
		break;
	case GATE_RECORD_CANCELLED: return back_in_queue(r, p, state);
	case GATE_RECORD_INVALID:
		stands = where_it_stands(v, r);
		if (stands != GATE_DONE)
			return stands == GATE_AGAIN ? stands : back_in_queue(r, p, state);
		gen++;
		break;
	case GATE_RECORD_GONE:
		if (!gone_is_out(v, r))
			return GATE_BUSY;
		gen++;
		break;
	default: return GATE_BUSY; /* Another thread uses the record. */
	}
	p->gen = gen & GEN_MASK;
	atom_store_relaxed(&r->gate, p->gate);
	atom_store_relaxed(&r->since_ns, now_ns);
	atom_store_relaxed(&r->newer, (uint64_t)0);
	p->watches = may_watch(p->seen ? p->seen : gate_load_word(v, p->gate));
	/* Release: a process that sees the record wait also sees its gate. */
	return atom_cas_acq_rel(&r->state, state, state_word(gen, p->watches ? GATE_RECORD_WATCH : GATE_RECORD_WAIT, 0))
		       ? GATE_DONE
		       : GATE_AGAIN;
}

/* Frees a record that is in no queue. Only the agent can change it concurrently. */
static void record_drop(struct gate_record *r)
{
	for (unsigned i = 0; i < GATE_TRIES; i++) {
		uint64_t state = atom_load_acquire(&r->state);

		if (atom_cas_acq_rel(&r->state, state, state_word(gen_of(state) + 1, GATE_RECORD_FREE, 0)))
			return;
	}
}

/*
 * Makes the thread wait on its record instead of the word. If the swap fails, another process has already set the
 * record's next state.
 */
static void watch_no_more(struct gate_place *p, struct gate_record *r)
{
	uint64_t state = atom_load_acquire(&r->state);

	p->watches = false;
	if (gate_record_state(state) == GATE_RECORD_WATCH)
		atom_cas_acq_rel(&r->state, state, state_word(gen_of(state), GATE_RECORD_WAIT, 0));
}

/*
 * Returns the word that the caller saw last, or loads it. A stale value is harmless, because the swap that follows
 * would fail.
 */
static uint64_t word_seen(const struct gate_view *v, struct gate_place *p)
{
	uint64_t seen = p->seen;

	p->seen = 0;
	return seen ? seen : gate_load_word(v, p->gate);
}

/*
 * Tries once to push the record onto the queue. Returns GATE_DONE with the replaced word in *ret_word, GATE_MINE if it
 * took a free gate, or GATE_AGAIN.
 */
static enum gate_next push(const struct gate_view *v, struct gate_place *p, uint64_t *ret_word)
{
	struct gate *g = &v->gates[p->gate];
	struct gate_record *r = record_at(v, p->record), *below;
	uint64_t word = word_seen(v, p), link = 0;

	if (gate_owner(word) == 0)
		return gate_take(g, p->slot, &p->count, &p->died) ? GATE_MINE : GATE_AGAIN;

	/* Only a sole waiter may watch the word, so this is decided before the push. */
	if (p->watches && !may_watch(word))
		watch_no_more(p, r);
	/*
	 * The generation is read between loading and swapping the word, so a successful swap proves it current. An
	 * invalid top counts as the end of the queue.
	 */
	below = record_at(v, gate_top(word));
	if (below && below != r)
		link = link_to(gate_top(word), atom_load_acquire(&below->state));
	uint32_t flags = gate_flags(word) & ~GATE_WATCHED;
	if (p->watches)
		flags |= GATE_WATCHED;
	atom_store_release(&r->older, link);
	/* Release: a walk of the queue from this word finds `older`. Acquire: pairs with the swap before. */
	if (!atom_try_acq_rel(&g->word, &word, gate_word(gate_count(word), p->record, gate_owner(word), flags))) {
		p->seen = word;
		return GATE_AGAIN;
	}
	p->pushed = gate_count(word);

	/*
	 * The hints are written only after the swap, so that they never name a record that has not been in the queue.
	 */
	if (link)
		atom_store_release(&below->newer, (uint64_t)p->gen << 32 | p->record);
	else
		atom_store_release(&g->head, (uint64_t)p->gen << 32 | p->record);
	*ret_word = word;
	return GATE_DONE;
}

enum gate_next gate_arrive(const struct gate_view *v, struct gate_place *p, uint64_t now_ns)
{
	uint64_t word = 0;
	enum gate_next next = GATE_DONE;

	if (!gate_at(v, p->gate) || !record_at(v, p->record))
		return GATE_LOST;
	if (!p->taken) {
		next = record_take(v, p, now_ns);
		if (next != GATE_DONE)
			return next;
		p->taken = true;
	}
	for (unsigned i = 0; i < GATE_TRIES; i++) {
		next = push(v, p, &word);
		if (next != GATE_AGAIN)
			break;
	}
	if (next == GATE_AGAIN)
		return next;
	p->taken = false;
	if (next == GATE_MINE) {
		record_drop(&v->records[p->record]);
		return next;
	}
	return gate_owner(word) == GATE_AGENT ? GATE_TELL : GATE_WAITS;
}

/* ---- wait ---- */

/*
 * Handles a record that is CHOSEN. Returns GATE_MINE, GATE_AGAIN, or GATE_SLEEP if the choice is void and the thread
 * must go on waiting.
 */
static enum gate_next chosen(const struct gate_view *v, struct gate_place *p, struct gate_record *r, uint64_t state)
{
	struct gate *g = &v->gates[p->gate];
	uint32_t count = count_of(state);
	uint64_t word = gate_load_word(v, p->gate);

	if (!owned_by(word, p->slot, count)) {
		if (!gate_owner(word) || gate_count(word) + 1 != count)
			return GATE_SLEEP;
		/* The chosen thread swaps the word itself, because the releaser may have been stopped or killed. */
		uint64_t handed = word_handed(word, p->slot, p->record);
		if (!atom_cas_acq_rel(&g->word, word, handed))
			return GATE_AGAIN;
		word = handed;
	}
	/*
	 * The record gets a new generation before the acquisition can end. If this swap fails, the agent has voided the
	 * acquisition.
	 */
	if (!atom_cas_acq_rel(&r->state, state, state_word(gen_of(state) + 1, GATE_RECORD_FREE, 0)))
		return GATE_AGAIN;
	p->count = count;
	p->died = gate_flags(word) & GATE_DIED;
	return GATE_MINE;
}

/*
 * Handles a record that is INVALID. It may still be in the queue, because it entered after the cut or was never handed
 * the gate, so the queue is walked. If the record is found, or the queue is broken and will be cut, the thread keeps
 * waiting. Otherwise it must arrive again.
 */
static enum gate_next invalid(const struct gate_view *v, struct gate_record *r, uint64_t state)
{
	enum gate_next stands = where_it_stands(v, r);

	if (stands == GATE_AGAIN)
		return stands;
	if (stands != GATE_DONE) {
		atom_cas_acq_rel(&r->state, state, state_word(gen_of(state), GATE_RECORD_WAIT, 0));
		return GATE_AGAIN;
	}
	return atom_cas_acq_rel(&r->state, state, state_word(gen_of(state) + 1, GATE_RECORD_FREE, 0)) ? GATE_ARRIVE
												      : GATE_AGAIN;
}

/* The word says that the gate was handed to this watching waiter. MINE, AGAIN; DONE: look at the record. */
static enum gate_next handed(struct gate_place *p, struct gate_record *r, uint64_t word)
{
	uint64_t state = atom_load_acquire(&r->state);
	enum gate_state was = gate_record_state(state);

	/*
	 * INVALID is accepted too. Either the queue was cut before the record entered it, or the acquisition is void,
	 * which the owner finds out later.
	 */
	if (was != GATE_RECORD_WATCH && was != GATE_RECORD_INVALID) {
		p->watches = false;
		return GATE_DONE;
	}
	if (!atom_cas_acq_rel(&r->state, state, state_word(gen_of(state) + 1, GATE_RECORD_FREE, 0)))
		return GATE_AGAIN;
	p->watches = false;
	p->count = gate_count(word);
	p->died = gate_flags(word) & GATE_DIED;
	return GATE_MINE;
}

/*
 * Checks the word for a waiter that watches it. While GATE_WATCHED is set nothing has happened, because a hand-over, a
 * second waiter and the agent all clear it. Returns GATE_MINE, GATE_SPIN (unless `stop`), GATE_AGAIN, or GATE_DONE if
 * the caller must look at its record from now on.
 */
static enum gate_next watch(const struct gate_view *v, struct gate_place *p, bool stop)
{
	struct gate *g = &v->gates[p->gate];
	struct gate_record *r = &v->records[p->record];
	/* Acquire: pairs with the swap in gate_hand(). */
	uint64_t word = word_seen(v, p);

	if (gate_flags(word) & GATE_WATCHED && gate_top(word) == p->record) {
		p->word = word;
		if (!stop)
			return GATE_SPIN;
		if (!atom_cas_acq_rel(&g->word, word, word & ~(uint64_t)GATE_WATCHED))
			return GATE_AGAIN;
	} else if (owned_by(word, p->slot, p->pushed + 1)) {
		return handed(p, r, word);
	}
	watch_no_more(p, r);
	return GATE_DONE;
}

enum gate_next gate_look(const struct gate_view *v, struct gate_place *p, bool sleep)
{
	if (p->watches) {
		enum gate_next next = watch(v, p, sleep);
		if (next != GATE_DONE)
			return next;
	}
	struct gate_record *r = &v->records[p->record];
	/*
	 * The bell is read before the state, so that a later ring ends the sleep at once. Acquire: pairs with the ring
	 * in choose().
	 */
	uint32_t bell = atom_load_acquire(&r->bell);
	uint64_t state = atom_load_acquire(&r->state);
	enum gate_next next;

	p->value = bell;
	switch (gate_record_state(state)) {
	case GATE_RECORD_WAIT:
		if (!sleep)
			return GATE_SPIN;
		return atom_cas_acq_rel(&r->state, state, state_word(gen_of(state), GATE_RECORD_SLEEP, 0)) ? GATE_SLEEP
													   : GATE_AGAIN;
	case GATE_RECORD_SLEEP: return GATE_SLEEP;
	case GATE_RECORD_CHOSEN: next = chosen(v, p, r, state); return next == GATE_SLEEP && !sleep ? GATE_SPIN : next;
	case GATE_RECORD_INVALID: return invalid(v, r, state);
	case GATE_RECORD_GONE: return GATE_LOST;
	default: return GATE_ARRIVE; /* a faulty process has written over it */
	}
}

enum gate_next gate_cancel(const struct gate_view *v, struct gate_place *p)
{
	if (p->watches) {
		enum gate_next stays = watch(v, p, true);
		if (stays != GATE_DONE)
			return stays;
	}
	struct gate_record *r = &v->records[p->record];
	uint64_t state = atom_load_acquire(&r->state);
	enum gate_next next;

	switch (gate_record_state(state)) {
	case GATE_RECORD_CHOSEN:
		next = chosen(v, p, r, state);
		if (next != GATE_SLEEP)
			return next;
		break;
	case GATE_RECORD_WAIT:
	case GATE_RECORD_SLEEP: break;
	case GATE_RECORD_INVALID: next = invalid(v, r, state); return next == GATE_ARRIVE ? GATE_LEFT : next;
	case GATE_RECORD_GONE: return GATE_LOST;
	default: return GATE_LEFT;
	}
	return atom_cas_acq_rel(&r->state, state, state_word(gen_of(state), GATE_RECORD_CANCELLED, 0)) ? GATE_LEFT
												       : GATE_AGAIN;
}

/* ---- the queue, as the gate's owner sees it ---- */

/*
 * Finds the oldest waiter by the hint `head`. Returns false unless that record is at this gate and has none below it.
 */
static bool oldest_by_hint(const struct gate_view *v, uint32_t gate, struct standing *ret)
{
	struct standing hinted = { 0 }, below = { 0 };

	if (follow(v, atom_load_acquire(&v->gates[gate].head), &hinted) != LINK_ON)
		return false;
	const struct gate_record *r = &v->records[hinted.record];
	enum gate_state state = gate_record_state(hinted.state);
	if (state == GATE_RECORD_FREE || state == GATE_RECORD_OUT || state == GATE_RECORD_INVALID ||
	    atom_load_relaxed(&r->gate) != gate || follow(v, atom_load_acquire(&r->older), &below) != LINK_END)
		return false;
	*ret = hinted;
	return true;
}

/*
 * Finds the oldest waiter by walking down from the top. Returns GATE_DONE, GATE_AGAIN if the queue changed meanwhile,
 * or GATE_CORRUPT.
 */
static enum gate_next oldest_by_walk(const struct gate_view *v, uint64_t word, struct standing *ret)
{
	struct standing at = { .record = gate_top(word) }, below = { 0 };

	if (!record_at(v, at.record))
		return GATE_CORRUPT;
	at.state = atom_load_acquire(&v->records[at.record].state);
	for (uint32_t steps = 0; steps < v->n_records; steps++) {
		const struct gate_record *r = &v->records[at.record];
		enum link on = follow(v, atom_load_acquire(&r->older), &below);

		/* `older` belongs to this generation only if the record still has it. */
		uint64_t state = atom_load_acquire(&r->state);
		if (gen_of(state) != gen_of(at.state))
			return GATE_AGAIN;
		if (on == LINK_BROKEN)
			return GATE_CORRUPT;
		if (on == LINK_END) {
			*ret = (struct standing){ .record = at.record, .state = state };
			return GATE_DONE;
		}
		at = below;
	}
	return GATE_CORRUPT;
}

/* ---- release ---- */

/* Returns the word that a release leaves behind if nobody waits. */
static uint64_t word_left(const struct gate_pass *p, uint64_t word, bool open)
{
	if (p->slot == GATE_AGENT)
		return open ? gate_word(p->count, 0, 0, gate_flags(word) & GATE_DIED)
			    : word_surrendered(word, 0, gate_flags(word));
	if (gate_flags(word) & GATE_CLOSING)
		return word_surrendered(word, 0, 0);
	return gate_word(p->count, 0, 0, 0);
}

static enum gate_next leave(const struct gate_view *v, const struct gate_pass *p, uint64_t word, bool open)
{
	uint64_t left = word_left(p, word, open);

	if (!atom_cas_acq_rel(&v->gates[p->gate].word, word, left))
		return GATE_AGAIN;
	return p->slot != GATE_AGENT && gate_owner(left) == GATE_AGENT ? GATE_TELL : GATE_DONE;
}

static enum gate_next surrender(const struct gate_view *v, const struct gate_pass *p, uint64_t word)
{
	return atom_cas_acq_rel(&v->gates[p->gate].word, word, word_surrendered(word, gate_top(word), 0)) ? GATE_TELL
													  : GATE_AGAIN;
}

static enum gate_next corrupt(const struct gate_view *v, struct gate_pass *p, uint64_t word)
{
	if (p->slot == GATE_AGENT)
		return GATE_CORRUPT;
	p->corrupt = true;
	return surrender(v, p, word);
}

/*
 * Returns true if a closing gate may still go to this local waiter. That is bounded, because another host waits (cohort
 * locks: Dice, Marathe, Shavit 2012, section 2.2).
 */
static bool may_pass(const struct gate_view *v, const struct gate_pass *p, const struct gate_record *to,
		     uint64_t now_ns)
{
	const struct gate_terms *t = &v->terms[p->gate];

	return !count_before(atom_load_relaxed(&t->stop_at), p->count + 1) &&
	       atom_load_relaxed(&to->since_ns) <= atom_load_relaxed(&t->remote_since_ns) &&
	       (now_ns < atom_load_relaxed(&t->stop_ns) || p->count == atom_load_relaxed(&t->closed_at));
}

/* Removes the oldest record, whose thread no longer waits, from the queue. */
static enum gate_next take_out(const struct gate_view *v, const struct gate_pass *p, uint64_t word, struct standing h,
			       bool open)
{
	struct gate_record *r = &v->records[h.record];

	if (gate_record_state(h.state) == GATE_RECORD_CANCELLED) {
		atom_cas_acq_rel(&r->state, h.state, state_word(gen_of(h.state), GATE_RECORD_GONE, p->count));
		return GATE_AGAIN;
	}
	if (gate_top(word) != h.record) {
		/*
		 * The hint moves to the next record. Without it, the queue would be walked once for each waiter that
		 * has left.
		 */
		atom_store_relaxed(&v->gates[p->gate].head, atom_load_acquire(&r->newer));
		atom_cas_acq_rel(&r->state, h.state, state_word(gen_of(h.state) + 1, GATE_RECORD_OUT, p->count));
		return GATE_AGAIN;
	}
	/* An old hint can name a record that had left the queue, and that has now entered it again above others. */
	if (atom_load_acquire(&r->state) != h.state)
		return GATE_AGAIN;
	/* This is the only record in the queue. */
	enum gate_next next = leave(v, p, word, open);
	if (next != GATE_AGAIN)
		atom_cas_acq_rel(&r->state, h.state, state_word(gen_of(h.state) + 1, GATE_RECORD_OUT, p->count));
	return next;
}

static enum gate_next hand_over(const struct gate_view *v, struct gate_pass *p)
{
	struct gate *g = &v->gates[p->gate];

	for (unsigned i = 0; i < GATE_TRIES; i++) {
		uint64_t word = gate_load_word(v, p->gate);

		if (!owned_by(word, p->slot, p->count))
			return GATE_DONE; /* the chosen thread has made the swap */
		/* While the word is ours, only a waiter that enters an empty queue writes the hint. */
		atom_store_relaxed(&g->head,
				   gate_top(word) == p->record ? 0 : atom_load_acquire(&v->records[p->record].newer));
		/* Release: pairs with the acquire in chosen(). */
		if (atom_cas_acq_rel(&g->word, word, word_handed(word, v->slots[p->record], p->record)))
			return GATE_DONE;
	}
	return GATE_AGAIN;
}

static enum gate_next choose(const struct gate_view *v, struct gate_pass *p, struct standing h)
{
	struct gate_record *r = &v->records[h.record];

	if (!atom_cas_acq_rel(&r->state, h.state, state_word(gen_of(h.state), GATE_RECORD_CHOSEN, p->count + 1)))
		return GATE_AGAIN;
	atom_add_release(&r->bell, 1u); /* pairs with the load in gate_look() */
	p->chosen = true;
	p->record = h.record;
	/* A thread that was awake sees the choice before it can sleep. Any other thread needs a wake. */
	bool awake = gate_record_state(h.state) == GATE_RECORD_WAIT || gate_record_state(h.state) == GATE_RECORD_WATCH;
	return awake ? hand_over(v, p) : GATE_WAKE;
}

enum purpose { RELEASE, OPEN, PRUNE };

static enum gate_next release_once(const struct gate_view *v, struct gate_pass *p, enum purpose purpose,
				   uint64_t now_ns)
{
	uint64_t word = gate_load_word(v, p->gate);
	struct standing h;

	if (!owned_by(word, p->slot, p->count))
		return GATE_LOST;
	if (!gate_top(word))
		return purpose == PRUNE ? GATE_DONE : leave(v, p, word, purpose == OPEN);

	if (!oldest_by_hint(v, p->gate, &h)) {
		enum gate_next next = oldest_by_walk(v, word, &h);
		if (next == GATE_CORRUPT)
			return corrupt(v, p, word);
		if (next != GATE_DONE)
			return next;
	}
	/*
	 * Ownership is checked again after the record's state was read. That proves the state older than any choice by
	 * a later owner, which we must not overwrite.
	 */
	word = gate_load_word(v, p->gate);
	if (!owned_by(word, p->slot, p->count))
		return GATE_LOST;
	uint32_t to = v->slots[h.record];
	switch (gate_record_state(h.state)) {
	case GATE_RECORD_CANCELLED:
	case GATE_RECORD_GONE: return take_out(v, p, word, h, purpose == OPEN);
	case GATE_RECORD_WATCH:
	case GATE_RECORD_WAIT:
	case GATE_RECORD_SLEEP:
	case GATE_RECORD_CHOSEN:
	case GATE_RECORD_INVALID: /* It entered the queue after the cut, as its thread will notice. */
		if (to == 0 || to > SESSIONS_MAX)
			break;
		if (purpose == PRUNE) {
			p->record = h.record;
			return GATE_WAITS;
		}
		if (gate_flags(word) & GATE_CLOSING && !may_pass(v, p, &v->records[h.record], now_ns))
			return surrender(v, p, word);
		return choose(v, p, h);
	default: /* No other state is valid here, because a record that leaves gets a new generation. */ break;
	}
	return corrupt(v, p, word);
}

static enum gate_next release(const struct gate_view *v, struct gate_pass *p, enum purpose purpose, uint64_t now_ns)
{
	enum gate_next next = GATE_AGAIN;

	if (!gate_at(v, p->gate))
		return GATE_LOST;
	if (p->chosen)
		return hand_over(v, p);
	for (unsigned i = 0; i < GATE_TRIES && next == GATE_AGAIN; i++) {
		next = release_once(v, p, purpose, now_ns);
		if (p->chosen)
			break;
	}
	return next;
}

enum gate_next gate_release(const struct gate_view *v, struct gate_pass *p, uint64_t now_ns)
{
	return release(v, p, RELEASE, now_ns);
}

enum gate_next gate_decline(const struct gate_view *v, uint32_t gate, uint32_t slot, uint32_t count)
{
	struct gate *g = gate_at(v, gate);

	for (unsigned i = 0; g && i < GATE_TRIES; i++) {
		uint64_t word = gate_load_word(v, gate);

		if (!owned_by(word, slot, count))
			return GATE_LOST;
		uint32_t flags = gate_flags(word) & GATE_DIED;
		if (atom_cas_acq_rel(&g->word, word, word_surrendered(word, gate_top(word), flags)))
			return GATE_TELL;
	}
	return g ? GATE_AGAIN : GATE_LOST;
}

/* ---- the agent: closing and opening ---- */

struct gate_pass gate_agent_pass(const struct gate_view *v, uint32_t gate)
{
	struct gate_pass p = { .gate = gate, .slot = GATE_AGENT };

	if (gate_at(v, gate))
		p.count = gate_count(gate_load_word(v, gate));
	return p;
}

enum gate_next gate_open(const struct gate_view *v, struct gate_pass *p)
{
	return release(v, p, OPEN, 0);
}

enum gate_next gate_give(const struct gate_view *v, uint32_t gate, uint32_t count, uint32_t slot, bool *ret_died)
{
	struct gate *g = &v->gates[gate];

	for (unsigned i = 0; i < GATE_TRIES; i++) {
		uint64_t word = gate_load_word(v, gate);
		bool given = owned_by(word, slot, count + 1);

		*ret_died = gate_flags(word) & GATE_DIED;
		if (!given && !owned_by(word, GATE_AGENT, count))
			return GATE_LOST;
		if (given || atom_cas_acq_rel(&g->word, word,
					      gate_word(count + 1, gate_top(word), slot, gate_flags(word) & GATE_DIED)))
			return GATE_DONE;
	}
	return GATE_AGAIN;
}

enum gate_next gate_take_from(const struct gate_view *v, uint32_t gate, uint32_t slot, uint32_t count)
{
	uint64_t word = gate_load_word(v, gate);

	if (!owned_by(word, slot, count))
		return owned_by(word, GATE_AGENT, count + 1) ? GATE_DONE : GATE_LOST;
	return atom_cas_acq_rel(&v->gates[gate].word, word, word_surrendered(word, gate_top(word), 0)) ? GATE_DONE
												       : GATE_AGAIN;
}

enum gate_next gate_prune(const struct gate_view *v, struct gate_pass *p)
{
	return release(v, p, PRUNE, 0);
}

enum gate_next gate_begin(const struct gate_view *v, uint32_t gate, bool died, uint32_t *ret_count)
{
	struct gate *g = &v->gates[gate];

	for (unsigned i = 0; i < GATE_TRIES; i++) {
		uint64_t word = gate_load_word(v, gate);
		uint64_t begun = word_surrendered(word, gate_top(word), died ? GATE_DIED : 0);

		if (gate_owner(word) != GATE_AGENT)
			return GATE_LOST;
		if (atom_cas_acq_rel(&g->word, word, begun)) {
			*ret_count = gate_count(begun);
			return GATE_DONE;
		}
	}
	return GATE_AGAIN;
}

enum gate_next gate_close(const struct gate_view *v, uint32_t gate)
{
	struct gate *g = &v->gates[gate];

	for (unsigned i = 0; i < GATE_TRIES; i++) {
		uint64_t word = gate_load_word(v, gate);
		uint32_t owner = gate_owner(word);

		if (owner == 0 || owner == GATE_AGENT) {
			/* The count rises even if the agent owns the gate already, which voids older choices. */
			if (atom_cas_acq_rel(&g->word, word,
					     word_surrendered(word, gate_top(word), gate_flags(word) & GATE_DIED)))
				return GATE_DONE;
		} else if (gate_flags(word) & GATE_CLOSING ||
			   atom_cas_acq_rel(&g->word, word, (word & ~(uint64_t)GATE_WATCHED) | GATE_CLOSING)) {
			return GATE_WAITS;
		}
	}
	return GATE_AGAIN;
}
