/* SPDX-License-Identifier: Apache-2.0 */
/*
 * table_space: the fixture of the table's suites: a small table with its undo log, keys that collide in one bucket, and
 * values that show a torn read.
 */
#ifndef PAXSHM_TESTS_SHM_TABLE_SPACE_H
#define PAXSHM_TESTS_SHM_TABLE_SPACE_H

#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>
#include <sys/mman.h>

#include "shm/atom.h"
#include "shm/table/table.h"
#include "shm/table/table_slots.h"
#include "tests/shm/table/table_check.h"

#define ROWS 8u
#define BUCKETS 2u /* hash buckets of seven rows each, so ROWS colliding keys overflow one */
#define LOG_WORDS 8192u

static const struct table_capacity small
	__attribute__((unused)) = { .rows = ROWS, .cells = 6, .waits = 5, .gates = 4, .claims = 4 };

struct space { /* one set of tables with its undo log, in memory that survives a process */
	struct tables *t;
	struct undo_log *log;
	struct undo undo;
	uint64_t used_bytes; /* the part of the tables that these tests change: all before the host rows */
};

static inline void *memory(size_t bytes, int sharing)
{
	void *at = mmap(NULL, bytes, PROT_READ | PROT_WRITE, sharing | MAP_ANONYMOUS, -1, 0);

	cr_assert_neq(at, MAP_FAILED);
	return at;
}

static inline void *shared_memory(size_t bytes)
{
	return memory(bytes, MAP_SHARED);
}

/* Creates the tables. `sharing` is MAP_SHARED to share them with children, or MAP_PRIVATE to give each a copy. */
static inline struct space space_new_in(int sharing)
{
	struct space s = { .t = memory(tables_size(&small), sharing) };

	s.log = memory(sizeof(*s.log) + LOG_WORDS * 8, sharing);
	s.log->capacity = LOG_WORDS;
	s.undo.log = s.log;
	undo_add_area(&s.undo, s.t, tables_size(&small));
	tables_format(s.t, &small, "test", 1);
	s.used_bytes = s.t->hosts_at;
	return s;
}

static inline struct space space_new(void)
{
	return space_new_in(MAP_SHARED);
}

/* key_in_bucket() returns the n-th key that hashes to a bucket. `len` 0 selects a short key. */
struct key {
	char bytes[KEY_MAX + 1];
	uint32_t len;
};

static inline struct key key_in_bucket(uint32_t bucket, unsigned n, uint32_t len)
{
	const struct tables shape = { .n_buckets = BUCKETS };
	struct key k;

	for (unsigned i = 0;; i++) {
		int short_len = snprintf(k.bytes, sizeof(k.bytes), "key-%u", i);

		k.len = len ? len : (uint32_t)short_len;
		for (uint32_t at = (uint32_t)short_len; at < k.len; at++)
			k.bytes[at] = (char)('a' + at % 26);
		if (bucket_home(&shape, key_hash(k.bytes, k.len)) == bucket % BUCKETS && n-- == 0)
			return k;
	}
}

/* Returns the bucket slot that points to a row. */
static inline uint64_t *slot_to(const struct tables *t, uint32_t row)
{
	for (uint32_t i = 0; i < t->n_buckets * BUCKET_SLOTS; i++) {
		uint64_t *slot = &tables_buckets(t)[i / BUCKET_SLOTS].slot[i % BUCKET_SLOTS];

		if (slot_row(*slot) == row)
			return slot;
	}
	cr_assert_fail("row %u has no slot", row);
	return NULL;
}

static inline uint32_t insert(struct space *s, const struct key *k)
{
	return table_insert(s->t, &s->undo, hashed_key(k->bytes, k->len));
}

static inline uint32_t find(struct space *s, const struct key *k)
{
	return table_find(s->t, k->bytes, k->len);
}

static inline int look_up(const struct tables *t, const struct key *k, struct lock_value *ret)
{
	return table_read(t, k->bytes, k->len, ret);
}

/* Returns a value whose fields are all derived from n, so that a torn read shows. */
static inline struct lock_value value_of(uint64_t n)
{
	return (struct lock_value){
		.delegation = n,
		.incarnation = n + 1,
		.base = 3 * n,
		.host = (uint16_t)(n & 0x3ff),
		.flags = (uint8_t)(n << 1),
		.gate = (uint32_t)(n ^ 77),
	};
}

static inline bool value_is(const struct lock_value *v, uint64_t n)
{
	struct lock_value want = value_of(n);

	return memcmp(v, &want, sizeof(want)) == 0;
}

static inline bool value_is_whole(const struct lock_value *v)
{
	return value_is(v, v->delegation);
}

static inline void set(struct space *s, uint32_t row, uint64_t n)
{
	struct lock_value v = value_of(n);

	table_set(s->t, &s->undo, row, &v);
}

static inline void insert_with(struct space *s, const struct key *k, uint64_t n)
{
	uint32_t row = insert(s, k);

	cr_assert_neq(row, 0);
	set(s, row, n);
}

#define assert_sound(t) \
	do { \
		const char *wrong_ = table_check(t); \
		cr_assert_null(wrong_, "%s", wrong_); \
	} while (0)

static inline int table_read_row(const struct tables *t, uint32_t i, void *ret_key, uint32_t *ret_len,
				 struct lock_value *ret_value)
{
	return table_read_row_holders(t, i, ret_key, ret_len, ret_value, NULL, 0);
}

#endif
