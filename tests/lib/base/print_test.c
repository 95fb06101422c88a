/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of print(): which bytes it escapes, which it leaves alone, and where it truncates a string. */
#define _GNU_SOURCE
#include "lib/base/print.h"

#include <criterion/criterion.h>
#include <iconv.h>
#include <stdlib.h>
#include <string.h>

#define FOLDER "/scratch/projects/climate/ensemble-0041/member-017/restart/"

static const char *shown(const char *text)
{
	static char out[2][1024];
	static unsigned turn;

	print_into(out[++turn % 2], sizeof(out[0]), "%s", text);
	return out[turn % 2];
}

Test(print, what_a_terminal_obeys_is_shown_in_hexadecimal)
{
	cr_expect_str_eq(shown(FOLDER "\x1b[2J\r\t\x7f"), FOLDER "\\x1b[2J\\x0d\\x09\\x7f");
	cr_expect_str_eq(shown("\x9b[2J"), "\\x9b[2J", "CSI as one byte");
	cr_expect_str_eq(shown("\xc2\x9b[2J"), "\\xc2\\x9b[2J", "CSI in UTF-8");
	cr_expect_str_eq(shown("\xc0\x9b[2J"), "\\xc0\\x9b[2J", "ESC in too many bytes");
	cr_expect_str_eq(shown("\xe2\x80\xaetxt\xe2\x80\xac"), "\\xe2\\x80\\xaetxt\\xe2\\x80\\xac", "right to left");
}

Test(print, utf8_stays_without_a_locale)
{
	const char *path = FOLDER "r\xc3\xa9sultats/e\xcc\x81t\xc3\xa9/\xe6\x97\xa5\xe6\x9c\xac/\xf0\x9f\x8c\x8d.nc";

	cr_assert_str_eq(shown(path), path);
}

/* The test tries all pairs of first and second bytes. The third and fourth are valid continuation bytes. */
Test(print, nothing_stays_that_iconv_does_not_take_for_utf8)
{
	iconv_t to_utf16 = iconv_open("UTF-16LE", "UTF-8");
	unsigned stayed = 0;

	for (unsigned pair = 0x8000; pair <= 0xffff; pair++) {
		char text[] = { (char)(pair >> 8), (char)pair, '\xb5', '\xb5' }, wide[8], *in = text, *out = wide;
		size_t len = printable_length(text, sizeof(text)), left = len, room = sizeof(wide);

		if (!len)
			continue;
		stayed++;
		cr_assert(iconv(to_utf16, &in, &left, &out, &room) == 0 && !left, "%04x", pair);
		cr_assert_eq(printable_length(text, len - 1), 0, "%04x is read past its end", pair);
	}
	cr_assert_gt(stayed, 3000);
	iconv_close(to_utf16);
}

Test(print, nothing_is_escaped_twice)
{
	const char *once = shown("a\\b\n\xff");

	cr_assert_str_eq(once, "a\\b\\x0a\\xff");
	cr_assert_str_eq(shown(once), once);
}

Test(print, only_the_format_ends_a_line)
{
	char out[64];

	print_into(out, sizeof(out), "\n%s\n\n%*d%c%.2s\n", "a\nb", 3, 7, '\n', "\n\n\n");
	cr_assert_str_eq(out, "\na\\x0ab\n\n  7\\x0a\\x0a\\x0a\n");
}

Test(print, a_string_is_cut_between_characters_and_escapes)
{
	static const char *const expected[] = {
		"", "a", "a", "a\xc3\xa9", "a\xc3\xa9", "a\xc3\xa9", "a\xc3\xa9", "a\xc3\xa9\\x1b", "a\xc3\xa9\\x1bz"
	};

	for (size_t size = 1; size <= sizeof(expected) / sizeof(expected[0]); size++) {
		char *out = malloc(size);

		cr_expect_eq(print_into(out, size, "%s", "a\xc3\xa9\x1bz"), strlen(expected[size - 1]));
		cr_expect_str_eq(out, expected[size - 1]);
		free(out);
	}
}

Test(print, a_stream_gets_text_of_any_length)
{
	static char escapes[100000];

	memset(escapes, 0x1b, sizeof(escapes));
	for (int n = 500; n < (int)sizeof(escapes); n = n < 520 ? n + 1 : n * 8) {
		char *text;
		size_t len;
		FILE *out = open_memstream(&text, &len);

		cr_assert_eq(print_to(out, "%.*s\n", n, escapes), 4 * n + 1);
		fclose(out);
		cr_assert_eq(len, 4 * (size_t)n + 1);
		cr_assert_str_eq(text + len - 5, "\\x1b\n");
		free(text);
	}
}
