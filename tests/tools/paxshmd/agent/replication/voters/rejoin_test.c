/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that a voter which has lost its memory regains its vote once nothing depends on the promises that it forgot. */
#define HOSTS 5
#include "tests/tools/paxshmd/agent/replication/voters/era_rig.h"

#include "tools/paxshmd/agent/internal.h"

static uint16_t a_follower(uint16_t not_this)
{
	uint16_t host = 1;

	while (host == leader() || host == not_this)
		host++;
	return host;
}

/* Restarts the host with empty memory, as when its agent and keeper have both died. */
static void lose_memory(uint16_t host)
{
	struct host *h = &hosts[host];

	agent_free(h->agent);
	erase_memory(h);
	start(host);
}

static void freeze(uint16_t host)
{
	hosts[host].up = false;
}

static void thaw(uint16_t host)
{
	hosts[host].up = true;
	link_all(&hosts[host]);
}

Test(rejoin, lost_voter_votes_again_and_the_next_one_may_be_lost)
{
	struct ring_completion c;

	ready(3, 64);
	for (unsigned round = 0; round < 3; round++) {
		uint16_t lost = a_follower(0), other = a_follower(lost);

		lose_memory(lost);
		cr_assert_not(votes(lost));
		pass(4000);
		cr_assert(votes(lost), "round %u", round);
		cr_assert_eq(hosts[lost].memory.tables->role, HOST_VOTER);
		cr_assert_eq(agent_hello(hosts[lost].agent).votes, 1);
		/* With another voter frozen, no lock can be granted without the rejoined voter. */
		freeze(other);
		uint32_t s = open_session(&hosts[lost], 10 + round);
		c = acquire(&hosts[lost], s, "k");
		release(&hosts[lost], s, &c);
		thaw(other);
		pass(2000);
	}
	equal_tables();
}

Test(rejoin, leader_that_lost_its_memory_votes_again)
{
	ready(3, 64);
	uint16_t lost = leader();

	lose_memory(lost);
	pass(5000);
	cr_assert(votes(lost));
	equal_tables();
}

/* The missing voter may be a candidate that holds a promise which the restarted voter has forgotten. */
Test(rejoin, not_while_another_voter_is_missing)
{
	ready(5, 64);
	uint16_t missing = a_follower(0), lost = a_follower(missing);

	freeze(missing);
	lose_memory(lost);
	pass(5000);
	cr_assert_not(votes(lost));
	cr_assert_neq(hosts[lost].memory.tables->incarnation, 0, "it serves its programs meanwhile");
	thaw(missing);
	pass(3000);
	cr_assert(votes(lost));
}

Test(rejoin, two_of_five_that_lost_their_memory_vote_again)
{
	ready(5, 64);
	uint16_t one = a_follower(0), two = a_follower(one);

	lose_memory(one);
	lose_memory(two);
	pass(6000);
	cr_assert(votes(one));
	cr_assert(votes(two));
	equal_tables();
}

static uint16_t lost;

static bool is_its_vote(const struct frame *f)
{
	const unsigned char *bytes;
	size_t len;

	return f->to == lost && wire_type_of(f->bytes) == WIRE_AGENT &&
	       wire_get_agent(f->bytes, f->len, &bytes, &len) == 0 && bytes[0] == MSG_VOTE_GIVEN;
}

/* Selects the Paxos messages that carry log entries to the restarted voter. Heartbeats still arrive. */
static bool is_news(const struct frame *f)
{
	struct paxos_entry entries[PAXOS_WINDOW_MAX];
	struct paxos_message m;

	return f->to == lost && wire_type_of(f->bytes) == WIRE_PAXOS &&
	       wire_get_paxos(f->bytes, f->len, &m, entries, 1024) == 0 && m.n_entries;
}

Test(rejoin, not_before_it_knows_what_was_chosen)
{
	ready(3, 64);
	uint32_t s = open_session(&hosts[leader()], 7);

	lost = a_follower(0);
	lose_memory(lost);
	is_lost = is_its_vote;
	pass(3000);
	cr_assert_not(votes(lost));
	is_lost = is_news;
	acquire(&hosts[leader()], s, "k");
	pass(4000);
	cr_assert_not(votes(lost), "it lacks a slot that its former vote may have chosen");
	is_lost = NULL;
	pass(3000);
	cr_assert(votes(lost));
	equal_tables();
}

Test(rejoin, a_host_without_quorum_is_told_of_lost_votes)
{
	ready(3, 64);
	for (uint16_t i = 1; i <= 3; i++)
		/* Set the roles that host 1 would learn from its links. */
		tables_host(hosts[1].memory.tables, i)->role = i == 3 ? HOST_VOTELESS : HOST_VOTER;
	freeze(2);
	freeze(3);
	listen_for = "2 of 3 voters vote, 2 are needed";
	pass(1500);
	cr_assert_eq(hosts[1].heard, 1);
}

Test(rejoin, observer_never_votes)
{
	n_voters = 1;
	ready(2, 64);
	lose_memory(2);
	pass(3000);
	cr_assert_not(votes(2));
}
