/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the strict parser of decimal numbers. */
#include "lib/base/number.h"

#include <criterion/criterion.h>

#include "lib/base/base.h"

Test(number, a_scan_returns_the_rest)
{
	uint64_t n = 0;

	cr_expect_str_eq(number_scan("010.5", &n), ".5");
	cr_expect_eq(n, 10);
	cr_expect_str_eq(number_scan("18446744073709551615", &n), "");
	cr_expect_eq(n, UINT64_MAX);
}

Test(number, a_failed_scan_stores_nothing)
{
	const char *const texts[] = {
		NULL, "", " 1", "+1", "-1", "x", "18446744073709551616", "184467440737095516150"
	};
	uint64_t n = 7;

	for (size_t i = 0; i < ARRAY_LEN(texts); i++)
		cr_expect(!number_scan(texts[i], &n) && n == 7, "text %zu", i);
}

Test(number, the_whole_text_must_be_a_number_in_the_range)
{
	cr_expect_eq(number_parse("0", 0, 9), 0);
	cr_expect_eq(number_parse("3", 3, 3), 3);
	cr_expect_eq(number_parse("2", 3, 4), -1);
	cr_expect_eq(number_parse("5", 3, 4), -1);
	cr_expect_eq(number_parse("3 ", 3, 4), -1);
	cr_expect_eq(number_parse("0x3", 0, 4), -1);
	cr_expect_eq(number_parse("9223372036854775808", 0, INT64_MAX), -1);
	cr_expect_eq(number_parse(NULL, 0, 4), -1);
}

Test(number, an_argument_may_be_padded)
{
	cr_expect_str_eq(number_unpadded(" \t+12"), "12");
	cr_expect_str_eq(number_unpadded("++12"), "+12");
	cr_expect_str_eq(number_unpadded(" -12"), "-12");
}
