/* SPDX-License-Identifier: Apache-2.0 */
#include "net/paxos/roles.h"

/*
 * How a host finds out what was chosen.
 *
 * All functions here keep one invariant: the entry of a slot known to be chosen carries a ballot that is not below the
 * one in which the value was chosen. Every ballot from there on proposes that value, so such entries may be passed on,
 * promised and compared like acceptances.
 */

#define FETCH_BYTES (256u * 1024) /* approximate limit of the answer to one FETCH */

/*
 * Marks as chosen the slots up to `chosen` that we accepted in `ballot`. The leader of that ballot reports them as
 * chosen, and it proposed only one value for each. An entry from another ballot may differ, so the loop stops there.
 */
void paxos_learn_up_to(struct paxos *p, uint64_t ballot, uint64_t chosen)
{
	while (p->memory->chosen < chosen) {
		uint64_t slot = p->memory->chosen + 1;
		const struct paxos_slot *at = paxos_log_find(p, slot);

		if (!at || at->ballot != ballot)
			return;
		paxos_log_choose(p, slot);
	}
}

void paxos_catch_up(struct paxos_stepping *s, uint16_t host, uint64_t chosen)
{
	struct paxos *p = s->p;

	p->heard_chosen = MAX(p->heard_chosen, chosen);
	if (chosen <= p->memory->chosen || s->now_ns < p->fetch_at_ns)
		return;
	p->fetch_at_ns = s->now_ns + p->config.heartbeat_ns;
	p->fetch_slot = p->memory->chosen + 1;
	paxos_queue_message(s, host, PAXOS_FETCH)->slot = p->fetch_slot;
}

/* Each heartbeat makes a voter fetch again. An observer hears too few of them, so it needs a timer. */
uint64_t paxos_learner_tick(struct paxos_stepping *s)
{
	struct paxos *p = s->p;

	if (p->config.votes || !p->leader || p->heard_chosen <= p->memory->chosen)
		return NEVER;
	paxos_catch_up(s, p->leader, p->heard_chosen);
	return p->fetch_at_ns;
}

/*
 * Stores a chosen value and promises its ballot. The leader of an older ballot may be proposing another value for this
 * slot, and must be refused rather than acknowledged.
 */
static void keep(struct paxos_stepping *s, const struct paxos_entry *e)
{
	struct paxos *p = s->p;

	paxos_observe_ballot(s, e->ballot);
	if (p->role == PAXOS_LEADING && e->slot >= p->next_slot)
		paxos_step_down(s); /* Another leader has filled a slot that we never proposed. */
	paxos_log_promise(p, e->ballot);
	paxos_log_store(p, e);
	paxos_log_choose(p, e->slot);
}

void paxos_on_learn(struct paxos_stepping *s, uint16_t from, const struct paxos_message *m)
{
	struct paxos *p = s->p;

	if (paxos_log_has_place(p, m->entries[0].slot))
		keep(s, &m->entries[0]);
	if (!p->config.votes && from == p->leader) {
		p->leader_heard_ns = s->now_ns;
		paxos_wait_for_leader(p, s->now_ns);
	}
	if (m->ends_fetch && p->memory->chosen >= p->fetch_slot)
		/* The answer to our FETCH is complete and useful, so the next may follow at once. */
		p->fetch_at_ns = 0;
	if (m->ends_fetch && p->memory->chosen >= m->chosen)
		paxos_election_caught_up(s);
	paxos_catch_up(s, from, m->chosen);
}

void paxos_on_fetch(struct paxos_stepping *s, uint16_t from, const struct paxos_message *m)
{
	struct paxos *p = s->p;
	struct paxos_message *learn = NULL;
	uint64_t slot = m->slot, bytes = 0;

	if (slot == 0)
		return;
	if (slot <= p->memory->base) {
		s->out->snapshot_to = from;
		return;
	}
	for (unsigned n = 0; slot <= p->memory->chosen && n < PAXOS_FETCH_MAX; n++, slot++) {
		bytes += paxos_chosen_entry(p, slot).len;
		if (n && bytes > FETCH_BYTES)
			break;
		learn = paxos_queue_message(s, from, PAXOS_LEARN);
		paxos_attach(s, learn, slot);
	}
	if (learn)
		learn->ends_fetch = true;
}
