/* SPDX-License-Identifier: Apache-2.0 */
#include "bench/harness/key.h"

#include "lib/base/base.h"

size_t key_path(char ret[KEY_BYTES], uint64_t n, const char *name)
{
	/* Key lengths. They take 0, 0, 0, 1, 1, 1, 2 and 3 of the lock table's cells for long keys: one on average. */
	static const uint8_t lengths[] = { 60, 62, 64, 90, 110, 128, 180, 250 };
	static const char directories[] =
		KEY_DIRECTORY "output" KEY_DIRECTORY "restart" KEY_DIRECTORY "ocean" KEY_DIRECTORY;
	size_t len = lengths[n % ARRAY_LEN(lengths)], name_len = strlen(name);

	ASSERT(name_len <= 48);
	memcpy(ret, directories, len - name_len - 1);
	ret[len - name_len - 1] = '/';
	memcpy(ret + len - name_len, name, name_len + 1);
	return len;
}
