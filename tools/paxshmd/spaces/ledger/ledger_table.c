/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/spaces/ledger/ledger_table.h"

#include "lib/base/base.h"

/* Returns the index slot that holds `space`, or the free slot where it belongs. The index is at most half full, so the
 * probe ends. */
static uint32_t place_of(const struct ledger_table *t, uint64_t space)
{
	uint32_t place = (uint32_t)(hash_mix(space) % ARRAY_LEN(t->index));

	while (t->index[place] && t->at[t->index[place] - 1].record.space != space)
		place = (place + 1) % ARRAY_LEN(t->index);
	return place;
}

uint32_t ledger_table_number(const struct ledger_table *t, uint64_t space)
{
	uint32_t found = t->index[place_of(t, space)];

	return found ? found - 1 : t->n;
}

struct ledger_entry *ledger_table_find(struct ledger_table *t, uint64_t space)
{
	uint32_t number = ledger_table_number(t, space);

	return number < t->n ? &t->at[number] : NULL;
}

struct ledger_entry *ledger_table_add(struct ledger_table *t, uint64_t space, bool is_open)
{
	uint32_t place = place_of(t, space);

	ASSERT(!t->index[place]);
	if (t->n == SPACE_RECORDS_MAX)
		return NULL;
	t->at[t->n] = (struct ledger_entry){ .record.space = space, .is_open = is_open, .is_on_disk = true };
	t->index[place] = ++t->n;
	return &t->at[t->n - 1];
}

bool ledger_table_merge(struct ledger_table *t, struct ledger_entry *e, const struct space_record *record)
{
	bool is_newer = space_record_is_newer(record, &e->record);
	uint32_t era = MAX(e->record.era, record->era);

	if (!is_newer && era == e->record.era)
		return false;
	if (is_newer) {
		t->n_live -= e->is_open && e->record.locks;
		e->record = *record;
		t->n_live += e->is_open && e->record.locks;
		e->held_by = e->held_with_era_file = 0;
	}
	e->record.era = era;
	return true;
}

void ledger_table_set_on_disk(struct ledger_table *t, struct ledger_entry *e, bool is_on_disk)
{
	t->n_pending -= !e->is_on_disk;
	e->is_on_disk = is_on_disk;
	t->n_pending += !e->is_on_disk;
}

void ledger_set_add(struct ledger_set *set, uint32_t number)
{
	uint64_t *word = &set->words[number / 64], bit = 1ull << number % 64;

	set->n += !(*word & bit);
	*word |= bit;
	set->first_word = MIN(set->first_word, number / 64);
}

uint32_t ledger_set_take(struct ledger_set *set)
{
	uint64_t *word;
	uint32_t bit;

	ASSERT(set->n);
	while (!set->words[set->first_word])
		set->first_word++;
	word = &set->words[set->first_word];
	bit = (uint32_t)__builtin_ctzll(*word);
	*word &= *word - 1;
	set->n--;
	return set->first_word * 64 + bit;
}
