/* SPDX-License-Identifier: Apache-2.0 */
#define HOSTS 4
#include "tests/tools/paxshmd/agent/replication/voters/era_rig.h"

#include "tools/paxshmd/agent/replication/replication.h"

/* Stops the host and erases its memory, as a power cut does. Its era file survives. */
static void lose_memory(uint16_t id)
{
	struct host *h = &hosts[id];

	agent_free(h->agent);
	h->up = false;
	erase_memory(h);
	lose_links(id);
	h->config.record.exists = h->record.exists;
	h->config.record.era = h->record.era;
	h->config.record.history = h->record.history;
	h->config.record.gone_ns = now_ns;
}

static uint64_t era(uint16_t id)
{
	return hosts[id].memory.tables->agreed.era;
}

TestSuite(era, .init = make_cluster_with_disks);

Test(era, all_voters_come_back_when_all_have_lost_their_state)
{
	uint64_t history = hosts[1].memory.tables->agreed.history;

	for (uint16_t id = 1; id <= 4; id++)
		lose_memory(id);
	for (uint16_t id = 1; id <= 4; id++)
		start(id);
	pass(1100); /* no voter may vote yet: the leases of the previous era last 1.2 s */
	for (uint16_t id = 1; id <= 3; id++)
		cr_assert(!votes(id));
	pass(1500);
	for (uint16_t id = 1; id <= 4; id++) {
		cr_assert_eq(votes(id), id <= 3);
		cr_assert_eq(era(id), 1);
		cr_assert_neq(hosts[id].memory.tables->incarnation, 0);
		cr_assert_eq(hosts[id].memory.tables->agreed.history, history);
	}
	equal_tables();
}

Test(era, waiters_keep_waiting_and_holders_lose_their_locks)
{
	uint32_t owner = open_session(&hosts[4], 1), waits = open_session(&hosts[4], 2);
	struct ring_completion c = acquire(&hosts[4], owner, "key"), later = { .result = 1 };
	uint64_t incarnation = hosts[4].memory.tables->incarnation;

	request(&hosts[4], waits, make_request(REQUEST_ACQUIRE, 0, "key", 0));
	settle();
	for (uint16_t id = 1; id <= 3; id++)
		lose_memory(id);
	for (uint16_t id = 1; id <= 3; id++)
		start(id);
	pass(3000);
	cr_assert_neq(hosts[4].memory.tables->incarnation, incarnation);
	cr_assert(answered(&hosts[4], waits, &later));
	cr_assert_eq(later.result, 0);
	cr_assert_gt(later.token, c.token);
	cr_assert_geq(later.token, era_begin(1));
}

Test(era, a_voter_that_kept_its_state_follows_when_the_others_have_lost_theirs)
{
	lose_memory(1);
	lose_memory(2);
	start(1);
	start(2);
	pass(3000);
	for (uint16_t id = 1; id <= 3; id++) {
		cr_assert(votes(id));
		cr_assert_eq(era(id), 1);
	}
	equal_tables();
}

Test(era, one_that_lost_its_state_and_one_that_has_it_go_on_when_the_third_is_gone)
{
	lose_memory(3);
	lose_memory(1);
	start(1);
	pass(900);
	cr_assert(votes(2)); /* host 2 stays in the old era, because host 3 may return with its state */
	for (int i = 0; i < 400 && votes(2); i++)
		pass(5);
	pass(1100);
	cr_assert(!votes(2), "it has just given up its vote: a lease may rest on that");
	pass(1000);
	cr_assert(votes(1) && votes(2));
	cr_assert_eq(era(2), 1);
}

Test(era, nothing_begins_anew_when_one_voter_of_three_has_lost_its_state)
{
	lose_memory(1);
	start(1);
	pass(5000);
	cr_assert(votes(1));
	cr_assert_eq(era(1), 0);
}

/* A machine without a clock battery boots in 1970, and its wall clock jumps when it is set. */
Test(era, a_clock_that_jumps_at_boot_is_no_matter)
{
	const uint64_t year_ns = 365 * 86400 * NS_PER_S;

	clock_gap_ns = 56 * year_ns;
	pass(500);
	for (uint16_t id = 1; id <= 4; id++)
		lose_memory(id);
	clock_gap_ns = 0;
	for (uint16_t id = 1; id <= 4; id++)
		start(id);
	pass(1100);
	cr_assert(!votes(1), "leases last as long as ever");
	clock_gap_ns = 57 * year_ns;
	pass(1500);
	for (uint16_t id = 1; id <= 3; id++)
		cr_assert(votes(id));
	uint32_t owner = open_session(&hosts[4], 1);
	struct ring_completion c = acquire(&hosts[4], owner, "key");

	clock_gap_ns = year_ns;
	pass(3000);
	cr_assert_geq(c.token, era_begin(1));
	cr_assert_neq(hosts[4].memory.tables->incarnation, 0, "it keeps its lease");
}

