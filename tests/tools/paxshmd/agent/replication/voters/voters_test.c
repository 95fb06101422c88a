/* SPDX-License-Identifier: Apache-2.0 */
#define HOSTS 5
#include "tests/tools/paxshmd/agent_rig.h"

#include "shm/state/command.h"
#include "tools/paxshmd/agent/replication/replication.h"

/* Creates five hosts with disks, of which the first `n` are voters. */
static void begin_with(unsigned n)
{
	keeps_records = voters_change = true;
	n_voters = n;
	make_cluster(5, 16);
	pass(2000);
}

static void restart(uint16_t id)
{
	agent_free(hosts[id].agent);
	hosts[id].up = false;
	lose_links(id);
	start_agent(&hosts[id]);
	link_all(&hosts[id]);
	settle();
}

/* Gives the host a new list of voters, and restarts its agent on the same state, as a reload does. */
static void configure(uint16_t id, unsigned n, const uint16_t *voters)
{
	struct agent_config *c = &hosts[id].config;

	memset(c->voters, 0, sizeof(c->voters));
	memcpy(c->voters, voters, n * sizeof(*voters));
	c->n_voters = n;
	restart(id);
}

#define LIST(...) \
	sizeof((uint16_t[]){ __VA_ARGS__ }) / sizeof(uint16_t), (uint16_t[]) \
	{ \
		__VA_ARGS__ \
	}

static void configure_all(unsigned n, const uint16_t *voters)
{
	for (unsigned id = 1; id <= n_hosts; id++)
		if (hosts[id].up)
			configure(id, n, voters);
}

static void lose_power(uint16_t id)
{
	struct host *h = &hosts[id];

	if (h->up)
		agent_free(h->agent);
	h->up = h->relinks = h->writes = false;
	erase_memory(h);
	h->config.record = h->record;
	h->config.record.kept = true;
	h->config.record.gone_ns = now_ns;
	lose_links(id);
}

static void back(uint16_t id)
{
	start_agent(&hosts[id]);
	link_all(&hosts[id]);
	settle();
}

static void all_have(unsigned n, const uint16_t *voters)
{
	for (unsigned id = 1; id <= n_hosts; id++) {
		struct voter_list l;

		if (!hosts[id].up)
			continue;
		l = agent_current_voters(hosts[id].agent);
		cr_assert_eq(l.n, n, "host %u has %u voters", id, l.n);
		cr_assert_eq(memcmp(l.voters, voters, n * sizeof(*voters)), 0, "host %u", id);
		cr_assert_eq(agent_paxos(hosts[id].agent)->config.votes, voter_list_place(&l, id) >= 0, "host %u", id);
		cr_assert_eq(agent_paxos(hosts[id].agent)->config.n_voters, n);
	}
}

Test(voters, three_become_five_and_no_lock_is_lost)
{
	begin_with(3);
	uint32_t slot = open_session(&hosts[4], 1);
	struct ring_completion c = acquire(&hosts[4], slot, "key");
	uint64_t incarnation = hosts[4].memory.tables->incarnation;

	configure_all(LIST(1, 2, 3, 4, 5));
	pass(3000);
	all_have(LIST(1, 2, 3, 4, 5));
	cr_assert_eq(hosts[4].memory.tables->incarnation, incarnation);
	release(&hosts[4], slot, &c);
	cr_assert_gt(acquire(&hosts[4], slot, "key").token, c.token);
}

Test(voters, all_are_replaced_by_others)
{
	begin_with(1);
	configure_all(LIST(2, 3, 4));
	pass(5000);
	all_have(LIST(2, 3, 4));
}

Test(voters, a_dead_one_is_replaced)
{
	begin_with(3);
	lose_power(3);
	pass(3000);
	configure_all(LIST(1, 2, 4));
	pass(5000);
	all_have(LIST(1, 2, 4));
}

Test(voters, one_configuration_that_differs_stops_the_change_and_nothing_else)
{
	begin_with(3);
	for (uint16_t id = 1; id <= 4; id++)
		configure(id, LIST(1, 2, 3, 4, 5));
	pass(3000);
	all_have(LIST(1, 2, 3));
	acquire(&hosts[5], open_session(&hosts[5], 1), "key");
	configure(5, LIST(1, 2, 3, 4, 5));
	pass(3000);
	all_have(LIST(1, 2, 3, 4, 5));
}

