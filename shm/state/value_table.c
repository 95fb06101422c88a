/* SPDX-License-Identifier: Apache-2.0 */
#include "shm/state/value_table.h"

#include <stdckdint.h>
#include <errno.h>

#include "shm/state/loss.h"

static bool is_delegated_for(const struct tables *t, uint32_t row, const struct command *c)
{
	struct lock_value v = table_value(t, row);

	return v.mode == LOCK_MODE_EX && v.host == c->host && v.delegation == c->value.delegation;
}

static bool confirms_loss(const struct command *c)
{
	return c->key_len == sizeof(LOSS_KEY) - 1 && memcmp(c->key, LOSS_KEY, c->key_len) == 0;
}

int value_table_write(struct tables *t, struct undo *u, const struct command *c)
{
	uint32_t row = table_find(t, c->key, c->key_len);

	if (!row || !is_delegated_for(t, row, c))
		return -ESTALE;
	if (c->value.len && !table_value_cell(t, row) && t->agreed.cells_used >= value_table_cells_max(t))
		return -ENOSPC;
	table_set_value_cell(t, u, row, c->value.bytes, c->value.len);
	if (confirms_loss(c))
		SET(u, t->agreed.unconfirmed_loss, 0);
	return 0;
}

/* ---- counters ---- */

/* Parses decimal digits with an optional minus sign. The sum is built as a negative number, so that INT64_MIN fits. */
static int number_parse(const struct value_cell *cell, int64_t *ret)
{
	bool negative = cell->bytes[0] == '-', overflows = false;
	int64_t sum = 0;

	ASSERT(cell->len >= 1 && cell->len <= VALUE_MAX);
	if (cell->len == negative)
		return -EILSEQ;
	for (uint32_t i = negative; i < cell->len; i++) {
		if (cell->bytes[i] < '0' || cell->bytes[i] > '9')
			return -EILSEQ;
		overflows |= ckd_mul(&sum, sum, 10);
		overflows |= ckd_sub(&sum, sum, cell->bytes[i] - '0');
	}
	if (overflows || (!negative && sum == INT64_MIN))
		return -EOVERFLOW;
	*ret = negative ? sum : -sum;
	return 0;
}

static void number_store(struct tables *t, struct undo *u, uint32_t row, int64_t number)
{
	uint8_t text[VALUE_MAX], *end = text + sizeof(text), *at = end;
	uint64_t rest = number < 0 ? -(uint64_t)number : (uint64_t)number;

	do
		*--at = (uint8_t)('0' + rest % 10);
	while (rest /= 10);
	if (number < 0)
		*--at = '-';
	table_set_value_cell(t, u, row, at, (uint32_t)(end - at));
}

int value_table_add(struct tables *t, struct undo *u, const struct command *c, int64_t *ret_before)
{
	uint32_t row = table_find(t, c->key, c->key_len);
	const struct value_cell *cell = row ? table_value_cell(t, row) : NULL;
	int64_t before = 0, sum;

	/* -EBUSY takes precedence over -ENODATA, because the holder may be about to create the counter. */
	if (row && table_value(t, row).delegation && !is_delegated_for(t, row, c))
		return -EBUSY;
	int rc = cell ? number_parse(cell, &before) : -ENODATA;

	if (rc < 0)
		return rc;
	if (ckd_add(&sum, before, c->value.by))
		return -EOVERFLOW;
	number_store(t, u, row, sum);
	*ret_before = before;
	return 0;
}
