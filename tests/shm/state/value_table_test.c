/* SPDX-License-Identifier: Apache-2.0 */
/* value_table: values and counters in the tables, in their hash and in snapshots. */
#include <criterion/criterion.h>
#include <errno.h>

#include "shm/snapshot/snapshot_records.h"
#include "tests/shm/snapshot/at_once.h"
#include "tests/shm/state/state.h"
#include "tests/shm/table/table_check.h"

#define ROWS 6u
#define CELLS 6u
#define A state_key(0)
#define B state_key(1)

static struct state s, other;

static void up(void)
{
	state_init(&s, ROWS, CELLS, 4);
	state_init(&other, ROWS, CELLS, 4);
	state_up(&s, 1);
	state_up(&s, 2);
}

static void down(void)
{
	state_check(&s);
	state_copy(&other, &s);
	state_check(&other);
	cr_assert_eq(tables_hash(other.tables), tables_hash(s.tables));
	state_release(&s);
	state_release(&other);
}

TestSuite(value_table, .init = up);

static enum lock_outcome acquire(struct state_key key, uint8_t mode)
{
	struct command c = state_command_on(&s, COMMAND_ACQUIRE, 1, key);

	c.mode = mode;
	return state_apply(&s, &c).outcome;
}

static void release(struct state_key key, uint8_t flags)
{
	struct command c = state_command_on(&s, COMMAND_RELEASE, 1, key);

	c.flags = flags;
	c.release.delegation = state_value(&s, key).delegation;
	c.release.used = 1;
	cr_assert_eq(state_apply(&s, &c).outcome, LOCK_FREED);
}

/* Encodes and decodes the command before it applies it, as happens between hosts. */
static struct effects apply(const struct command *c)
{
	unsigned char bytes[COMMAND_BYTES_MAX];
	struct writer w = writer_on(bytes, sizeof(bytes));
	struct command read;

	command_encode(&w, c);
	struct reader r = reader_on(bytes, w.len);

	cr_assert(command_decode(&r, &read) && reader_done(&r));
	return state_apply(&s, &read);
}

static int write_as(uint16_t host, uint64_t delegation, struct state_key key, const char *text)
{
	struct command c = state_command_on(&s, COMMAND_VALUE, host, key);

	c.value.delegation = delegation;
	c.value.len = (uint8_t)strlen(text);
	memcpy(c.value.bytes, text, c.value.len);
	return apply(&c).result;
}

static int set(struct state_key key, const char *text)
{
	cr_assert_eq(acquire(key, LOCK_MODE_EX), LOCK_GRANTED);
	int rc = write_as(1, state_value(&s, key).delegation, key, text);

	release(key, 0);
	return rc;
}

static struct effects add(uint16_t host, uint64_t delegation, int64_t by)
{
	struct command c = state_command_on(&s, COMMAND_ADD, host, A);

	c.value.delegation = delegation;
	c.value.by = by;
	return apply(&c);
}

static void expect_value(const struct state *in, struct state_key key, const char *text)
{
	uint32_t row = table_find(in->tables, key.bytes, key.len);
	const struct value_cell *cell = row ? table_value_cell(in->tables, row) : NULL;

	cr_expect_str_eq(cell ? (const char *)cell->bytes : "", text);
	cr_expect_eq(table_read_value_len(in->tables, key.bytes, key.len), strlen(text));
}

Test(value_table, a_value_keeps_its_row_until_it_is_erased)
{
	const struct state_key longest = state_key(10);

	cr_assert_eq(longest.len, VALUE_KEY_MAX);
	cr_assert_eq(set(longest, "thirty-two bytes, and no further"), 0);
	expect_value(&s, longest, "thirty-two bytes, and no further");
	uint64_t base = state_value(&s, longest).base;

	cr_assert_eq(set(longest, "short"), 0);
	expect_value(&s, longest, "short");
	cr_expect_gt(state_value(&s, longest).base, base, "tokens go on");
	state_copy(&other, &s);
	expect_value(&other, longest, "short");
	cr_assert_eq(set(longest, ""), 0);
	cr_expect_eq(s.tables->agreed.rows_used + s.tables->agreed.cells_used, 0);
	down();
}