/* Changes the voters while host 5 is down. `listed_as` tells whether it is a configured host or a pool's guest. */
static void change_without_host_5(enum host_role listed_as)
{
	begin_with(1);
	configure_all(LIST(2)); /* a first change, while all hosts are up */
	pass(3000);
	lose_power(5);
	for (uint16_t id = 1; id <= 4; id++)
		tables_host(hosts[id].memory.tables, 5)->role = listed_as;
	configure_all(LIST(1, 2, 3));
	pass(host_lease_ns / NS_PER_MS * 3 / 4);
}

Test(voters, a_change_waits_for_the_lease_of_a_listed_host)
{
	change_without_host_5(HOST_OBSERVER);
	all_have(LIST(2));
}

Test(voters, a_change_does_not_wait_for_a_host_that_is_not_listed)
{
	change_without_host_5(0);
	all_have(LIST(1, 2, 3));
}

/* Each change of voters waits until the previous one is on a majority's disks. Otherwise a power cut could erase it. */
Test(voters, a_step_waits_until_a_majority_has_the_last_one_on_disk)
{
	begin_with(5);
	disk_error = -ENOSPC;
	configure_all(LIST(1, 2, 3));
	pass(5000);
	cr_assert_eq(agent_current_voters(hosts[1].agent).n, 4);
	disk_error = 0;
	pass(70000);
	all_have(LIST(1, 2, 3));
}

/* An only voter's lease never ends. If it kept that lease among other voters, it could keep its locks for ever. */
Test(voters, an_only_voter_has_a_lease_with_an_end_as_soon_as_it_is_not_the_only_one)
{
	begin_with(1);
	cr_assert_eq(hosts[1].memory.tables->deadline_boot_ns, NEVER);
	configure_all(LIST(1, 2, 3));
	pass(3000);
	all_have(LIST(1, 2, 3));
	cr_assert_lt(hosts[1].memory.tables->deadline_boot_ns, now_ns + 2 * NS_PER_S);
}

Test(voters, after_a_power_cut_the_list_is_the_changed_one_whatever_the_configurations_say)
{
	begin_with(3);
	configure_all(LIST(3, 4, 5));
	pass(5000);
	all_have(LIST(3, 4, 5));
	for (uint16_t id = 1; id <= 5; id++) {
		lose_power(id);
		memcpy(hosts[id].config.voters, (uint16_t[]){ 1, 2, 3 }, 6);
	}
	back(1);
	back(2);
	pass(5000);
	cr_assert(!agent_paxos(hosts[1].agent)->leader, "who is no voter any more begins nothing");
	cr_assert(!agent_paxos(hosts[2].agent)->leader);
	for (uint16_t id = 3; id <= 5; id++) {
		hosts[id].config.voters[0] = 3;
		hosts[id].config.voters[1] = 4;
		hosts[id].config.voters[2] = 5;
		back(id);
	}
	pass(5000);
	all_have(LIST(3, 4, 5));
	cr_assert_eq(hosts[1].memory.tables->agreed.era, 1);
}

/* After the power cut, the new voter must not reuse the vote that the change of the list gave it. */
Test(voters, a_new_one_that_loses_its_state_gets_its_vote_back_as_others_do)
{
	begin_with(3);
	configure_all(LIST(1, 2, 3, 4, 5));
	pass(3000);
	lose_power(5);
	hosts[5].config.record.exists = false; /* it has lost its disk, too */
	lose_power(3);
	back(5);
	pass(2000);
	cr_assert(!agent_paxos(hosts[5].agent)->config.votes, "voter 3 is away");
	back(3);
	pass(3000);
	all_have(LIST(1, 2, 3, 4, 5));
}

static uint16_t dying;

/* Drops all frames to and from the host `dying`, as soon as another host knows of a change of the list. */
static bool after_the_change(const struct frame *f)
{
	if (f->to != dying && f->from != dying)
		return false;
	for (unsigned id = 1; id <= n_hosts; id++)
		if (id != dying && agent_current_voters(hosts[id].agent).version)
			return true;
	return false;
}

