/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that a snapshot carries the names with their published data, or is refused. */
#include <criterion/criterion.h>
#include <errno.h>

#include "shm/snapshot/snapshot_names.h"
#include "shm/snapshot/snapshot_records.h"
#include "tests/shm/snapshot/at_once.h"
#include "tests/shm/state/state.h"

#define HOSTS 6u
#define KEYS 24u

static struct state from, to;
static unsigned char *bytes;
static uint64_t len, chance = 1;

static void change(unsigned commands)
{
	while (commands--) {
		struct command c = random_next(&chance) % 4 ? state_random_name(&from, &chance, HOSTS, KEYS)
							    : state_random(&from, &chance, HOSTS, KEYS);

		state_apply(&from, &c);
	}
}

static void take(void)
{
	free(bytes);
	bytes = malloc(snapshot_room(from.tables) + 8);
	len = snapshot_write(from.tables, bytes, snapshot_room(from.tables));
	cr_assert_eq(len, snapshot_size(from.tables));
}

/* Sets up names in every state, with long addresses and free cells between them. */
static void up(void)
{
	const struct names *n;

	state_init(&from, 20, 20, 40);
	state_init(&to, 20, 20, 40);
	n = tables_names(from.tables);
	do
		change(50);
	while (!n->addresses_free || n->addresses_used < 8 || n->table.agreed.died_count < 2 ||
	       !n->table.agreed.rows_free);
	take();
}

static void down(void)
{
	free(bytes);
	state_release(&from);
	state_release(&to);
}

TestSuite(snapshot_names, .init = up, .fini = down);

static struct snapshot_parts parts(void)
{
	struct snapshot_parts ret;

	cr_assert_null(snapshot_open_parts(to.tables, bytes, len, &ret));
	return ret;
}

/* ---- complete copies ---- */

Test(snapshot_names, without_a_name_the_bytes_are_those_of_the_locks)
{
	struct state locks;
	struct snapshot_parts p;
	uint64_t size;

	state_init(&locks, 20, 20, 40);
	state_up(&locks, 1);
	size = snapshot_write(locks.tables, bytes, snapshot_room(locks.tables));
	cr_assert_null(snapshot_open_parts(to.tables, bytes, size, &p));
	cr_assert_eq(size, p.locks.extent.len);
	cr_assert_null(p.names.bytes);
	state_release(&locks);
}

Test(snapshot_names, a_copy_goes_on_as_the_original)
{
	state_copy(&to, &from);
	state_check(&to);
	for (unsigned i = 0; i < 1000; i++) {
		struct command c = state_random_name(&from, &chance, HOSTS, KEYS);
		struct effects a = state_apply(&from, &c), b = state_apply(&to, &c);

		cr_assert_eq(a.outcome, b.outcome);
		cr_assert_eq(a.row, b.row);
		cr_assert_eq(tables_hash(to.tables), tables_hash(from.tables));
	}
	state_check(&to);
}

Test(snapshot_names, readers_find_the_same_in_a_copy)
{
	unsigned found = 0;

	state_copy(&to, &from);
	for (unsigned i = 0; i < KEYS; i++) {
		struct name_seen a = { 0 }, b = { 0 };
		struct state_key key = state_key(i);
		int rc = name_table_read(tables_names(from.tables), key.bytes, key.len, &a, true);

		cr_assert_eq(name_table_read(tables_names(to.tables), key.bytes, key.len, &b, true), rc);
		b.row.seq = a.row.seq;
		cr_assert_eq(memcmp(&a, &b, sizeof(a)), 0);
		found += a.address[0] != '\0';
	}
	cr_assert_gt(found, 0);
}

Test(snapshot_names, a_copy_of_a_copy_is_the_same_bytes)
{
	unsigned char *again = malloc(snapshot_room(from.tables));

	state_copy(&to, &from);
	cr_assert_eq(snapshot_write(to.tables, again, snapshot_room(to.tables)), len);
	cr_assert_eq(memcmp(again, bytes, len), 0);
	free(again);
}

Test(snapshot_names, names_that_stood_there_before_are_gone)
{
	struct state empty;
	struct name_seen seen;

	state_init(&empty, 20, 20, 40);
	state_up(&empty, 1);
	state_copy(&from, &empty);
	state_check(&from);
	cr_assert_eq(tables_hash(from.tables), tables_hash(empty.tables));
	for (unsigned i = 0; i < KEYS; i++) {
		struct state_key key = state_key(i);

		cr_assert_eq(name_table_read(tables_names(from.tables), key.bytes, key.len, &seen, true), 0);
	}
	cr_assert_eq(tables_host(&tables_names(from.tables)->table, 1)->incarnation,
		     tables_host(empty.tables, 1)->incarnation);
	state_release(&empty);
}

