/* SPDX-License-Identifier: Apache-2.0 */
#define _XOPEN_SOURCE 700
#include "tools/paxctl/common/escape.h"

#include <errno.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <wchar.h>

#include "tools/paxctl/common/paxctl.h"

char *escape_key_within(const void *key, size_t len, int columns, char out[ESCAPED_MAX])
{
	wchar_t text[ESCAPED_MAX];
	size_t tail = mbstowcs(text, escape_key(key, len, out), ESCAPED_MAX), head = 0;

	if (tail >= ESCAPED_MAX || wcswidth(text, tail) <= columns)
		return out;
	/* Characters are kept from both ends in turn. The end comes first, because paths usually differ there. */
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
	text[head] = L'\0'; /* this character is in the omitted middle, which is never empty */
	return snprintf(out, ESCAPED_MAX, "%ls...%ls", text, text + tail) < 0 ? escape_key(key, len, out) : out;
}

/* Returns the length in bytes of the UTF-8 character at `at`, or 0 if it is invalid or a control character. */
static size_t utf8(const char *at, size_t len)
{
	if ((uint8_t)*at < ' ' || *at == 0x7f || (len > 1 && (uint8_t)*at == 0xc2 && (uint8_t)at[1] < 0xa0))
		return 0;
	for (size_t n = 1; n <= len && n <= 4; n++) {
		json_t *character = json_stringn(at, n);
		bool taken = character != NULL; /* jansson decides what is valid, because it must accept the result */

		json_decref(character);
		if (taken)
			return n;
	}
	return 0;
}

json_t *json_text(const void *bytes, size_t len)
{
	json_t *exact = json_stringn(bytes, len); /* NULL if the bytes are not valid UTF-8 */

	if (exact)
		return exact;
	char *text = malloc(4 * len + 1);
	json_t *escaped = text ? json_string(escape_bytes(bytes, len, utf8, text)) : NULL;

	free(text);
	return escaped;
}

json_t *json_hex(const void *bytes, size_t len)
{
	char *hex = malloc(2 * len + 1);

	if (!hex)
		return NULL;
	for (size_t i = 0; i < 2 * len; i++)
		hex[i] = "0123456789abcdef"[((const uint8_t *)bytes)[i / 2] >> (i % 2 ? 0 : 4) & 15];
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
	flockfile(stdout); /* jansson calls fwrite() even for a comma, and each call would take this lock anew */
	int rc = json_dumpf(document, stdout, JSON_INDENT(2));

	funlockfile(stdout);
	json_decref(document);
	if (rc < 0 && !ferror(stdout))
		return fail("JSON", -ENOMEM);
	print("\n");
	return 0;
}
