/* SPDX-License-Identifier: Apache-2.0 */
/*
 * table_names: how any process reads a name (state/name_table.h says what a name is): who has it, which process that
 * is, and its address. Without the agent, a lock or a system call, beside a writer who may be dead.
 *
 * The row of the name's lock and its name_row are read between two looks at the seq of each: so all of it was so at
 * one instant. The writer makes name_row.seq odd before he changes anything of it, and even afterwards.
 *
 * Pure.
 */
#ifndef PAXSHM_SHM_TABLE_TABLE_NAMES_H
#define PAXSHM_SHM_TABLE_TABLE_NAMES_H

#include "shm/table/table.h"

struct name_seen {
	struct lock_value value;       /* host, incarnation and tokens of who has the name; how many hosts wait */
	struct name_row row;           /* zeros but for seq, reason and failures while nothing is published */
	char address[ADDRESS_MAX + 1]; /* followed by a NUL */
};

/* Another one each time that anything of a name changes, also when it is freed and taken again. 0: no host has it.
 * `row` as it was read, whether it counts or not. */
static inline uint64_t name_version(const struct lock_value *v, const struct name_row *row)
{
	return v->delegation ? v->delegation << 32 | row->seq : 0;
}

/* 1: *ret is what the name was at one instant; else it means nothing. 0: no host has it; -EAGAIN, -ENETUNREACH: as
 * table_read(). Unlike a lock it cannot be had while a writer stands still in the midst of publishing: then it is
 * -EAGAIN, until he goes on or his successor has put things right. Without with_address, ret->address is left as it
 * is. */
int name_table_read(const struct names *n, const void *key, uint32_t len, struct name_seen *ret, bool with_address);

/* The same of row i, as table_read_row_holders(), always with the address. */
int name_table_read_row(const struct names *n, uint32_t i, void *ret_key, uint32_t *ret_len, struct name_seen *ret);

#endif
