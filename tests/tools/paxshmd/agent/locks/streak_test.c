/* SPDX-License-Identifier: Apache-2.0 */
/* Tests each way in which a streak must end. A streak that wrongly goes on would make a program read stale data. */
#include "lib/file/file_key.h"
#include "tests/tools/paxshmd/agent/replication/pool/pool_rig.h"
#include "tools/paxshmd/agent/internal.h"

enum { HERE = 2, THERE = 3, EX = LOCK_MODE_EX, PR = LOCK_MODE_PR, PERMIT = 1 };

static uint32_t sessions[HOSTS + 1];

static void begin(void)
{
	keep_ns = NS_PER_S;
	start_pool();
	sessions[HERE] = open_session(&hosts[HERE], 1);
	sessions[THERE] = open_session(&hosts[THERE], 2);
}

TestSuite(streak, .init = begin, .fini = free_cluster);

static void ask(uint16_t host, uint8_t mode)
{
	struct ring_request r = make_request(mode == PERMIT ? REQUEST_PERMIT : REQUEST_ACQUIRE, 0, KEY, 0);

	r.mode = mode == PERMIT ? PR : mode;
	r.limit = mode == PERMIT ? 2 : 0;
	request(&hosts[host], sessions[host], r);
	pass(10);
}

static struct ring_completion grant(uint16_t host)
{
	struct ring_completion c;

	cr_assert(answered(&hosts[host], sessions[host], &c) && c.result == 0);
	return c;
}

/* Releases the lock, which the host does not keep. Returns the grant's streak. */
static uint64_t end(uint16_t host, struct ring_completion c)
{
	struct host *h = &hosts[host];

	if (c.gate)
		release(h, sessions[host], &c);
	else
		request(h, sessions[host],
			(struct ring_request){ .op = REQUEST_RELEASE, .call = CALL_NONE, .claim = c.claim });
	settle();
	h->agent->idle.drain_scans = 1;
	pass(10);
	return c.streak;
}

static uint64_t use(uint16_t host, uint8_t mode)
{
	ask(host, mode);
	return end(host, grant(host));
}

/* Returns the streak in which two uses are. */
static uint64_t use_twice(uint8_t mode)
{
	uint64_t streak = use(HERE, mode), delegations = tables(HERE)->agreed.delegations;

	cr_assert(streak && use(HERE, mode) == streak);
	cr_assert_gt(tables(HERE)->agreed.delegations, delegations);
	return streak;
}

Test(streak, the_second_key_of_a_file_comes_and_goes_with_the_first)
{
	uint8_t second[PLACE_KEY_LEN];
	struct lock_value value;

	file_key_of_place(7, second);
	for (uint8_t mode = PR, i = 0; i < 2; i++, mode = EX) {
		struct ring_request r = make_request(REQUEST_ACQUIRE, 0, KEY, 0);

		r.mode = mode;
		r.partner = 7;
		request(&hosts[HERE], sessions[HERE], r);
		pass(10);
		struct ring_completion first = grant(HERE);

		cr_assert(table_read(tables(HERE), second, sizeof(second), &value) == 1 && value.mode == mode);
		ask(THERE, EX);
		if (first.gate)
			release(&hosts[HERE], sessions[HERE], &first);
		else
			request(&hosts[HERE], sessions[HERE],
				(struct ring_request){
					.op = REQUEST_RELEASE, .call = CALL_NONE, .claim = first.claim });
		pass(10);
		cr_expect_eq(table_read(tables(HERE), second, sizeof(second), &value), 0);
		end(THERE, grant(THERE));
	}
}

Test(streak, only_readers_and_other_keys_do_not_interrupt)
{
	static const uint8_t modes[] = { EX, PR, PERMIT };

	for (unsigned ours = 0; ours < 2; ours++)
		for (unsigned theirs = 0; theirs < ARRAY_LEN(modes); theirs++) {
			uint64_t streak = use_twice(modes[ours]);

			acquire_and_release(&hosts[THERE], sessions[THERE], ours ? "one" : "two");
			hosts[THERE].agent->idle.drain_scans = 1;
			cr_expect_eq(use(HERE, modes[ours]), streak);
			use(THERE, modes[theirs]);
			cr_expect_eq(use(HERE, modes[ours]) == streak, modes[ours] == PR && modes[theirs] == PR);
		}
}

