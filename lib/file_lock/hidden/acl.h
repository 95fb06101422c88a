/* SPDX-License-Identifier: Apache-2.0 */
/*
 * acl: what an access control list allows beyond a file's mode. A client of NFS 4 has no POSIX ACLs, and shows the
 * server's list instead, of which the mode may show nothing. libacl reads only the first kind.
 *
 * Used by: writers.c and hidden_file.c.
 */
#ifndef PAXSHM_LIB_FILE_LOCK_HIDDEN_ACL_H
#define PAXSHM_LIB_FILE_LOCK_HIDDEN_ACL_H

#include <sys/types.h>

#include "lib/file/place.h"

/* Returns S_IWOTH, S_IXOTH or both if the list may let a named user or group write the file, or enter it. */
mode_t acl_named_rights(const char *path, mode_t mode, enum mount_kind kind);

/* Removes the named entries that an open file has inherited. The caller then sets its mode to `mode`. */
void acl_remove(int fd, mode_t mode);

#endif
