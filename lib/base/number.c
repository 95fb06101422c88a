/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/base/number.h"

#include <stdckdint.h>
#include <string.h>

const char *number_scan(const char *text, uint64_t *ret)
{
	size_t len = text ? strspn(text, "0123456789") : 0;
	uint64_t n = 0;

	if (!len)
		return NULL;
	for (size_t i = 0; i < len; i++)
		if (ckd_mul(&n, n, 10) || ckd_add(&n, n, text[i] - '0'))
			return NULL;
	*ret = n;
	return text + len;
}

int64_t number_parse(const char *text, uint64_t least, int64_t most)
{
	uint64_t n;
	const char *end = number_scan(text, &n);

	return end && !*end && n >= least && n <= (uint64_t)most ? (int64_t)n : -1;
}

const char *number_unpadded(const char *text)
{
	text += strspn(text, " \t\n\v\f\r");
	return text + (*text == '+');
}
