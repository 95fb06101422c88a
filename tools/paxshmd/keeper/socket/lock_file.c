/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxshmd/keeper/socket/lock_file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "lib/job/advice.h"
#include "tools/paxshmd/common/files.h"
#include "tools/paxshmd/common/process_list.h"
#include "tools/paxshmd/config/config.h"
#include "tools/paxshmd/config/default_paths.h"
#include "tools/paxshmd/keeper/socket/file_users.h"

/* Creates the socket's directory if it is missing. The umask is ignored, because programs of other users must reach the
 * socket. */
static int make_socket_directory(const char *path, char *why)
{
	char dir[PATH_MAX];
	char *slash;
	mode_t mask;
	int rc;

	snprintf(dir, sizeof(dir), "%s", path);
	slash = strrchr(dir, '/');
	if (!slash || slash == dir)
		return 0;
	*slash = 0;
	if (!access(dir, F_OK))
		return 0;
	mask = umask(0);
	rc = files_make_directory(dir, 0755, why);
	umask(mask);
	return rc;
}

static int lock_byte(int fd, short type, off_t byte)
{
	struct flock lock = { .l_type = type, .l_whence = SEEK_SET, .l_start = byte, .l_len = 1 };

	return fcntl(fd, F_OFD_SETLK, &lock) ? -errno : 0;
}

int lock_file_note_state(int lock_fd, uint64_t nonce, char *why)
{
	char text[64];
	/* The text has a fixed length, so it overwrites the previous text completely and needs no new disk space. */
	int len = snprintf(text, sizeof(text), "%-10d\n%016llx\n", (int)getpid(), (unsigned long long)nonce);

	if (pwrite(lock_fd, text, (size_t)len, 0) == len)
		return 0;
	return because(why, -errno, "cannot write the lock file: %s", advice_strerror(errno));
}

static bool lock_path(const char *socket_path, char ret[CONFIG_SOCKET + 8])
{
	return snprintf(ret, CONFIG_SOCKET + 8, "%s" LOCK_FILE_SUFFIX, socket_path) < (int)CONFIG_SOCKET + 8;
}

/* Creates and checks the directory in /tmp that holds the socket of a user without a runtime directory. Anybody could
 * have created it, so owner and mode are verified. A flock keeps cleaners of /tmp away (tmpfiles.d(5)), so the
 * descriptor stays open as long as this process runs. */
static int guard_temporary(const char *socket_path, char *why)
{
	static int guard_fd = -1;
	char path[CONFIG_SOCKET];
	size_t len;
	struct stat st;

	if (!default_paths_temporary(socket_path))
		return 0;
	len = (size_t)(strrchr(socket_path, '/') - socket_path);
	snprintf(path, sizeof(path), "%.*s", (int)len, socket_path);
	if ((mkdir(path, 0700) && errno != EEXIST) || lstat(path, &st))
		return because(why, -errno, "%s: cannot create this directory: %s; give --socket", path,
			       strerror(errno));
	if (!S_ISDIR(st.st_mode) || st.st_uid != geteuid() || (st.st_mode & 022))
		return because(why, -EPERM,
			       "%s: must be a directory that belongs to you and that only you may write to; remove it, "
			       "or give --socket",
			       path);
	int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	if (fd >= 0)
		flock(fd, LOCK_SH);
	fd_close(&guard_fd);
	guard_fd = fd;
	return 0;
}

/* Whether `fd` is still the file at `path`. The previous keeper may have removed it between our open() and our lock. */
static bool is_at(int fd, const char *path)
{
	struct stat ours, there;

	return !fstat(fd, &ours) && !lstat(path, &there) && ours.st_ino == there.st_ino && ours.st_dev == there.st_dev;
}

bool lock_file_is_at(int lock_fd, const char *socket_path)
{
	char path[CONFIG_SOCKET + 8];

	return lock_path(socket_path, path) && is_at(lock_fd, path);
}

