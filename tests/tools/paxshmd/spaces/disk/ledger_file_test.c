/* SPDX-License-Identifier: Apache-2.0 */
#include <criterion/criterion.h>

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "tests/tools/paxshmd/own_dir.h"
#include "tools/paxshmd/spaces/disk/ledger_file.h"

TestSuite(ledger_file, .fini = remove_dir);

static struct config site;
static char path[PATH_MAX];

/* A ledger file of version 1, written by host 3 of the cluster "site". It has one live and one removed space. */
static const unsigned char version_1[] = {
	0x53, 0x50, 0x41, 0x58, 0x52, 0x45, 0x47, 0x31, 0x9e, 0xcb, 0x99, 0x60, 0x73, 0x61, 0xa7, 0x97,
	0x03, 0x00, 0x00, 0x00, 0x02, 0x00, 0x00, 0x00, 0x4d, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00,
	0x00, 0x00, 0x00, 0x00, 0x01, 0x00, 0x00, 0x00, 0x01, 0x00, 0x01, 0x00, 0x00, 0x00, 0x00, 0x00,
	0x01, 0x00, 0x00, 0x00, 0x00, 0x10, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x01, 0x00, 0x00, 0x00,
	0x01, 0x00, 0x00, 0x00, 0x01, 0x00, 0x01, 0x00, 0x00, 0x00, 0x00, 0x00, 0x02, 0x00, 0x00, 0x00,
	0x00, 0x00, 0x00, 0x00, 0x01, 0x00, 0x00, 0x00, 0x7a, 0xb5, 0x58, 0xb9, 0x3d, 0xc1, 0x93, 0xf1,
};

static struct space_batch *begin(uint32_t n)
{
	struct space_batch *all = space_batch_new(n);

	make_dir();
	snprintf(site.state, sizeof(site.state), "%s", dir);
	snprintf(site.cluster, sizeof(site.cluster), "site");
	site.hosts[0].id = 3;
	site.n_hosts = 1;
	all->complete_for = 77;
	for (uint32_t i = 0; i < n; i++)
		all->at[all->n++].record = (struct space_record){ .space = (1ull << 32) + i,
								  .ballot = 65537,
								  .generation = i + 1,
								  .locks = i % 2 ? 0 : 4096,
								  .era = i % 9 };
	return all;
}

static void expect_same(const struct space_batch *a, struct space_batch *b)
{
	cr_assert_eq(a->complete_for, b->complete_for);
	cr_assert_eq(a->n, b->n);
	for (uint64_t i = 0; i < a->n; i++) {
		const struct space_record *x = &a->at[i].record, *y = &b->at[i].record;

		cr_assert(x->space == y->space && x->ballot == y->ballot && x->era == y->era &&
			  space_record_same_generation(x, y));
	}
	free(b);
}

Test(ledger_file, the_largest_one_is_read_back)
{
	struct space_batch *all = begin(SPACE_RECORDS_MAX), *found;

	cr_assert_eq(ledger_file_read(&site, &found, path), -ENOENT);
	cr_assert_eq(ledger_file_write(&site, all, path), 0);
	cr_assert_eq(ledger_file_read(&site, &found, path), 0);
	expect_same(all, found);
	free(all);
}

Test(ledger_file, version_1_is_read)
{
	struct space_batch *all = begin(2), *found;

	cr_assert_eq(ledger_file_decode(&site, version_1, sizeof(version_1), &found), 0);
	expect_same(all, found);
	free(all);
}

Test(ledger_file, any_damage_is_noticed)
{
	unsigned char bytes[sizeof(version_1) + 1] = { 0 };
	struct space_batch *found;

	free(begin(0));
	memcpy(bytes, version_1, sizeof(version_1));
	for (size_t len = 0; len <= sizeof(bytes); len++)
		if (len != sizeof(version_1))
			cr_assert_eq(ledger_file_decode(&site, bytes, len, &found), -EBADMSG, "%zu bytes", len);
	for (size_t bit = 0; bit < 8 * sizeof(version_1); bit++) {
		bytes[bit / 8] ^= 1u << bit % 8;
		cr_assert_eq(ledger_file_decode(&site, bytes, sizeof(version_1), &found), -EBADMSG, "bit %zu", bit);
		bytes[bit / 8] ^= 1u << bit % 8;
	}
}

Test(ledger_file, that_of_another_host_is_refused)
{
	struct space_batch *found;

	free(begin(0));
	site.hosts[0].id = 4;
	cr_assert_eq(ledger_file_decode(&site, version_1, sizeof(version_1), &found), -EBADMSG);
}

Test(ledger_file, a_write_that_fails_leaves_the_old_one)
{
	struct space_batch *all = begin(2), *found;
	char unfinished[PATH_MAX + 8];

	cr_assert_eq(ledger_file_write(&site, all, path), 0);
	snprintf(unfinished, sizeof(unfinished), "%s.new", path);
	cr_assert_eq(symlink("elsewhere", unfinished), 0);
	all->n = 1;
	cr_assert_eq(ledger_file_write(&site, all, path), -ELOOP);
	all->n = 2;
	cr_assert_eq(ledger_file_read(&site, &found, path), 0);
	expect_same(all, found);
	free(all);
}
