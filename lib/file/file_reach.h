/* SPDX-License-Identifier: Apache-2.0 */
/* file_reach: whether programs outside this machine or container may see a file. Used by: lib/session/files.c. */
#ifndef PAXSHM_LIB_FILE_FILE_REACH_H
#define PAXSHM_LIB_FILE_FILE_REACH_H

#include <stdbool.h>
#include <sys/types.h>

/* Returns whether the file, or else its nearest existing ancestor, is on a network file system. If `container_device`
 * is not 0, any volume other than that device counts too. It may wait for a server. */
bool file_is_shared(const char *path, dev_t container_device);

#endif
