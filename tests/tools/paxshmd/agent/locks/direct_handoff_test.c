/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the direct hand-off, in which a released lock goes to the next host before the log confirms the release. */
#include "tests/tools/paxshmd/observers_rig.h"
#include "tools/paxshmd/frames.h"

/* The three hosts: `has` holds the lock "k", `waits` waits for it, and `leads` is the leader. */
static struct host *has, *waits;
static uint16_t leads;
static uint32_t owner, waiter;
static struct ring_completion held;

/* Selects all frames from the holder's host to the leader: its commands and its lease renewals. */
static bool to_leader(const struct frame *f)
{
	return f->from == has->config.self && f->to == leads;
}

static bool commands_only(const struct frame *f)
{
	static const unsigned char kind = 1; /* the frame kind COMMANDS of docs/dev/protocol.md */

	return to_leader(f) && wire_type_of(f->bytes) == WIRE_AGENT && f->bytes[WIRE_HEADER] == kind;
}

static bool between_them(const struct frame *f)
{
	return f->from == has->config.self && f->to == waits->config.self;
}

static void one_waits_for_the_other(void)
{
	ready(3, 64);
	leads = leader();
	has = &hosts[leads % 3 + 1];
	waits = &hosts[has->config.self % 3 + 1];
	owner = open_session(has, 1);
	waiter = open_session(waits, 2);
	held = acquire(has, owner, "k");
	request(waits, waiter, make_request(REQUEST_ACQUIRE, 0, "k", 0));
	settle();
}

/* Releases the lock while the frames that `lost` selects are dropped. Returns the waiter's grant. */
static struct ring_completion passed_on(bool (*lost)(const struct frame *f))
{
	struct ring_completion c = { .result = 1 };

	is_lost = lost;
	release(has, owner, &held);
	cr_assert(answered(waits, waiter, &c));
	cr_assert_eq(c.result, 0);
	cr_assert_gt(c.token, held.token);
	return c;
}

static uint16_t owner_by_the_tables(const struct host *h)
{
	struct lock_value v = { 0 };

	cr_assert_geq(table_read(h->memory.tables, "k", 1, &v), 0);
	return v.host;
}

Test(direct_handoff, the_next_in_line_has_it_before_the_log_says_so)
{
	struct ring_completion c;

	one_waits_for_the_other();
	c = passed_on(to_leader);
	cr_assert_eq(owner_by_the_tables(waits), has->config.self);
	is_lost = NULL;
	pass(200); /* the lost command is sent again */
	cr_assert_eq(owner_by_the_tables(waits), waits->config.self);
	cr_assert_eq(gate_owner_of(waits, c.gate), waiter, "it goes on with what it has");
	release(waits, waiter, &c);
	equal_tables();
	held = acquire(has, owner, "k");
	cr_assert_gt(held.token, c.token);
}

Test(direct_handoff, a_word_that_is_lost_costs_nothing)
{
	one_waits_for_the_other();
	passed_on(between_them);
	cr_assert_eq(owner_by_the_tables(waits), waits->config.self);
}

Test(direct_handoff, it_goes_no_further_before_the_log_says_so)
{
	struct ring_completion c, last;

	one_waits_for_the_other();
	struct host *third = &hosts[leads];
	uint32_t late = open_session(third, 3);

	request(third, late, make_request(REQUEST_ACQUIRE, 0, "k", 0));
	settle();
	c = passed_on(to_leader);
	release(waits, waiter, &c);
	cr_assert(!answered(third, late, &last), "nobody can say yet which delegation has ended");
	is_lost = NULL;
	pass(200);
	cr_assert(answered(third, late, &last));
	cr_assert_gt(last.token, c.token);
	cr_assert_eq(last.flags, 0);
}

Test(direct_handoff, who_had_it_ahead_of_the_log_and_ended_is_not_forgotten)
{
	struct ring_completion c, next;

	one_waits_for_the_other();
	c = passed_on(commands_only);
	waits->up = false;
	pass(3000); /* the waiter's host is declared down before the release reaches the log */
	is_lost = NULL;
	pass(200);
	next = acquire(has, owner, "k");
	cr_assert_gt(next.token, c.token, "its tokens are used");
	cr_assert_eq(next.flags, COMPLETION_DIED);
}

