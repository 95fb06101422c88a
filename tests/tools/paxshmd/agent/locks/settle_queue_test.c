/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that a host with many locks scans them only when it must, and spreads a scan over several turns. */
#include "tests/tools/paxshmd/agent_rig.h"
#include "tools/paxshmd/agent/internal.h"

#define HELD 640u

static uint32_t holder;
static struct ring_completion last;

static void host_1_holds_many(void)
{
	char key[16];

	n_claims = 2 * HELD;
	ready(3, 2 * HELD);
	holder = open_session(&hosts[1], 41);
	for (unsigned i = 1; i <= HELD; i++) {
		snprintf(key, sizeof(key), "k%u", i);
		last = acquire(&hosts[1], holder, key);
	}
	hosts[1].tidy_turns = 0;
}

static void set_up(uint16_t host, bool up)
{
	hosts[host].up = up;
	if (up)
		link_all(&hosts[host]);
}

Test(settle_queue, a_host_that_resumes_goes_through_its_locks_in_many_turns)
{
	struct ring_completion c;

	host_1_holds_many();
	uint32_t waiter = open_session(&hosts[1], 42);

	request(&hosts[1], waiter, make_request(REQUEST_ACQUIRE, 0, "k640", 0));
	set_up(2, false);
	set_up(3, false);
	pass(1100);
	release(&hosts[1], holder, &last);
	cr_assert_not(answered(&hosts[1], waiter, &c), "it is suspended");
	set_up(2, true);
	set_up(3, true);
	pass(1000);
	cr_assert(answered(&hosts[1], waiter, &c), "the last of its locks was not looked at");
	cr_expect_eq(c.result, 0);
	cr_expect_geq(hosts[1].tidy_turns, HELD / 64 - 1);
}

Test(settle_queue, hosts_and_leaders_that_come_and_go_make_it_look_at_none)
{
	host_1_holds_many();
	for (unsigned turn = 0; turn < 2; turn++) {
		uint16_t goes = leader() == 1 ? 2 : leader();

		set_up(goes, false);
		lose_links(goes);
		pass(500);
		set_up(goes, true);
		pass(500);
	}
	cr_expect_eq(hosts[1].tidy_turns, 0);
}

/* The agent must poll a held lock's gate only while another host waits for the lock. */
Test(settle_queue, held_locks_for_which_nobody_waits_are_not_polled)
{
	host_1_holds_many();
	cr_assert_eq(hosts[1].agent->recheck.count, 0);
	request(&hosts[2], open_session(&hosts[2], 42), make_request(REQUEST_ACQUIRE, 0, "k640", 0));
	pass(100);
	cr_assert_eq(hosts[1].agent->recheck.count, 1);
}

Test(settle_queue, a_lock_that_nobody_wants_is_released_if_its_holder_dies_before_it_reports_the_release)
{
	ready(3, 64);
	uint32_t a = open_session(&hosts[1], 1);
	struct ring_completion held = acquire(&hosts[1], a, "k");
	struct gate_view v = gates_of(&hosts[1]);
	struct gate_pass p = { .gate = held.gate, .slot = a, .count = held.count };
	enum gate_next next;

	while ((next = gate_release(&v, &p, now_ns)) == GATE_AGAIN)
		;
	cr_assert_eq(next, GATE_TELL);
	step(&hosts[1], (struct agent_event){ .kind = AGENT_SESSION_GONE, .slot = a });
	settle();
	cr_assert_eq(hosts[1].memory.tables->agreed.rows_used, 0);
}
