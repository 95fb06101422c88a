/* SPDX-License-Identifier: Apache-2.0 */
/* paxos: what the step tells its caller, and what it refuses to hear from peers. */
#include <criterion/criterion.h>

#include "tests/net/paxos/core.h"

static struct core core;

static struct core *voter_of_three(void)
{
	struct paxos_config config = core_config(1, 3);

	core_start(&core, &config, NS_PER_S);
	return &core;
}

/* Nothing but time went by. */
static void assert_unmoved(const struct core *c, uint64_t promised, const char *what)
{
	cr_assert_eq(c->memory->promised, promised, "%s", what);
	cr_assert_eq(c->memory->chosen, 0, "%s", what);
	cr_assert_str_eq(core_text(c, 1), "-", "%s", what);
	cr_assert_eq(c->out.n_sends, 0, "%s", what);
	cr_assert_eq(c->p.leader, 0, "%s", what);
}

Test(paxos, strangers_are_not_heard_where_only_voters_may_speak)
{
	struct core *c = voter_of_three();

	core_hear(c, 9, PREVOTE(BALLOT(5, 9), 0));
	assert_unmoved(c, 0, "prevote");
	core_hear(c, 9, PREPARE(BALLOT(5, 9), 0));
	assert_unmoved(c, 0, "prepare");
	core_hear(c, 9, ACCEPT(BALLOT(5, 9), 1, "a"));
	assert_unmoved(c, 0, "accept");
	core_hear(c, 9, BEAT(BALLOT(5, 9), 0));
	assert_unmoved(c, 0, "beat");
	core_hear(c, 9, ACCEPT(BALLOT(5, 2), 1, "a"));
	assert_unmoved(c, 0, "accept of a voter's ballot");
	core_hear(c, 9, MOVE(BALLOT(5, 9), 0, 1));
	assert_unmoved(c, 0, "move");
}

Test(paxos, strangers_are_not_counted)
{
	struct core *c = voter_of_three();

	core_win(c);
	core_hear(c, 9, ACCEPTED(c->p.ballot, 1));
	core_hear(c, 9, BEATEN(c->p.ballot, c->now));
	core_hear(c, 9, REFUSED(c->p.ballot, BALLOT(50, 2), 0));
	cr_assert_eq(c->memory->chosen, 0);
	cr_assert_eq(c->p.role, PAXOS_LEADING);
}

Test(paxos, a_ballot_is_believed_only_of_its_own_host)
{
	struct core *c = voter_of_three();

	core_hear(c, 3, PREPARE(BALLOT(5, 2), 0));
	assert_unmoved(c, 0, "prepare");
	core_hear(c, 3, ACCEPT(BALLOT(5, 2), 1, "a"));
	assert_unmoved(c, 0, "accept");
	core_hear(c, 3, BEAT(BALLOT(5, 2), 0));
	assert_unmoved(c, 0, "beat");
	core_hear(c, 3, MOVE(BALLOT(5, 2), 0, 1));
	assert_unmoved(c, 0, "move");
}

Test(paxos, nonsense_changes_nothing)
{
	struct core *c = voter_of_three();
	const uint64_t b = BALLOT(5, 2);
	struct paxos_entry entry = *ENTRY(1, b, "a");
	struct paxos_message m = { .kind = PAXOS_ACCEPT, .ballot = b, .n_entries = 1, .entries = &entry };

	core_hear(c, 2, (struct paxos_message){ .kind = 0, .ballot = b });
	assert_unmoved(c, 0, "kind 0");
	core_hear(c, 2, (struct paxos_message){ .kind = 200, .ballot = b });
	assert_unmoved(c, 0, "kind 200");
	core_hear(c, 2, (struct paxos_message){ .kind = PAXOS_ACCEPT, .ballot = b });
	assert_unmoved(c, 0, "no entry");
	core_hear(c, 2, (struct paxos_message){ .kind = PAXOS_BEAT, .ballot = b, .n_entries = 1, .entries = &entry });
	assert_unmoved(c, 0, "an entry too many");
	entry.len = c->config.value_max + 1;
	core_hear(c, 2, m);
	assert_unmoved(c, 0, "value too long");
	entry = *ENTRY(0, b, "a");
	core_hear(c, 2, m);
	assert_unmoved(c, 0, "slot 0");
	entry = *ENTRY(UINT64_MAX, b, "a");
	core_hear(c, 2, m);
	assert_unmoved(c, 0, "the last slot there is");
	entry = *ENTRY(1, b, "a");
	entry.kind = 77;
	core_hear(c, 2, m);
	assert_unmoved(c, 0, "kind of value");
	core_hear(c, 2, PREPARE(UINT64_MAX << 16 | 2, 0));
	assert_unmoved(c, 0, "a ballot that leaves no higher one");
	core_hear(c, 2, PREPARE(2, 0));
	assert_unmoved(c, 0, "election 0");
	entry = *ENTRY(1, b, "a");
	entry.kind = PAXOS_NOOP;
	core_hear(c, 2, m);
	assert_unmoved(c, 0, "a NOOP that says something");
	entry.kind = PAXOS_LEADS;
	core_hear(c, 2, m);
	assert_unmoved(c, 0, "a LEADS without its ballot");
}

