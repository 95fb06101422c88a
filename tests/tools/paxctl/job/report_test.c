/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the report at the end of a job: its sums over the nodes, and its list of the busiest keys. */
#include "tools/paxctl/job/report.h"

#include <criterion/criterion.h>
#include <string.h>

static const char *printed(struct report *r, unsigned nodes)
{
	static char text[2048];
	FILE *out = fmemopen(text, sizeof(text), "w");

	cr_assert(out);
	report_print(r, nodes, out);
	fclose(out);
	report_release(r);
	return text;
}

Test(report, adds_up_the_nodes)
{
	struct report r = { 0 };

	cr_assert(report_add_totals(&r, "7 1000000000", true));
	cr_assert(report_add_key(&r, "4 611b"));
	cr_assert(report_add_key(&r, "3 61"));
	cr_assert(report_add_totals(&r, "2 500000000", true));
	cr_assert(report_add_key(&r, "2 61"));
	cr_expect_str_eq(printed(&r, 2), "paxctl: 9 acquires on 2 nodes, 1.500 s waited\n"
					 "    ACQUIRES  KEY\n"
					 "           5  a\n"
					 "           4  a\\x1b\n");
}

Test(report, says_that_nodes_are_missing)
{
	struct report r = { 0 };

	cr_assert(report_add_totals(&r, "1 0", true));
	cr_expect_str_eq(printed(&r, 3), "paxctl: 1 acquire on 1 of 3 nodes, 0.000 s waited\n");
}

Test(report, shows_ten_keys)
{
	struct report r = { 0 };
	char line[32];

	for (int key = 'a'; key <= 'z'; key++) {
		snprintf(line, sizeof(line), "%d %02x", key, key);
		cr_assert(report_add_key(&r, line));
	}
	const char *text = printed(&r, 1);
	cr_expect(strstr(text, "  q\n"));
	cr_expect_not(strstr(text, "  p\n"));
}

Test(report, refuses_malformed_lines)
{
	struct report r = { 0 };
	char long_key[2 + 2 * (PAXSHM_KEY_MAX + 1) + 1] = "1 ";

	memset(long_key + 2, '6', sizeof(long_key) - 3);
	cr_expect_not(report_add_totals(&r, "1", true));
	cr_expect_not(report_add_key(&r, "1"));
	cr_expect_not(report_add_key(&r, "1 616"));
	cr_expect_not(report_add_key(&r, long_key));
	cr_expect_eq(r.count + r.nodes, 0);
	report_release(&r);
}
