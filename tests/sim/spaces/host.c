/* SPDX-License-Identifier: Apache-2.0 */
/*
 * host: a model of the site's agent, with its links and elections, which drives the real ledger. A deposed leader
 * continues as if there were no leases.
 */
#include <inttypes.h>

#include "tests/sim/spaces/site.h"

#define SITE_HISTORY 0x51735173u

/* ---- the ledger's callbacks ---- */

static uint32_t configured_locks(void *context, uint64_t space)
{
	(void)space;
	return ((const struct host *)context)->configured_locks;
}

static bool fits(void *context, uint64_t space, uint32_t locks)
{
	(void)context, (void)space, (void)locks;
	return true;
}

static struct space_record running(void *context, uint64_t space)
{
	const struct instance *instance = &((const struct host *)context)->instances[space];

	return (struct space_record){ .space = space, .generation = instance->generation, .locks = instance->locks };
}

static void act(void *context, const struct ledger_action *a)
{
	struct host *h = context;

	switch (a->kind) {
	case LEDGER_SEND: network_send(h, a->host, a->frame, a->len); break;
	case LEDGER_WRITE: keeper_take(h, a); break;
	case LEDGER_START: keeper_start(h, &a->record); break;
	case LEDGER_STOP:
		marks[MARK_OBSERVER_STOPS]++;
		instance_stop(h, a->record.space);
		break;
	case LEDGER_VERDICT:
		trace("host %u hears answer %u to question %u about space %" PRIu64, h->id, a->verdict->answer,
		      a->verdict->question.kind, a->verdict->question.space);
		check_verdict(a->verdict);
		break;
	case LEDGER_NO_ROOM:
	case LEDGER_MISSING: break;
	}
}

static void step(struct host *h, struct ledger_event event)
{
	event.now_ns = site.now_ns;
	h->tick_ns = space_ledger_step(h->ledger, &event);
}

/* Passes an event to the ledger. If that makes a leader create a new generation of `space`, checks the change. */
static void step_with_question(struct host *h, struct ledger_event event, uint64_t space)
{
	struct space_record before = space_ledger_record(h->ledger, space);
	bool leads = h->leader == h->id;

	step(h, event);
	if (!leads || space_ledger_record(h->ledger, space).generation == before.generation)
		return;
	trace("leader %u replaces generation %u of space %" PRIu64, h->id, before.generation, space);
	check_replaced(&before);
	EACH_OF(voter, h->current)
		marks[MARK_FOUNDED_BY_MAJORITY] += !before.generation && !voter->is_up;
}

static void tick(struct host *h)
{
	const struct ledger_site view = { .voters = voters_of(h->current),
					  .history = h->knows_history ? SITE_HISTORY : 0,
					  .ballot = h->ballot,
					  .leader = h->leader };
	const struct ledger_event event = { .kind = LEDGER_TICK, .site = &view };

	step(h, event);
}

void host_ask(struct host *h, const struct space_question *question)
{
	step_with_question(h, (struct ledger_event){ .kind = LEDGER_ASK, .question = question }, question->space);
}

void host_step(struct host *h)
{
	const struct space_batch *answer = keeper_answer(h);

	if (answer)
		step(h, (struct ledger_event){ .kind = LEDGER_RECORDED, .batch = answer });
	if (site.now_ns >= h->tick_ns)
		tick(h);
}

/* ---- starting and ending a host's processes ---- */

static void start_agent(struct host *h)
{
	h->ledger = calloc(1, sizeof(*h->ledger));
	ASSERT(h->ledger);
	space_ledger_init(h->ledger, &(struct ledger_config){ .self = h->id,
							      .voters = voters_of(h->configured),
							      .spaces = SPACES,
							      .context = h,
							      .configured_locks = configured_locks,
							      .fits = fits,
							      .running = running,
							      .act = act });
	tick(h);
	step(h, (struct ledger_event){ .kind = LEDGER_RECORDED, .batch = keeper_ledger(h) });
	EACH_SPACE(space)
		if (h->instances[space].generation)
			step(h, (struct ledger_event){ .kind = LEDGER_RUNNING, .record = running(h, space) });
}

static void end_agent(struct host *h)
{
	EACH_HOST(peer) {
		network_cut(h, peer);
		h->from[peer->id].n = 0;
	}
	free(h->ledger);
	h->ledger = NULL;
	h->links = 0;
	h->leader = 0;
	h->ballot = 0;
	if (site.leader == h->id)
		site.leader = 0;
}

