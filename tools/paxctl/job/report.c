/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxctl/job/report.h"

#include <inttypes.h>

#include "lib/base/base.h"
#include "lib/base/print.h"
#include "tools/paxctl/common/escape.h"

#define KEYS_SHOWN 10u

bool report_add_totals(struct report *r, const char *text, bool counts_node)
{
	uint64_t acquires, wait_ns;

	if (sscanf(text, "%" SCNu64 " %" SCNu64, &acquires, &wait_ns) != 2)
		return false;
	r->nodes += counts_node;
	r->acquires += acquires;
	r->wait_ns += wait_ns;
	return true;
}

bool report_add_key(struct report *r, const char *text)
{
	struct report_key key = { 0 };
	int skip = 0;
	const char *hex = sscanf(text, "%" SCNu64 " %n", &key.acquires, &skip) == 1 ? text + skip : NULL;
	size_t digits = hex ? strspn(hex, "0123456789abcdefABCDEF") : 0;

	if (!digits || digits % 2 || digits > 2 * sizeof(key.bytes))
		return false;
	for (; key.len < digits / 2; hex += 2)
		key.bytes[key.len++] = (unsigned char)strtoul((char[]){ hex[0], hex[1], '\0' }, NULL, 16);
	if (r->count == r->cap) {
		struct report_key *keys = reallocarray(r->keys, 2 * r->cap + 16, sizeof(key));

		if (!keys)
			return false;
		r->keys = keys;
		r->cap = 2 * r->cap + 16;
	}
	r->keys[r->count++] = key;
	return true;
}

static int by_key(const void *left, const void *right)
{
	const struct report_key *a = left, *b = right;
	int order = memcmp(a->bytes, b->bytes, MIN(a->len, b->len));

	return order ? order : (int)a->len - (int)b->len;
}

static int busiest_first(const void *left, const void *right)
{
	const struct report_key *a = left, *b = right;

	if (a->acquires != b->acquires)
		return a->acquires > b->acquires ? -1 : 1;
	return by_key(a, b);
}

static void merge_keys(struct report *r)
{
	struct report_key *last = r->keys;

	qsort(r->keys, r->count, sizeof(*r->keys), by_key);
	for (const struct report_key *key = r->keys + 1; key < r->keys + r->count; key++) {
		if (by_key(last, key) != 0) {
			*++last = *key;
			continue;
		}
		last->acquires += key->acquires;
	}
	r->count = (size_t)(last - r->keys) + 1;
}

void report_print(struct report *r, unsigned nodes, FILE *out)
{
	char shown[ESCAPED_MAX], of[32] = "";

	if (r->nodes != nodes)
		snprintf(of, sizeof(of), " of %u", nodes);
	print_to(out, "paxctl: %" PRIu64 " acquire%s on %u%s node%s, %.3f s waited\n", r->acquires,
		 r->acquires == 1 ? "" : "s", r->nodes, of, nodes == 1 ? "" : "s", (double)r->wait_ns / NS_PER_S);
	if (!r->count)
		return;
	merge_keys(r);
	qsort(r->keys, r->count, sizeof(*r->keys), busiest_first);
	print_to(out, "%12s  KEY\n", "ACQUIRES");
	for (const struct report_key *key = r->keys; key < r->keys + MIN(r->count, KEYS_SHOWN); key++)
		print_to(out, "%12" PRIu64 "  %s\n", key->acquires, escape_key(key->bytes, key->len, shown));
}

void report_release(struct report *r)
{
	free(r->keys);
	*r = (struct report){ 0 };
}
