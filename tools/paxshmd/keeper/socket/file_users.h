/* SPDX-License-Identifier: Apache-2.0 */
/* file_users: which processes have a file open or mapped, as /proc says. */
#ifndef PAXSHM_TOOLS_PAXSHMD_KEEPER_SOCKET_FILE_USERS_H
#define PAXSHM_TOOLS_PAXSHMD_KEEPER_SOCKET_FILE_USERS_H

#include <stddef.h>
#include <sys/types.h>

/* Whether process `pid` has the file open or mapped. Returns true if that cannot be determined, because two holders of
 * a lock are worse than a longer wait. */
bool file_users_has(int lock_fd, pid_t pid);

/* Counts the other processes that have the file open or mapped, among those that this one may inspect. Writes some of
 * their pids as text. */
unsigned file_users_find(int lock_fd, char *ret_pids, size_t cap);

#endif
