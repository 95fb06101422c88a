/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/convention/enclosing.h"

#include <stdlib.h>

bool enclosing_next(const char **at, uint64_t *ret_hash, uint64_t *ret_token)
{
	while (*at && **at) {
		const char *item = *at + strspn(*at, " ");
		char *end;

		*at = item + strcspn(item, " ");
		if (strncmp(item, "1:", 2) != 0)
			continue;
		*ret_hash = strtoull(item + 2, &end, 16);
		if (*end != ':')
			continue;
		*ret_token = strtoull(end + 1, &end, 10);
		if (end == *at)
			return true;
	}
	return false;
}
