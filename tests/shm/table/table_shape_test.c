/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the capacities and sizes of the tables, and how their segment is formatted and verified. */
#include "tests/shm/table_space.h"

Test(table_shape, capacity_has_a_wait_for_each_row_and_a_cell_for_every_fourth)
{
	struct table_capacity c = table_capacity_for(1000);

	cr_assert_eq(c.rows, 1000);
	cr_assert_eq(c.cells, 250);
	cr_assert_eq(c.waits, 1000);
	cr_assert_eq(table_capacity_for(UINT32_MAX).waits, TABLE_ROWS_MAX);
	cr_assert_eq(table_capacity_for(0).rows, 1);
	cr_assert_eq(table_capacity_for(0).cells, 1);
}

/* Checks the memory per lock, in tenths of a byte, of a table for `locks` locks of which this host can hold `owned`. It
 * must be `tenths`, or up to one byte less because of fixed costs and rounding. */
static void takes(uint32_t locks, uint32_t owned, uint64_t tenths)
{
	struct table_capacity c = table_capacity_for(locks), none = table_capacity_for(1);

	c.gates = c.claims = owned;
	uint64_t is = 10 * (tables_locks_size(&c) - tables_locks_size(&none)) / locks;
	cr_expect_leq(is, tenths, "%u locks, %u of them owned: %u tenths of a byte each", locks, owned, (unsigned)is);
	cr_expect_geq(is + 10, tenths);
}

/* A lock takes at most 256 bytes beside the 64 for its key, with its share of the cells, even if this host owns every
 * lock. README.md, CHANGELOG.md, paxshmd.conf(5) and docs/ state these sizes. */
Test(table_shape, a_lock_takes_at_most_256_bytes_beside_its_key)
{
	static const uint32_t locks[] = { 65536, 65537, 1000000, 1u << 20, (1u << 20) + 1 };

	for (unsigned i = 0; i < ARRAY_LEN(locks); i++) {
		takes(locks[i], 0, 2387);
		takes(locks[i], locks[i], 3187);
	}
	cr_expect_leq(318.7 - KEY_INLINE, 256);
}

/* paxshmd.conf(5) states this size. */
Test(table_shape, a_name_takes_392_bytes_until_there_are_enough)
{
	struct table_capacity none = table_capacity_for(1), most = table_capacity_for(NAMES_MAX),
			      more = table_capacity_for(2 * NAMES_MAX);
	uint64_t names = tables_size(&most) - tables_locks_size(&most);

	cr_expect_eq((names - (tables_size(&none) - tables_locks_size(&none))) / NAMES_MAX, 392);
	cr_expect_eq(tables_size(&more) - tables_locks_size(&more), names);
}

Test(table_shape, a_fresh_table_is_verified_sound_and_readable)
{
	struct space s = space_new();
	struct lock_value v;

	cr_assert_null(tables_verify(s.t, tables_size(&small)));
	assert_sound(s.t);
	cr_assert_str_eq(s.t->cluster, "test");
	cr_assert_eq(table_read(s.t, "x", 1, &v), 0);
}

Test(table_shape, a_long_cluster_name_is_cut)
{
	struct tables *t = shared_memory(tables_size(&small));
	char name[200];

	memset(name, 'n', sizeof(name));
	name[sizeof(name) - 1] = '\0';
	tables_format(t, &small, name, 1);
	cr_assert_eq(strlen(t->cluster), NAME_BYTES - 1);
	cr_assert_null(tables_verify(t, tables_size(&small)));
}

#define refuses(change) \
	do { \
		struct space s = space_new(); \
		struct tables *t = s.t; \
		change; \
		cr_assert_not_null(tables_verify(t, tables_size(&small)), #change); \
	} while (0)

Test(table_shape, verify_refuses_anything_that_does_not_fit)
{
	struct space s = space_new();

	cr_assert_not_null(tables_verify(s.t, sizeof(struct tables) - 1));
	cr_assert_not_null(tables_verify(s.t, tables_locks_size(&small)), "the names are cut off");
	cr_assert_not_null(tables_verify(s.t, tables_size(&small) - 1));
	refuses(t->segment.magic = 0);
	refuses(t->segment.version++);
	refuses(t->segment.kind = SEGMENT_ARENA);
	refuses(t->segment.size++);
	refuses(t->n_rows = 0);
	refuses(t->n_rows = UINT32_MAX);
	refuses(t->n_rows++);
	refuses(t->n_cells = 0);
	refuses(t->n_waits = TABLE_ROWS_MAX + 1);
	refuses(t->n_hosts = 1);
	refuses(t->n_buckets++);
	refuses(t->n_buckets = 0);
	refuses(t->buckets_at += 8);
	refuses(t->rows_at = UINT64_MAX - 7);
	refuses(t->cells_at += 64);
	refuses(t->waits_at = 0);
	refuses(t->hosts_at = s.t->segment.size);
	refuses(t->self = HOSTS_MAX);
	refuses(memset(t->cluster, 'x', NAME_BYTES));
	refuses(memset(t->space, 'x', NAME_BYTES));
	refuses(t->segment.names_at += 4096);
	refuses(tables_names(t)->table.segment.magic = 0);
	refuses(tables_names(t)->table.n_rows--);
	refuses(tables_names(t)->table.rows_at += 64);
	refuses(tables_names(t)->published_at += 64);
	refuses(tables_names(t)->addresses_at = 0);
	refuses(tables_names(t)->n_addresses++);
}
