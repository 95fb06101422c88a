/* SPDX-License-Identifier: Apache-2.0 */
/* Tests which requests are compatible, and how the tables and their snapshots keep a semaphore's permits. */
#include <criterion/criterion.h>

#include "shm/state/level.h"
#include "tests/shm/snapshot/at_once.h"
#include "tests/shm/state/state.h"
#include "tests/shm/table/table_check.h"

static const struct lock_access nobody, exclusive = { LOCK_MODE_EX, 0 }, shared = { LOCK_MODE_PR, 0 },
					two = { LOCK_MODE_PR, 2 }, three = { LOCK_MODE_PR, 3 };

Test(lock_access, only_equal_shared_requests_fit_together_and_only_below_the_limit)
{
	const struct lock_access all[] = { exclusive, shared, two, three };

	for (unsigned i = 0; i < ARRAY_LEN(all); i++) {
		cr_expect(lock_fits(nobody, 0, all[i]));
		for (unsigned k = 0; k < ARRAY_LEN(all); k++)
			cr_expect_eq(lock_fits(all[i], 1, all[k]), i && i == k, "%u beside %u", k, i);
	}
	cr_expect_not(lock_fits(two, 2, two));
	cr_expect(lock_fits(shared, 5000, shared));
}

static struct command permit_of(const struct state *s, uint16_t host, uint16_t limit)
{
	struct command c = state_command_on(s, COMMAND_ACQUIRE, host, state_key(0));

	c.mode = LOCK_MODE_PR;
	c.flags = COMMAND_LIMIT;
	c.limit = limit;
	return c;
}

Test(lock_access, a_command_with_an_invalid_limit_does_not_decode)
{
	enum { MODE_AT = 20, LIMIT_AT };
	const struct {
		uint8_t mode;
		uint16_t limit;
		bool valid;
	} cases[] = { { LOCK_MODE_PR, 1, true },
		      { LOCK_MODE_PR, PERMITS_MAX, true },
		      { LOCK_MODE_PR, 0, false },
		      { LOCK_MODE_PR, PERMITS_MAX + 1, false },
		      { LOCK_MODE_EX, 1, false } };
	struct command c = { .kind = COMMAND_ACQUIRE,
			     .flags = COMMAND_LIMIT,
			     .host = 1,
			     .number = 1,
			     .limit = 7,
			     .mode = LOCK_MODE_PR,
			     .key_len = 1 };
	unsigned char bytes[COMMAND_BYTES_MAX];
	struct writer w = writer_on(bytes, sizeof(bytes));

	cr_expect_eq(command_level(&c), LEVEL_PERMITS);
	command_encode(&w, &c);
	for (unsigned i = 0; i < ARRAY_LEN(cases); i++) {
		struct writer limit = writer_on(bytes + LIMIT_AT, 2);
		struct reader r = reader_on(bytes, w.len);

		bytes[MODE_AT] = cases[i].mode;
		put_u16(&limit, cases[i].limit);
		cr_expect_eq(command_decode(&r, &c), cases[i].valid, "case %u", i);
		cr_expect(!cases[i].valid || c.limit == cases[i].limit);
	}
}

/* Every command on the largest possible semaphore must fit into an undo log of APPLY_UNDO_WORDS words. */
Test(lock_access, the_largest_semaphore_is_copied_and_swept_to_as_many_hosts)
{
	struct state s, copy;
	struct command c;

	state_init(&s, 4, 4, 2 * HOSTS_MAX);
	state_init(&copy, 4, 4, 2 * HOSTS_MAX);
	for (uint16_t host = 1; host < HOSTS_MAX; host++)
		state_up(&s, host);
	for (uint32_t i = 0; i < PERMITS_MAX; i++) {
		c = permit_of(&s, 1, PERMITS_MAX);
		cr_assert_eq(state_apply(&s, &c).outcome, LOCK_GRANTED);
	}
	for (uint16_t host = 1; host < HOSTS_MAX; host++) {
		c = permit_of(&s, host, PERMITS_MAX);
		cr_assert_eq(state_apply(&s, &c).outcome, LOCK_QUEUED);
	}
	state_copy(&copy, &s);
	state_check(&copy);
	state_down(&s, 1);
	while (tables_host(s.tables, 1)->sweep != HOST_SWEPT) {
		c = state_command(&s, COMMAND_SWEEP, 1);
		struct effects e = state_apply(&s, &c);

		cr_assert(e.swept <= SWEEP_FREES && e.n_grants <= 1);
	}
	cr_expect_eq(state_value(&s, state_key(0)).holders, HOSTS_MAX - 2);
	state_check(&s);
	state_release(&s);
	state_release(&copy);
}

Test(lock_access, snapshots_carry_any_state_of_semaphores)
{
	struct state s, copy;
	uint64_t random = 3;

	state_init(&s, 8, 8, 20);
	state_init(&copy, 8, 8, 20);
	for (unsigned i = 0; i < 5000; i++) {
		struct command c = state_random_permit(&s, &random, 5, 3);

		state_apply(&s, &c);
		state_check(&s);
		if (i % 8)
			continue;
		state_copy(&copy, &s);
		cr_assert_eq(tables_hash(copy.tables), tables_hash(s.tables));
	}
	state_release(&s);
	state_release(&copy);
}

Test(lock_access, tables_and_snapshots_with_wrong_permits_are_refused)
{
	struct state s;

	state_init(&s, 4, 4, 8);
	state_up(&s, 1);
	for (unsigned i = 0; i < 2; i++) {
		struct command c = permit_of(&s, 1, 3);

		state_apply(&s, &c);
	}
	struct table_wait *older =
		tables_wait(s.tables, tables_wait(s.tables, state_value(&s, state_key(0)).holder)->next);
	const struct table_wait right = *older;

	for (unsigned i = 0; i < 4; i++) {
		static uint64_t bytes[1 << 16];

		*older = right;
		older->base = (uint64_t[]){ right.base, 1, 3, right.base }[i]; /* only case 0 is valid */
		older->delegation += i == 3;
		cr_expect_eq(!table_check(s.tables), i == 0, "case %u", i);
		cr_expect_eq(!snapshot_verify(s.tables, bytes, snapshot_write(s.tables, bytes, sizeof(bytes))), i == 0);
	}
	state_release(&s);
}
