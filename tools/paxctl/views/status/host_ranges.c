/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxctl/views/status/host_ranges.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define DIGITS "0123456789"
#define DIGITS_MAX 18u
#define MORE " and %zu more"

/* The common prefix and suffix of names that differ in one number only. */
struct pattern {
	const char *prefix, *suffix;
	int prefix_len;
};

/* Splits `name` around the number in which it first differs from `next`. */
static struct pattern pattern_of(const char *name, const char *next)
{
	int at = 0;

	while (name[at] && name[at] == next[at])
		at++;
	while (at && isdigit((unsigned char)name[at - 1]))
		at--;
	return (struct pattern){ .prefix = name, .prefix_len = at, .suffix = name + at + strspn(name + at, DIGITS) };
}

/* Returns the length of the name's number, or 0 if the name does not match. */
static int digits_of(const struct pattern *p, const char *name)
{
	if (strncmp(name, p->prefix, (size_t)p->prefix_len) != 0)
		return 0;
	size_t digits = strspn(name + p->prefix_len, DIGITS);

	return digits <= DIGITS_MAX && strcmp(name + p->prefix_len + digits, p->suffix) == 0 ? (int)digits : 0;
}

/* Counts the names, from the first on, whose numbers are consecutive and zero-padded like the first. */
static size_t range_length(const struct pattern *p, const char *const *names, size_t n)
{
	unsigned long long first = strtoull(names[0] + p->prefix_len, NULL, 10);
	size_t length = 1;

	for (; length < n; length++) {
		char number[DIGITS_MAX + 3];
		int digits = snprintf(number, sizeof(number), "%0*llu", digits_of(p, names[0]), first + length);

		if (digits_of(p, names[length]) != digits ||
		    strncmp(names[length] + p->prefix_len, number, (size_t)digits) != 0)
			break;
	}
	return length;
}

struct line {
	char *text;
	size_t len, columns;
	size_t shown, total; /* numbers of names */
};

/* Appends `piece`, which stands for `count` names, if there is room for it and for `closing` bytes behind it. */
static bool append(struct line *line, const char *piece, size_t count, size_t closing)
{
	size_t left = line->total - line->shown - count, more = left ? (size_t)snprintf(NULL, 0, MORE, left) : 0;

	if (line->shown && line->len + strlen(piece) + closing + more > line->columns)
		return false;
	line->len += (size_t)sprintf(line->text + line->len, "%s", piece);
	line->shown += count;
	return true;
}

/* Appends the next names, as long as they match. Returns false if the line is full. */
static bool append_group(struct line *line, const struct pattern *p, const char *const *names)
{
	size_t before = line->shown;
	bool fits = true;

	while (fits && line->shown < line->total && digits_of(p, names[line->shown])) {
		size_t length = range_length(p, names + line->shown, line->total - line->shown);
		const char *first = names[line->shown], *last = names[line->shown + length - 1];
		char piece[HOST_RANGES_TEXT / 2];
		int at = sprintf(piece, "%s", line->shown ? "," : "");

		if (line->shown == before)
			at += sprintf(piece + at, "%.*s[", p->prefix_len, p->prefix);
		at += sprintf(piece + at, "%.*s", digits_of(p, first), first + p->prefix_len);
		if (length > 1)
			sprintf(piece + at, "-%.*s", digits_of(p, last), last + p->prefix_len);
		fits = append(line, piece, length, strlen(p->suffix) + 1);
	}
	if (line->shown > before)
		line->len += (size_t)sprintf(line->text + line->len, "]%s", p->suffix);
	return fits;
}

static bool append_name(struct line *line, const char *name)
{
	char piece[HOST_RANGES_TEXT / 2];

	snprintf(piece, sizeof(piece), "%s%s", line->shown ? "," : "", name);
	return append(line, piece, 1, 0);
}

char *host_ranges_text(const char *const *names, size_t n, size_t columns, char out[HOST_RANGES_TEXT])
{
	struct line line = { .text = out, .columns = columns, .total = n };

	*out = '\0';
	for (bool fits = true; fits && line.shown < n;) {
		const char *name = names[line.shown], *next = line.shown + 1 < n ? names[line.shown + 1] : "";
		struct pattern p = pattern_of(name, next);

		fits = digits_of(&p, name) && digits_of(&p, next) ? append_group(&line, &p, names)
								  : append_name(&line, name);
	}
	if (line.shown < n)
		sprintf(out + line.len, MORE, n - line.shown);
	return out;
}