/* ---- writing in steps, while the names change ---- */

Test(snapshot_names, it_is_of_the_index_at_which_it_began)
{
	struct snapshot_copy copy;
	unsigned char *memory = NULL;
	uint64_t early = 0;

	for (unsigned round = 0; round < 300; round++) {
		change(20);
		take();
		free(memory);
		memory = malloc(snapshot_room(from.tables));
		snapshot_copy_begin(&copy, from.tables, memory, snapshot_room(from.tables));
		from.undo.before = snapshot_copy_before;
		from.undo.before_context = &copy;
		while (copy.final < len) {
			snapshot_copy_more(&copy, 1 + random_next(&chance) % 900);
			change(random_next(&chance) % 12);
		}
		from.undo.before = NULL;
		cr_assert_eq(memcmp(memory, bytes, len), 0, "round %u: it is not what it was when it began", round);
		early += copy.early;
	}
	cr_assert_gt(early, 5000);
	free(memory);
}

Test(snapshot_names, left_after_any_bite_and_begun_again_it_is_whole)
{
	unsigned calls = 0;
	bool done;

	do {
		struct snapshot_install i;
		struct name_seen seen;

		snapshot_install_begin(&i, to.tables, bytes, len);
		done = false;
		for (unsigned n = 0; n < calls && !done; n++) {
			cr_assert_eq(name_table_read(tables_names(to.tables), "x", 1, &seen, true), -ENETUNREACH);
			done = snapshot_install_more(&i, 7);
		}
		snapshot_install(to.tables, bytes, len);
		to.tables->ready = 1;
		state_check(&to);
		cr_assert_eq(tables_hash(to.tables), tables_hash(from.tables));
		calls++;
	} while (!done);
	cr_assert_gt(calls, 10);
}

/* ---- refusals ---- */

Test(snapshot_names, each_bit_that_turns_is_seen)
{
	for (uint64_t i = parts().locks.extent.len; i < len; i++) {
		bytes[i] ^= 1u << (i % 8);
		cr_assert_not_null(snapshot_verify(to.tables, bytes, len), "byte %lu", i);
		bytes[i] ^= 1u << (i % 8);
	}
	cr_assert_null(snapshot_verify(to.tables, bytes, len));
}

Test(snapshot_names, cut_short_or_too_long_it_is_refused)
{
	uint64_t locks = parts().locks.extent.len;

	for (uint64_t cut = locks + 1; cut < len; cut++)
		cr_assert_not_null(snapshot_verify(to.tables, bytes, cut));
	cr_assert_not_null(snapshot_verify(to.tables, bytes, len + 1));
}

/* Recomputes the hash of the snapshot's part with the names' published data. */
static void rehash(void)
{
	struct snapshot_parts p = parts();
	unsigned char *at = bytes + (p.published.bytes - bytes);
	uint64_t hash_at = p.published.extent.hash_at, hashed = 0;
	struct writer w = writer_on(at + hash_at, HASH_BYTES);

	put_u64(&w, snapshot_hash_on(SNAPSHOT_MAGIC, at, &hashed, hash_at, hash_at));
}

/* Forges a value at offset `at` of the published part, with a matching hash. The snapshot must be refused. */
static void forge(uint64_t at, uint64_t value, size_t size, const char *what)
{
	unsigned char kept[8], *to_change = bytes + (parts().published.bytes - bytes) + at;
	struct writer w = writer_on(to_change, size);

	memcpy(kept, to_change, size);
	put_uint(&w, value, size);
	cr_assert_neq(memcmp(kept, to_change, size), 0, "%s: the value is unchanged", what);
	rehash();
	cr_assert_not_null(snapshot_verify(to.tables, bytes, len), "%s", what);
	memcpy(to_change, kept, size);
	rehash();
	cr_assert_null(snapshot_verify(to.tables, bytes, len));
}

