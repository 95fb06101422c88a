/* SPDX-License-Identifier: Apache-2.0 */
/*
 * socket_path: the path at which programs find this host, for as long as its keeper runs. A logout, a cleaner of /tmp or a
 * person may remove the socket, its lock file or their directory. The keeper puts them back, unless another keeper or
 * another user has taken their place.
 *
 * A lock file that was put back only keeps other keepers out. Agents and programs go on with the removed one, where the
 * next keeper looks for them: other_lock_files.h.
 *
 * The path of `paxshmd --single` depends on its environment, unless the user gave one. So that keeper also owns the
 * *spare* path, the one below /tmp, which is the same in every session. A second one stops at that lock file. The spare
 * socket is a symbolic link, through which every session finds the agent, and the next keeper finds this one's programs.
 * While the runtime directory is gone, the keeper listens there.
 *
 * Errors are explained in why[CONFIG_WHY].
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_KEEPER_SOCKET_SOCKET_PATH_H
#define PAXSHM_TOOLS_PAXSHMD_KEEPER_SOCKET_SOCKET_PATH_H

#include <sys/stat.h>

#include "tools/paxshmd/keeper/socket/other_lock_files.h"

#define SOCKET_PATH_CHECK_MS 2000 /* the keeper sleeps no longer */

struct socket_path {
	struct owned_path {
		char socket[CONFIG_SOCKET]; /* "": none */
		int lock_fd;                /* of the lock file that was last put there; -1: none */
		int logged_error;
	} own, spare;
	bool is_usual;         /* of a `paxshmd --single` that has found its path by itself */
	struct stat socket;    /* the file of the listening socket; zeroed: none */
	struct stat directory; /* of `own`, when nothing was missing */
	int directory_fd;      /* of a directory that was put back; -1: none */
	uint64_t check_at_ns;
};

void socket_path_init(struct socket_path *p, const char *socket_path, bool is_usual);

/* As lock_file_acquire(), with the spare path. The caller owns the descriptor. */
int socket_path_acquire(struct socket_path *p, uint64_t *ret_nonce, char *why);

/* After socket_path_acquire(): finds the other processes that may use a lock file of this path. */
void socket_path_find_others(const struct socket_path *p, struct other_lock_files *ret);

/* The keeper listens at the path from now on, and has the lock file `lock_fd`. */
void socket_path_listens(struct socket_path *p, int lock_fd);

/* Puts back what is missing, at most once a second, and logs that. Returns a new listening socket, or -1. */
int socket_path_restore(struct socket_path *p, uint64_t now_ns);

void socket_path_remove_socket(const struct socket_path *p); /* while it still listens */
/* With `removes_lock_file`, removes that unless the next keeper needs it. */
void socket_path_release(struct socket_path *p, bool removes_lock_file);

#endif
