/* SPDX-License-Identifier: Apache-2.0 */
#include <criterion/criterion.h>

#include "lib/base/base.h"
#include "tools/paxshmd/disk/era_file_format.h"

static const struct era_entry some = { .writes = 7,
				       .cluster = 1,
				       .history = 2,
				       .boot = 3,
				       .host = 4,
				       .era = 5,
				       .voters = { .version = 6, .n = 3, .voters = { 2, 4, 9 } } };

static void put(unsigned char *file, int place, uint64_t writes, uint32_t era)
{
	struct era_entry r = some;

	r.writes = writes;
	r.era = era;
	era_file_encode(&r, file + place * ERA_FILE_PLACE);
}

Test(era_file_format, comes_back_as_it_was_written)
{
	unsigned char bytes[ERA_ENTRY_BYTES];
	struct era_entry r = { 0 };

	era_file_encode(&some, bytes);
	cr_assert(era_file_decode(bytes, &r));
	cr_assert_eq(memcmp(&r, &some, sizeof(r)), 0);
}

/* Format version 1 stores a hash of the voters (value 7) where later versions store the machine's id (value 8). */
Test(era_file_format, of_version_1_is_read)
{
	unsigned char bytes[ERA_ENTRY_BYTES] = { 0 };
	struct writer w = writer_on(bytes, 72);
	struct era_entry r = { 0 };

	put_bytes(&w, "SPAXCRD1", 8);
	for (uint64_t field = 3; field < 7; field++)
		put_u64(&w, field);
	put_u32(&w, 1);
	put_u32(&w, 2);
	put_u64(&w, 7);
	put_u64(&w, 8);
	put_u64(&w, hash_bytes(0x3144524358415053ull, bytes, 64));
	cr_assert(era_file_decode(bytes, &r));
	cr_assert(r.writes == 3 && r.cluster == 4 && r.history == 5 && r.boot == 6 && r.host == 1 && r.era == 2);
	cr_assert(r.voters_hash == 7 && r.machine == 8 && !r.voters.n);
}

Test(era_file_format, is_refused_when_any_byte_of_it_is_another)
{
	unsigned char bytes[ERA_ENTRY_BYTES];
	struct era_entry r;

	era_file_encode(&some, bytes);
	for (unsigned i = 0; i < ERA_ENTRY_BYTES; i++) {
		bytes[i] ^= 1;
		cr_assert(!era_file_decode(bytes, &r), "byte %u", i);
		bytes[i] ^= 1;
	}
}

Test(era_file_format, the_newer_of_two_counts)
{
	unsigned char file[ERA_FILE_SIZE] = { 0 };
	struct era_entry r;

	cr_assert_eq(era_file_newest(file, sizeof(file), &r), -1);
	put(file, 1, 1, 1);
	cr_assert_eq(era_file_newest(file, sizeof(file), &r), 1);
	put(file, 0, 2, 9);
	cr_assert_eq(era_file_newest(file, sizeof(file), &r), 0);
	cr_assert_eq(r.era, 9);
	put(file, 1, 3, 10);
	cr_assert_eq(era_file_newest(file, sizeof(file), &r), 1);
	cr_assert_eq(r.era, 10);
}

Test(era_file_format, the_older_one_counts_when_the_power_went_while_the_newer_was_written)
{
	unsigned char file[ERA_FILE_SIZE] = { 0 };
	struct era_entry r;

	put(file, 0, 1, 1);
	put(file, 1, 2, 2);
	memset(file + ERA_FILE_PLACE + ERA_ENTRY_BYTES / 2, 0, ERA_ENTRY_BYTES / 2);
	cr_assert_eq(era_file_newest(file, sizeof(file), &r), 0);
	cr_assert_eq(r.era, 1);
}

Test(era_file_format, a_file_that_was_cut_short_has_what_is_left)
{
	unsigned char file[ERA_FILE_SIZE] = { 0 };
	struct era_entry r;

	put(file, 0, 1, 1);
	put(file, 1, 2, 2);
	cr_assert_eq(era_file_newest(file, ERA_FILE_PLACE + ERA_ENTRY_BYTES - 1, &r), 0);
	cr_assert_eq(era_file_newest(file, ERA_ENTRY_BYTES - 1, &r), -1);
}
