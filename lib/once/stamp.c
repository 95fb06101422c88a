/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/once/stamp.h"

#include <inttypes.h>
#include <stdlib.h>

#include "lib/base/small_file.h"

#define HEAD "stamp 1 "
#define DIGITS 16u

const char *stamp_format(struct once_stamp stamp, const char *rest, char ret[STAMP_TEXT_BYTES])
{
	if (stamp.is_set)
		snprintf(ret, STAMP_TEXT_BYTES, HEAD "%016" PRIx64 "\n%s", stamp.hash, rest);
	else
		snprintf(ret, STAMP_TEXT_BYTES, "%s", rest);
	return ret;
}

struct once_stamp stamp_read(const char *path, char ret_rest[STAMP_TEXT_BYTES])
{
	char text[STAMP_TEXT_BYTES] = "";
	const char *digits = text + strlen(HEAD), *rest = text;
	struct once_stamp stamp = { 0 };

	(void)small_file_read(path, text, sizeof(text));
	if (strncmp(text, HEAD, strlen(HEAD)) == 0 && strspn(digits, "0123456789abcdef") == DIGITS &&
	    digits[DIGITS] == '\n') {
		stamp = (struct once_stamp){ .is_set = true, .hash = strtoull(digits, NULL, 16) };
		rest = digits + DIGITS + 1;
	}
	snprintf(ret_rest, STAMP_TEXT_BYTES, "%s", rest);
	return stamp;
}
