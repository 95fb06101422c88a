/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Programs that share a lock without their agent, by the steps of lib/key/local_share.c. Each step is an event of its
 * own, so a program may be stopped, frozen or killed between any two.
 *
 *   JOINS:   LOOK --> NOTE --> DRAW --> (TELL -->) HOLDS       if a step fails: (LEAVE --> TELL -->) asks the agent
 *   LEAVES:  LEAVE --> (TELL -->) IDLE
 */
#include "tests/sim/sim.h"

#include "shm/gate/arena.h"
#include "tools/paxshmd/agent/core/agent_state.h"

enum step { LOOK, NOTE, DRAW, LEAVE, TELL };

static struct gate_view view_of(const struct sim *s, const struct client *c)
{
	return gates_view(&s->host[c->host]);
}

/* Schedules the thread's next step, sometimes so late that the agent has closed or reopened the gate meanwhile. */
static void next(struct sim *s, struct client *c, struct thread *t, enum step step)
{
	bool lags = !faults_over(s) && sim_chance(s, 1, 8);

	t->sharing.step = (uint8_t)step;
	if (s->plan.kill_ns && !sim_healing(s) && sim_chance(s, 1, 300)) {
		sim_mark(s, MARK_READER_KILLED);
		client_kill(s, c);
	} else {
		client_later(s, c, t, lags ? sim_about(s, 8 * s->plan.latency_ns) : sim_pick(s, 0, 2 * US));
	}
}

static int gate_of_key(const struct sim *s, const struct client *c, const struct thread *t)
{
	return table_read_own_gate(s->host[c->host].memory.tables, s->key[t->key].bytes, s->key[t->key].len);
}

bool readers_acquire(struct sim *s, struct client *c, struct thread *t)
{
	int gate = gate_of_key(s, c, t);

	/* Ask the agent for a permit, without a known gate, and in every third program, to cover both paths. */
	if (t->sharing.limit || gate <= 0 || c->id % 3 == 0)
		return false;
	t->state = THREAD_JOINS;
	t->gate = (uint32_t)gate;
	t->serial = view_of(s, c).terms[gate].serial;
	t->since_ns = s->now_ns;
	t->cancelled = t->lost = false;
	t->sharing.note = NULL;
	s->tally->operations++;
	next(s, c, t, LOOK);
	return true;
}

void readers_release(struct sim *s, struct client *c, struct thread *t)
{
	next(s, c, t, LEAVE);
}

void readers_rest(struct sim *s, struct client *c, struct thread *t)
{
	client_rest(s, c, t);
	if (sim_healing(s) || sim_chance(s, 1, 4))
		return;
	int gate = gate_of_key(s, c, t);

	if (gate > 0 && view_of(s, c).gates[gate].share & SHARE_OPEN) {
		t->deadline_ns = NEVER;
		readers_acquire(s, c, t);
	}
}

/* ---- the steps of a shared acquisition and release ---- */

static void end(struct sim *s, struct client *c, struct thread *t)
{
	if (t->state == THREAD_LEAVES)
		readers_rest(s, c, t);
	else if (t->sharing.note)
		client_holds(s, c, t);
	else
		client_by_agent(s, c, t);
}

static void note(struct sim *s, struct client *c, struct thread *t)
{
	struct gate_view v = view_of(s, c);
	uint32_t place = (uint32_t)sim_pick(s, 0, share_places(&v) - 1);

	t->sharing.note = share_note(&v, t->gate, &t->sharing.offer, c->slot, &place);
	if (t->sharing.note)
		next(s, c, t, DRAW);
	else
		end(s, c, t);
}

