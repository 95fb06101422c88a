/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Simulated programs that write garbage into the shared memory that they can write: their rings and futexes, and the
 * arena with its gates. The agent may ban such a program or tolerate it, but must keep serving the others.
 */
#include "tests/sim/sim.h"

#include <errno.h>

#include "shm/gate/arena.h"

static struct ring_request odd_request(struct sim *s, const struct client *c)
{
	struct ring_request r;
	unsigned char *bytes = (unsigned char *)&r;

	for (size_t i = 0; i < sizeof(r); i++)
		bytes[i] = (unsigned char)sim_pick(s, 0, 255);
	if (sim_chance(s, 1, 4))
		return r;
	/* Give most fields plausible values, so that the request passes the agent's first checks. */
	r.op = (uint32_t)sim_pick(s, REQUEST_ACQUIRE, REQUEST_GATE);
	r.flags = sim_chance(s, 1, 8) ? (uint32_t)sim_pick(s, 0, 9) : 0;
	r.call = sim_chance(s, 1, 8) ? CALL_NONE : (uint32_t)sim_pick(s, 0, RING_CALLS);
	if (sim_chance(s, 1, 4))
		r.call = c->thread[0].call;
	r.cancelled_call = (uint32_t)sim_pick(s, 0, RING_CALLS);
	r.claim = sim_pick(s, 0, 64) | sim_pick(s, 0, 8) << 32;
	r.reason = sim_chance(s, 1, 4) ? 0 : -ETIMEDOUT;
	r.mode = (uint8_t)sim_pick(s, 0, 8);
	if (!sim_chance(s, 1, 8))
		client_put_key(s, &r, sim_choose_key(s));
	return r;
}

/* Returns the gate word with one field changed, or sometimes a completely random word. */
static uint64_t odd_word(struct sim *s, const struct gate_view *v, uint64_t word)
{
	uint32_t count = gate_count(word), top = gate_top(word), owner = gate_owner(word), flags = gate_flags(word);

	switch (sim_pick(s, 0, 5)) {
	case 0: return random_next(&s->random);
	case 1: count += (uint32_t)sim_pick(s, 0, 6) - 3; break;
	case 2: top = (uint32_t)sim_pick(s, 0, v->n_records + 2); break;
	case 3: owner = (uint32_t)sim_pick(s, 0, SIM_SLOTS + 1); break;
	case 4: owner = GATE_AGENT; break;
	default: flags = (uint32_t)sim_pick(s, 0, 15);
	}
	return gate_word(count, top, owner, flags);
}

static void scribble_record(struct sim *s, const struct gate_view *v, uint32_t n_gates)
{
	struct gate_record *r = &v->records[sim_pick(s, 1, v->n_records)];

	switch (sim_pick(s, 0, 4)) {
	case 0: r->state = random_next(&s->random); break;
	case 1: /* give the wait record a random state, with a count near that of its gate */
		r->gate = (uint32_t)sim_pick(s, 0, n_gates + 1);
		r->state = (r->state & ~0xfffffffffull) | sim_pick(s, 0, 9) << 32 |
			   (uint32_t)(gate_count(v->gates[MIN(r->gate, n_gates)].word) + sim_pick(s, 0, 2));
		break;
	case 2:
		r->older = sim_chance(s, 1, 2) ? random_next(&s->random)
					       : (r->state >> 36) << 32 | sim_pick(s, 0, v->n_records + 1);
		break;
	case 3: /* a cycle in the wait queue */ r->older = (r->state >> 36) << 32 | (uint32_t)(r - v->records); break;
	default:
		r->newer = r->since_ns = random_next(&s->random);
		r->bell++;
		r->gate = (uint32_t)random_next(&s->random);
	}
}