/* The list then has four voters, so a majority needs the new voter, which does not know that it is one. */
Test(voters, the_leader_dies_before_the_new_voter_knows_of_its_vote)
{
	begin_with(3);
	uint16_t first = leader(), other = first == 1 ? 2 : 1;

	dying = first;
	is_lost = after_the_change;
	configure_all(LIST(1, 2, 3, 4, 5));
	for (int i = 0; i < 400 && !agent_current_voters(hosts[other].agent).version; i++)
		pass(5);
	lose_power(first);
	is_lost = NULL;
	pass(20000);
	cr_expect_neq(hosts[other].memory.tables->leader, 0, "the cluster stands still");
	cr_expect_eq(hosts[other].memory.tables->agreed.era, 0, "all locks were lost");
}

/* The voter has restarted without its state. It is connected and knows the list, but cannot vote until its former
 * incarnation has ended. */
Test(voters, a_voter_that_has_lost_its_vote_does_not_count_for_the_next_list)
{
	uint16_t first, other;

	begin_with(3);
	first = leader();
	other = first == 1 ? 2 : 1;
	lose_power(other);
	pass(50);
	back(other);
	configure_all(1, &other);
	pass(10000);
	cr_assert_neq(hosts[4].memory.tables->leader, 0, "the cluster stands still");
	cr_assert_eq(hosts[4].memory.tables->agreed.era, 0, "all locks were lost");
}

static bool is_paxos(const struct frame *f, uint8_t kind)
{
	struct paxos_entry entries[PAXOS_WINDOW_MAX];
	struct paxos_message m;

	return wire_type_of(f->bytes) == WIRE_PAXOS &&
	       wire_get_paxos(f->bytes, f->len, &m, entries, WIRE_FRAME_MAX) == 0 && m.kind == kind;
}

static bool is_message(const struct frame *f, enum agent_frame_kind kind)
{
	return wire_type_of(f->bytes) == WIRE_AGENT && f->bytes[WIRE_HEADER] == kind;
}

static bool renews_lease_after_the_change(const struct frame *f)
{
	return is_paxos(f, PAXOS_BEAT_ACK) && agent_current_voters(hosts[f->to].agent).version;
}

/* After two more changes, a majority could elect a new leader without any voter that promised the current lease. */
Test(voters, a_step_waits_until_the_lease_of_the_leader_rests_on_the_last_one)
{
	begin_with(5);
	uint16_t first = leader(), desired[3] = { first <= 3 ? 1 : 3, first <= 3 ? 2 : 4, first <= 3 ? 3 : 5 };

	for (uint16_t id = 1; id <= 5; id++)
		hosts[id].config.heartbeat_ns = 5 * NS_PER_MS; /* allows several voter changes within a lease */
	is_lost = renews_lease_after_the_change;
	configure_all(3, desired);
	pass(2000);
	for (uint16_t id = 1; id <= 5; id++)
		cr_assert_eq(agent_current_voters(hosts[id].agent).n, 4);
	is_lost = NULL;
	pass(3000);
	all_have(3, desired);
}

/* A leader that gets no answer may propose a different change of the same list. The two results need not have
 * intersecting majorities. */
Test(voters, of_two_changes_of_one_list_the_first_counts)
{
	struct command c = { .kind = COMMAND_VOTERS, .host = 1, .voters = { .n = 2, .voters = { 1, 2 } } };

	begin_with(1);
	voters_applied(hosts[5].agent, &c, 100);
	c.voters.voters[1] = 3;
	voters_applied(hosts[5].agent, &c, 101);
	cr_assert_eq(agent_current_voters(hosts[5].agent).voters[1], 2);
	cr_assert_eq(agent_current_voters(hosts[5].agent).version, 100);
}

static bool keeps_the_first_one_ignorant(const struct frame *f)
{
	return (f->to == 1 && is_message(f, MSG_VOTERS)) || (f->from != 1 && is_paxos(f, PAXOS_PREVOTE));
}

/* Host 1 restarts with an outdated list of three voters. One more vote would elect it beside the new list's leader. */
Test(voters, in_a_new_era_nobody_helps_a_candidate_that_knows_an_earlier_list)
{
	begin_with(3);
	struct agent_era_file first = hosts[1].record;

	configure_all(LIST(1, 2, 3, 4, 5));
	pass(3000);
	hosts[1].record = first;
	for (uint16_t id = 1; id <= 5; id++)
		lose_power(id);
	is_lost = keeps_the_first_one_ignorant;
	for (uint16_t id = 1; id <= 5; id++)
		back(id);
	pass(4000);
	cr_assert(agent_paxos(hosts[1].agent)->config.votes);
	cr_assert_eq(agent_paxos(hosts[1].agent)->elections, 0);
}

