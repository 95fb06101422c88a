/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Programs that convert an exclusive lock to a shared one, as lib/locks/convert.c does.
 *
 * * No writer may come between the two modes. So a thread counts as a shared holder from the moment at which it ceases
 * to be the exclusive holder, even before it sends its request, and sharing_oracle.c refuses every exclusive grant from
 * then on.
 */
#include "tests/sim/sim.h"

#include <errno.h>

static void counts_as_sharer(struct sim *s, struct thread *t)
{
	struct key *k = &s->key[t->key];

	k->n_sharing += !t->sharing.shares;
	t->sharing.shares = true;
	t->sharing.at_ns = s->now_ns;
}

bool converting_begins(struct sim *s, struct client *c, struct thread *t)
{
	struct key *k = &s->key[t->key];

	if (!s->plan.p_share || sim_healing(s) || k->owner != c || k->owner_thread != (uint32_t)(t - c->thread) ||
	    t->place.record || !sim_chance(s, 1, 3))
		return false;
	trace(s, "program %u of host %u converts %s", c->id, c->host, trace_key(k));
	oracle_released(s, c, t);
	t->sharing = (struct sharing){ .wants = true, .incarnation = t->incarnation };
	k->shared_token = MAX(k->shared_token, t->token);
	counts_as_sharer(s, t);
	t->flags = 0;
	client_begin(s, c, t, THREAD_CONVERTS);
	return true;
}

struct ring_request converting_request(const struct sim *s, const struct thread *t)
{
	struct ring_request r = {
		.op = REQUEST_CONVERT, .call = t->call, .mode = LOCK_MODE_PR, .gate = t->gate, .gate_count = t->count
	};

	client_put_key(s, &r, t->key);
	return r;
}

void converting_told(struct sim *s, struct client *c, struct thread *t, const struct ring_completion *answer)
{
	const struct key *k = &s->key[t->key];
	bool tainted = s->host[c->host].scribbled;

	CHECK(s,
	      !answer->result || answer->result == -EAGAIN || answer->result == -ENOSPC ||
		      (answer->result == -ESTALE &&
		       (tainted || t->lost || program_check(s, c, t->incarnation) == -ESTALE)),
	      "the conversion of %s is answered with %d", trace_key(k), answer->result);
	if (answer->result)
		return;
	CHECK(s, answer->token == t->token || tainted, "the conversion of %s changes its token", trace_key(k));
	t->sharing.claim = answer->claim;
	if (tainted && !t->lost && !c->gone && !c->closing && answer->incarnation == reference_alive(s, c->host))
		counts_as_sharer(s, t);
	sim_mark(s, MARK_CONVERTED);
	if (k->lock.n_queue && k->lock.queue[0].mode == LOCK_MODE_EX)
		sim_mark(s, MARK_CONVERTED_BEFORE_WRITER);
	if (k->lock.mode == LOCK_MODE_EX && k->lock.host != c->host)
		sim_mark(s, MARK_CONVERTED_AHEAD);
}

void converting_answered(struct sim *s, struct client *c, struct thread *t)
{
	if (t->answer.result == 0) {
		client_holds(s, c, t);
		return;
	}
	t->sharing.wants = false;
	gates_release(s, c, t);
}

void converting_taint(struct sim *s, const struct host *h)
{
	for (struct client *c = s->client; c < s->client + SIM_CLIENTS; c++)
		for (struct thread *t = c->thread; c->host == h->id && t < c->thread + c->n_threads; t++)
			if (converting_is_unanswered(t))
				sharing_drop(s, c, t);
}

bool converting_is_unanswered(const struct thread *t)
{
	return t->state == THREAD_CONVERTS && !t->sharing.claim;
}