/* Overwrites random gates and wait records. The checks then ignore this host's grants: see oracle_taint(). */
static void scribble_gates(struct sim *s, struct host *h)
{
	struct gate_view v = arena_view(h->memory.arena, h->memory.tables);
	uint32_t n_gates = MAX(((const struct agent_state_header *)h->memory.private)->locks_high, 1u);

	if (!h->memory.tables->segment.magic)
		return;
	sim_mark(s, MARK_GATES_SCRIBBLED);
	oracle_taint(s, h);
	for (uint64_t n = sim_pick(s, 1, 12); n; n--) {
		struct gate *g = &v.gates[sim_pick(s, 1, n_gates)];

		if (sim_chance(s, 1, 2))
			scribble_record(s, &v, n_gates);
		else if (sim_chance(s, 1, 6))
			g->head = sim_chance(s, 1, 2) ? random_next(&s->random) : sim_pick(s, 1, v.n_records);
		else
			g->word = odd_word(s, &v, g->word);
	}
}

static void scribble(struct sim *s, struct client *c)
{
	struct session_rings *r = c->rings;
	struct arena *arena = s->host[c->host].memory.arena;

	switch (sim_pick(s, 0, 8)) {
	case 0: r->request_tail += (uint32_t)sim_pick(s, 0, UINT32_MAX); break;
	case 1: r->request_tail += (uint32_t)sim_pick(s, 1, RING_REQUESTS); break;
	case 2:
		for (unsigned i = 0; i < RING_CALLS; i++)
			r->bell[i] = (uint32_t)sim_pick(s, 0, UINT32_MAX);
		break;
	case 3:
		for (unsigned i = 0; i < ARRAY_LEN(arena->pending); i++)
			arena->pending[i] |= random_next(&s->random);
		break;
	case 4:
		r->completion_head = r->completion_tail = r->request_head = (uint32_t)sim_pick(s, 0, UINT32_MAX);
		r->slot = (uint32_t)sim_pick(s, 0, UINT32_MAX);
		memset(r->completions, 0x5a, sizeof(r->completions));
		break;
	case 5:
	case 6: scribble_gates(s, &s->host[c->host]); break;
	default:
		for (uint64_t n = sim_pick(s, 1, RING_REQUESTS); n; n--) {
			struct ring_request odd = odd_request(s, c);

			r->requests[r->request_tail++ % RING_REQUESTS] = odd;
		}
	}
}

void client_nonsense(struct sim *s, struct client *c)
{
	if (c->state != CLIENT_OPEN || c->closing || c->prober)
		return;
	if (!c->nonsense) {
		trace(s, "program %u writes nonsense", c->id);
		sim_mark(s, MARK_CLIENT_NONSENSE);
		c->nonsense = s->nonsense = true;
		oracle_ended(s, c, true);
		for (unsigned i = 0; i < c->n_threads; i++)
			c->thread[i].timer = 0;
	}
	if (sim_chance(s, 1, 6)) {
		client_kill(s, c);
		return;
	}
	scribble(s, c);
	client_announce(s, c);
	client_later(s, c, &c->thread[0], sim_about(s, 20 * MS));
}

/* Garbage may make a free session slot an owner or a waiter. A later program in that slot would own the gate without
 * knowing it, which no agent can tell from a long hold. So this turns such garbage into damage that it can detect. */
void nonsense_ends(const struct host *h)
{
	if (!h->scribbled)
		return;
	struct gate_view v = gates_view(h);

	for (struct gate *g = v.gates + 1; g <= v.gates + v.n_gates; g++) {
		uint32_t owner = gate_owner(g->word);

		if (owner && owner <= SIM_SLOTS && !h->session[owner])
			g->word = gate_word(gate_count(g->word), gate_top(g->word), SIM_SLOTS + 1, gate_flags(g->word));
	}
	for (uint32_t r = 1; r <= v.n_records; r++)
		if (!v.slots[r] && gate_record_state(v.records[r].state) != GATE_RECORD_GONE &&
		    gate_record_state(v.records[r].state) != GATE_RECORD_OUT)
			v.records[r].state &= ~(0xfull << 32); /* GATE_RECORD_FREE, which is invalid in a queue */
}
