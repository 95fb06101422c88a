/* SPDX-License-Identifier: Apache-2.0 */
/* Tests a host that shuts down: other hosts need not wait for its lease, unless its programs still hold locks. */
#include "tests/tools/paxshmd/agent_rig.h"

static struct host *leaves, *other, *third;

static void begin(bool leader_leaves)
{
	keep_ns = host_lease_ns = 60 * NS_PER_S;
	ready(3, 64);
	leaves = &hosts[leader_leaves ? leader() : leader() % 3 + 1];
	other = &hosts[leaves->config.self % 3 + 1];
	third = &hosts[other->config.self % 3 + 1];
}

/* Tells the agent to leave, as the reactor does, for up to `ms`. Returns whether it has left. */
static bool leave_for(uint64_t ms)
{
	bool left = false;

	for (uint64_t i = 0; i < ms && !left; i += 5) {
		step(leaves, (struct agent_event){ .kind = AGENT_LEAVE });
		settle();
		left = agent_has_left(leaves->agent);
		if (!left)
			pass(5);
	}
	leaves->up = false;
	return left;
}

static void want(struct host *h, uint32_t slot, const char *key)
{
	request(h, slot, make_request(REQUEST_ACQUIRE, 0, key, 0));
	settle();
}

static void gets_it(struct host *h, uint32_t slot, bool died)
{
	struct ring_completion c;

	pass(500);
	cr_assert(answered(h, slot, &c), "it waits for the end of a lease");
	cr_assert_eq(c.result, 0);
	cr_assert_eq(!!(c.flags & COMPLETION_DIED), died);
}

static void stops_while_it_waits(bool leader_leaves)
{
	begin(leader_leaves);
	uint32_t waits = open_session(leaves, 1), owner = open_session(other, 2), next = open_session(third, 3);
	struct ring_completion c;

	acquire_and_release(leaves, waits, "kept");
	c = acquire(other, owner, "k");
	want(leaves, waits, "k");
	want(third, next, "k");
	cr_assert(leave_for(1000));
	cr_assert(tables_host(other->memory.tables, leaves->config.self)->down);
	release(other, owner, &c);
	gets_it(third, next, false);
	want(third, next, "kept");
	gets_it(third, next, false);
	cr_assert_eq(leaves->fatals, 0);
}

static void make_guest(struct host *h)
{
	h->config.may_be_killed = h->config.self == 2;
}

/* A guest of a pool loses its only voter just as it stops. Returns whether it leaves without waiting for another. */
static bool leaves_without_its_voter(bool holds_lock)
{
	n_voters = 1;
	prepare_host = make_guest;
	ready(2, 64);
	leaves = &hosts[2];
	if (holds_lock)
		acquire(leaves, open_session(leaves, 1), "k");
	hosts[1].up = false;
	unlink_from(leaves, 1);
	return leave_for(5);
}

Test(leave, a_guest_that_holds_nothing_does_not_wait_for_a_voter_that_has_left)
{
	cr_assert(leaves_without_its_voter(false));
}

Test(leave, a_guest_that_holds_a_lock_waits_for_its_voter)
{
	cr_assert_not(leaves_without_its_voter(true));
}

Test(leave, a_place_in_a_queue_goes_with_its_host)
{
	stops_while_it_waits(false);
}

Test(leave, so_it_does_when_the_leader_stops)
{
	stops_while_it_waits(true);
}

Test(leave, a_program_that_lives_keeps_its_lock_until_the_lease_ends)
{
	begin(false);
	uint32_t owner = open_session(leaves, 1), next = open_session(third, 3);
	struct ring_completion c;

	acquire(leaves, owner, "k");
	cr_assert_not(leave_for(1000));
	want(third, next, "k");
	pass(10000);
	cr_assert_not(answered(third, next, &c), "two owners");
	cr_assert_not(tables_host(third->memory.tables, leaves->config.self)->down);
}

Test(leave, a_program_that_ends_meanwhile_gives_its_lock_back)
{
	begin(false);
	uint32_t owner = open_session(leaves, 1), next = open_session(third, 3);

	acquire(leaves, owner, "k");
	cr_assert_not(leave_for(50));
	leaves->up = true;
	step(leaves, (struct agent_event){ .kind = AGENT_SESSION_GONE, .slot = owner });
	cr_assert(leave_for(1000));
	want(third, next, "k");
	gets_it(third, next, true);
}

/* The frame kind by which a host announces that it has shut down. */
enum { LEFT = 16 };

static bool is_left(const struct frame *f)
{
	const unsigned char *bytes;
	size_t len;

	return wire_type_of(f->bytes) == WIRE_AGENT && wire_get_agent(f->bytes, f->len, &bytes, &len) >= 0 && len &&
	       bytes[0] == LEFT;
}

/* The host's LEFT frame is lost. Before it repeats the frame, the cluster grants a lock for which it had waited. */
Test(leave, a_lock_that_is_granted_too_late_goes_on_to_the_next)
{
	begin(false);
	uint32_t waits = open_session(leaves, 1), owner = open_session(other, 2), next = open_session(third, 3);
	struct ring_completion c = acquire(other, owner, "k"), late;

	want(leaves, waits, "k");
	want(third, next, "k");
	is_lost = is_left;
	cr_assert_not(leave_for(50));
	leaves->up = true;
	release(other, owner, &c);
	pass(50);
	cr_assert_not(answered(leaves, waits, &late), "it was given a lock that it must not trust");
	is_lost = NULL;
	cr_assert(leave_for(1000));
	pass(500);
	cr_assert(answered(third, next, &c), "it waits for the end of a lease");
	cr_assert_eq(c.result, 0);
}

/* After a host has left, its programs must find no valid lease in shared memory. */
Test(leave, a_host_that_said_so_trusts_nothing_any_more)
{
	begin(false);
	cr_assert(leave_for(1000));
	cr_assert_eq(leaves->memory.tables->deadline_boot_ns, 0);
	cr_assert_eq(leaves->memory.tables->incarnation, 0);
	leaves->up = true;
	pass(2000);
	cr_assert_eq(leaves->memory.tables->incarnation, 0, "nor does it register again");
}

/* ---- a host that may come back with its state ---- */

/* Tells the agent to pause, as the reactor does. The host is then silent for `ms`. */
static void pause_for(uint64_t ms)
{
	bool may = false;

	for (uint64_t i = 0; i < 200 && !may; i += 5) {
		step(leaves, (struct agent_event){ .kind = AGENT_PAUSE });
		settle();
		may = agent_may_pause(leaves->agent);
		if (!may)
			pass(5);
	}
	cr_assert(may);
	leaves->up = false;
	pass(ms);
}

Test(leave, a_pausing_host_keeps_held_locks_and_returns_idle_ones)
{
	begin(true);
	uint32_t owner = open_session(leaves, 1), next = open_session(third, 3);
	struct ring_completion c;

	acquire_and_release(leaves, owner, "kept");
	acquire(leaves, owner, "k");
	pause_for(100);
	want(third, next, "kept");
	gets_it(third, next, false);
	want(third, next, "k");
	pass(1000);
	cr_assert_not(answered(third, next, &c), "two owners");
	cr_assert_neq(leaves->memory.tables->incarnation, 0);
	cr_assert_not(tables_host(third->memory.tables, leaves->config.self)->down);
}
