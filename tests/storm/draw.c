/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/storm/draw.h"

#include <errno.h>
#include <inttypes.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>

#include "lib/base/base.h"

static const char *const fault_names[] = {
	[DRAW_TWICE] = "a number was given twice",
	[DRAW_FELL] = "a later draw got a smaller number",
	[DRAW_NOT_CREATED] = "a number is of a counter that nobody created",
	[DRAW_OUTLIVED] = "a counter outlived its era",
	[DRAW_MISSING] = "a counter was lost within its era",
};

static void describe(const struct draw *d, uint64_t zero, char *text, size_t cap)
{
	snprintf(text, cap,
		 "host %u, eras %u to %u: result %d, %" PRId64 " + %" PRId64 ", called %" PRIu64
		 " us, returned %" PRIu64 " us",
		 d->host, d->era_before, d->era_after, d->rc, d->number, d->by, (d->called_ns - zero) / 1000,
		 (d->returned_ns - zero) / 1000);
}

static void found(struct draw_verdict *v, enum draw_fault fault, const struct draw *first, const struct draw *second)
{
	uint64_t zero = MIN(first->called_ns, second->called_ns);
	char one[200], two[200];

	if (v->fault)
		return;
	v->fault = fault;
	describe(first, zero, one, sizeof(one));
	describe(second, zero, two, sizeof(two));
	snprintf(v->text, sizeof(v->text), "%s, key %" PRIu64 ":\n  %s\n  %s", fault_names[fault], first->key, one,
		 two);
}

static bool has_number(const struct draw *d)
{
	return d->returned_ns && d->rc == 0;
}

static int64_t era_of(const struct draw *d)
{
	return d->number / DRAW_ERA_NUMBERS - 1;
}

/* Orders the calls to counters by key, and then by the number that they got. Those without a number come last. */
static int by_key_and_number(const void *a, const void *b)
{
	const struct draw *x = a, *y = b;

	if (x->key != y->key)
		return x->key < y->key ? -1 : 1;
	if (!has_number(x) || !has_number(y))
		return has_number(y) - has_number(x);
	return (x->number > y->number) - (x->number < y->number);
}

/* Checks the numbers that one counter gave out. `draws` has its successful calls, sorted by number. */
static void judge_numbers(struct draw_verdict *v, const struct draw *draws, size_t n)
{
	const struct draw *last_called = draws;
	unsigned eras = 0;

	for (const struct draw *d = draws; d < draws + n; d++) {
		if (era_of(d) < 0 || era_of(d) > d->era_after)
			found(v, DRAW_NOT_CREATED, d, d);
		if (era_of(d) < d->era_before)
			found(v, DRAW_OUTLIVED, d, d);
		if (d > draws && d->number < d[-1].number + d[-1].by)
			found(v, DRAW_TWICE, d - 1, d);
		if (d->returned_ns < last_called->called_ns)
			found(v, DRAW_FELL, d, last_called);
		if (d->called_ns > last_called->called_ns)
			last_called = d;
		eras += d == draws || era_of(d) != era_of(d - 1);
	}
	v->numbers += n;
	v->eras = MAX(v->eras, eras);
}

/* Returns the call that got the smallest number in this era, or NULL. `draws` is sorted by number. */
static const struct draw *first_of_era(const struct draw *draws, size_t n, uint32_t era)
{
	size_t low = 0, high = n;

	while (low < high) {
		size_t middle = low + (high - low) / 2;

		if (era_of(&draws[middle]) < era)
			low = middle + 1;
		else
			high = middle;
	}
	return low < n && era_of(&draws[low]) == era ? &draws[low] : NULL;
}

static void judge_key(struct draw_verdict *v, const struct draw *draws, size_t n)
{
	size_t numbers = 0;

	while (numbers < n && has_number(&draws[numbers]))
		numbers++;
	judge_numbers(v, draws, numbers);
	for (const struct draw *d = draws + numbers; d < draws + n; d++) {
		if (!d->returned_ns || d->rc != -ENODATA) {
			v->failed++;
			continue;
		}
		const struct draw *first = first_of_era(draws, numbers, d->era_after);

		v->missing++;
		if (first && first->returned_ns < d->called_ns)
			found(v, DRAW_MISSING, first, d);
	}
}

struct draw_verdict draw_judge(struct draw *draws, size_t n)
{
	struct draw_verdict v = { 0 };

	qsort(draws, n, sizeof(*draws), by_key_and_number);
	for (size_t begin = 0, end = 0; begin < n; begin = end) {
		while (end < n && draws[end].key == draws[begin].key)
			end++;
		judge_key(&v, draws + begin, end - begin);
	}
	return v;
}
