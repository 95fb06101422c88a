/* SPDX-License-Identifier: Apache-2.0 */
/*
 * ledger_table: the records of space_ledger.h in memory, by the id of their space. An entry is never removed, so
 * its number is a name for it.
 *
 * Pure.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_SPACES_LEDGER_LEDGER_TABLE_H
#define PAXSHM_TOOLS_PAXSHMD_SPACES_LEDGER_LEDGER_TABLE_H

#include "tools/paxshmd/spaces/space_batch.h"

struct ledger_entry {
	struct space_record record;
	enum space_beginning beginning; /* of that generation, until the keeper has been sent it */
	bool is_open;                   /* in this host's configuration */
	bool is_on_disk;                /* all of `record` */
	bool has_era_file;
	bool is_news_to_observers;
	/* Bit i: peers[i] has told this generation and ballot; and it had an era file then. */
	uint16_t held_by, held_with_era_file;
	uint16_t creator;            /* leader: the host that waits for the creation */
	uint32_t removed_generation; /* leader: of the last removal that it has made final */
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
/* For a space that has no entry. Its record has generation 0. NULL: the table is full. */
struct ledger_entry *ledger_table_add(struct ledger_table *t, uint64_t space, bool is_open);

/* The newer record and the later era stay. Returns whether the entry has changed. */
bool ledger_table_merge(struct ledger_table *t, struct ledger_entry *e, const struct space_record *record);
void ledger_table_set_on_disk(struct ledger_table *t, struct ledger_entry *e, bool is_on_disk);

/* Numbers of entries. */
struct ledger_set {
	uint32_t n;
	uint32_t first_word; /* all before it are 0 */
	uint64_t words[SPACE_RECORDS_MAX / 64];
};

void ledger_set_add(struct ledger_set *set, uint32_t number);
uint32_t ledger_set_take(struct ledger_set *set); /* the least; the set is not empty */

#endif