/* If both hosts died now, the log would continue after the range that it has reserved for the sender. */
Test(direct_handoff, a_restarted_receiver_stays_within_the_tokens_of_the_sender)
{
	one_waits_for_the_other();
	struct ring_completion c = passed_on(commands_only);
	const struct gate_terms *terms = tables_terms(waits->memory.tables, c.gate);

	agent_free(waits->agent);
	start_agent(waits);
	link_all(waits);
	pass(100);
	cr_assert_eq(owner_by_the_tables(waits), has->config.self);
	cr_assert_eq(gate_owner_of(waits, c.gate), waiter);
	cr_assert(token_in_range(held.token, token_last(terms->base, terms->range)));
	is_lost = NULL;
	pass(200);
	cr_assert_eq(terms->range, LOCK_RANGE, "the log has granted a range of its own");
}

Test(direct_handoff, a_late_word_gives_nothing)
{
	static struct frame *late;
	struct ring_completion c;

	one_waits_for_the_other();
	let_go(has, owner, &held);
	step(has, (struct agent_event){ .kind = AGENT_TURN });
	for (unsigned i = queue_first; i < queue_end; i++)
		if (queue[i]->to == waits->config.self) {
			late = malloc(sizeof(*late) + queue[i]->len);
			memcpy(late, queue[i], sizeof(*late) + queue[i]->len);
		}
	cr_assert(late);
	settle();
	cr_assert(answered(waits, waiter, &c));
	release(waits, waiter, &c);
	held = acquire(has, owner, "k");
	request(waits, waiter, make_request(REQUEST_ACQUIRE, 1, "k", 0));
	settle();
	queue[queue_end++] = late;
	settle();
	cr_assert(!answered(waits, waiter, &c), "that was another delegation");
}

Test(direct_handoff, who_wants_it_no_more_heeds_no_word)
{
	struct ring_completion c;

	one_waits_for_the_other();
	is_lost = to_leader;
	request(waits, waiter,
		(struct ring_request){
			.op = REQUEST_CANCEL, .call = CALL_NONE, .cancelled_call = 0, .reason = -ETIMEDOUT });
	step(waits, (struct agent_event){ .kind = AGENT_TURN });
	release(has, owner, &held);
	cr_assert(answered(waits, waiter, &c));
	cr_assert_eq(c.result, -ETIMEDOUT);
	is_lost = NULL;
	pass(200);
	held = acquire(has, owner, "k");
	cr_assert_eq(held.flags, 0);
}

/* Checks that a query on this host names the new holder, whichever holder the host's own tables show. */
static void names_the_owner(struct host *h, const struct ring_completion *c)
{
	uint32_t slot = open_session(h, 7);
	struct ring_completion told;

	request(h, slot, make_request(REQUEST_HOLDER, 1, "k", 0));
	pass(20);
	cr_assert(answered(h, slot, &told));
	cr_assert_eq(told.result, 0);
	cr_assert_eq(told.holder_host, waits->config.self);
	cr_assert_eq(told.holder_pid, 2);
	cr_assert_eq(told.holder_token, c->token);
}

Test(direct_handoff, everybody_is_told_who_has_it_meanwhile)
{
	struct ring_completion c;

	one_waits_for_the_other();
	c = passed_on(commands_only);
	for (uint16_t i = 1; i <= n_hosts; i++)
		names_the_owner(&hosts[i], &c);
	cr_assert_eq(owner_by_the_tables(waits), has->config.self);
}

Test(direct_handoff, nobody_is_told_in_a_life_that_is_over)
{
	struct ring_completion next;

	one_waits_for_the_other();
	waits->up = false;
	pass(3000); /* the waiter's host is declared down, but stays in the wait queue */
	release(has, owner, &held);
	next = acquire(has, owner, "k");
	cr_assert_eq(next.flags, 0, "nobody has died with it");
	cr_assert_lt(next.token, held.token + 100, "nor used any token");
}

static struct frame *heard;
static bool cut_off;

/* Drops the holder's commands, and all frames of the waiter's host while it is cut off. Saves a copy of the HANDOFF. */
static bool saves_the_handoff(const struct frame *f)
{
	static const unsigned char kind = 11; /* the frame kind HANDOFF of docs/dev/protocol.md */

	if (between_them(f) && wire_type_of(f->bytes) == WIRE_AGENT && f->bytes[WIRE_HEADER] == kind && !heard) {
		heard = malloc(sizeof(*heard) + f->len);
		memcpy(heard, f, sizeof(*heard) + f->len);
	}
	return commands_only(f) || (cut_off && (f->from == waits->config.self || f->to == waits->config.self));
}

