/* SPDX-License-Identifier: Apache-2.0 */
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "tools/paxctl/views/status/host_ranges.h"

TestSuite(host_ranges, .timeout = 30);

#define EXPECT(columns, expected, ...) \
	do { \
		const char *const names[] = { __VA_ARGS__ }; \
		char text[HOST_RANGES_TEXT]; \
		cr_expect_str_eq(host_ranges_text(names, sizeof(names) / sizeof(names[0]), columns, text), expected); \
	} while (0)

Test(host_ranges, joins_names_that_differ_in_one_number)
{
	EXPECT(80, "login", "login");
	EXPECT(80, "n7", "n7");
	EXPECT(80, "n[8-10,12],login1,gpu[01-02]", "n8", "n9", "n10", "n12", "login1", "gpu01", "gpu02");
	EXPECT(80, "n[099-100].ib0,n101.ib1", "n099.ib0", "n100.ib0", "n101.ib1");
	EXPECT(80, "r1n[1-2],r2n[1-2]", "r1n1", "r1n2", "r2n1", "r2n2");
	EXPECT(80, "n,n[1-2]", "n", "n1", "n2");
}

Test(host_ranges, a_range_never_stands_for_other_names)
{
	EXPECT(80, "n[1,02,3]", "n1", "n02", "n3");
	EXPECT(80, "n[3,2,1]", "n3", "n2", "n1");
	EXPECT(80, "n99999999999999999998,n99999999999999999999", "n99999999999999999998", "n99999999999999999999");
}

Test(host_ranges, counts_what_does_not_fit)
{
	EXPECT(17, "n[1,3] and 9 more", "n1", "n3", "n5", "n7", "n9", "n11", "n13", "n15", "n17", "n18", "n19");
	EXPECT(21, "alpha,beta,gamma", "alpha", "beta", "gamma");
	EXPECT(3, "n[1-2] and 1 more", "n1", "n2", "m");
}

Test(host_ranges, many_long_names_fit_the_buffer_and_the_line)
{
	static char store[1023][64];
	const char *names[1023];
	char text[HOST_RANGES_TEXT];

	for (int width = 1; width <= 58; width += 3) {
		for (int i = 0; i < 1023; i++) {
			snprintf(store[i], sizeof(store[i]), "%0*dn%04d", width, 0, i + i / 2);
			names[i] = store[i];
		}
		cr_expect_leq(strlen(host_ranges_text(names, 1023, 100, text)), 100, "%s", text);
		cr_expect(strstr(text, "] and "), "%s", text);
	}
}