/* Opens the file and tries to lock it. The descriptor, with *ret_locked 0 or the lock's -errno; or -errno. */
static int open_and_lock(const char *path, int *ret_locked, char *why)
{
	struct stat st;

	for (;;) {
		/* Mode 0600: whoever may read a file may lock it. */
		int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);

		if (fd < 0)
			return because(
				why, -errno,
				"%s: cannot open this file: %s; give a --socket in a directory that you may write to",
				path, strerror(errno));
		if (fstat(fd, &st) || !S_ISREG(st.st_mode)) {
			close(fd);
			return because(why, -EINVAL, "%s: not a regular file; remove it, or give another --socket",
				       path);
		}
		*ret_locked = lock_byte(fd, F_WRLCK, KEEPER_BYTE);
		if (*ret_locked || is_at(fd, path))
			return fd;
		close(fd);
	}
}

int lock_file_check_socket(const char *socket_path, char *why)
{
	struct sockaddr_un address = { .sun_family = AF_UNIX };
	struct ucred who = { 0 };
	socklen_t len = sizeof(who);
	int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	snprintf(address.sun_path, sizeof(address.sun_path), "%s", socket_path);
	if (fd >= 0 && !connect(fd, (struct sockaddr *)&address, sizeof(address)))
		getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &who, &len);
	fd_close(&fd);
	if (!who.pid)
		return 0;
	return because(
		why, -EADDRINUSE,
		"another paxshmd (pid %d) serves %s, and its lock file was removed: stop it first, or give --socket",
		(int)who.pid, socket_path);
}

/* Reads the text at the start of the lock file, which begins with the keeper's pid. Returns ret. */
static char *read_text(int fd, char ret[PROCESS_LIST_WORD_AT])
{
	ssize_t n = pread(fd, ret, PROCESS_LIST_WORD_AT - 1, 0);

	ret[n > 0 ? n : 0] = '\0';
	return ret;
}

/* Explains why the lock failed. */
static int refuse(int fd, const char *socket_path, int rc, char *why)
{
	char text[PROCESS_LIST_WORD_AT];

	if (rc != -EAGAIN && rc != -EACCES)
		return because(why, rc, "%s.lock: cannot lock this file: %s", socket_path, strerror(-rc));
	read_text(fd, text);
	text[strspn(text, "0123456789")] = '\0';
	return because(why, -EADDRINUSE, "another paxshmd (pid %s) serves %s: stop it first, or give --socket",
		       text[0] ? text : "unknown", socket_path);
}

int lock_file_check_keeper(int fd, const char *socket_path, char *why)
{
	struct flock lock = { .l_type = F_WRLCK, .l_whence = SEEK_SET, .l_start = KEEPER_BYTE, .l_len = 1 };

	return fcntl(fd, F_OFD_GETLK, &lock) || lock.l_type == F_UNLCK ? 0 : refuse(fd, socket_path, -EAGAIN, why);
}

/* Opens and locks <socket>.lock. Returns the descriptor, or -errno. */
static int open_locked(const char *socket_path, char *why)
{
	char path[CONFIG_SOCKET + 8];
	int fd, locked = 0;

	lock_path(socket_path, path);
	fd = open_and_lock(path, &locked, why);
	if (fd < 0 || !locked)
		return fd;
	locked = refuse(fd, socket_path, locked, why);
	close(fd);
	return locked;
}

/* Under the lock: reads the previous keeper's nonce, and writes our pid, which refuse() names. */
static int take_over(int fd, uint64_t *ret_nonce, char *why)
{
	char text[PROCESS_LIST_WORD_AT];
	unsigned long long nonce = 0;
	int rc;

	sscanf(read_text(fd, text), "%*d %16llx", &nonce);
	rc = lock_file_note_state(fd, nonce, why);
	if (!rc)
		*ret_nonce = nonce;
	return rc;
}

int lock_file_acquire(const char *socket_path, uint64_t *ret_nonce, char *why)
{
	char text[PROCESS_LIST_WORD_AT];
	int fd, rc = guard_temporary(socket_path, why);

	if (!rc)
		rc = make_socket_directory(socket_path, why);
	if (rc)
		return rc;
	fd = open_locked(socket_path, why);
	if (fd < 0)
		return fd;
	if (!read_text(fd, text)[0])
		rc = lock_file_check_socket(socket_path, why);
	if (!rc)
		rc = take_over(fd, ret_nonce, why);
	if (!rc)
		return fd;
	close(fd);
	return rc;
}

