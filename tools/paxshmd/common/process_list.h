/* SPDX-License-Identifier: Apache-2.0 */
/*
 * process_list: the processes whose end frees a lock of this host, written into the keeper's lock file. A keeper that
 * starts with new agent state reads there which of them are left, however the previous keeper and agent ended.
 *
 * The read lock on LIVENESS_BYTE alone cannot answer that: a daemon that a locked command left behind inherits the
 * descriptor and holds no lock.
 *
 * The agent adds a process before it can hold a lock, and removes it after its locks are free. Both happen with the
 * messages about sessions that it sends to its keeper (keeper_ipc.c), so none is forgotten.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_COMMON_PROCESS_LIST_H
#define PAXSHM_TOOLS_PAXSHMD_COMMON_PROCESS_LIST_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "tools/paxshmd/common/keeper_ipc.h"

/* Bytes of the lock file that processes lock: see keeper/socket/lock_file.h. */
enum { KEEPER_BYTE, LIVENESS_BYTE, AGENT_BYTE };

/* Where the list stands in the lock file, behind the text: a word that says that it is complete, and the entries.
 * Keepers that know no list truncate the file when they write their text, and remove both. */
#define PROCESS_LIST_WORD_AT 64
#define PROCESS_LIST_AT 4096

/* ---- in the agent ---- */

/* From now on process_list_note() writes here. The descriptor stays the caller's. */
void process_list_begin(int lock_fd);

/* Records the change that a message to the keeper describes; it is called before the message is sent. If there is no
 * room for an entry, the list is marked incomplete. Returns 0, or -errno if that has failed too. */
int process_list_note(const struct ipc_message *m, const int *fds, unsigned n);

/* ---- in the next keeper, when no agent is left that writes ---- */

/* Returns how many listed processes may still hold locks, and writes some of their pids as text. -ENODATA means that
 * the list is incomplete, or was written in another pid namespace.
 *
 * A process that opened a session may have closed it when no agent ran to remove it. So it counts only if `has_open`
 * says that it has the lock file open or mapped; and so do the other processes of its session. When the opener has
 * ended, the others count as long as they live, since a command may close what it inherited. */
int process_list_living(int lock_fd, bool (*has_open)(int lock_fd, pid_t pid), char *ret_pids, size_t cap);

/* Empties the list for new agent state. `complete`: no process of earlier state is left. 0 or -errno. */
int process_list_renew(int lock_fd, bool complete);

#endif
