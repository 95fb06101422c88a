/* SPDX-License-Identifier: Apache-2.0 */
/* path_key: generates realistic keys: paths of 60 to 250 bytes that differ only at their end. They are relative,
 * because an absolute path is a file's key, whose lock takes a second key. */
#ifndef PAXSHM_TESTS_PATH_KEY_H
#define PAXSHM_TESTS_PATH_KEY_H

#include <stdio.h>
#include <string.h>

struct path_key {
	char text[251];
	size_t len;
};

/* Returns the key with this number. Number 0 gives the shortest key, and 190 the longest. */
static inline struct path_key path_key(unsigned number)
{
	static const char folder[] = "research/climate/";
	struct path_key key = { .len = 60 + number % 191 };
	char name[24];
	size_t name_len = (size_t)snprintf(name, sizeof(name), "/%u.nc", number);

	memset(key.text, 'd', key.len);
	memcpy(key.text, folder, sizeof(folder) - 1);
	memcpy(key.text + key.len - name_len, name, name_len);
	return key;
}

#endif
