/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxshmd/keeper/socket/socket_path.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <sys/file.h>

#include "lib/base/base.h"
#include "tools/paxshmd/common/files.h"
#include "tools/paxshmd/common/log.h"
#include "tools/paxshmd/config/default_paths.h"
#include "tools/paxshmd/keeper/socket/lock_file.h"
#include "tools/paxshmd/keeper/socket/sockets.h"

void socket_path_init(struct socket_path *p, const char *socket_path, bool is_usual)
{
	*p = (struct socket_path){ .own.lock_fd = -1, .spare.lock_fd = -1, .is_usual = is_usual, .directory_fd = -1 };
	snprintf(p->own.socket, sizeof(p->own.socket), "%s", socket_path);
	if (is_usual && !default_paths_temporary(socket_path))
		default_paths_usual(USUAL_TEMPORARY, p->spare.socket);
}

static const char *directory_of(const struct owned_path *o, char ret[CONFIG_SOCKET])
{
	return dirname(strcpy(ret, o->socket));
}

/* Whether the file at this path is the keeper's listening socket. Comparing inodes is safe, because the socket keeps
 * its inode in use. */
static bool listens_at(const struct socket_path *p, const struct owned_path *o)
{
	struct stat st;

	return !lstat(o->socket, &st) && st.st_ino == p->socket.st_ino && st.st_dev == p->socket.st_dev;
}

/* Returns the target of a symbolic link, or "" if `path` is none. */
static const char *read_link(const char *path, char ret[CONFIG_SOCKET])
{
	ssize_t len = readlink(path, ret, CONFIG_SOCKET - 1);

	ret[MAX(len, 0)] = '\0';
	return ret;
}

static void link_spare(const struct socket_path *p)
{
	char target[CONFIG_SOCKET];

	if (!strcmp(read_link(p->spare.socket, target), p->own.socket))
		return;
	unlink(p->spare.socket);
	(void)!symlink(p->own.socket, p->spare.socket); /* tried again with each check */
}

/* ---- the start ---- */

/* Locks the spare path. Only another keeper makes this fail; other errors are just logged, so that another user cannot
 * block the start by creating the directory in /tmp. */
static int acquire_spare(struct socket_path *p, char *why)
{
	int fd = lock_file_acquire(p->spare.socket, &(uint64_t){ 0 }, why);

	if (fd == -EADDRINUSE)
		return fd;
	if (fd >= 0)
		p->spare.lock_fd = fd;
	else
		log_line(LOG_WARNING,
			 "event=socket.spare reason=%s text=\"a paxshmd --single with another XDG_RUNTIME_DIR may not "
			 "notice this one, and grant the same locks\"",
			 log_quote(why));
	why[0] = '\0';
	return 0;
}

int socket_path_acquire(struct socket_path *p, uint64_t *ret_nonce, char *why)
{
	int rc = p->spare.socket[0] ? acquire_spare(p, why) : 0;

	if (!rc)
		rc = lock_file_acquire(p->own.socket, ret_nonce, why);
	if (rc >= 0)
		p->own.lock_fd = fcntl(rc, F_DUPFD_CLOEXEC, 0);
	return rc;
}

static void find_others_at(const struct socket_path *p, const char *socket_path, struct other_lock_files *ret)
{
	if (!socket_path[0] || lock_file_is_at(p->own.lock_fd, socket_path))
		return;
	if (!lock_file_is_at(p->spare.lock_fd, socket_path))
		other_lock_files_at(ret, socket_path);
	else if (lock_file_previous_ended(p->spare.lock_fd) == -EAGAIN)
		ret->processes += MAX(lock_file_previous_processes(p->spare.lock_fd, ret->pids, sizeof(ret->pids)), 1u);
}

/* All usual paths are searched, because another keeper may have failed to get the spare path. */
void socket_path_find_others(const struct socket_path *p, struct other_lock_files *ret)
{
	char path[CONFIG_SOCKET], target[CONFIG_SOCKET];

	*ret = (struct other_lock_files){ 0 };
	for (enum usual_path i = 0; p->is_usual && i <= USUAL_TEMPORARY; i++)
		find_others_at(p, default_paths_usual(i, path), ret);
	if (p->is_usual && (p->spare.lock_fd >= 0 || !p->spare.socket[0]))
		find_others_at(p, read_link(default_paths_usual(USUAL_TEMPORARY, path), target), ret);
	other_lock_files_removed(ret, p->own.lock_fd, p->is_usual);
}

void socket_path_listens(struct socket_path *p, int lock_fd)
{
	char directory[CONFIG_SOCKET];

	if (p->own.lock_fd < 0)
		p->own.lock_fd = fcntl(lock_fd, F_DUPFD_CLOEXEC, 0);
	lstat(p->own.socket, &p->socket);
	lstat(directory_of(&p->own, directory), &p->directory);
	if (p->spare.lock_fd >= 0)
		link_spare(p);
}

/* ---- what was removed ---- */

static void log_restored(const char *path, const char *suffix)
{
	char file[CONFIG_SOCKET + sizeof(LOCK_FILE_SUFFIX)];

	snprintf(file, sizeof(file), "%s%s", path, suffix);
	log_line(LOG_WARNING, "event=socket.restored file=%s text=\"this file was missing, and has been created\"",
		 log_quote(file));
}

/* Whether the keeper may recreate this directory. It may not if another user owned it or its group had rights of its
 * own, because a new directory would change who may enter. */
