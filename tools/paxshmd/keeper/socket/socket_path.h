/* SPDX-License-Identifier: Apache-2.0 */
/*
 * socket_path: the path at which programs find this host, for as long as its keeper runs. A logout, a cleaner of /tmp
 * or a person may remove the socket, its lock file or their directory. The keeper recreates them, unless another keeper
 * or another user has taken their place.
 *
 * A recreated lock file only keeps other keepers out. Agents and programs continue to use the removed one, where the
 * next keeper looks for them: other_lock_files.h.
 *
 * The path of `paxshmd --single` depends on its environment, unless the user gave one. So that keeper also owns the
 * *spare* path below /tmp, which is the same in every login session. A second keeper fails to lock the spare lock file.
 * The spare socket is a symbolic link, through which every login session finds the agent, and the next keeper finds
 * this one's programs. While the runtime directory is gone, the keeper listens at the spare path.
 *
 * Errors are explained in why[CONFIG_WHY].
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_KEEPER_SOCKET_SOCKET_PATH_H
#define PAXSHM_TOOLS_PAXSHMD_KEEPER_SOCKET_SOCKET_PATH_H

#include <sys/stat.h>

#include "tools/paxshmd/keeper/socket/other_lock_files.h"

#define SOCKET_PATH_CHECK_MS 2000 /* the keeper checks the path at least this often */

struct socket_path {
	struct owned_path {
		char socket[CONFIG_SOCKET]; /* "": none */
		int lock_fd;                /* of the lock file that was last put there; -1: none */
		int logged_error;
	} own, spare;
	bool is_usual;         /* this is a `paxshmd --single` that uses a default path */
	bool is_private;       /* only this user may connect */
	struct stat socket;    /* the file of the listening socket; zeroed: none */
	struct stat directory; /* the directory of `own`, as it was when nothing was missing */
	int directory_fd;      /* holds the flock on a recreated directory; -1: none */
	uint64_t check_at_ns;
};

void socket_path_init(struct socket_path *p, const char *socket_path, bool is_usual);

/* Like lock_file_acquire(), but also locks the spare path. The caller owns the descriptor. */
int socket_path_acquire(struct socket_path *p, uint64_t *ret_nonce, char *why);

/* After socket_path_acquire(): finds the other processes that may use a lock file of this path. */
void socket_path_find_others(const struct socket_path *p, struct other_lock_files *ret);

/* Records that the keeper now listens at the path and holds the lock file `lock_fd`, and creates the spare link. */
void socket_path_listens(struct socket_path *p, int lock_fd);

/* Puts back what is missing, at most once a second, and logs that. Returns a new listening socket, or -1. */
int socket_path_restore(struct socket_path *p, uint64_t now_ns);

void socket_path_remove_socket(const struct socket_path *p); /* call it before the socket is closed */
/* Closes the descriptors. With `removes_lock_file`, also removes the lock file unless the next keeper needs it. */
void socket_path_release(struct socket_path *p, bool removes_lock_file);

#endif
