/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the counters of two guests while answers are lost, links close, guests are removed and the voter changes. */
#include "tests/tools/paxshmd/agent/replication/pool/pool_rig.h"

#define AT_ONCE 24u /* more requests than the voter keeps answers for */

static uint64_t dice;
static unsigned deaf, under_way[HOSTS + 1], drawn;
static bool is_drawn[1 << 16];

static unsigned below(unsigned n)
{
	return (unsigned)(random_next(&dice) % n);
}

static bool to_deaf(const struct frame *f)
{
	return deaf >> f->to & 1;
}

static void take_numbers(uint16_t host)
{
	for (struct ring_completion c; answered(&hosts[host], 1, &c); under_way[host]--) {
		cr_assert_eq(c.result, 0, "a count has failed with %d", c.result);
		cr_assert(!is_drawn[c.counter_before]);
		is_drawn[c.counter_before] = true;
		drawn++;
	}
}

static void count(uint16_t host, unsigned n)
{
	for (unsigned call = 0; call < n; call++, under_way[host]++)
		request(&hosts[host], 1,
			(struct ring_request){
				.op = REQUEST_COUNT, .call = call, .addend = 1, .key_len = 1, .key = "k" });
	settle();
}

static void create_counter(struct host *h)
{
	cr_assert_eq(open_session(h, 1), 1);
	struct ring_completion held = acquire(h, 1, "k");
	struct ring_request r = {
		.op = REQUEST_SET_VALUE, .gate_count = held.count, .value_len = 1, .key_len = 2, .key = "k0"
	};

	request(h, 1, r);
	settle();
	cr_assert(answered(h, 1, &held) && !held.result);
	step(h, (struct agent_event){ .kind = AGENT_SESSION_GONE, .slot = 1 });
	pass(50);
}

/* Disconnects a guest, which may miss answers. Meanwhile the other guest counts, and the voter may change. */
static void be_away(uint16_t away, uint16_t other)
{
	deaf = below(2) << away;
	if (below(2))
		count(away, 1 + below(AT_ONCE));
	cut_off(away);
	hosts[away].up = true;
	if (!under_way[away])
		count(away, 1);
	hosts[away].up = false;
	for (unsigned n = below(4); n; n--) {
		if (below(2))
			change_voter();
		if (!under_way[other])
			count(other, 1 + below(AT_ONCE));
		pass(n == 1 && !below(3) ? 1100 : 20); /* 1.1 s makes the voter remove the disconnected guest */
		take_numbers(other);
	}
	deaf = 0;
	hosts[away].up = true;
	link_all(&hosts[away]);
	pass(600);
}

static void start(void)
{
	start_pool();
	create_counter(&hosts[2]);
	for (uint16_t host = 2; host <= 3; host++)
		cr_assert_eq(open_session(&hosts[host], host), 1);
	is_lost = to_deaf;
}

TestSuite(answers, .init = start);

/* The second voter's journal begins with a snapshot, so the third voter lacks the log slots of the guest's counts. */
Test(answers, more_counts_than_the_voter_keeps_outlast_two_changes_of_voter)
{
	deaf = 1u << 2;
	count(2, AT_ONCE);
	cut_off(2);
	change_voter();
	change_voter();
	deaf = 0;
	hosts[2].up = true;
	link_all(&hosts[2]);
	pass(600);
	take_numbers(2);
	cr_assert_eq(drawn, AT_ONCE);
}

Test(answers, an_answer_to_a_command_that_was_never_issued_is_ignored)
{
	unsigned char body[32];
	struct writer w = writer_on(body, sizeof(body));

	put_u8(&w, MSG_ANSWERS);
	put_u64(&w, hosts[2].memory.tables->incarnation);
	put_u64(&w, 256 * (tables_host(tables(2), 2)->last_number + 1)); /* the next command number; error byte 0 */
	put_u64(&w, 7);
	give_frame(&hosts[2], 1, body, w.len);
	count(2, 1);
	take_numbers(2);
	cr_assert(is_drawn[0]);
}

Test(answers, each_number_reaches_one_program)
{
	for (unsigned round = 0; round < 100; round++) {
		be_away(2 + round % 2, 3 - round % 2);
		take_numbers(2);
		take_numbers(3);
		cr_assert(!under_way[2] && !under_way[3], "round %u", round);
	}
	cr_assert_gt(drawn, 1000);
	for (unsigned n = 0; n < drawn; n++)
		cr_assert(is_drawn[n], "%u was skipped", n);
}
