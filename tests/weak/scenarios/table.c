/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A scenario for a table without an agent, which changes much more often than an agent's. It has two rows: key 0 stays
 * in one, and the other keys take turns in the second. All fields of a value have one number, so a torn read shows.
 */
#include "shm/table/table.h"
#include "tests/weak/scenario.h"

#define TABLE_KEYS 4u

static struct tables *table;

static void prepare_table(void)
{
	struct table_capacity capacity = { .rows = 2, .cells = 2, .waits = 4 };

	table = weak_alloc(tables_size(&capacity));
	tables_format(table, &capacity, "test", 1);
}

/* Returns the key's length. Every second key is so long that it needs a cell. */
static uint32_t key_of(uint64_t index, char ret[KEY_MAX])
{
	uint32_t len = index % 2 ? 100 : 4;

	memset(ret, 'a' + (int)index, len);
	return len;
}

/* Gives the key a new value and a new holder. *row is 0, or has this key or one that must make way. */
static void write_value(uint32_t *row, uint32_t index, uint32_t n)
{
	char key[KEY_MAX];
	uint32_t len = key_of(index, key), holder = table_wait_new(table, NULL);
	uint32_t old_holder = *row ? table_value(table, *row).holder : 0;
	struct lock_value value = {
		.delegation = n, .incarnation = n, .host = n, .gate = n, .base = index, .holders = 1, .holder = holder
	};

	if (*row && *row != table_find(table, key, len)) {
		table_remove(table, NULL, *row);
		*row = 0;
	}
	if (!*row)
		*row = table_insert(table, NULL, hashed_key(key, len));
	table_wait_set(table, NULL, holder, &(struct table_wait){ .incarnation = n, .delegation = n, .base = n });
	table_set(table, NULL, *row, &value);
	if (old_holder)
		table_wait_free(table, NULL, old_holder);
}

static void writes_table(struct program *p)
{
	uint32_t rows[2] = { 0 };

	write_value(&rows[0], 0, 1);
	for (uint32_t n = 2; n < 40; n++)
		if (weak_random(2))
			write_value(&rows[0], 0, n);
		else
			write_value(&rows[1], 1 + weak_random(TABLE_KEYS - 1), n);
	(void)p;
}

static void check_value(const char *key, uint32_t len, const struct lock_value *v, const struct table_wait *holder)
{
	char expected[KEY_MAX];
	uint64_t n = v->delegation; /* 0: the row has no value yet */

	CHECK(v->incarnation == n && v->host == n && v->gate == n);
	CHECK(!v->holders || (holder->incarnation == n && holder->delegation == n && holder->base == n));
	CHECK(!n || (key_of(v->base, expected) == len && memcmp(key, expected, len) == 0));
}

static void read_by_key(uint32_t index)
{
	static bool found_key_0;
	struct lock_value value = { 0 };
	struct table_wait holder = { 0 };
	char key[KEY_MAX];
	uint32_t len = key_of(index, key);
	int rc = table_read_holders(table, key, len, &value, &holder, 1);

	if (index == 0) {
		CHECK(rc != 0 || !found_key_0);
		found_key_0 |= rc == 1;
	}
	if (rc == 1)
		check_value(key, len, &value, &holder);
}

static void read_by_row(uint32_t row)
{
	struct lock_value value = { 0 };
	struct table_wait holder = { 0 };
	char key[KEY_MAX];
	uint32_t len = 0;

	if (table_read_row_holders(table, row, key, &len, &value, &holder, 1) == 1)
		check_value(key, len, &value, &holder);
}

static void reads_table(struct program *p)
{
	for (unsigned n = 0; role_thread(0)->is_alive && n < 100; n++) {
		read_by_row(1 + weak_random(2));
		read_by_key(weak_random(TABLE_KEYS));
	}
	(void)p;
}

const struct scenario table_scenarios[] = {
	{ .name = "table", prepare_table, { { writes_table, 201 }, { reads_table, 202 } } },
	{ 0 },
};
