/* SPDX-License-Identifier: Apache-2.0 */
/*
 * ledger_table: the records of space_ledger.h in memory, indexed by space id. An entry is never removed, so its index,
 * called its number, identifies it for good.
 *
 * Pure.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_SPACES_LEDGER_LEDGER_TABLE_H
#define PAXSHM_TOOLS_PAXSHMD_SPACES_LEDGER_LEDGER_TABLE_H

#include "tools/paxshmd/spaces/space_batch.h"

struct ledger_entry {
	struct space_record record;
	enum space_beginning beginning; /* how this generation begins; reset when it was sent to the keeper */
	bool is_open;                   /* in this host's configuration */
	bool is_on_disk;                /* `record` is on disk exactly as it is here */
	bool has_era_file;
	bool is_news_to_observers;
	/* Bit i of held_by: peers[i] has sent this generation and ballot. Of held_with_era_file: it also had an era
	 * file. */
	uint16_t held_by, held_with_era_file;
	uint16_t creator;            /* leader: the host that waits for the creation */
	uint32_t removed_generation; /* leader: the generation of the last removal that it has made final */
};

struct ledger_table {
	uint32_t n;
	uint32_t n_live;                       /* open and not removed */
	uint32_t n_pending;                    /* not on disk */
	uint32_t index[2 * SPACE_RECORDS_MAX]; /* open addressing: an entry's number + 1 */
	struct ledger_entry at[SPACE_RECORDS_MAX];
};

uint32_t ledger_table_number(const struct ledger_table *t, uint64_t space); /* t->n: there is none */
struct ledger_entry *ledger_table_find(struct ledger_table *t, uint64_t space);
/* Adds an entry with generation 0 for a space that has none. Returns NULL if the table is full. */
struct ledger_entry *ledger_table_add(struct ledger_table *t, uint64_t space, bool is_open);

/* Merges a record into an entry, which keeps the newer record and the later era. Returns whether the entry changed. */
bool ledger_table_merge(struct ledger_table *t, struct ledger_entry *e, const struct space_record *record);
void ledger_table_set_on_disk(struct ledger_table *t, struct ledger_entry *e, bool is_on_disk);

/* A set of entry numbers, as a bitmap. */
struct ledger_set {
	uint32_t n;
	uint32_t first_word; /* all before it are 0 */
	uint64_t words[SPACE_RECORDS_MAX / 64];
};

void ledger_set_add(struct ledger_set *set, uint32_t number);
uint32_t ledger_set_take(struct ledger_set *set); /* removes and returns the least number; the set must not be empty */

#endif
