/* SPDX-License-Identifier: Apache-2.0 */
/*
 * other_holder: finds the holders of a file that its key does not show. Neither call takes a lock.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_COMMON_OTHER_HOLDER_H
#define PAXSHM_TOOLS_PAXCTL_COMMON_OTHER_HOLDER_H

#include "lib/file/file_key.h"
#include "lib/file_lock/hidden/hidden_file.h"
#include "lib/paxshm.h"

/* Returns the file's second key, in `room`, if a program holds the file at another path. Otherwise it returns `key`. */
const char *other_holder_key(paxshm_session *s, const char *key, char room[PLACE_KEY_LEN + 1]);

/* Returns whether another lock service than that of `s`, which may be NULL, holds the file, and describes that holder.
 * It misses readers on NFS 3, and where there are only holder files. It may wait for the file server. */
bool other_holder_find(paxshm_session *s, const char *key, char ret[HIDDEN_WHY_BYTES]);

#endif