/* The host has just restarted without its state, and so is not yet registered when it is configured as a voter. */
Test(voters, a_new_one_is_added_when_it_is_registered)
{
	host_lease_ns = 3 * NS_PER_S;
	begin_with(1);
	lose_power(2);
	back(2);
	configure_all(LIST(2));
	pass(2000);
	all_have(LIST(1));
	pass(8000);
	all_have(LIST(2));
	cr_assert_eq(hosts[1].memory.tables->agreed.era, 0, "all locks were lost");
}

/* The voter's machine was replaced and configured as an observer, so paxshmd keeps no era file for it. */
Test(voters, one_that_keeps_no_record_does_not_get_its_vote_back)
{
	begin_with(3);
	lose_power(3);
	hosts[3].config.record = (struct agent_era_file){ 0 };
	hosts[3].config.voters[2] = 4;
	back(3);
	pass(4000);
	cr_assert_neq(hosts[3].memory.tables->incarnation, 0);
	cr_assert(!agent_paxos(hosts[3].agent)->config.votes);
	configure_all(LIST(1, 2, 4));
	pass(3000);
	all_have(LIST(1, 2, 4));
}

/* The leader has never been able to write an era file, and the new configuration makes it an observer. */
Test(voters, a_leader_that_keeps_no_record_has_none_written_and_is_removed_first)
{
	begin_with(3);
	uint16_t first = leader(), other = first == 1 ? 2 : 1;

	hosts[first].config.record.kept = false;
	hosts[first].record.exists = false;
	configure_all(1, &other);
	pass(5000);
	all_have(1, &other);
	cr_assert(!hosts[first].record.exists);
}

/* The host's disk is restored from an old image. Only hosts that were no voters then can tell it the current list. */
Test(voters, one_with_an_old_record_is_told_by_a_voter_that_it_does_not_know)
{
	begin_with(3);
	struct agent_era_file first = hosts[3].record;

	configure_all(LIST(3, 4, 5));
	pass(5000);
	for (uint16_t id = 3; id <= 5; id++)
		lose_power(id);
	for (uint16_t id = 3; id <= 5; id++)
		back(id);
	pass(3000);
	all_have(LIST(3, 4, 5));
	hosts[3].record = first;
	lose_power(3);
	back(3);
	pass(300);
	cr_assert(!agent_paxos(hosts[3].agent)->config.votes, "its former state had this vote");
	cr_assert_eq(hosts[3].record.era, 1);
	pass(3000);
	all_have(LIST(3, 4, 5));
}

Test(voters, one_that_keeps_no_record_follows_into_a_new_era_without_its_vote)
{
	begin_with(3);
	hosts[3].config.record.kept = false;
	configure(3, LIST(1, 2, 4));
	for (uint16_t id = 1; id <= 2; id++)
		lose_power(id);
	for (uint16_t id = 1; id <= 2; id++)
		back(id);
	pass(4000);
	cr_assert_eq(hosts[3].refused, 0);
	cr_assert_eq(hosts[3].memory.tables->agreed.era, 1);
	cr_assert(!agent_paxos(hosts[3].agent)->config.votes);
}

static uint16_t stays;

static bool misses_the_last_change(const struct frame *f)
{
	if (agent_current_voters(hosts[stays].agent).n != 2)
		return false;
	return (f->to == stays && (is_paxos(f, PAXOS_ACCEPTED) || is_paxos(f, PAXOS_BEAT) || is_message(f, MSG_ERA))) ||
	       (f->from == stays && (is_paxos(f, PAXOS_PREVOTE) || is_paxos(f, PAXOS_FETCH)));
}

/* Of two voters, `stays` proposes to remove the other. That voter becomes the leader, finds the proposal, and gets it
 * chosen. Returns the removed voter's id. */