Test(value_table, only_the_exclusive_delegation_writes)
{
	cr_expect_eq(write_as(1, 1, A, "x"), -ESTALE);
	set(A, "old");
	cr_expect_eq(write_as(1, 0, A, "x"), -ESTALE);
	acquire(A, LOCK_MODE_PR);
	cr_expect_eq(write_as(1, state_value(&s, A).delegation, A, "x"), -ESTALE);
	release(A, 0);
	acquire(A, LOCK_MODE_EX);
	cr_expect_eq(write_as(1, state_value(&s, A).delegation - 1, A, "x"), -ESTALE);
	cr_expect_eq(write_as(2, state_value(&s, A).delegation, A, "x"), -ESTALE);
	expect_value(&s, A, "old");
	down();
}

Test(value_table, a_full_table_forgets_deaths_but_no_value_and_no_death_beside_one)
{
	set(A, "stays");
	acquire(A, LOCK_MODE_EX);
	release(A, COMMAND_DIED);
	for (unsigned i = 100; i < 100 + 2 * ROWS; i++) {
		cr_assert_eq(acquire(state_key_cells(i, 0), LOCK_MODE_EX), LOCK_GRANTED);
		release(state_key_cells(i, 0), COMMAND_DIED);
	}
	state_copy(&other, &s);
	acquire(A, LOCK_MODE_EX);
	cr_expect_eq(state_value(&s, A).flags, LOCK_DIED);
	expect_value(&s, A, "stays");
	down();
}

Test(value_table, new_values_leave_half_of_the_cells_to_long_keys)
{
	for (unsigned i = 0; i < CELLS / 2; i++)
		cr_assert_eq(set(state_key_cells(i, 0), "1"), 0);
	cr_expect_eq(set(state_key_cells(9, 0), "1"), -ENOSPC);
	cr_expect_eq(set(state_key_cells(0, 0), "2"), 0);
	cr_expect_eq(acquire(state_key_cells(9, KEY_CELLS), LOCK_MODE_EX), LOCK_GRANTED);
	down();
}

Test(value_table, an_addition_waits_for_every_holder_but_its_own)
{
	cr_expect_eq(add(2, 0, 1).result, -ENODATA);
	cr_expect_eq(s.tables->agreed.rows_used, 0);
	acquire(A, LOCK_MODE_EX);
	cr_expect_eq(add(2, 0, 1).result, -EBUSY, "the holder may be creating it");
	write_as(1, state_value(&s, A).delegation, A, "7");
	cr_expect_eq(add(1, 0, 1).result, -EBUSY);
	cr_expect_eq(add(2, state_value(&s, A).delegation, 1).result, -EBUSY);
	cr_expect_eq(add(1, state_value(&s, A).delegation, 1).before, 7);
	release(A, 0);
	cr_expect_eq(add(2, 0, 1).before, 8);
	acquire(A, LOCK_MODE_PR);
	cr_expect_eq(add(1, state_value(&s, A).delegation, 1).result, -EBUSY);
	expect_value(&s, A, "9");
	down();
}

Test(value_table, numbers_are_decimal_and_have_64_bits)
{
	static const struct {
		const char *text;
		int64_t by;
		int result;
		const char *after; /* NULL: unchanged */
	} cases[] = {
		{ "0", 1, 0, "1" },
		{ "007", 0, 0, "7" },
		{ "10", -11, 0, "-1" },
		{ "-1", 1, 0, "0" },
		{ "9223372036854775806", 1, 0, "9223372036854775807" },
		{ "0", INT64_MIN, 0, "-9223372036854775808" },
		{ "-9223372036854775808", INT64_MAX, 0, "-1" },
		{ "9223372036854775807", 1, -EOVERFLOW, NULL },
		{ "-9223372036854775808", -1, -EOVERFLOW, NULL },
		{ "9223372036854775808", -1, -EOVERFLOW, NULL },
		{ "18446744073709551617", 0, -EOVERFLOW, NULL },
		{ "-", 1, -EILSEQ, NULL },
		{ "+1", 1, -EILSEQ, NULL },
		{ "1\n", 1, -EILSEQ, NULL },
		{ "0x10", 1, -EILSEQ, NULL },
	};

	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		set(A, cases[i].text);
		struct effects e = add(2, 0, cases[i].by);

		cr_expect_eq(e.result, cases[i].result, "%s", cases[i].text);
		cr_expect(e.result || e.before == strtoll(cases[i].text, NULL, 10), "%s", cases[i].text);
		expect_value(&s, A, cases[i].after ? cases[i].after : cases[i].text);
	}
	down();
}