Test(streak, it_has_one_mode_and_permits_have_none)
{
	uint64_t written = use_twice(EX), read = use_twice(PR);

	cr_expect_neq(read, written);
	cr_expect_neq(use(HERE, EX), read);
	cr_expect_eq(use(HERE, PERMIT), 0);
}

Test(streak, a_conversion_ends_it)
{
	uint64_t streak = use_twice(EX);
	struct ring_request r = make_request(REQUEST_CONVERT, 0, KEY, 0);

	ask(HERE, EX);
	struct ring_completion held = grant(HERE);

	r.mode = PR;
	r.gate = held.gate;
	r.gate_count = held.count;
	request(&hosts[HERE], sessions[HERE], r);
	pass(10);
	cr_expect_eq(end(HERE, grant(HERE)), 0);
	cr_expect_neq(use(HERE, EX), streak);
}

Test(streak, a_direct_handoff_ends_it)
{
	ask(HERE, EX);
	struct ring_completion held = grant(HERE);

	ask(THERE, EX);
	end(HERE, held);
	ask(HERE, EX);
	end(THERE, grant(THERE));
	cr_expect_neq(end(HERE, grant(HERE)), held.streak);
}

/* No ACQUIRE of the other host follows the grant. */
Test(streak, a_host_that_was_queued_before_the_grant_ends_it)
{
	uint32_t slot = open_session(voter, 3);
	struct ring_completion held = acquire(voter, slot, KEY);

	ask(HERE, PR);
	ask(THERE, EX);
	release(voter, slot, &held);
	pass(10);
	uint64_t streak = end(HERE, grant(HERE));

	end(THERE, grant(THERE));
	cr_expect_neq(use(HERE, PR), streak);
}

Test(streak, a_snapshot_ends_it)
{
	uint64_t streak = use_twice(EX), incarnation = tables(HERE)->incarnation;

	unlink_from(&hosts[HERE], 1);
	use(THERE, EX);
	change_voter();
	change_voter(); /* this one reads a snapshot, so its log lacks the other host's ACQUIRE */
	pass(500);
	cr_assert_eq(tables(HERE)->incarnation, incarnation);
	cr_expect_neq(use(HERE, EX), streak);
}

Test(streak, a_new_incarnation_ends_it)
{
	uint64_t streak = use_twice(EX), incarnation = tables(HERE)->incarnation;

	unlink_from(&hosts[HERE], 1);
	pass(2 * LEASE_MS);
	link_all(&hosts[HERE]);
	pass(1000);
	cr_assert_neq(tables(HERE)->incarnation, incarnation);
	cr_expect_neq(use(HERE, EX), streak);
}

Test(streak, a_new_agent_ends_it)
{
	uint64_t streak = use_twice(EX);

	cut_off(HERE);
	agent_free(hosts[HERE].agent);
	start_agent(&hosts[HERE]);
	link_all(&hosts[HERE]);
	pass(500);
	cr_expect_neq(use(HERE, EX), streak);
}

Test(streak, a_long_pause_ends_it)
{
	uint64_t streak = use_twice(EX);

	pass(30000);
	cr_expect_neq(use(HERE, EX), streak);
}

/* The other host's ACQUIRE finds the slot taken by another key. */
Test(streak, a_key_in_the_same_slot_ends_it)
{
	uint64_t streak = use_twice(EX);
	char key[16];

	for (unsigned i = 0; !i || (claim_hash(key, strlen(key)) - claim_hash(KEY, strlen(KEY))) % STREAK_SLOTS; i++)
		snprintf(key, sizeof(key), "%u", i);
	uint64_t other = end(HERE, acquire(&hosts[HERE], sessions[HERE], key));

	use(THERE, EX);
	uint64_t next = use(HERE, EX);

	cr_expect(other != streak && next != streak && next != other);
}
