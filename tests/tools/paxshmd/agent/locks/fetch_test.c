/* SPDX-License-Identifier: Apache-2.0 */
/* Tests locks that a program announces: they share an entry of the log, and no unused one stays on its host. */
#include "tests/tools/paxshmd/agent/replication/pool/pool_rig.h"

enum { HERE = 2, THERE = 3, KEYS = 10 };

static struct host *const here = &hosts[HERE];
static uint32_t session, other;

static void keep_journal_of_jobs(struct host *h)
{
	keep_journal(h);
	h->config.may_be_killed = true;
}

static void begin(void)
{
	n_voters = 1;
	keep_ns = 100 * NS_PER_MS;
	prepare_host = keep_journal_of_jobs;
	ready(HOSTS, 64);
	session = open_session(here, 1);
	other = open_session(&hosts[THERE], 2);
}

TestSuite(fetch, .init = begin, .fini = free_cluster);

static void announce(const char *key)
{
	request(here, session, make_request(REQUEST_FETCH, CALL_NONE, key, 0));
	pass(5);
}

static uint32_t rows(void)
{
	pass(5);
	return tables(1)->agreed.rows_used;
}

/* Each entry of the log costs the pool's voter a sync. */
static void expect_one_entry(uint8_t mode, bool are_files)
{
	uint64_t applied = tables(1)->agreed.applied;
	struct ring_completion c;

	for (unsigned i = 0; i < 2 * KEYS; i++) {
		char key[] = { '/', (char)('a' + i % KEYS), 0 };
		struct ring_request r = i < KEYS ? make_request(REQUEST_FETCH, CALL_NONE, key, 0)
						 : make_request(REQUEST_ACQUIRE, 0, key, 0);

		r.mode = mode;
		r.partner = are_files ? 1 + i % KEYS : 0;
		request(here, session, r);
		if (i >= KEYS) {
			pass(5);
			cr_assert(answered(here, session, &c) && c.result == 0 && !(c.flags & COMPLETION_DIED));
		}
	}
	cr_expect_eq(rows(), are_files ? 2 * KEYS : KEYS);
	cr_expect_eq(tables(1)->agreed.applied, applied + 1);
}

Test(fetch, ten_locks_need_one_entry)
{
	expect_one_entry(LOCK_MODE_EX, false);
}

Test(fetch, ten_shared_locks_need_one_entry)
{
	expect_one_entry(LOCK_MODE_PR, false);
}

Test(fetch, both_keys_of_ten_files_need_one_entry)
{
	expect_one_entry(LOCK_MODE_EX, true);
}

Test(fetch, a_lock_leaves_after_its_first_use)
{
	announce("k");
	acquire_and_release(here, session, "k");
	cr_expect_eq(rows(), 0);
}

Test(fetch, an_unused_lock_leaves_soon)
{
	announce("k");
	cr_expect_eq(rows(), 1);
	pass(250);
	cr_expect_eq(rows(), 0);
}

Test(fetch, an_unused_lock_leaves_with_the_session)
{
	announce("k");
	request(here, session, (struct ring_request){ .op = REQUEST_CLOSE });
	cr_expect_eq(rows(), 0);
}

Test(fetch, another_host_gets_an_unused_lock_at_once)
{
	struct ring_completion c;

	announce("k");
	request(&hosts[THERE], other, make_request(REQUEST_ACQUIRE, 0, "k", REQUEST_TRY));
	pass(10);
	cr_expect(answered(&hosts[THERE], other, &c) && c.result == 0 && !(c.flags & COMPLETION_DIED));
}

Test(fetch, a_held_lock_is_left_alone)
{
	acquire(&hosts[THERE], other, "k");
	pass(5);
	uint64_t applied = tables(1)->agreed.applied;

	announce("k");
	cr_expect_eq(tables(1)->agreed.applied, applied);
}

Test(fetch, an_unused_lock_keeps_the_news_of_a_death)
{
	acquire(&hosts[THERE], other, "k");
	step(&hosts[THERE], (struct agent_event){ .kind = AGENT_SESSION_GONE, .slot = other });
	pass(10);
	announce("k");
	cr_assert_eq(tables(HERE)->releases, 0);
	pass(250);
	cr_assert_eq(tables(HERE)->releases, 1);
	cr_expect(acquire(here, session, "k").flags & COMPLETION_DIED);
}
