/* SPDX-License-Identifier: Apache-2.0 */
/*
 * starter_name: the names that starters use among themselves (paxctl-starter(1)). They begin with
 * "paxshm.starter/UID/". paxctl registers them, and the library leaves them out of its lists of names.
 */
#ifndef PAXSHM_LIB_CONVENTION_STARTER_NAME_H
#define PAXSHM_LIB_CONVENTION_STARTER_NAME_H

#include <stdint.h>
#include <stdio.h>
#include <string.h>

#define STARTER_NAME_PREFIX "paxshm.starter/"
#define STARTER_NAME_BYTES 96 /* with the longest uid and host name, and the NUL */

static inline char *starter_name(uint32_t uid, const char *host, char ret[STARTER_NAME_BYTES])
{
	snprintf(ret, STARTER_NAME_BYTES, STARTER_NAME_PREFIX "%u/%.63s", (unsigned)uid, host);
	return ret;
}

/* `key` ends with a NUL. */
static inline bool starter_name_is_reserved(const char *key)
{
	return strncmp(key, STARTER_NAME_PREFIX, strlen(STARTER_NAME_PREFIX)) == 0;
}

/* Returns whether the key, which has no NUL, has the form PREFIX UID/HOST. Each host of a job registers one such name,
 * and no other host waits for it. */
static inline bool starter_name_is_of_host(const uint8_t *key, size_t key_len)
{
	size_t len = strlen(STARTER_NAME_PREFIX);
	unsigned slashes = 0;

	if (key_len < len || memcmp(key, STARTER_NAME_PREFIX, len) != 0)
		return false;
	for (size_t i = len; i < key_len; i++)
		slashes += key[i] == '/';
	return slashes == 1;
}

static inline bool starter_name_belongs_to(const char *key, uint32_t uid)
{
	char prefix[STARTER_NAME_BYTES];

	starter_name(uid, "", prefix);
	return strncmp(key, prefix, strlen(prefix)) == 0;
}

#endif