Test(value_table, the_state_hash_covers_values)
{
	set(A, "1");
	uint64_t hash = tables_hash(s.tables);

	table_set_value_cell(s.tables, NULL, table_find(s.tables, A.bytes, A.len), "2", 1);
	cr_expect_neq(tables_hash(s.tables), hash);
	down();
}

Test(value_table, a_snapshot_has_the_values_of_its_beginning)
{
	static uint64_t bytes[1024];
	struct snapshot_copy copy;

	set(A, "1");
	set(B, "erased");
	uint64_t hash = tables_hash(s.tables);

	snapshot_copy_begin(&copy, s.tables, bytes, sizeof(bytes));
	s.undo.before = snapshot_copy_before;
	s.undo.before_context = &copy;
	add(2, 0, 1);
	set(B, "");
	set(state_key(3), "new");
	while (snapshot_copy_more(&copy, 1) < copy.extent.len)
		;
	s.undo.before = NULL;
	cr_assert_null(snapshot_verify(other.tables, bytes, copy.extent.len));
	snapshot_install(other.tables, bytes, copy.extent.len);
	cr_expect_eq(tables_hash(other.tables), hash);
	down();
}

static const char *wrong_with_snapshot(void)
{
	static uint64_t bytes[1024];
	const char *wrong = snapshot_verify(other.tables, bytes, snapshot_write(s.tables, bytes, sizeof(bytes)));

	return wrong ? wrong : "";
}

Test(value_table, checks_refuse_a_damaged_value)
{
	set(A, "12");
	uint64_t *len = tables_cell(s.tables, 1);

	*len = VALUE_MAX + 1;
	cr_expect_not_null(table_check(s.tables));
	cr_expect_str_eq(wrong_with_snapshot(), "a value of a wrong length");
	*len = 1;
	cr_expect_str_eq(wrong_with_snapshot(), "bytes after the end of a value");
	*len = 2;
	s.tables->agreed.level = LEVEL_FEED;
	cr_expect_str_eq(wrong_with_snapshot(), "a value below its level");
	s.tables->agreed.level = LEVEL_PERMITS;
	tables_row(s.tables, 1)->queue_tail = 1;
	cr_expect_str_eq(wrong_with_snapshot(), "a queue without a holder");
	tables_row(s.tables, 1)->queue_tail = 0;
	down();
}

Test(value_table, a_command_with_too_long_a_value_or_key_does_not_decode)
{
	static const unsigned char filler[KEY_MAX];

	for (unsigned value = VALUE_MAX; value <= VALUE_MAX + 1; value++)
		for (unsigned key = VALUE_KEY_MAX; key <= VALUE_KEY_MAX + 1; key++) {
			unsigned char bytes[COMMAND_BYTES_MAX];
			struct writer w = writer_on(bytes, sizeof(bytes));
			struct command c;

			put_u8(&w, COMMAND_VALUE);
			put_u16(&w, 1);
			for (unsigned i = 0; i < 3; i++) /* write the fields incarnation, number and delegation */
				put_u64(&w, 1);
			put_u8(&w, (uint8_t)value);
			put_bytes(&w, filler, value);
			put_u8(&w, (uint8_t)key);
			put_bytes(&w, filler, key);
			struct reader r = reader_on(bytes, w.len);

			cr_expect_eq(command_decode(&r, &c), value == VALUE_MAX && key == VALUE_KEY_MAX);
		}
	down();
}