static void draw(struct sim *s, struct client *c, struct thread *t)
{
	const struct share_offer *offer = &t->sharing.offer;
	struct ring_completion grant = { .token = share_draw(&view_of(s, c).gates[t->gate], offer),
					 .incarnation = offer->incarnation,
					 .flags = offer->died ? COMPLETION_DIED : 0 };

	if (!grant.token || program_check(s, c, grant.incarnation)) {
		sim_mark(s, MARK_READER_TOO_LATE);
		next(s, c, t, LEAVE);
		return;
	}
	share_show(t->sharing.note, grant.token, host_mono_clock(s, &s->host[c->host]));
	t->token = grant.token;
	t->incarnation = grant.incarnation;
	s->history = hash_bytes(s->history ^ s->now_ns, &grant, sizeof(grant));
	trace(s, "program %u of host %u shares %s at gate %u, token %llu", c->id, c->host, trace_key(&s->key[t->key]),
	      t->gate, (unsigned long long)t->token);
	sim_mark(s, MARK_READER_JOINED);
	sharing_granted(s, &s->host[c->host], c, t, &grant);
	if (share_is_halfway(offer, grant.token))
		next(s, c, t, TELL);
	else
		end(s, c, t);
}

static void leave(struct sim *s, struct client *c, struct thread *t)
{
	uint32_t wanted = share_leave(t->sharing.note);

	t->sharing.note = NULL;
	if (!wanted) {
		end(s, c, t);
		return;
	}
	sim_mark(s, MARK_READER_WAITED_FOR);
	next(s, c, t, TELL);
}

static void tell(struct sim *s, struct client *c, struct thread *t)
{
	struct ring_request r = { .op = REQUEST_GATE, .call = CALL_NONE, .gate = t->gate };
	bool pushed = ring_push(c->rings, &r);

	client_announce(s, c);
	if (pushed)
		end(s, c, t);
	else
		client_later(s, c, t, sim_pick(s, 20 * US, 200 * US));
}

void readers_thread(struct sim *s, struct client *c, struct thread *t)
{
	struct gate_view v = view_of(s, c);

	switch (t->sharing.step) {
	case LOOK:
		if (share_look(&v.gates[t->gate], &v.terms[t->gate], t->serial, &t->sharing.offer))
			next(s, c, t, NOTE);
		else
			end(s, c, t);
		break;
	case NOTE: note(s, c, t); break;
	case DRAW: draw(s, c, t); break;
	case LEAVE: leave(s, c, t); break;
	default: tell(s, c, t);
	}
}

bool readers_draws_next(const struct thread *t)
{
	return t->state == THREAD_JOINS && t->sharing.step == DRAW;
}

/* ---- checks ---- */

void readers_check_holder(struct sim *s, const struct host *h, const struct state_view *view, const struct client *c,
			  const struct thread *t)
{
	const struct host_lock *l = &view->locks[t->gate];
	struct gate_view v = gates_view(h);
	struct share_reader at = { 0 };
	bool found = false;

	while (!found && share_next_reader(&v, t->gate, &at))
		found = at.slot == c->slot && at.token == t->token;
	CHECK(s, found && l->key_len && l->hash == s->key[t->key].hash && l->state == HOST_LOCK_DELEGATED,
	      "program %u of host %u shares %s by a note that does not count", c->id, h->id,
	      trace_key(&s->key[t->key]));
}

void readers_check_state(struct sim *s, const struct host *h, const struct state_view *view)
{
	struct gate_view v = gates_view(h);

	for (uint32_t i = 1; i <= view->header->locks_high; i++) {
		const struct host_lock *l = &view->locks[i];

		CHECK(s,
		      !(v.gates[i].share & SHARE_OPEN) ||
			      (l->key_len && l->state == HOST_LOCK_DELEGATED && l->mode == LOCK_MODE_PR &&
			       !l->conversion && l->base == v.terms[i].base),
		      "host %u: gate %u admits readers without a shared delegation", h->id, i);
	}
}

static bool owes_report(const struct sim *s, const struct host *h, uint32_t gate)
{
	for (const struct client *c = s->client; c < s->client + SIM_CLIENTS; c++)
		for (const struct thread *t = c->thread; c->host == h->id && c->kept && t < c->thread + c->n_threads;
		     t++)
			if ((t->state == THREAD_JOINS || t->state == THREAD_LEAVES) && t->sharing.step == TELL &&
			    t->gate == gate)
				return true;
	return false;
}

bool readers_will_report(const struct sim *s, const struct host *h, uint32_t gate)
{
	struct gate_view v = gates_view(h);

	for (struct share_reader at = { 0 }; share_next_reader(&v, gate, &at);)
		if (share_note_at(&v, at.slot, at.place)->word & SHARE_WANTED)
			return true;
	return owes_report(s, h, gate);
}
