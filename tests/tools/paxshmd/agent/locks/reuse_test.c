/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the prediction of whether a host should keep a lock that its programs have released. */
#include "tests/tools/paxshmd/agent/replication/pool/pool_rig.h"

static uint32_t sessions[HOSTS + 1];

/* Acquires and releases the lock on this host. Returns whether the host has kept it. */
static bool keeps_after(uint16_t id, uint8_t mode)
{
	struct ring_request r = make_request(REQUEST_ACQUIRE, 0, "k", 0);
	struct ring_completion c = { .result = 1 };
	struct host *h = &hosts[id];

	r.mode = mode;
	request(h, sessions[id], r);
	pass(5);
	cr_assert(answered(h, sessions[id], &c) && c.result == 0);
	uint64_t releases = h->memory.tables->releases;

	if (mode == LOCK_MODE_EX)
		release(h, sessions[id], &c);
	else
		request(h, sessions[id],
			(struct ring_request){ .op = REQUEST_RELEASE, .call = CALL_NONE, .claim = c.claim });
	pass(5);
	return h->memory.tables->releases == releases;
}

/* All hosts use the lock in turn, four times. Returns how many of them kept it the last time. */
static unsigned keepers_after_rounds(uint8_t mode)
{
	unsigned keepers = 0;

	for (unsigned round = 0; round < 4; round++) {
		keepers = 0;
		for (uint16_t id = 1; id <= HOSTS; id++)
			keepers += keeps_after(id, mode);
	}
	return keepers;
}

static void begin_with_writers(void)
{
	keep_ns = 600 * NS_PER_S;
	ready(HOSTS, 64);
	for (uint16_t id = 1; id <= HOSTS; id++)
		sessions[id] = open_session(&hosts[id], id);
	cr_assert_eq(keepers_after_rounds(LOCK_MODE_EX), 0);
}

Test(reuse, readers_keep_a_lock_again_when_the_writes_have_ended)
{
	begin_with_writers();
	cr_assert_eq(keepers_after_rounds(LOCK_MODE_PR), HOSTS);
}

Test(reuse, a_reader_and_a_writer_that_alternate_keep_nothing)
{
	begin_with_writers();
	for (unsigned round = 0; round < 8; round++) {
		cr_assert_not(keeps_after(1, LOCK_MODE_PR));
		cr_assert_not(keeps_after(2, LOCK_MODE_EX));
	}
}

static void keep_journal_of_jobs(struct host *h)
{
	keep_journal(h);
	h->config.may_be_killed = true;
}

Test(reuse, only_in_a_loop_does_a_release_wait_for_the_next_acquire)
{
	struct host *h = &hosts[2];

	n_voters = 1;
	holds_frames = true;
	keep_ns = 600 * NS_PER_S;
	prepare_host = keep_journal_of_jobs;
	ready(HOSTS, 64);
	uint32_t slot = open_session(h, 1);

	acquire_and_release(h, slot, "first");
	cr_expect_eq(tables(1)->agreed.rows_used, 0);
	acquire_and_release(h, slot, "second");
	cr_expect_eq(tables(1)->agreed.rows_used, 1);
	uint64_t applied = tables(1)->agreed.applied;

	acquire_and_release(h, slot, "third");
	cr_expect_eq(tables(1)->agreed.applied, applied + 1);
	pass(5);
	cr_expect_eq(tables(1)->agreed.rows_used, 0);
}

/* Among so many keys, many share a set of the agent's table. */
Test(reuse, a_job_keeps_none_of_many_locks_that_it_uses_once)
{
	struct host *h = &hosts[2];

	n_voters = 1;
	keep_ns = 600 * NS_PER_S;
	prepare_host = keep_journal_of_jobs;
	ready(HOSTS, 64);
	uint32_t slot = open_session(h, 1);

	for (unsigned i = 0; i < 300; i++) {
		char key[16];

		snprintf(key, sizeof(key), "key %u", i);
		acquire_and_release(h, slot, key);
	}
	pass(5);
	cr_expect_eq(tables(1)->agreed.rows_used, 0);
}