Test(era, each_loss_begins_another_one)
{
	for (uint32_t n = 1; n <= 5; n++) {
		for (uint16_t id = 1; id <= 3; id++)
			lose_memory(id);
		for (uint16_t id = 1; id <= 3; id++)
			start(id);
		pass(3000);
		cr_assert_eq(era(4), n);
		cr_assert_neq(hosts[4].memory.tables->incarnation, 0);
	}
}

/* Voter 3 cannot read its disk. Voter 1 starts to vote, and reconnects to announce that, before voter 2 may vote. */
Test(era, the_first_voter_waits_for_one_that_has_not_heard_of_its_era)
{
	lose_memory(1);
	pass(500);
	lose_memory(2);
	lose_memory(3);
	hosts[3].config.record.exists = false;
	hosts[3].config.record.is_hidden = true;
	for (uint16_t id = 1; id <= 3; id++)
		start(id);
	while (!votes(1))
		pass(5);
	cr_assert(!votes(2));
	for (uint16_t id = 1; id <= 2; id++)
		step(&hosts[id], (struct agent_event){ .kind = AGENT_LINK_DOWN, .from = 3 - id });
	pass(100);
	link_all(&hosts[1]);
	pass(2000);
	for (uint16_t id = 1; id <= 3; id++)
		cr_assert(votes(id));
	cr_assert_eq(era(1), 1);
}

Test(era, no_voter_votes_before_its_disk_knows)
{
	disk_error = -ENOSPC;
	for (uint16_t id = 1; id <= 3; id++)
		lose_memory(id);
	for (uint16_t id = 1; id <= 3; id++)
		start(id);
	pass(3000);
	for (uint16_t id = 1; id <= 3; id++)
		cr_assert(!votes(id));
	disk_error = 0;
	pass(5000); /* the write is retried after a while */
	for (uint16_t id = 1; id <= 3; id++)
		cr_assert(votes(id));
}

Test(era, voters_without_a_record_begin_nothing)
{
	for (uint16_t id = 1; id <= 3; id++) {
		lose_memory(id);
		hosts[id].config.record.exists = false;
	}
	for (uint16_t id = 1; id <= 3; id++)
		start(id);
	pass(5000);
	for (uint16_t id = 1; id <= 3; id++)
		cr_assert(!votes(id));
}

/* A voter must rewrite an unreadable era file before it votes. The old one could later hide that it has voted. */
Test(era, a_voter_whose_record_cannot_be_read_votes_when_it_is_written_anew)
{
	disk_error = -EIO;
	lose_memory(3);
	hosts[3].config.record.exists = false;
	hosts[3].config.record.is_hidden = true;
	start(3);
	pass(3000);
	cr_assert(!votes(3));
	disk_error = 0;
	pass(70000);
	cr_assert(votes(3));
}

static unsigned char said[64]; /* a complete ERA frame that host 2 has sent */
static size_t said_len;

static bool is_heard(const struct frame *f)
{
	if (f->from == 2 && f->to == 1 && f->len <= sizeof(said) && wire_type_of(f->bytes) == WIRE_AGENT &&
	    f->bytes[WIRE_HEADER] == MSG_ERA) {
		said_len = f->len;
		memcpy(said, f->bytes, f->len);
	}
	return false;
}

static void claim_ready(uint32_t era)
{
	struct writer w = writer_on(said + WIRE_HEADER + 1, 1 + sizeof(era));

	put_u8(&w, ERA_READY);
	put_u32(&w, era);
	step(&hosts[1], (struct agent_event){ .kind = AGENT_FRAME, .from = 2, .bytes = said, .len = said_len });
	settle();
}

/* If each host adopted the era that another had announced last, three hosts could swap eras for ever. */
Test(era, a_voter_that_is_ready_for_an_era_never_returns_to_an_earlier_one)
{
	for (uint16_t id = 1; id <= 3; id++)
		lose_memory(id);
	is_lost = is_heard;
	start(1);
	start(2);
	pass(100);
	cr_assert_gt(said_len, 0);
	claim_ready(3);
	claim_ready(2); /* a delayed frame from before host 2 learned of era 3 */
	pass(3000);
	cr_assert(votes(1) && votes(2));
	cr_assert_eq(era(1), 3);
	cr_assert_eq(era(2), 3);
}

static bool is_took_part(const struct frame *f)
{
	return wire_type_of(f->bytes) == WIRE_AGENT && f->bytes[WIRE_HEADER] == MSG_STALE_ERA_FILE;
}

/* Before it lost its memory, the host was registered in this era, although it had no vote. */
Test(era, a_leader_ends_the_incarnation_of_an_earlier_state_of_its_own_host)
{
	for (uint16_t id = 1; id <= 3; id++)
		lose_memory(id);
	start(1);
	start(2);
	pass(3000);
	disk_error = -ENOSPC;
	start(3);
	pass(500);
	cr_assert_neq(hosts[3].memory.tables->incarnation, 0);
	lose_memory(3);
	disk_error = 0;
	is_lost = is_took_part;
	start(3);
	pass(300);
	cr_assert_eq(leader_transfer(hosts[leader()].agent, 3), 0);
	pass(100);
	cr_assert_eq(leader(), 3);
	cr_assert_eq(hosts[3].memory.tables->incarnation, 0, "programs of before may have a lease");
	pass(3000);
	cr_assert_neq(hosts[3].memory.tables->incarnation, 0);
}

