/* SPDX-License-Identifier: Apache-2.0 */
/* file_reach: whether programs outside this machine or container may see a file. Used by: lib/session/files.c. */
#ifndef PAXSHM_LIB_FILE_FILE_REACH_H
#define PAXSHM_LIB_FILE_FILE_REACH_H

#include <sys/types.h>

/* Both look at the file, or else at its nearest ancestor that exists, and may wait for a server. */
bool file_is_on_network(const char *path);
/* Returns whether the file is on a volume other than `container_device`, of which only a subdirectory is mounted. */
bool file_is_in_bound_part(const char *path, dev_t container_device);

#endif
