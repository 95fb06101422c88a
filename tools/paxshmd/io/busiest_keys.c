/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/io/busiest_keys.h"

#include <inttypes.h>

#include "lib/base/base.h"

#define WAYS 8u

void busiest_keys_add(struct busiest_keys *b, const void *key, uint32_t len, uint32_t acquires)
{
	struct busy_key *set = &b->at[hash_bytes(0, key, len) % (BUSIEST_KEYS_PLACES / WAYS) * WAYS], *least = set;

	ASSERT(len <= KEY_MAX);
	b->acquires += acquires;
	for (struct busy_key *k = set; k < set + WAYS; k++) {
		if (k->len == len && !memcmp(k->bytes, key, len)) {
			k->acquires += acquires;
			return;
		}
		if (k->acquires < least->acquires)
			least = k;
	}
	least->acquires = acquires;
	least->len = len;
	memcpy(least->bytes, key, len);
}

static int busiest_first(const void *left, const void *right)
{
	const struct busy_key *a = left, *b = right;

	return (a->acquires < b->acquires) - (a->acquires > b->acquires);
}

void busiest_keys_print(struct busiest_keys *b, FILE *out)
{
	qsort(b->at, BUSIEST_KEYS_PLACES, sizeof(b->at[0]), busiest_first);
	fprintf(out, "%" PRIu64 "\n", b->acquires);
	for (const struct busy_key *k = b->at; k < b->at + BUSIEST_KEYS_PRINTED && k->acquires; k++) {
		fprintf(out, "%" PRIu64 " ", k->acquires);
		for (uint32_t i = 0; i < k->len; i++)
			fprintf(out, "%02x", k->bytes[i]);
		fputc('\n', out);
	}
}
