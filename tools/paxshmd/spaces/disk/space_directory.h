/* SPDX-License-Identifier: Apache-2.0 */
/*
 * space_directory: a voter's files of one space, `spaces/NAME/` in the state directory, as the site's keeper uses them
 * while that space does not run. They outlast a removal.
 *
 * A *seed* is an era file that is written before the space starts. It attests that this voter has voted in no later
 * era, so the voter can help to begin the next era although it has never taken part in the space.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_SPACES_DISK_SPACE_DIRECTORY_H
#define PAXSHM_TOOLS_PAXSHMD_SPACES_DISK_SPACE_DIRECTORY_H

#include "tools/paxshmd/config/config.h"
#include "tools/paxshmd/spaces/space_batch.h"

/* Calls `visit` for each name in `spaces/` that is valid for a space. Returns 0, also if there is none, or -errno. */
int space_directory_list(const struct config *site, void (*visit)(void *context, const char *name), void *context);

/* Whether this host may have voted in that space: it has a founding mark or an era file, even one that cannot be read.
 * If so, *ret has the record that those files stand for: generation 1, ballot 0. */
bool space_directory_read(const struct config *site, const char *name, struct space_batch_entry *ret);

/* Writes the size file and the seed durably. An existing era file keeps its history, and also its era and its list of
 * voters if they are later. Returns 0, or -errno, explained in why[CONFIG_WHY]. */
int space_directory_seed(const struct config *site, const struct space_record *record, uint64_t site_history,
			 const struct voter_list *voters, char *why);

#endif