/* The new file lacks the process list, so it gets the nonce 0. With the real nonce, the next keeper could wrongly
 * conclude that no process is left, and skip the wait for the lease. */
int lock_file_replace(const char *socket_path, char *why)
{
	int rc = guard_temporary(socket_path, why), fd = rc ? rc : open_locked(socket_path, why);

	if (fd < 0)
		return fd;
	if (lock_file_previous_ended(fd))
		rc = because(why, -EADDRINUSE, "programs of another paxshmd at %s may still hold locks", socket_path);
	else
		rc = lock_file_note_state(fd, 0, why);
	if (!rc)
		return fd;
	close(fd);
	return rc;
}

int lock_file_continue(const char *socket_path, int lock_fd, uint64_t nonce, char *why)
{
	int rc = guard_temporary(socket_path, why);

	if (rc)
		return rc;
	if (!lock_file_is_at(lock_fd, socket_path))
		return because(why, -ENOENT, "%s.lock was removed", socket_path);
	return lock_file_note_state(lock_fd, nonce, why);
}

bool lock_file_remove(const char *socket_path, int lock_fd)
{
	char path[CONFIG_SOCKET + 8];

	if (lock_file_previous_ended(lock_fd))
		return false;
	if (lock_path(socket_path, path) && is_at(lock_fd, path))
		unlink(path);
	return true;
}

/* ---- processes of the previous agent state ---- */

static bool has_no_process(int, pid_t)
{
	return false;
}

unsigned lock_file_previous_processes(int lock_fd, char *ret_pids, size_t cap)
{
	int n = process_list_living(lock_fd, file_users_has, ret_pids, cap);

	return n >= 0 ? (unsigned)n : file_users_find(lock_fd, ret_pids, cap);
}

int lock_file_previous_ended(int lock_fd)
{
	char pids[32];
	/* As long as an agent runs, it may change the process list. */
	int rc = lock_byte(lock_fd, F_WRLCK, AGENT_BYTE), living;
	bool is_held;

	if (!rc)
		rc = lock_byte(lock_fd, F_WRLCK, LIVENESS_BYTE);
	is_held = rc == -EACCES || rc == -EAGAIN;
	if (rc && !is_held)
		return rc;
	if (is_held && lock_byte(lock_fd, F_WRLCK, AGENT_BYTE))
		return -EAGAIN;
	living = process_list_living(lock_fd, is_held ? file_users_has : has_no_process, pids, sizeof(pids));
	return living > 0 || (living < 0 && is_held) ? -EAGAIN : 0;
}

int lock_file_begin_state(int lock_fd, bool ended, char *why)
{
	char path[40];
	int fd, rc = process_list_renew(lock_fd, ended);

	if (rc)
		return because(why, rc, "cannot write the lock file: %s", advice_strerror(-rc));
	snprintf(path, sizeof(path), "/proc/self/fd/%d", lock_fd);
	fd = open(path, O_RDWR | O_CLOEXEC); /* writable: the agent writes the process list */
	if (fd < 0)
		return because(why, -errno, "cannot open the lock file again: %s; is /proc mounted?", strerror(errno));
	/* Byte 0 is ours, so no other keeper can take the lock in between. */
	rc = lock_byte(lock_fd, F_UNLCK, LIVENESS_BYTE);
	if (!rc)
		rc = lock_byte(lock_fd, F_UNLCK, AGENT_BYTE);
	if (!rc)
		rc = lock_byte(fd, F_RDLCK, LIVENESS_BYTE);
	if (!rc)
		rc = lock_byte(fd, F_RDLCK, AGENT_BYTE);
	if (!rc)
		return fd;
	close(fd);
	return because(why, rc, "cannot lock the lock file: %s", strerror(-rc));
}
