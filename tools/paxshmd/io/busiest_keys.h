/* SPDX-License-Identifier: Apache-2.0 */
/*
 * busiest_keys: counts this agent's acquires, in total and for the busiest keys, for `paxctl job --report`.
 *
 * The table is set-associative, with a fixed size. A new key replaces the key with the fewest acquires in its set, so
 * the count of a key may be too low. The sum is exact.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_IO_BUSIEST_KEYS_H
#define PAXSHM_TOOLS_PAXSHMD_IO_BUSIEST_KEYS_H

#include <stdint.h>
#include <stdio.h>

#include "shm/layout.h"

#define BUSIEST_KEYS_PLACES 1024u
#define BUSIEST_KEYS_PRINTED 32u

struct busiest_keys {
	uint64_t acquires;
	struct busy_key {
		uint64_t acquires; /* 0: free */
		uint32_t len;
		unsigned char bytes[KEY_MAX];
	} at[BUSIEST_KEYS_PLACES];
};

void busiest_keys_add(struct busiest_keys *b, const void *key, uint32_t len, uint32_t acquires);

/* Writes a line with the sum, then "COUNT HEX" for each of the busiest keys. The table is of no use afterwards. */
void busiest_keys_print(struct busiest_keys *b, FILE *out);

#endif
