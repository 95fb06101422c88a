/* SPDX-License-Identifier: Apache-2.0 */
/*
 * space_directory: a voter's files of one space, `spaces/NAME/` in the state directory, as the site's keeper uses them
 * while that space does not run. They outlast a removal.
 *
 * A *seed* is an era file that is written before the space starts. It says truly that this voter has voted in no later
 * era, so the voter helps to begin the next one although it has never taken part.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_SPACES_DISK_SPACE_DIRECTORY_H
#define PAXSHM_TOOLS_PAXSHMD_SPACES_DISK_SPACE_DIRECTORY_H

#include "tools/paxshmd/config/config.h"
#include "tools/paxshmd/spaces/space_batch.h"

/* Calls `visit` with the name of each directory that a space may have. 0, also without any; or -errno. */
int space_directory_list(const struct config *site, void (*visit)(void *context, const char *name), void *context);

/* Whether this host may have voted in that space: it has a founding mark or an era file, even one that cannot be read.
 * If so, *ret has the record that those files stand for: generation 1, ballot 0. */
bool space_directory_read(const struct config *site, const char *name, struct space_batch_entry *ret);

/* Writes the size file and the seed, on disk before it returns. An era file that is there keeps its history, a later
 * era and a later list. 0; or -errno, explained in why[CONFIG_WHY]. */
int space_directory_seed(const struct config *site, const struct space_record *record, uint64_t site_history,
			 const struct voter_list *voters, char *why);

#endif
