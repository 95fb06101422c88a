/* SPDX-License-Identifier: Apache-2.0 */
#define HOSTS 4
#include "tests/tools/paxshmd/agent_rig.h"

#include "tools/paxshmd/agent/replication/replication.h"

/* Creates three voters with disks and one observer. `founding` has a bit for each host that got --bootstrap. */
static void begin_with(unsigned founding)
{
	keeps_records = true;
	n_voters = 3;
	founders = founding;
	free_cluster();
	make_cluster(4, 16);
}

static unsigned votes(void)
{
	unsigned n = 0;

	for (unsigned i = 1; i <= 3; i++)
		n += hosts[i].up && agent_paxos(hosts[i].agent)->config.votes;
	return n;
}

static bool is_founded(void)
{
	return hosts[4].memory.tables->agreed.history;
}

Test(bootstrap, all_voters_join_one_that_founds)
{
	begin_with(1u << 2);
	pass(1900);
	cr_assert_eq(votes(), 1, "hosts of a cluster may still come");
	pass(1500);
	cr_assert_eq(votes(), 3);
	cr_assert(is_founded());
	cr_assert_eq(hosts[1].memory.tables->agreed.era, 0);
	equal_tables();
}

Test(bootstrap, needs_somebody_who_asks_for_it)
{
	begin_with(0);
	pass(10000);
	cr_assert_eq(votes(), 0);
	cr_assert_not(is_founded());
}

Test(bootstrap, waits_for_every_voter)
{
	begin_with(1u << 2);
	hosts[3].up = false;
	for (unsigned i = 1; i <= 2; i++)
		step(&hosts[i], (struct agent_event){ .kind = AGENT_LINK_DOWN, .from = 3 });
	pass(10000);
	cr_assert_eq(votes(), 1, "it could be the one that remembers");
	hosts[3].up = true;
	link_all(&hosts[3]);
	pass(4000);
	cr_assert_eq(votes(), 3);
}

/* Links the host to an observer that has survived from an earlier cluster, and reports that cluster's history. */
static void link_survivor(uint16_t to)
{
	struct wire_hello hello = agent_hello(hosts[4].agent);

	hello.history = 77;
	step(&hosts[to], (struct agent_event){ .kind = AGENT_LINK_UP, .from = 4, .hello = &hello });
}

Test(bootstrap, is_not_for_hosts_that_meet_one_of_a_living_cluster)
{
	for (unsigned all = 0; all < 2; all++) {
		begin_with(all ? ~0u : 1u << 2);
		for (uint16_t i = 1; i <= 3; i++)
			link_survivor(i);
		listen_for = "event=founding.waits";
		hosts[1].heard = hosts[2].heard = hosts[3].heard = 0;
		pass(5000);
		cr_assert_eq(hosts[1].heard + hosts[2].heard + hosts[3].heard, all ? 1 : 3,
			     "the leader says why, or else each voter");
		cr_assert_eq(votes(), all ? 3 : 1);
		cr_assert_eq(hosts[1].memory.tables->agreed.history, 0);
		for (uint16_t i = 1; i <= 3; i++)
			step(&hosts[i], (struct agent_event){ .kind = AGENT_LINK_DOWN, .from = 4 });
		pass(5000);
		cr_assert_neq(hosts[1].memory.tables->agreed.history, 0, "when that host is gone");
	}
}

/* Two of three machines have lost their disks, and each has --bootstrap in its systemd unit. */
Test(bootstrap, without_a_voter_waits_for_leases_that_it_may_have_given)
{
	begin_with(~0u);
	for (unsigned i = 1; i <= 2; i++)
		step(&hosts[i], (struct agent_event){ .kind = AGENT_LINK_DOWN, .from = 3 });
	hosts[3].up = false;
	pass(1100);
	cr_assert_not(is_founded());
	pass(1000);
	cr_assert(is_founded());
}

static void lose_memory(uint16_t id)
{
	struct host *h = &hosts[id];

	agent_free(h->agent);
	h->agent = NULL;
	h->up = false;
	memset(h->memory.private, 0, agent_private_size(&h->config.limits));
	memset(h->memory.tables, 0, agent_tables_size(&h->config.limits));
	memset(h->memory.arena, 0, agent_arena_size(&h->config.limits));
	lose_links(id);
	h->config.nonce += 1000;
}

static void start(uint16_t id)
{
	start_agent(&hosts[id]);
	link_all(&hosts[id]);
}

