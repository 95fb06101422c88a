/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the expansion of Slurm host lists: the names, their order, and the rejection of malformed lists. */
#include "tools/common/hostlist.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <string.h>

static void expect(const char *list, const char *names)
{
	const char *why = "";
	int count = hostlist_count(list, &why);
	char all[512] = "";
	size_t len = 0;

	cr_assert_gt(count, 0, "%s: %s", list, why);
	for (int i = 0; i < count; i++) {
		if (i)
			all[len++] = ' ';
		len += hostlist_name(list, (unsigned)i, all + len, sizeof(all) - len);
	}
	cr_expect_str_eq(all, names);
}

static void expect_error(const char *list, const char *part)
{
	const char *why = "";

	cr_expect_eq(hostlist_count(list, &why), -EINVAL, "%s", list);
	cr_expect(strstr(why, part), "%s: %s", list, why);
}

/* The expected names are those that `scontrol show hostnames` prints. */
Test(hostlist, expands_as_slurm_does)
{
	expect("alpha", "alpha");
	expect("a,b, c", "a b c");
	expect("n[8-11]", "n8 n9 n10 n11");
	expect("n[08-10]", "n08 n09 n10");
	expect("n[001-3]", "n001 n002 n003");
	expect("n[8-010]", "n8 n9 n10");
	expect("n[5,1-2,07],login", "n5 n1 n2 n07 login");
	expect("r[1-2]n[1,3]", "r1n1 r1n3 r2n1 r2n3");
	expect("[1-2]", "1 2");
}

Test(hostlist, expands_addresses)
{
	expect("n[1-2]-ib:7411", "n1-ib:7411 n2-ib:7411");
	expect("[::1]:[7401-7402],[fe80::7%eth0]:7411", "[::1]:7401 [::1]:7402 [fe80::7%eth0]:7411");
}

Test(hostlist, refuses_what_is_no_list)
{
	expect_error("n[3-1]", "lower number first");
	expect_error("n[]", "only numbers");
	expect_error("n[a-c]", "only numbers");
	expect_error("n[1-]", "only numbers");
	expect_error("n[1, 2]", "only numbers");
	expect_error("n[1-2", "not closed");
	expect_error("n[1:9]", "not closed");
	expect_error("n1]", "closes no bracket");
	expect_error("a,,b", "name is missing");
	expect_error("a,", "name is missing");
	expect_error("n[4294967297]", "nine digits");
	expect_error("n[0-999999999]", "too many");
	expect_error("[1-65536][1-65536][1-65536][1-65536]", "too many");
}

Test(hostlist, a_long_name_is_truncated_and_its_length_returned)
{
	char name[4];

	cr_assert_eq(hostlist_name("node[100-101]x", 1, name, sizeof(name)), 8u);
	cr_assert_str_eq(name, "nod");
}
