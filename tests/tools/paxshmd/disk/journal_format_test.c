/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the journal's format: version 1 stays readable, a torn last batch is ignored, and other damage is refused. */
#include "tools/paxshmd/disk/journal_format.h"

#include <criterion/criterion.h>
#include <errno.h>

#define NUMBER 7u
#define BATCHES 3u
#define MAGIC_BYTES 16u /* the version and the release follow the magic */

static uint64_t words[128];
static unsigned char *const file = (unsigned char *)words;
static size_t ends[BATCHES + 1];
static struct journal_reader reader;

/* Writes BATCHES batches. Batch n has level n, and contains slot n. */
static void write_file(void)
{
	for (uint32_t n = 1; n <= BATCHES; n++) {
		struct journal_batch b = { writer_on(file + ends[n - 1], sizeof(words) - ends[n - 1]), NUMBER,
					   ends[n - 1] };

		journal_batch_begin(&b);
		cr_assert(journal_batch_is_empty(&b));
		journal_batch_add(&b, &(struct journal_record){ JOURNAL_SLOT, 2, n, 65537, 5, "value" });
		journal_batch_end(&b, n);
		ends[n] = ends[n - 1] + b.w.len;
	}
}

TestSuite(journal_format, .init = write_file);

/* Reads the first `len` bytes of the journal. Returns the number of records, or an error. */
static int read_file(uint64_t number, size_t len)
{
	struct journal_record r;
	int rc = journal_reader_begin(&reader, number, file, len), n = 0;

	while (rc >= 0 && (rc = journal_reader_next(&reader, &r)) > 0) {
		cr_assert(r.kind == JOURNAL_SLOT && r.value_kind == 2 && r.slot == (uint64_t)++n && r.ballot == 65537);
		cr_assert(r.len == 5 && !memcmp(r.bytes, "value", 5));
	}
	return rc ? rc : n;
}

Test(journal_format, version_1_has_these_bytes)
{
	const uint64_t first_batch[] = { 0xd24f0e7262b84745, 64, 40, 1, JOURNAL_SLOT | 2ull << 32, 1, 65537, 5,
					 0x65756c6176 };

	cr_expect_str_eq((char *)file, "paxshm-journal\n");
	cr_expect_eq(words[2], 1);
	cr_expect_arr_eq(words + 8, first_batch, sizeof(first_batch), "%#llx", (unsigned long long)words[8]);
	cr_expect_eq(read_file(NUMBER, ends[BATCHES]), BATCHES);
	cr_expect_eq(reader.level, BATCHES);
}

Test(journal_format, a_file_that_is_cut_has_its_whole_batches)
{
	for (size_t len = 0, whole = 0; len < ends[BATCHES]; len++) {
		whole += len == ends[whole + 1];
		cr_assert_eq(read_file(NUMBER, len), whole ? (int)whole : -EBADMSG, "%zu bytes", len);
	}
}

Test(journal_format, a_changed_bit_is_damage_unless_it_is_in_the_last_batch)
{
	for (size_t at = 64; at < ends[BATCHES]; at++) {
		file[at] ^= 1 << at % 8;
		cr_assert_eq(read_file(NUMBER, ends[BATCHES]), at < ends[BATCHES - 1] ? -EBADMSG : (int)BATCHES - 1,
			     "%zu", at);
		file[at] ^= 1 << at % 8;
	}
}

Test(journal_format, another_journal_under_this_name_is_refused)
{
	cr_expect_eq(read_file(NUMBER + 1, ends[BATCHES]), -EBADMSG);
}

Test(journal_format, a_later_version_names_its_release)
{
	words[2]++;
	strcpy((char *)file + MAGIC_BYTES + 8, "9.1.0");
	cr_expect_eq(read_file(NUMBER, ends[BATCHES]), -EPROTONOSUPPORT);
	cr_expect_str_eq(reader.release, "9.1.0");
}
