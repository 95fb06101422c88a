/* SPDX-License-Identifier: Apache-2.0 */
#define _XOPEN_SOURCE 700
#include "tools/paxctl/common/escape.h"

#include <errno.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <wchar.h>

#include "lib/base/print.h"
#include "tools/paxctl/common/paxctl.h"

/* Bytes of the printable character at `at`; 0: there is none. */
static size_t printable(const char *at, size_t len)
{
	mbstate_t state = { 0 };
	wchar_t c;
	size_t n = mbrtowc(&c, at, len, &state);

	/* Characters without width are combining marks and marks of direction: they change what stands around them. */
	if (n == 0 || n > len || wcwidth(c) <= 0)
		return 0;
	return n;
}

/* `character` answers the bytes of the one at `at` that may stay as it is; 0: there is none. */
static char *escape(const char *in, size_t len, size_t (*character)(const char *at, size_t len), char *out)
{
	char *to = out;

	while (len) {
		size_t n = character(in, len);

		if (n && *in == '\\')
			*to++ = '\\';
		if (n) {
			memcpy(to, in, n);
			to += n;
		} else {
			n = 1;
			to += sprintf(to, "\\x%02x", (unsigned char)*in);
		}
		in += n;
		len -= n;
	}
	*to = 0;
	return out;
}

char *escape_key(const void *key, size_t len, char *out)
{
	return escape(key, len, printable, out);
}

char *escape_key_within(const void *key, size_t len, int columns, char out[ESCAPED_MAX])
{
	wchar_t text[ESCAPED_MAX];
	size_t tail = mbstowcs(text, escape_key(key, len, out), ESCAPED_MAX), head = 0;

	if (tail >= ESCAPED_MAX || wcswidth(text, tail) <= columns)
		return out;
	/* From both ends in turn, the end first: there paths differ. */
	columns -= (int)strlen("...");
	for (bool end = true;; end = !end) {
		columns -= wcwidth(text[end ? tail - 1 : head]);
		if (columns < 0)
			break;
		if (end)
			tail--;
		else
			head++;
	}
	text[head] = L'\0'; /* it is left out: not all fitted */
	return snprintf(out, ESCAPED_MAX, "%ls...%ls", text, text + tail) < 0 ? escape_key(key, len, out) : out;
}

/* Bytes of the character of UTF-8 at `at`, no control character; 0: there is none. */
static size_t utf8(const char *at, size_t len)
{
	if ((uint8_t)*at < ' ' || *at == 0x7f || (len > 1 && (uint8_t)*at == 0xc2 && (uint8_t)at[1] < 0xa0))
		return 0;
	for (size_t n = 1; n <= len && n <= 4; n++) {
		json_t *character = json_stringn(at, n);
		bool taken = character != NULL; /* who must take the text decides */

		json_decref(character);
		if (taken)
			return n;
	}
	return 0;
}

json_t *json_text(const void *bytes, size_t len)
{
	json_t *exact = json_stringn(bytes, len); /* NULL: no UTF-8 */

	if (exact)
		return exact;
	char *text = malloc(4 * len + 1);
	json_t *escaped = text ? json_string(escape(bytes, len, utf8, text)) : NULL;

	free(text);
	return escaped;
}

json_t *json_hex(const void *bytes, size_t len)
{
	char *hex = malloc(2 * len + 1);

	if (!hex)
		return NULL;
	for (size_t i = 0; i < len; i++)
		sprintf(hex + 2 * i, "%02x", ((const unsigned char *)bytes)[i]);
	json_t *string = json_stringn(hex, 2 * len);

	free(hex);
	return string;
}

void json_add_key(json_t *object, const void *key, size_t len)
{
	json_object_set_new(object, "key", json_text(key, len));
	json_object_set_new(object, "key_hex", json_hex(key, len));
}

json_t *json_u64(unsigned long long n)
{
	char text[24];

	snprintf(text, sizeof(text), "%llu", n);
	return json_string(text);
}

int json_print(json_t *document)
{
	int rc = json_dumpf(document, stdout, JSON_INDENT(2));

	json_decref(document);
	if (rc < 0 && !ferror(stdout))
		return fail("JSON", -ENOMEM);
	print("\n");
	return 0;
}
