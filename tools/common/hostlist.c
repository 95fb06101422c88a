/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/common/hostlist.h"

#include <errno.h>

#include "lib/base/base.h"

#define DIGITS "0123456789"
#define DIGITS_MAX 9u
#define TOO_MANY "the list names too many hosts; correct its ranges"

struct range {
	uint32_t first, count;
	int width;
};

/* The read_ functions advance *at past what they have read. They return NULL on success, or an error message. */

static const char *read_number(const char **at, uint32_t *ret)
{
	size_t len = strspn(*at, DIGITS);

	if (!len)
		return "brackets may hold only numbers and ranges; write them like [1-4,7]";
	if (len > DIGITS_MAX)
		return "a number has more than nine digits; write its first digits before the bracket";
	*ret = (uint32_t)strtoul(*at, NULL, 10);
	*at += len;
	return NULL;
}

/* *at stands on the bracket or comma before the range. */
static const char *read_range(const char **at, struct range *ret)
{
	const char *begin = ++*at, *why;
	uint32_t last;

	*ret = (struct range){ .count = 1 };
	why = read_number(at, &ret->first);
	ret->width = (int)(*at - begin);
	if (why || **at != '-')
		return why;
	++*at;
	why = read_number(at, &last);
	if (why)
		return why;
	if (last < ret->first)
		return "a range ends below its beginning; write the lower number first";
	ret->count = last - ret->first + 1;
	return NULL;
}

static const char *read_bracket(const char **at, uint64_t *ret_count)
{
	*ret_count = 0;
	do {
		struct range range;
		const char *why = read_range(at, &range);

		if (why)
			return why;
		*ret_count += range.count;
		if (*ret_count > HOSTLIST_MAX)
			return TOO_MANY;
	} while (**at == ',');
	if (**at != ']')
		return "a bracket is not closed after its numbers; write it like [1-4,7]";
	++*at;
	return NULL;
}

/* Returns the length of the literal text at `at`, up to the next bracket or comma. A bracketed IPv6 address is
 * literal. */
static size_t literal_length(const char *at)
{
	size_t len = strcspn(at, "]"), colon = strcspn(at, ":]");
	bool is_ipv6 = at[0] == '[' && at[len] == ']' && colon < len && memchr(at + colon + 1, ':', len - colon - 1);

	return is_ipv6 ? len + 1 : strcspn(at, "[],");
}

static const char *read_item(const char **at, uint64_t *ret_count)
{
	*ret_count = 1;
	if (!**at || **at == ',')
		return "a name is missing beside a comma; remove that comma";
	while (**at && **at != ',') {
		size_t len = literal_length(*at);
		uint64_t count = 1;
		const char *why = NULL;

		if (len)
			*at += len;
		else
			why = **at == ']' ? "a ] closes no bracket; remove it, or add the [" : read_bracket(at, &count);
		if (why)
			return why;
		*ret_count *= count;
		if (*ret_count > HOSTLIST_MAX)
			return TOO_MANY;
	}
	return NULL;
}

/* Skips the comma behind an item, and spaces behind that. False: the list ends here. */
static bool next_item(const char **at)
{
	if (!**at)
		return false;
	*at += 1 + strspn(*at + 1, " ");
	return true;
}

int hostlist_count(const char *list, const char **ret_why)
{
	uint64_t sum = 0;

	do {
		uint64_t count;
		const char *why = read_item(&list, &count);

		sum += count;
		if (why || sum > HOSTLIST_MAX) {
			*ret_why = why ? why : TOO_MANY;
			return -EINVAL;
		}
	} while (next_item(&list));
	return (int)sum;
}

/* ---- one name of a valid list ---- */

static int print_number(const char *bracket, uint64_t index, char *ret, size_t cap)
{
	struct range range;

	while (!read_range(&bracket, &range) && index >= range.count)
		index -= range.count;
	return snprintf(ret, cap, "%0*u", range.width, range.first + (unsigned)index);
}

/* Writes name number `index` of the item at `at`, which expands to `count` names. */
static size_t print_item(const char *at, uint64_t index, uint64_t count, char *ret, size_t cap)
{
	size_t len = 0;

	while (*at && *at != ',') {
		size_t literal = literal_length(at), used = MIN(len, cap - 1);
		const char *begin = at;
		uint64_t numbers;

		if (literal) {
			len += (size_t)snprintf(ret + used, cap - used, "%.*s", (int)literal, at);
			at += literal;
			continue;
		}
		ASSERT(!read_bracket(&at, &numbers));
		count /= numbers;
		len += (size_t)print_number(begin, index / count % numbers, ret + used, cap - used);
	}
	return len;
}

size_t hostlist_name(const char *list, unsigned index, char *ret, size_t cap)
{
	for (;;) {
		const char *item = list;
		uint64_t count;

		ASSERT(!read_item(&list, &count));
		if (index < count)
			return print_item(item, index, count, ret, cap);
		index -= (unsigned)count;
		ASSERT(next_item(&list));
	}
}
