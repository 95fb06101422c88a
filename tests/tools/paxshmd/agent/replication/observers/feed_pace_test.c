/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the feed's flow control: the leader waits if most observers lag, but not for a few, and not for ever. */
#include "tests/tools/paxshmd/feed_rig.h"

static struct ring_completion grant;

/* Runs up to `most` pairs of acquire and release while the clock stands still. Returns how many completed. */
static unsigned pairs_without_waiting(unsigned most)
{
	uint16_t host = leader();

	for (unsigned n = 0; n < most; n++) {
		request(&hosts[host], sessions[host], make_request(REQUEST_ACQUIRE, 0, "load", 0));
		settle();
		if (!answered(&hosts[host], sessions[host], &grant))
			return n;
		release(&hosts[host], sessions[host], &grant);
	}
	return most;
}

static void slow_down(uint16_t first, uint16_t last)
{
	for (uint16_t host = first; host <= last; host++)
		is_slow[host] = true;
}

Test(feed_pace, the_leader_waits_until_most_observers_have_caught_up)
{
	listen_for = "event=feed.slowed";
	ready_with_observers(0);
	slow_down(4, 8);
	cr_assert_lt(pairs_without_waiting(LOG_SLOTS), LOG_SLOTS / 2);
	cr_assert_eq(hosts[leader()].heard, 1);
	deliver_held();
	cr_assert_eq(result_at(leader(), &grant), 0);
}

Test(feed_pace, a_relay_counts_for_its_group)
{
	ready_with_relays();
	is_slow[5] = is_slow[9] = true;
	cr_assert_lt(pairs_without_waiting(LOG_SLOTS), LOG_SLOTS / 2);
}

Test(feed_pace, the_leader_does_not_wait_for_a_minority)
{
	ready_with_observers(0);
	slow_down(4, 7);
	cr_assert_eq(pairs_without_waiting(LOG_SLOTS), LOG_SLOTS);
}

Test(feed_pace, the_leader_does_not_wait_for_its_only_observer)
{
	ready_with_observers(0);
	for (uint16_t host = 5; host <= HOSTS; host++)
		unlink_hosts(leader(), host);
	slow_down(4, 4);
	cr_assert_eq(pairs_without_waiting(LOG_SLOTS), LOG_SLOTS);
}

Test(feed_pace, a_leader_that_waits_still_proposes_now_and_then)
{
	ready_with_observers(0);
	slow_down(4, HOSTS);
	cr_assert_lt(pairs_without_waiting(LOG_SLOTS), LOG_SLOTS);
	cr_assert_leq(step(&hosts[leader()], (struct agent_event){ .kind = AGENT_TURN }).wake_at_ns,
		      now_ns + 10 * NS_PER_MS);
	pass(20);
	cr_assert_eq(result_at(leader(), &grant), 0);
}

Test(feed_pace, the_leader_does_not_wait_for_observers_that_have_stopped)
{
	ready_with_observers(0);
	slow_down(4, HOSTS);
	cr_assert_lt(pairs_without_waiting(LOG_SLOTS), LOG_SLOTS);
	pass(520);
	cr_assert_eq(result_at(leader(), &grant), 0);
	release(&hosts[leader()], sessions[leader()], &grant);
	cr_assert_eq(pairs_without_waiting(LOG_SLOTS), LOG_SLOTS);
}
