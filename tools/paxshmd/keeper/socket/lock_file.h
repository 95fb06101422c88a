/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lock_file: <socket>.lock, by which keepers of one socket exclude each other and learn whether processes of an earlier
 * one are left.
 *
 *   byte 0 (KEEPER_BYTE)   write-locked by the one keeper of the socket
 *   byte 1 (LIVENESS_BYTE) read-locked by every process that uses the current shared memory: keeper, agent, programs
 *   byte 2 (AGENT_BYTE)    read-locked by keeper and agent alone
 *   text                   the keeper's pid, and the nonce of the agent state in force
 *   process list           the processes whose end frees a lock (common/process_list.h)
 *
 * The locks belong to open file descriptions: the kernel drops them with the last descriptor, however a process ends.
 * Only a keeper on this machine can read the nonce. If it finds no process of that state left, it may register in place
 * of that state without waiting for the lease.
 *
 * Errors are explained in why[CONFIG_WHY], with what to do about them.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_KEEPER_SOCKET_LOCK_FILE_H
#define PAXSHM_TOOLS_PAXSHMD_KEEPER_SOCKET_LOCK_FILE_H

#include <stddef.h>
#include <stdint.h>

#define LOCK_FILE_SUFFIX ".lock"

/* Opens and locks <socket>.lock, creating its directory if there is none. The descriptor, or -errno; -EADDRINUSE:
 * another keeper has it. *ret_nonce: of the last agent state noted there; 0: none. */
int lock_file_acquire(const char *socket_path, uint64_t *ret_nonce, char *why);

/* For a running keeper whose file was removed: opens and locks another in its place. The descriptor, or -errno;
 * -EADDRINUSE: another keeper has it, or has left programs that may hold locks. */
int lock_file_replace(const char *socket_path, char *why);

bool lock_file_is_at(int lock_fd, const char *socket_path);

/* These return -EADDRINUSE if a keeper has locked this file, or listens at this socket; otherwise 0. */
int lock_file_check_keeper(int fd, const char *socket_path, char *why);
int lock_file_check_socket(const char *socket_path, char *why);

/* Takes over a locked descriptor that was inherited from the previous keeper, and writes this keeper's pid and `nonce`
 * into the file. Returns 0, -ENOENT if the file was removed, or another -errno. */
int lock_file_continue(const char *socket_path, int lock_fd, uint64_t nonce, char *why);

/* Notes the nonce of the agent state that is in force from now on. 0 or -errno. */
int lock_file_note_state(int lock_fd, uint64_t nonce, char *why);

/* Removes the lock file and returns true, unless processes of this state are left, about which the next keeper must
 * learn from it. This must be the last action under the lock. */
bool lock_file_remove(const char *socket_path, int lock_fd);

/* ---- processes of the previous agent state ---- */

/* Returns 0 if no process is left that may hold a lock, -EAGAIN if some are, or another -errno. */
int lock_file_previous_ended(int lock_fd);

/* Returns how many such processes are left, and writes some of their pids as text. */
unsigned lock_file_previous_processes(int lock_fd, char *ret_pids, size_t cap);

/* Prepares the lock file for a new agent state. `ended` says that lock_file_previous_ended() returned 0. Returns a
 * descriptor with read locks on bytes 1 and 2, which the processes of this state share, or -errno. */
int lock_file_begin_state(int lock_fd, bool ended, char *why);

#endif