void host_boot(struct host *h)
{
	trace("host %u boots: voters %x, in force %x", h->id, h->configured, h->current);
	h->is_up = true;
	keeper_boot(h);
	start_agent(h);
}

void host_power_off(struct host *h)
{
	trace("host %u loses its power", h->id);
	marks[MARK_CUT_IN_WRITE] += h->writing.is_used;
	end_agent(h);
	h->is_up = false;
	h->writing.is_used = false;
	EACH_SPACE(space)
		instance_stop(h, space);
}

void host_restart_agent(struct host *h)
{
	trace("host %u restarts its agent: voters %x", h->id, h->configured);
	end_agent(h);
	start_agent(h);
}

/* ---- links ---- */

void host_notice_cut(struct host *h, const struct host *peer)
{
	if (!has(h->links, peer) || has(site.connected[h->id], peer))
		return;
	h->links &= ~set_of(peer);
	h->from[peer->id].n = 0;
	step(h, (struct ledger_event){ .kind = LEDGER_LINK_DOWN, .host = peer->id });
}

void host_connect(struct host *a, struct host *b)
{
	if (!a->is_up || !b->is_up || has(reach_of(a), b) || a->side != b->side)
		return;
	host_notice_cut(a, b);
	host_notice_cut(b, a);
	trace("hosts %u and %u connect", a->id, b->id);
	site.connected[a->id] |= set_of(b);
	site.connected[b->id] |= set_of(a);
	a->links |= set_of(b);
	b->links |= set_of(a);
	step(a, (struct ledger_event){ .kind = LEDGER_LINK_UP, .host = b->id });
	step(b, (struct ledger_event){ .kind = LEDGER_LINK_UP, .host = a->id });
}

/* Delivers the next frame from `from`. With faults any frame may come twice; only requests and answers get lost. */
void host_receive(struct host *h, const struct host *from, bool is_faulty)
{
	static struct space_frame m;
	struct queue *q = &h->from[from->id];
	struct ledger_event event = { .kind = LEDGER_FRAME, .host = from->id, .frame = &m };
	bool is_question;

	if (!q->n || q->is_stalled)
		return;
	if (!space_frame_get(q->at[q->first].bytes, q->at[q->first].len, &m))
		fail("host %u has sent a malformed frame", from->id);
	if (!is_faulty || pick(16)) {
		q->first = (q->first + 1) % QUEUE;
		q->n--;
	}
	is_question = m.kind == MSG_SPACE_QUESTION;
	if (is_faulty && (is_question || m.kind == MSG_SPACE_VERDICT) && !pick(16))
		return;
	if (is_question)
		step_with_question(h, event, m.verdict.question.space);
	else
		step(h, event);
}

/* ---- the site's own cluster ---- */

void host_follow(struct host *h)
{
	if (!site.leader || !has(reach_of(&site.hosts[site.leader]), h))
		return;
	h->leader = site.leader;
	h->ballot = site.ballot;
	h->current = site.current;
	h->knows_history = true;
	tick(h);
	EACH_OF(peer, site.connected[h->id])
		if (!h->from[peer->id].n && !h->from[peer->id].is_stalled)
			space_ledger_note_frame(h->ledger, peer->id);
	if (space_ledger_has_inherited(h->ledger, site.now_ns))
		site.known |= set_of(h);
}

/* Elects `h` if it reaches a majority. The previous leader still believes that it leads, as if there were no leases. */
void host_stand(struct host *h)
{
	if (!h->is_up || !has(site.current, h) || !is_majority(reach_of(h), site.current))
		return;
	site.leader = h->id;
	site.ballot++;
	site.known = 0;
	trace("host %u leads in ballot %" PRIx64, h->id, site.ballot);
	EACH_OF(voter, reach_of(h) & site.current)
		host_follow(voter);
}

/* Adds or removes one voter of the site, under the conditions of voters.c. */
void host_change_voters(void)
{
	struct host *leader = &site.hosts[site.leader];
	host_set next = next_list(site.current, site.desired), reach = reach_of(leader);

	if (!site.leader || next == site.current || !is_majority(reach & site.known, site.current) ||
	    !is_majority(reach, next) || next & ~site.current & ~reach)
		return;
	EACH_OF(voter, reach & (next | site.current))
		if (voter->configured != site.desired)
			return;
	trace("the current voters are %x", next);
	marks[MARK_NEW_LIST]++;
	reach &= next | site.current;
	site.current = next;
	site.known = 0;
	EACH_OF(voter, reach)
		host_follow(voter);
	if (!has(next, leader)) {
		site.leader = leader->leader = 0;
		tick(leader);
	}
}