/* Only the lock table counts the log's slots, so a forged count in the header of the name table must be refused. */
Test(snapshot_names, names_count_no_slots_of_their_own)
{
	static const uint64_t applied_at = HEAD_BYTES;
	struct snapshot_parts p = parts();
	unsigned char *names = bytes + p.locks.extent.len;
	uint64_t hashed = 0;
	struct writer hash = writer_on(names + p.names.extent.hash_at, HASH_BYTES);

	names[applied_at] ^= 1;
	put_u64(&hash,
		snapshot_hash_on(SNAPSHOT_MAGIC, names, &hashed, p.names.extent.hash_at, p.names.extent.hash_at));
	cr_assert_str_eq(snapshot_verify(to.tables, bytes, len), "names that count slots of their own");
}

Test(snapshot_names, a_free_row_publishes_nothing)
{
	struct snapshot_parts p = parts();
	uint32_t i = p.names.agreed.rows_free;
	unsigned char *names = bytes + p.locks.extent.len, *published = names + p.names.extent.len;
	struct writer row = writer_on(names + p.names.extent.rows_at + (i - 1) * ROW_BYTES, ROW_BYTES);
	struct writer hash = writer_on(names + p.names.extent.hash_at, HASH_BYTES);
	struct writer name =
		writer_on(published + p.published.extent.rows_at + (i - 1) * PUBLISHED_BYTES, PUBLISHED_BYTES);
	struct row_record record = snapshot_row(&p.names, i);
	uint64_t hashed = 0;

	record.value = (struct lock_value){ .delegation = 1, .base = 1, .mode = LOCK_MODE_EX };
	record_put_row(&row, &record);
	put_u64(&hash,
		snapshot_hash_on(SNAPSHOT_MAGIC, names, &hashed, p.names.extent.hash_at, p.names.extent.hash_at));
	record_put_published(&name, &(struct name_row){ .delegation = 1, .token = 1, .state = NAME_READY });
	rehash();
	cr_assert_not_null(snapshot_verify(to.tables, bytes, len));
}

Test(snapshot_names, no_host_waits_to_share_a_name)
{
	const struct tables *names = &tables_names(from.tables)->table;
	uint32_t wait = 1;

	while (!names->agreed.waits_used)
		change(1);
	while (!tables_wait(names, wait)->host)
		wait++;
	tables_wait(names, wait)->mode = LOCK_MODE_PR;
	take();
	cr_assert_not_null(snapshot_verify(to.tables, bytes, len));
}

#define ROW_TOKEN 8
#define ROW_ADDRESS (4 * 8 + 5 * 4)
#define ROW_LEN (ROW_ADDRESS + 4)
#define ROW_STATE (ROW_LEN + 2)

Test(snapshot_names, what_is_published_must_fit_its_name)
{
	struct snapshot_parts p = parts();
	uint32_t shown = 0, silent = 0;
	struct name_row row;

	for (uint32_t i = 1; i <= p.published.extent.rows; i++) {
		row = published_row(&p.published, i);
		if (row.delegation && row.address_len)
			shown = i;
		else if (!row.delegation)
			silent = i;
	}
	cr_assert(shown && silent);
	row = published_row(&p.published, shown);

	uint64_t at = p.published.extent.rows_at + (uint64_t)(shown - 1) * PUBLISHED_BYTES;
	uint64_t nobody = p.published.extent.rows_at + (uint64_t)(silent - 1) * PUBLISHED_BYTES;
	uint64_t cell = p.published.extent.addresses_at + (uint64_t)(row.address - 1) * ADDRESS_BYTES;

	forge(at, row.delegation + 1, 8, "by another delegation");
	forge(at + ROW_TOKEN, 0, 8, "without a token");
	forge(at + ROW_TOKEN, row.token + LOCK_RANGE, 8, "a token beyond the range");
	forge(at + ROW_ADDRESS, p.published.extent.addresses + 1, 4, "an address out of range");
	forge(at + ROW_ADDRESS, 0, 4, "a length without an address");
	forge(at + ROW_LEN, ADDRESS_MAX + 1, 2, "an address too long");
	forge(at + ROW_LEN, 0, 2, "an address without a length");
	forge(at + ROW_STATE, 0, 1, "no state");
	forge(at + ROW_STATE, NAME_STOPPING_NEXT + 1, 1, "an unknown state");
	forge(nobody + ROW_STATE, NAME_READY, 1, "ready without a holder");
	forge(cell, shown + 1, 4, "a cell of another name");
	forge(cell, 0, 4, "a cell of nobody");
	forge(cell + 4, row.address, 4, "an address that leads back to itself");
	forge(4, p.published.used + 1, 4, "more addresses in use");
}