/* A voter without tables announces no history id. It must stop voting: after a voter change, none would link to it. */
Test(era, a_voter_that_is_cut_off_before_it_has_the_tables_of_its_era_gives_up_its_vote)
{
	for (uint16_t id = 1; id <= 3; id++)
		lose_memory(id);
	start(1);
	start(2);
	while (!votes(1))
		pass(5);
	cr_assert_eq(agent_hello(hosts[1].agent).history, 0);
	lose_memory(2);
	pass(900);
	cr_assert(votes(1));
	pass(400);
	cr_assert(!votes(1));
}

/* The voter's vote belongs to the previous era. It may vote in the new one only after it has written its era file. */
Test(era, a_voter_that_hears_of_a_later_era_votes_there_when_its_disk_knows)
{
	hosts[3].up = false;
	lose_memory(1);
	lose_memory(2);
	start(1);
	start(2);
	pass(3000);
	cr_assert_eq(era(1), 1);
	disk_error = -ENOSPC;
	hosts[3].up = true;
	link_all(&hosts[3]);
	pass(500);
	cr_assert_eq(era(3), 1);
	cr_assert(!votes(3));
	disk_error = 0;
	pass(2000);
	cr_assert(votes(3));
}

/* A new era's voter reconnects to announce its vote. Its leaderless time in the old era must not cost it that vote. */
Test(era, a_voter_that_has_just_begun_an_era_keeps_its_vote_when_its_links_go_down)
{
	for (uint16_t id = 1; id <= 3; id++)
		lose_memory(id);
	start(1);
	start(2);
	pass(1150);
	for (int i = 0; i < 100 && !votes(1); i++) {
		now_ns += 5 * NS_PER_MS;
		step(&hosts[1], (struct agent_event){ .kind = AGENT_TURN });
	}
	cr_assert(votes(1));
	step(&hosts[1], (struct agent_event){ .kind = AGENT_LINK_DOWN, .from = 2 });
	cr_assert(votes(1));
}

/* Before it lost its disk, voter 2 may have begun later eras with voter 3, of which voter 1 knows nothing. */
Test(era, a_voter_with_a_new_disk_makes_no_majority_for_one)
{
	for (uint16_t id = 1; id <= 3; id++)
		lose_memory(id);
	hosts[2].config.record = (struct agent_era_file){ .kept = true };
	start(1);
	start(2);
	pass(5000);
	cr_assert(!votes(1) && !votes(2));
	start(3);
	pass(5000);
	for (uint16_t id = 1; id <= 3; id++)
		cr_assert(votes(id));
}

static bool tells_the_third_of_eras(const struct frame *f)
{
	return f->to == 3 && wire_type_of(f->bytes) == WIRE_AGENT &&
	       (f->bytes[WIRE_HEADER] == MSG_ERA || f->bytes[WIRE_HEADER] == MSG_VOTE_GIVEN);
}

/* The voter regains its vote, but its disk is so slow that another era begins before the era file is written. */
Test(era, a_vote_that_was_given_back_in_the_one_before_counts_for_nothing)
{
	disk_error = -ENOSPC;
	lose_memory(3);
	start(3);
	pass(3000);
	hosts[3].up = false;
	disk_error = 0;
	lose_memory(1);
	lose_memory(2);
	start(1);
	start(2);
	pass(3000);
	disk_error = -ENOSPC;
	is_lost = tells_the_third_of_eras;
	hosts[3].up = true;
	link_all(&hosts[3]);
	pass(500);
	cr_assert_eq(era(3), 1);
	step(&hosts[3],
	     (struct agent_event){ .kind = AGENT_ERA_FILE_WRITTEN, .era = 0, .history = hosts[3].record.history });
	cr_assert(!votes(3));
}

/* The voter has seen a ballot of a later era, which its era file lacks, and still follows the leader of this era. */
Test(era, a_voter_that_knows_of_a_later_era_takes_no_vote_from_the_leader_of_this_one)
{
	for (uint16_t id = 1; id <= 3; id++)
		lose_memory(id);
	start(1);
	start(2);
	pass(2500);
	disk_error = -ENOSPC;
	start(3);
	pass(500);
	cr_assert_neq(agent_paxos(hosts[3].agent)->leader, 0);
	agent_paxos(hosts[3].agent)->memory->promised = 2ull << ERA_BALLOT_SHIFT | 1u << 16 | 1;
	disk_error = 0;
	pass(700);
	cr_assert_eq(hosts[3].record.era, 1);
	cr_assert(!votes(3));
}