static void forget_founder(bool has_record)
{
	begin_with(1u << 2);
	settle();
	lose_memory(2);
	hosts[2].config.bootstrap = false;
	hosts[2].config.record.is_marked = true;
	hosts[2].config.record.exists = has_record;
	start(2);
	pass(6000);
	cr_assert_eq(votes(), 3);
	cr_assert_eq(hosts[4].memory.tables->agreed.era, 1);
}

Test(bootstrap, begins_in_the_next_era_when_the_founder_has_forgotten_its_vote)
{
	forget_founder(true);
}

Test(bootstrap, also_when_it_was_killed_before_it_had_a_record)
{
	forget_founder(false);
}

Test(bootstrap, a_founder_gives_way_to_the_cluster_that_knows_another_state_of_it)
{
	begin_with(~0u);
	pass(1000);
	uint64_t history = hosts[1].memory.tables->agreed.history;

	lose_memory(3);
	start(3); /* host 3 has lost its disk, too */
	cr_assert(agent_paxos(hosts[3].agent)->config.votes);
	settle();
	cr_assert_eq(votes(), 2);
	pass(3000);
	cr_assert_eq(votes(), 3, "the others have given it its vote");
	cr_assert_eq(hosts[3].memory.tables->agreed.history, history);
	equal_tables();
}

static bool is_paxos(const struct frame *f)
{
	return wire_type_of(f->bytes) == WIRE_PAXOS;
}

/* A voter with a new disk must not vote in a later era: its era file would name the first, so it could vote twice. */
Test(bootstrap, a_blank_voter_does_not_join_those_who_vote_in_a_later_era)
{
	is_lost = is_paxos;
	begin_with(1u << 1 | 1u << 2);
	settle();
	for (uint16_t id = 1; id <= 2; id++) {
		lose_memory(id);
		hosts[id].config.bootstrap = false;
		hosts[id].config.record.exists = true;
		start(id);
	}
	pass(4000);
	cr_assert_eq(votes(), 2);
	cr_assert(!hosts[3].record.exists);
	is_lost = NULL;
	pass(3000);
	cr_assert_eq(votes(), 3, "the leader gives it its vote");
	cr_assert_eq(hosts[3].record.era, 1);
}

/* ---- a space ---- */

#define SEEDED_HISTORY 4711

static void start_seeded(uint16_t id)
{
	struct agent_config *c = &hosts[id].config;

	c->bootstrap = c->is_known_new = true;
	c->rank = (uint8_t)(id - 1);
	c->stands_first = !c->rank;
	c->record = (struct agent_era_file){
		.kept = true, .exists = true, .is_current = true, .history = SEEDED_HISTORY, .gone_ns = now_ns
	};
	start(id);
}

/* Bootstraps a space on voters 2 and 3. Voter 1, which would be the first candidate for leader, is down. */
static void found_space(void)
{
	begin_with(0);
	for (uint16_t id = 1; id <= 3; id++)
		lose_memory(id);
	start_seeded(2);
	start_seeded(3);
}

static void restart(uint16_t id)
{
	lose_memory(id);
	hosts[id].config.bootstrap = hosts[id].config.is_known_new = false;
	hosts[id].config.record.gone_ns = now_ns;
	start(id);
}

Test(bootstrap, a_majority_founds_a_space_before_any_lease_could_have_ended)
{
	found_space();
	pass(150);
	cr_assert_eq(hosts[4].memory.tables->agreed.history, SEEDED_HISTORY);
	cr_assert_eq(hosts[4].memory.tables->leader, 2);
}

Test(bootstrap, a_space_keeps_its_history_if_the_power_fails_before_its_first_command)
{
	found_space();
	restart(2);
	restart(3);
	pass(3000);
	cr_assert_eq(hosts[4].memory.tables->agreed.era, 1);
	cr_assert_eq(hosts[4].memory.tables->agreed.history, SEEDED_HISTORY);
}

Test(bootstrap, a_late_voter_of_a_space_votes_in_any_era_without_the_third)
{
	for (uint32_t era = 0; era < 2; era++) {
		found_space();
		pass(150);
		for (uint16_t id = 2; era && id <= 3; id++)
			restart(id);
		pass(3000);
		lose_memory(3);
		start_seeded(1);
		pass(3000);
		cr_assert_eq(votes(), 2);
		cr_assert(hosts[1].memory.tables->deadline_ns > now_ns, "it has a lease");
		cr_assert_eq(hosts[1].memory.tables->agreed.era, era);
	}
}
