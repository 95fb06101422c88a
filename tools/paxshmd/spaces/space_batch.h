/* SPDX-License-Identifier: Apache-2.0 */
/*
 * space_batch: records of spaces on their way between the site's agent and its keeper, which has the ledger's file.
 *
 * IPC_LEDGER, before GO, gives a new agent all that is on disk, in rising order of ids. Spaces that only have a
 * voter's files are among them, with generation 1 and ballot 0. A host without spaces gets none.
 *
 * With IPC_RECORD a voter's agent sends any records, in any order. It need not wait for the last answer. The keeper
 * merges them with those on disk, so the newer record and the later era stay. For each of them it then
 *
 *   1. stops the space if it runs in another generation (IPC_SPACE_ENDED), and merges the era of its era file,
 *   2. writes the space's files, and then the ledger; it repeats that until the disk has taken it,
 *   3. starts the space if it is open and not removed (IPC_SPACE),
 *   4. answers with IPC_RECORDED: these records and `complete_for`, as they are on disk now.
 *
 * The keeper also sends IPC_RECORDED unasked: for an earlier agent's batch, and with the era of a space that a reload
 * has closed.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_SPACES_SPACE_BATCH_H
#define PAXSHM_TOOLS_PAXSHMD_SPACES_SPACE_BATCH_H

#include "shm/voter_list.h"
#include "tools/paxshmd/spaces/space_record.h"

/* How this voter begins the generation of a record that is not yet on its disk. */
enum space_beginning {
	/* It uses the files that it has. Without any, it is treated like a voter that has lost its state. */
	SPACE_AS_IT_IS,
	/* The voter is complete, and the record came under the current list. If it has no files of the space, it has
	 * never taken part, and gets an era file. After a removal, the current list replaces that of its era file. */
	SPACE_SEEDED,
	SPACE_BOOTSTRAPPED, /* the same, in generation 1: if it had no files, it also votes at once */
};

struct space_batch {
	uint64_t complete_for;    /* the ledger_status.list for which the ledger is complete; 0: none */
	uint64_t history;         /* for seeds: of the site … */
	struct voter_list voters; /* … and its current voters */
	/* Set by the keeper while it has not answered all records that it was sent, by this agent or an earlier one.
	 * Meanwhile the agent must not tell another voter that it has sent all its records. */
	bool is_writing;
	uint64_t n;
	struct space_batch_entry {
		struct space_record record;
		enum space_beginning beginning; /* in IPC_RECORD only */
		/* Set by the keeper if this voter has an era file of the space. A voter without one may have lost a
		 * disk that knew later eras than the record, so a removal needs a majority with era files. */
		bool has_era_file;
	} at[];
};

/* Zeroed, with n 0 and room for `room` records; free() releases it. NULL: there is no memory. */
struct space_batch *space_batch_new(uint64_t room);
size_t space_batch_size(uint64_t n); /* in bytes */

/* `sorted` has each space once, in rising order of ids; NULL counts as empty. */
struct space_batch_entry *space_batch_find(struct space_batch *sorted, uint64_t space); /* NULL: it is not there */
/* Merges the records of `b` into *sorted, up to SPACE_RECORDS_MAX, and takes its `complete_for`. *sorted is
 * reallocated. Returns 0, or -ENOMEM with nothing changed. */
int space_batch_merge(struct space_batch **sorted, const struct space_batch *b);

/* Copies the batch into a memfd for a message. Returns the descriptor, which the caller closes, or -errno. */
int space_batch_to_fd(const struct space_batch *b);
/* Reads a batch from `fd` and closes it. Returns NULL if there is no memory or the contents are no batch. */
struct space_batch *space_batch_from_fd(int fd);

#endif
