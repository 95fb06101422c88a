/* SPDX-License-Identifier: Apache-2.0 */
/* Tests which requests wait while a pool's lock table is full, and that an earlier release's pool gets more cells. */
#include "tests/tools/paxshmd/agent/replication/pool/pool_rig.h"

#include <errno.h>

#define ROWS 64u
#define WAITS 1 /* no answer */

static uint32_t sessions[HOSTS + 1];

static void begin(void)
{
	keep_ns = NS_PER_S;
	n_claims = 2 * ROWS;
	start_pool();
	for (uint16_t host = 1; host <= HOSTS; host++)
		sessions[host] = open_session(&hosts[host], host);
}

TestSuite(cluster_events, .init = begin, .fini = free_cluster);

static const char *new_key(void)
{
	static char key[KEY_INLINE + 8];
	static unsigned n;

	snprintf(key, sizeof(key), "%u", n++);
	return key;
}

static struct ring_completion hold(uint16_t host, unsigned n)
{
	struct ring_completion last;

	do
		last = acquire(&hosts[host], sessions[host], new_key());
	while (--n);
	return last;
}

static void ask(uint16_t host, uint32_t flags)
{
	request(&hosts[host], sessions[host], make_request(REQUEST_ACQUIRE, flags, new_key(), flags));
}

static int result(uint16_t host)
{
	struct ring_completion c;

	pass(4000);
	return answered(&hosts[host], sessions[host], &c) ? c.result : WAITS;
}

Test(cluster_events, a_lock_waits_for_other_hosts_but_a_try_does_not)
{
	struct ring_completion held = hold(2, ROWS);

	ask(3, REQUEST_TRY);
	cr_expect_eq(result(3), -ENOSPC);
	ask(3, 0);
	cr_expect_eq(result(3), WAITS);
	uint64_t applied = tables(1)->agreed.applied;

	cr_expect_eq(result(3), WAITS);
	cr_expect_leq(tables(1)->agreed.applied, applied + 5, "it asks once a second");
	release(&hosts[2], sessions[2], &held);
	cr_expect_eq(result(3), 0);
}

Test(cluster_events, a_timeout_names_the_cause)
{
	hold(2, ROWS);
	ask(3, 0);
	cr_expect_eq(result(3), WAITS);
	request(&hosts[3], sessions[3],
		(struct ring_request){ .op = REQUEST_CANCEL, .call = CALL_NONE, .reason = -ETIMEDOUT });
	cr_expect_eq(result(3), -ENOSPC);
}

Test(cluster_events, a_host_does_not_wait_for_its_own_locks)
{
	hold(2, ROWS - 1);
	hold(3, 1);
	ask(2, 0);
	cr_expect_eq(result(2), -ENOSPC);
}

Test(cluster_events, of_two_holders_that_wait_for_each_other_one_gives_up)
{
	hold(2, ROWS / 2);
	hold(3, ROWS / 2);
	ask(3, 0);
	cr_expect_eq(result(3), WAITS);
	ask(2, 0);
	cr_expect_eq(result(3), -ENOSPC);
	cr_expect_eq(result(2), WAITS);
}

Test(cluster_events, a_host_does_not_wait_for_a_holder_that_waits_for_its_lock)
{
	acquire(&hosts[2], sessions[2], KEY);
	hold(2, ROWS / 2 - 1);
	hold(3, ROWS / 2);
	request(&hosts[3], sessions[3], make_request(REQUEST_ACQUIRE, 0, KEY, 0));
	ask(2, 0);
	cr_expect_eq(result(2), -ENOSPC);
}

/* Replaces the host's memory by empty memory for more cells. */
static void enlarge(struct host *h)
{
	struct agent_limits *l = &h->config.limits;

	cut_off(h->config.self);
	agent_free(h->agent);
	free(h->memory.private);
	free(h->memory.tables);
	l->capacity.cells = 2 * KEY_CELLS * ROWS;
	h->memory.private = calloc(1, agent_private_size(l));
	h->memory.tables = calloc(1, agent_tables_size(l));
	memset(h->memory.arena, 0, agent_arena_size(l));
	h->config.nonce += 1000;
	start_agent(h);
}

static int try_long_key(uint16_t host, unsigned number)
{
	char key[KEY_MAX];

	snprintf(key, sizeof(key), "%0100u", number);
	request(&hosts[host], sessions[host], make_request(REQUEST_ACQUIRE, 0, key, REQUEST_TRY));
	return result(host);
}

/* The journal has ACQUIREs that were refused, and that would succeed with more cells. */
Test(cluster_events, a_journal_with_fewer_cells_is_replayed_as_it_was_and_then_has_more)
{
	unsigned n = 0;

	while (try_long_key(2, n) == 0)
		n++;
	cr_assert_eq(n, ROWS / 4);
	uint64_t hash = tables_hash(tables(1));

	is_writing = false;
	cut_off(2);
	enlarge(&hosts[3]);
	enlarge(voter);
	cr_assert_eq(read_in_new_voter(), 0);
	cr_assert_eq(tables_hash(tables(1)), hash);
	link_all(voter);
	pass(3 * LEASE_MS);
	cr_assert(!hosts[3].fatals && tables_hash(tables(3)) == tables_hash(tables(1)));
	sessions[3] = open_session(&hosts[3], 3);
	for (unsigned i = 0; i <= n; i++)
		cr_assert_eq(try_long_key(3, i), 0);
}

Test(cluster_events, nobody_waits_for_values)
{
	free_cluster();
	make_cluster(3, ROWS);
	for (uint16_t host = 1; host <= HOSTS; host++)
		enlarge(&hosts[host]);
	for (uint16_t host = 1; host <= HOSTS; host++)
		link_all(&hosts[host]);
	pass(1500);
	sessions[2] = open_session(&hosts[2], 2);
	for (unsigned i = 0; i < ROWS; i++) {
		struct ring_request r = make_request(REQUEST_SET_VALUE, 0, new_key(), 0);
		struct ring_completion held = acquire(&hosts[2], sessions[2], (const char *)r.key), c;

		r.gate_count = held.count;
		r.mode = 0;
		r.value_len = 1;
		r.key_len++;
		request(&hosts[2], sessions[2], r);
		pass(10);
		cr_assert(answered(&hosts[2], sessions[2], &c) && c.result == 0);
		release(&hosts[2], sessions[2], &held);
	}
	sessions[3] = open_session(&hosts[3], 3);
	ask(3, 0);
	cr_expect_eq(result(3), -ENOSPC);
}
