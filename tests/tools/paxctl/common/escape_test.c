/* SPDX-License-Identifier: Apache-2.0 */
#include <criterion/criterion.h>
#include <locale.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tools/paxctl/common/escape.h"

static const char *shown(const char *key, size_t len)
{
	static char text[ESCAPED_MAX];

	return escape_key(key, len, text);
}

Test(escape, printable_characters_stay)
{
	cr_assert_str_eq(shown("job 7/results.h5", 16), "job 7/results.h5");
}

Test(escape, what_a_terminal_obeys_is_shown_in_hexadecimal)
{
	cr_assert_str_eq(shown("a\x1b[2J\n\0\x7f", 8), "a\\x1b[2J\\x0a\\x00\\x7f");
}

Test(escape, a_backslash_is_doubled_so_that_no_two_keys_look_alike)
{
	cr_assert_str_eq(shown("\\x00", 4), "\\\\x00");
	cr_assert_str_eq(shown("\0", 1), "\\x00");
}

Test(escape, text_of_the_locale_stays_and_broken_text_does_not)
{
	cr_assert(setlocale(LC_CTYPE, "C.UTF-8"));
	cr_assert_str_eq(shown("\xc3\xa9t\xc3\xa9", 5), "\xc3\xa9t\xc3\xa9");
	cr_assert_str_eq(shown("\xc3", 1), "\\xc3");
	cr_assert_str_eq(shown("\xe2\x80\xae"
			       "abc",
			       6),
			 "\\xe2\\x80\\xaeabc", "a mark of direction turns what follows around");
}

Test(escape, without_a_locale_only_ascii_is_printable)
{
	cr_assert_str_eq(shown("\xc3\xa9", 2), "\\xc3\\xa9");
}

Test(escape, the_longest_key_fits)
{
	char key[255];

	memset(key, 1, sizeof(key));
	cr_assert_eq(strlen(shown(key, sizeof(key))), ESCAPED_MAX - 1);
}

static const char *shown_within(const char *key, int columns)
{
	static char text[ESCAPED_MAX];

	return escape_key_within(key, strlen(key), columns, text);
}

Test(escape, of_a_key_that_is_too_wide_both_ends_are_shown)
{
	cr_assert_str_eq(shown_within("results/2026/run-0041.h5", 24), "results/2026/run-0041.h5");
	cr_assert_str_eq(shown_within("results/2026/run-0041.h5", 17), "results...0041.h5");
	cr_assert_str_eq(shown_within("results/2026/run-0041.h5", 16), "result...0041.h5");
	cr_assert_str_eq(shown_within("results", -5), "...");
}

Test(escape, width_is_counted_as_the_terminal_does)
{
	cr_assert(setlocale(LC_CTYPE, "C.UTF-8"));
	cr_assert_str_eq(shown_within("\xc3\xa9t\xc3\xa9", 3), "\xc3\xa9t\xc3\xa9");
	cr_assert_str_eq(shown_within("\xe6\x97\xa5\xe6\x9c\xac\xe8\xaa\x9e\xe6\x97\xa5", 7), "\xe6\x97\xa5...\xe6\x97\xa5", "each takes two columns");
}

Test(escape, json_has_the_exact_bytes_whatever_they_are)
{
	json_t *text = json_object(), *odd = json_object();

	json_add_key(text, "a\nb", 3);
	cr_assert_str_eq(json_string_value(json_object_get(text, "key")), "a\nb");
	cr_assert_str_eq(json_string_value(json_object_get(text, "key_hex")), "610a62");
	json_add_key(odd, "a\xff", 2);
	cr_assert_str_eq(json_string_value(json_object_get(odd, "key")), "a\\xff");
	cr_assert_str_eq(json_string_value(json_object_get(odd, "key_hex")), "61ff");
	json_decref(text);
	json_decref(odd);
}

Test(escape, json_escapes_all_control_characters_of_a_key_that_is_not_utf8)
{
	json_t *text = json_text("\xff\x1f\x7f\xc2\x80\xc2\x9f\xc2\xa0", 9);

	cr_expect_str_eq(json_string_value(text), "\\xff\\x1f\\x7f\\xc2\\x80\\xc2\\x9f\xc2\xa0");
	json_decref(text);
}

/* Compiles and selects an ISO 8859-1 locale, because few machines have one installed. */
static bool set_latin_locale(void)
{
	char dir[] = "/tmp/latin-XXXXXX", make[128], clean[32];

	cr_assert(mkdtemp(dir));
	snprintf(make, sizeof(make), "localedef -i en_US -f ISO-8859-1 %s/latin >%s/said 2>&1", dir, dir);
	snprintf(clean, sizeof(clean), "rm -r %s", dir);
	setenv("LOCPATH", dir, 1);
	bool set = system(make) != -1 && setlocale(LC_CTYPE, "latin"); /* localedef also fails for warnings */
	cr_assert_eq(system(clean), 0);
	return set;
}

static void check_json_text(void)
{
	json_t *text = json_text("caf\xc3\xa9", 5), *odd = json_text("\\\0caf\xe9", 6), *both = json_text("\xe9\xc3\xa9", 3);

	cr_expect_str_eq(json_string_value(text), "caf\xc3\xa9");
	cr_expect_str_eq(json_string_value(odd), "\\\\\\x00caf\\xe9");
	cr_expect_str_eq(json_string_value(both), "\\xe9\xc3\xa9");
	json_decref(text);
	json_decref(odd);
	json_decref(both);
}

Test(escape, json_goes_by_utf8_in_every_locale)
{
	check_json_text();
	cr_assert(setlocale(LC_CTYPE, "C.UTF-8"));
	check_json_text();
	if (!set_latin_locale())
		cr_skip_test("no locale in ISO 8859-1 can be made here");
	cr_assert_str_eq(shown("caf\xe9", 4), "caf\xe9", "it is text here");
	check_json_text();
}

Test(escape, numbers_of_64_bits_keep_their_digits)
{
	json_t *n = json_u64(UINT64_MAX);

	cr_assert_str_eq(json_string_value(n), "18446744073709551615");
	json_decref(n);
}