Test(direct_handoff, a_word_is_for_one_life_of_a_host)
{
	struct ring_completion c;

	one_waits_for_the_other();
	uint64_t life = waits->memory.tables->incarnation;

	c = passed_on(saves_the_handoff);
	cr_assert(heard);
	cut_off = true;
	pass(2000); /* the host's incarnation ends, and with it the lock */
	cut_off = false;
	pass(1500);
	cr_assert_neq(waits->memory.tables->incarnation, life);
	cr_assert_neq(waits->memory.tables->incarnation, 0);
	uint32_t late = open_session(waits, 3);
	request(waits, late, make_request(REQUEST_ACQUIRE, 0, "k", 0));
	settle();
	queue[queue_end++] = heard;
	settle();
	cr_assert(!answered(waits, late, &c), "the same word again, with the same tokens");
	is_lost = NULL;
	pass(200);
	uint64_t last = c.token;
	cr_assert(answered(waits, late, &c));
	cr_assert_gt(c.token, last);
	cr_assert_eq(c.flags, COMPLETION_DIED);
}

/* ---- between observers ---- */

static bool is_routed(const struct frame *f)
{
	return wire_type_of(f->bytes) == WIRE_AGENT && f->bytes[WIRE_HEADER] == MSG_HANDOFF_ROUTED;
}

Test(direct_handoff, an_observer_has_the_lock_after_two_hops_and_the_grant_after_three)
{
	struct contender *next = &contenders[1];

	observers_contend(1);
	releases(&contenders[0]);
	cr_assert_eq(hops_until_granted(next), 2);
	cr_assert_gt(next->grant.token, contenders[0].grant.token);
	cr_assert_eq(lock_on(next->host).host, contenders[0].host->config.self);
	hop();
	cr_assert_eq(lock_on(next->host).host, next->host->config.self);
}

Test(direct_handoff, the_log_grants_the_lock_when_a_routed_frame_is_lost)
{
	observers_contend(1);
	is_lost = is_routed;
	releases(&contenders[0]);
	cr_assert_eq(hops_until_granted(&contenders[1]), 3);
}

/* Selects all Paxos frames, so that the leader's ACCEPTs are lost before it dies. */
static bool is_paxos(const struct frame *f)
{
	return wire_type_of(f->bytes) == WIRE_PAXOS;
}

Test(direct_handoff, the_receiver_keeps_the_lock_when_the_leader_dies_after_forwarding)
{
	observers_contend(2);
	is_lost = is_paxos;
	releases(&contenders[0]);
	cr_assert_eq(hops_until_granted(&contenders[1]), 2);
	hosts[leader()].up = false;
	is_lost = NULL;
	pass(900);
	cr_assert_eq(lock_on(contenders[1].host).host, contenders[1].host->config.self);
	cr_assert_not(is_granted(&contenders[2]));
	releases(&contenders[1]);
	cr_assert_eq(hops_until_granted(&contenders[2]), 2, "through the next leader");
	cr_assert_gt(contenders[2].grant.token, contenders[1].grant.token);
	cr_assert_eq(contenders[2].grant.flags, 0);
}

static bool log_to_third(const struct frame *f)
{
	return is_paxos(f) && f->to == contenders[2].host->config.self;
}

Test(direct_handoff, a_receiver_whose_tables_are_behind_waits_for_the_log)
{
	observers_contend(2);
	is_lost = log_to_third;
	releases(&contenders[0]);
	settle();
	cr_assert(is_granted(&contenders[1]));
	releases(&contenders[1]);
	settle();
	cr_assert_not(is_granted(&contenders[2]));
	is_lost = NULL;
	pass(600);
	cr_assert(is_granted(&contenders[2]));
	cr_assert_gt(contenders[2].grant.token, contenders[1].grant.token);
}

static struct frame *delayed[16];
static unsigned n_delayed;

static bool delays_log_to_third(const struct frame *f)
{
	if (!log_to_third(f))
		return false;
	cr_assert_lt(n_delayed, ARRAY_LEN(delayed));
	delayed[n_delayed] = malloc(sizeof(*f) + f->len);
	memcpy(delayed[n_delayed++], f, sizeof(*f) + f->len);
	return true;
}

static bool commands_of_second(const struct frame *f)
{
	return f->from == contenders[1].host->config.self && f->to == leader();
}

Test(direct_handoff, a_handoff_that_overtakes_the_log_counts_when_the_tables_have_caught_up)
{
	struct contender *second = &contenders[1], *third = &contenders[2];

	observers_contend(2);
	link_to(second->host, third->host->config.self);
	pass(20);
	is_lost = delays_log_to_third;
	releases(&contenders[0]);
	settle();
	cr_assert(is_granted(second));
	is_lost = commands_of_second;
	releases(second);
	settle();
	cr_assert_not(is_granted(third));
	for (unsigned i = 0; i < n_delayed; i++)
		queue[queue_end++] = delayed[i];
	settle();
	cr_assert(is_granted(third));
	cr_assert_gt(third->grant.token, second->grant.token);
	cr_assert_eq(lock_on(third->host).host, second->host->config.self);
}
