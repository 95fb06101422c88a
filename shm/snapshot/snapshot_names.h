/* SPDX-License-Identifier: Apache-2.0 */
/*
 * snapshot_names: the last part of a snapshot: what is published beside the rows of the names' table, and the cells of
 * the addresses. It is written, verified and installed in steps, as the tables before it are. For snapshot*.c alone.
 *
 * Bytes: how many address cells there are and are in use, a record for each row, one for each cell, and a hash. A row
 * is written down with its address: address cells change only after their row was saved, so a cell that no row had was
 * free. Free cells are zeros: each host keeps its own free list.
 *
 * Pure.
 */
#ifndef PAXSHM_SHM_SNAPSHOT_SNAPSHOT_NAMES_H
#define PAXSHM_SHM_SNAPSHOT_SNAPSHOT_NAMES_H

#include "shm/snapshot/snapshot.h"

#define PUBLISHED_HEAD_BYTES (2 * 4)
#define ADDRESS_BYTES (2 * 4 + ADDRESS_CELL_BYTES)

struct address_record {
	uint32_t owner; /* the row whose address it is part of; 0: free, and all zeros */
	uint32_t next;
	uint8_t bytes[ADDRESS_CELL_BYTES];
};

struct published_extent published_extent(uint32_t rows, uint32_t addresses);
uint64_t published_marks_words(const struct published_extent *e);

/* Rows and addresses 1 .. as in the table. */
struct name_row published_row(const struct published_view *v, uint32_t i);
struct address_record published_address(const struct published_view *v, uint32_t i);

void published_copy_begin(struct published_copy *c, const struct names *n, const struct published_extent *e,
			  unsigned char *bytes, uint64_t *marks);
uint64_t published_copy_more(struct published_copy *c, uint64_t bytes);
bool published_copy_before(struct published_copy *c, const void *at);

void published_check_begin(struct published_check *c);
/*
 * Checks the next record, or the next piece of the hash, after the names' table has been verified. Returns NULL or what
 * is wrong. *ret_done becomes true after the last step.
 */
const char *published_check_one(struct published_check *c, const struct snapshot_parts *parts, bool *ret_done);

/*
 * published_install_begin() sets the counts. The other two install one record each; addresses must be installed from
 * the last to the first.
 */
void published_install_begin(struct names *n, const struct published_view *v);
void published_install_row(struct names *n, const struct published_view *v, uint32_t i);
void published_install_address(struct names *n, const struct published_view *v, uint32_t i);

#endif
