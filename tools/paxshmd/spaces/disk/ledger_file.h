/* SPDX-License-Identifier: Apache-2.0 */
/*
 * ledger_file: a voter's records of all spaces, in one file that is replaced as a whole: `spaces/register.CLUSTER.ID`
 * in the state directory. So it never says that it is complete while it lacks a record.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_SPACES_DISK_LEDGER_FILE_H
#define PAXSHM_TOOLS_PAXSHMD_SPACES_DISK_LEDGER_FILE_H

#include <limits.h>

#include "tools/paxshmd/config/config.h"
#include "tools/paxshmd/spaces/space_batch.h"

/* Decodes a ledger file into its records, in rising order of ids, and `complete_for`. The caller frees *ret. Returns 0,
 * -EBADMSG if the bytes are no ledger of this cluster and host, or -ENOMEM. */
int ledger_file_decode(const struct config *site, const unsigned char *bytes, size_t len, struct space_batch **ret);

/* Reads and decodes the file; -ENOENT means that there is none. This function and the next store its name in `path`. */
int ledger_file_read(const struct config *site, struct space_batch **ret, char path[PATH_MAX]);
/* Replaces the file, and returns 0 once it is durable. After -errno, the file is either the old one or the new one. */
int ledger_file_write(const struct config *site, const struct space_batch *all, char path[PATH_MAX]);

#endif