static uint16_t leader_removes_itself(void)
{
	struct voter_list two;
	uint16_t removed;

	begin_with(3);
	stays = leader();
	is_lost = misses_the_last_change;
	for (uint16_t id = 1; id <= 5; id++) {
		memcpy(hosts[id].config.voters, (uint16_t[]){ stays, 0, 0 }, 6);
		hosts[id].config.n_voters = 1;
		restart(id);
	}
	pass(500);
	two = agent_current_voters(hosts[stays].agent);
	cr_assert_eq(two.n, 2);
	removed = two.voters[two.voters[0] == stays];
	restart(stays);
	pass(600);
	cr_assert_eq(agent_current_voters(hosts[stays].agent).n, 2);
	cr_assert_eq(agent_current_voters(hosts[removed].agent).n, 1);
	return removed;
}

static void expect_only_voter_leads(uint32_t era)
{
	is_lost = NULL;
	pass(5000);
	all_have(1, &stays);
	cr_assert_eq(hosts[stays].memory.tables->leader, stays);
	cr_assert_eq(hosts[stays].memory.tables->agreed.era, era);
}

Test(voters, a_host_learns_from_the_former_leader_that_it_is_the_only_voter)
{
	leader_removes_itself();
	expect_only_voter_leads(0);
}

Test(voters, a_host_learns_from_any_observer_that_it_is_the_only_voter)
{
	lose_power(leader_removes_itself());
	expect_only_voter_leads(0);
}

/* The removed host learns the new list from an observer, and so knows that it is no voter. */
Test(voters, a_voter_begins_an_era_if_it_missed_a_change_that_is_in_no_log)
{
	uint16_t removed = leader_removes_itself();

	lose_power(removed);
	back(removed);
	for (uint16_t id = 1; id <= 5; id++)
		if (id != stays && id != removed)
			lose_power(id);
	expect_only_voter_leads(1);
}

/* The disks of the voters were restored from a backup. */
Test(voters, a_changed_list_that_no_voter_of_a_new_era_knows_is_replaced)
{
	begin_with(3);
	struct agent_era_file before[] = { hosts[1].record, hosts[2].record, hosts[3].record };

	configure_all(LIST(1, 2, 3, 4));
	pass(3000);
	for (uint16_t id = 1; id <= 5; id++) {
		hosts[id].record = id <= 3 ? before[id - 1] : hosts[id].record;
		hosts[id].config.n_voters = 3;
		lose_power(id);
	}
	for (uint16_t id = 1; id <= 4; id++) {
		back(id);
		pass(id < 3 ? 0 : 4000);
	}
	all_have(LIST(1, 2, 3));
}

/* Diskless machines bootstrap again after a power cut. The earlier cluster's slot numbers then mean nothing. */
Test(voters, a_cluster_that_is_founded_anew_inherits_no_version_of_the_list)
{
	begin_with(3);
	configure_all(LIST(1, 2, 4));
	pass(3000);
	for (uint16_t id = 1; id <= 5; id++)
		hosts[id].record = (struct agent_era_file){ 0 };
	for (uint16_t id = 1; id <= 4; id++)
		lose_power(id);
	hosts[1].config.bootstrap = true;
	for (uint16_t id = 1; id <= 4; id++)
		back(id);
	pass(1000);
	lose_power(5);
	back(5);
	pass(4000);
	for (uint16_t id = 1; id <= 5; id++)
		cr_assert_eq(agent_current_voters(hosts[id].agent).version, 0, "host %u", id);
	configure_all(LIST(1, 2, 3));
	pass(3000);
	all_have(LIST(1, 2, 3));
}

/* ---- the list that comes with a snapshot ---- */

static uint16_t behind;

static bool keeps_one_behind(const struct frame *f)
{
	return f->to == behind && (wire_type_of(f->bytes) == WIRE_PAXOS || is_message(f, MSG_VOTERS));
}

/* Changes the list while the voter `behind` is cut off, and advances the log until that voter needs a snapshot. */
static void leave_one_behind(void)
{
	uint32_t slot;

	n_snapshot_part = 64;
	begin_with(3);
	behind = leader() == 3 ? 2 : 3;
	is_lost = keeps_one_behind;
	configure_all(LIST(1, 2, 3, 4, 5));
	pass(3000);
	slot = open_session(&hosts[4], 1);
	for (unsigned i = 0; i < 50; i++)
		acquire_and_release(&hosts[4], slot, "key");
	cr_assert_eq(agent_current_voters(hosts[behind].agent).n, 3);
}

static bool loses_one_list(const struct frame *f)
{
	static bool was_lost;

	if (was_lost || !is_message(f, MSG_VOTERS))
		return false;
	was_lost = true;
	return true;
}

