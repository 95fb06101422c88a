/* SPDX-License-Identifier: Apache-2.0 */
/* Tests which idle locks a stream of new keys evicts while the table is filling up. */
#include "tests/tools/paxshmd/agent_rig.h"

#include "tools/paxshmd/agent/internal.h"

#define ROWS 2048u
#define FILLING (ROWS / 4 * 3)

static struct host *const host = &hosts[1];
static uint32_t slot;

static void begin(void)
{
	n_claims = 2 * ROWS;
	keep_ns = 600 * NS_PER_S;
	ready(1, ROWS);
	slot = open_session(host, 1);
}

TestSuite(young, .init = begin);

static const char *key_of(unsigned n)
{
	static char key[32];

	(void)snprintf(key, sizeof(key), "key %u", n);
	return key;
}

/* Returns the gate of a lock that is delegated to the host, or 0. */
static uint32_t gate_of(unsigned n)
{
	struct lock_gate found = table_read_gate(host->memory.tables, key_of(n), (uint32_t)strlen(key_of(n)));

	return found.gate > 0 ? (uint32_t)found.gate : 0;
}

/* Takes and releases the keys from `first` to before `end`, and returns how many of them needed the agent. */
static unsigned use_keys(unsigned first, unsigned end)
{
	unsigned cold = 0;

	for (unsigned n = first; n < end; n++) {
		struct ring_completion c;
		uint32_t gate = gate_of(n);

		if (gate && take(host, slot, gate, &c)) {
			cr_assert(let_go(host, slot, &c));
			continue;
		}
		acquire_and_release(host, slot, key_of(n));
		cold++;
	}
	return cold;
}

Test(young, a_stream_of_new_keys_leaves_the_older_locks_and_those_in_use)
{
	use_keys(0, FILLING);
	cr_assert_eq(host->memory.tables->evictions, 0);
	struct ring_completion held = acquire(host, slot, "held");

	use_keys(ROWS, ROWS + 1);
	for (unsigned again = 0; again < 4; again++)
		use_keys(ROWS, ROWS + 1);
	use_keys(ROWS + 1, 3 * ROWS);
	cr_expect_lt(host->memory.tables->agreed.rows_high, FILLING + 8, "the freed rows are used again");
	cr_expect_eq(use_keys(0, FILLING - YOUNG_LOCKS), 0, "an older lock was evicted");
	cr_expect_neq(gate_of(ROWS), 0, "a lock that was used again was evicted");
	cr_expect(let_go(host, slot, &held));
}

Test(young, a_loop_that_fits_into_the_table_becomes_warm)
{
	const unsigned keys = FILLING + ROWS / 10;

	cr_assert_eq(use_keys(0, keys), keys);
	cr_assert_gt(use_keys(0, keys), 0);
	use_keys(0, keys);
	cr_assert_eq(use_keys(0, keys), 0);
}