static bool may_make_again(const struct stat *directory)
{
	mode_t mode = directory->st_mode;

	return S_ISDIR(mode) && directory->st_uid == geteuid() && (mode & S_IRWXG) >> 3 == (mode & S_IRWXO);
}

/* Recreates the socket's directory, and checks that its owner is the same and its mode no wider. Parents are never
 * created, because a runtime directory belongs to the system. The flock keeps cleaners out, as in
 * parent/directory.h. */
static int restore_directory(struct socket_path *p, char *why)
{
	char buffer[CONFIG_SOCKET];
	const char *path = directory_of(&p->own, buffer);
	struct stat st;

	if (lstat(path, &st) && may_make_again(&p->directory) && !mkdir(path, 0700)) {
		fd_close(&p->directory_fd);
		p->directory_fd = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
		flock(p->directory_fd, LOCK_SH | LOCK_NB);
		fchmod(p->directory_fd, p->directory.st_mode & 07777);
	}
	if (lstat(path, &st))
		return because(why, -errno, "%s: %s", path, strerror(errno));
	if (st.st_uid != p->directory.st_uid)
		return because(why, -EPERM, "%s belongs to another user now", path);
	if (st.st_mode & ~p->directory.st_mode & (S_IRWXG | S_IRWXO))
		return because(why, -EACCES, "%s admits more users than before; run chmod %o %s", path,
			       p->directory.st_mode & 0777, path);
	return 0;
}

static int restore_lock_file(struct owned_path *o, char *why)
{
	bool was_there = o->lock_fd >= 0;
	int fd;

	if (lock_file_is_at(o->lock_fd, o->socket))
		return 0;
	fd = lock_file_replace(o->socket, why);
	if (fd < 0)
		return fd;
	fd_close(&o->lock_fd);
	o->lock_fd = fd;
	if (was_there)
		log_restored(o->socket, LOCK_FILE_SUFFIX);
	return 0;
}

static int listen_at(struct socket_path *p, const struct owned_path *o, int *ret_fd, char *why)
{
	int fd = lock_file_check_socket(o->socket, why);

	if (!fd)
		fd = sockets_listen_programs(o->socket, p->is_private, why);
	if (fd < 0)
		return fd;
	lstat(o->socket, &p->socket);
	log_restored(o->socket, "");
	*ret_fd = fd;
	return 0;
}

static int restore_own(struct socket_path *p, int *ret_fd, char *why)
{
	char directory[CONFIG_SOCKET];
	int rc;

	if (listens_at(p, &p->own) && lock_file_is_at(p->own.lock_fd, p->own.socket)) {
		lstat(directory_of(&p->own, directory), &p->directory);
		return 0;
	}
	rc = restore_directory(p, why);
	if (!rc)
		rc = restore_lock_file(&p->own, why);
	return rc || listens_at(p, &p->own) ? rc : listen_at(p, &p->own, ret_fd, why);
}

/* Logs that the path cannot be restored, unless the last attempt failed with the same error. */
static void log_missing(struct owned_path *o, int rc, const char *why)
{
	if (rc && rc != o->logged_error)
		log_line(LOG_ERR,
			 "event=socket.missing socket=%s reason=%s text=\"the socket or its lock file was removed, and "
			 "cannot be created yet; programs that have a session keep their locks\"",
			 log_quote(o->socket), log_quote(why));
	o->logged_error = rc;
}

static void restore_spare(struct socket_path *p, int *ret_fd)
{
	char why[CONFIG_WHY];
	int rc = restore_lock_file(&p->spare, why);

	/* Otherwise this keeper never had the spare path, which acquire_spare() has logged. */
	if (p->spare.lock_fd >= 0)
		log_missing(&p->spare, rc, why);
	if (rc)
		return;
	if (listens_at(p, &p->own))
		link_spare(p);
	else if (!listens_at(p, &p->spare))
		listen_at(p, &p->spare, ret_fd, why);
}

int socket_path_restore(struct socket_path *p, uint64_t now_ns)
{
	char why[CONFIG_WHY];
	int fd = -1, rc;

	if (!p->socket.st_mode || now_ns < p->check_at_ns)
		return -1;
	p->check_at_ns = now_ns + NS_PER_S;
	rc = restore_own(p, &fd, why);
	log_missing(&p->own, rc, why);
	if (p->spare.socket[0])
		restore_spare(p, &fd);
	return fd;
}

/* ---- the end ---- */

void socket_path_remove_socket(const struct socket_path *p)
{
	if (listens_at(p, &p->own))
		unlink(p->own.socket);
	if (listens_at(p, &p->spare))
		unlink(p->spare.socket);
}

/* The spare link is removed only together with the lock file that it leads to. If this keeper has never listened, the
 * link is the previous keeper's and stays. */
void socket_path_release(struct socket_path *p, bool removes_lock_file)
{
	bool is_removed = removes_lock_file && lock_file_remove(p->own.socket, p->own.lock_fd);

	if (lock_file_is_at(p->spare.lock_fd, p->spare.socket)) {
		if (is_removed && p->socket.st_mode)
			unlink(p->spare.socket);
		lock_file_remove(p->spare.socket, p->spare.lock_fd);
	}
	fd_close(&p->own.lock_fd);
	fd_close(&p->spare.lock_fd);
	fd_close(&p->directory_fd);
}
