/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the count of acquires: the agent's own operations on a gate must never count as a program's acquire. */
#include "tests/tools/paxshmd/agent_rig.h"

static struct host *const host = &hosts[1];
static uint32_t counted;
static struct gate_pass holder; /* the session that releases in the next count(), unless its gate is 0 */

static void release_holder(void)
{
	struct gate_view v = gates_of(host);

	if (holder.gate)
		cr_assert_eq(gate_release(&v, &holder, now_ns), GATE_TELL);
	holder.gate = 0;
}

/* Called between two of the agent's reads of the gate's word. A program's release is injected here. */
static void count(void *context, const void *key, uint32_t len, uint32_t acquires)
{
	(void)context, (void)key, (void)len;
	counted += acquires;
	release_holder();
}

static uint32_t total(void)
{
	agent_count_acquires(host->agent);
	return counted;
}

static void start_counting(void)
{
	keep_ns = 60 * NS_PER_S;
	host->config.count_acquires = count;
	ready(3, 64);
}

/* Acquires the lock through the agent, releases it, and acquires it again without the agent. */
static struct ring_completion acquire_twice(uint32_t slot)
{
	struct ring_completion c = acquire(host, slot, "k");

	release(host, slot, &c);
	cr_assert(take(host, slot, c.gate, &c));
	return c;
}

TestSuite(tally, .init = start_counting);

Test(tally, counts_acquires_with_and_without_the_agent)
{
	uint32_t slot = open_session(host, 1);
	struct ring_completion c = acquire_twice(slot);

	release(host, slot, &c);
	acquire_and_release(&hosts[2], open_session(&hosts[2], 2), "k");
	acquire_and_release(host, slot, "k");
	cr_assert_eq(total(), 3);
}

Test(tally, a_release_while_the_agent_takes_the_gate_back_is_no_acquire)
{
	uint32_t first = open_session(host, 1), second = open_session(host, 2), remote = open_session(&hosts[2], 3);
	struct ring_completion c = acquire(host, first, "k");
	struct gate_place place = stand(host, second, c.gate);

	now_ns += NS_PER_MS;
	request(&hosts[2], remote, make_request(REQUEST_ACQUIRE, 0, "k", 0));
	settle();
	cr_assert(let_go(host, first, &c));
	cr_assert(has_come(host, &place));
	holder = (struct gate_pass){ .gate = c.gate, .slot = second, .count = place.count };
	tell(host, second, c.gate);
	settle();
	release_holder();
	pass(100);
	cr_assert(answered(&hosts[2], remote, &c));
	cr_assert_eq(total(), 2);
}

Test(tally, a_cut_of_the_queue_is_no_acquire)
{
	uint32_t slot = open_session(host, 1), waiter = open_session(host, 2);
	struct ring_completion c = acquire_twice(slot);
	struct gate_place place = stand(host, waiter, c.gate);

	gates_of(host).records[place.record].state = 0;
	cr_assert(let_go(host, slot, &c));
	pass(100);
	cr_assert_gt(host->memory.tables->nonsense, 0);
	cr_assert_eq(total(), 2);
}