/* A snapshot must come with its list of voters, or the host would count majorities of an outdated list. */
Test(voters, a_snapshot_without_its_list_is_not_installed)
{
	leave_one_behind();
	is_lost = loses_one_list;
	pass(3000);
	all_have(LIST(1, 2, 3, 4, 5));
}

/* A frame hook: before each chunk of the snapshot, host 5 announces a snapshot of another slot. */
static bool adds_a_second_sender(const struct frame *f)
{
	struct voter_list list = agent_current_voters(hosts[5].agent);
	unsigned char body[64];
	struct writer w = writer_on(body, sizeof(body));

	if (!is_message(f, MSG_SNAPSHOT_CHUNK) || !agent_snapshots(hosts[behind].agent).begun)
		return false;
	put_u8(&w, MSG_VOTERS);
	put_u64(&w, 1000);
	voter_list_put(&w, &list);
	give_frame(&hosts[behind], 5, body, w.len);
	return false;
}

Test(voters, the_list_of_a_snapshot_is_not_replaced_by_that_of_another_sender)
{
	leave_one_behind();
	is_lost = adds_a_second_sender;
	pass(3000);
	all_have(LIST(1, 2, 3, 4, 5));
	cr_assert_eq(agent_snapshots(hosts[behind].agent).begun, 1);
}

static bool leaves_voter_1_a_snapshot_of_host_5(const struct frame *f)
{
	return f->to == 1 && (f->from != 5 || wire_type_of(f->bytes) == WIRE_PAXOS);
}

Test(voters, a_snapshot_of_a_later_era_ends_the_vote)
{
	begin_with(3);
	configure_all(LIST(1, 2, 4));
	pass(3000);
	is_lost = leaves_voter_1_a_snapshot_of_host_5;
	lose_power(2);
	lose_power(4);
	hosts[1].up = false;
	back(2);
	back(4);
	pass(4000);
	hosts[1].up = true;
	link_all(&hosts[1]);
	pass(500);
	cr_assert_eq(hosts[1].memory.tables->agreed.era, 1);
	cr_assert(!agent_paxos(hosts[1].agent)->config.votes);
}

/* ---- a new voter misses the change that adds it ---- */

static bool hides_the_change(const struct frame *f)
{
	return f->to > n_voters && agent_current_voters(hosts[f->from].agent).version &&
	       wire_type_of(f->bytes) == WIRE_PAXOS;
}

/* Adds one voter, but hides the log entry of that change from it. Returns the new voter's id. */
static uint16_t add_one_unawares(unsigned n)
{
	struct voter_list list;

	begin_with(n);
	is_lost = hides_the_change;
	configure_all(LIST(1, 2, 3, 4, 5));
	for (int i = 0; i < 400 && !hosts[1].record.voters.version; i++)
		pass(5);
	list = hosts[1].record.voters;
	cr_assert_eq(list.n, n + 1);
	cr_assert(!agent_paxos(hosts[list.voters[n]].agent)->config.votes);
	return list.voters[n];
}

/* The only voter loses power just after it has added a second, which does not know. The new era needs both. */
Test(voters, a_new_one_that_never_got_its_vote_helps_to_begin_an_era)
{
	add_one_unawares(1);
	lose_power(1);
	is_lost = NULL;
	back(1);
	pass(8000);
	all_have(LIST(1, 2, 3, 4, 5));
}

static bool chooses_nothing(const struct frame *f)
{
	return is_paxos(f, PAXOS_ACCEPTED);
}

Test(voters, the_vote_that_comes_with_a_change_is_not_taken_in_a_later_era)
{
	uint16_t added = add_one_unawares(3);

	hosts[added].up = false;
	for (uint16_t id = 1; id <= 3; id++)
		lose_power(id);
	is_lost = chooses_nothing;
	for (uint16_t id = 1; id <= 3; id++)
		back(id);
	pass(2000);
	disk_error = -ENOSPC;
	hosts[added].up = true;
	link_all(&hosts[added]);
	for (int i = 0; i < 200; i++) {
		pass(5);
		cr_assert(!agent_paxos(hosts[added].agent)->config.votes, "its record does not know this era");
	}
	cr_assert_eq(hosts[added].memory.tables->agreed.era, 1);
}