Test(paxos, who_names_no_life_is_not_heard_where_one_counts)
{
	struct core *c = voter_of_three();
	const uint64_t b = BALLOT(5, 2);

	core_hear(c, 2, (struct paxos_message){ .kind = PAXOS_PREVOTE, .ballot = b });
	assert_unmoved(c, 0, "prevote");
	core_hear(c, 2, (struct paxos_message){ .kind = PAXOS_PREPARE, .ballot = b });
	assert_unmoved(c, 0, "prepare");
	core_hear(c, 2, (struct paxos_message){ .kind = PAXOS_BEAT, .ballot = b });
	assert_unmoved(c, 0, "beat");
}

Test(paxos, the_caller_is_told_when_to_come_again)
{
	struct core *c = voter_of_three();

	core_wait(c, 0);
	cr_assert_eq(c->out.wake_at_ns, c->p.election_at_ns);
	core_win(c);
	cr_assert_eq(c->out.wake_at_ns, c->now + CORE_HEARTBEAT);
}

Test(paxos, a_change_of_leader_or_of_its_ballot_is_told_once)
{
	struct core *c = voter_of_three();

	core_hear(c, 2, BEAT(BALLOT(3, 2), 0));
	cr_assert(c->out.leader_changed);
	core_hear(c, 2, BEAT(BALLOT(3, 2), 0));
	cr_assert_not(c->out.leader_changed);
	core_hear(c, 2, BEAT(BALLOT(4, 2), 0));
	cr_assert(c->out.leader_changed, "it is another life of that host: what it was told is lost");
	core_wait(c, 2 * CORE_LEASE);
	cr_assert(c->out.leader_changed);
	cr_assert_eq(c->p.leader, 0);
}

/* Row 32: a restarted agent uses its old ballot again, with other values. */
Test(paxos, trap_32_a_new_life_never_leads_in_an_old_ballot)
{
	struct core *c = voter_of_three();
	uint64_t ballot;

	core_lead(c);
	core_propose(c, "old");
	ballot = c->p.ballot;
	core_restart(c, true);
	cr_assert_eq(c->p.role, PAXOS_FOLLOWER);
	core_win(c);
	cr_assert_gt(c->p.ballot, ballot);
	cr_assert_str_eq(core_text(c, 2), "old", "what it had accepted is proposed again");
}

Test(paxos, who_has_left_answers_nobody_and_never_stands)
{
	struct core *c = voter_of_three();
	struct paxos_event leaves = { .kind = PAXOS_EVENT_LEAVES };

	core_lead(c);
	leaves.now_ns = c->now;
	core_step(c, &leaves);
	cr_assert_eq(c->p.role, PAXOS_FOLLOWER);
	core_wait(c, 100 * CORE_LEASE);
	cr_assert_eq(c->p.role, PAXOS_FOLLOWER);
	core_hear(c, 2, PREPARE(BALLOT(90, 2), 9));
	cr_assert_eq(c->out.n_sends, 0);
	core_hear(c, 2, BEAT(BALLOT(90, 2), c->memory->chosen));
	cr_assert_eq(core_times_said(c, PAXOS_BEATEN), 0);
	cr_assert_eq(c->p.leader, 2, "it follows like an observer");
}
