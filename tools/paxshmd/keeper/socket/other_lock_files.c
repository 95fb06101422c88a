/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxshmd/keeper/socket/other_lock_files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sys/stat.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "shm/sys.h"
#include "tools/paxshmd/config/default_paths.h"
#include "tools/paxshmd/keeper/socket/lock_file.h"

#define REMOVED LOCK_FILE_SUFFIX " (deleted)" /* proc_pid_maps(5) */

/* `socket_path` is for the message. Returns whether programs that may hold locks use this file. Closes `fd`. */
static bool look_into(struct other_lock_files *o, int fd, const char *socket_path, char *ret_pids, size_t cap)
{
	struct stat st;
	bool is_ours = fd >= 0 && !fstat(fd, &st) && S_ISREG(st.st_mode) && st.st_uid == geteuid(), is_used = false;

	if (is_ours && lock_file_check_keeper(fd, socket_path, o->refusal))
		o->has_keeper = true;
	else if (is_ours)
		is_used = lock_file_previous_ended(fd) == -EAGAIN;
	if (is_used && cap)
		lock_file_previous_processes(fd, ret_pids, cap);
	if (fd >= 0)
		close(fd);
	return is_used;
}

void other_lock_files_at(struct other_lock_files *o, const char *socket_path)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s" LOCK_FILE_SUFFIX, socket_path);
	o->processes +=
		look_into(o, open(path, O_RDWR | O_CLOEXEC | O_NOFOLLOW), socket_path, o->pids, sizeof(o->pids));
}

/* ---- removed files ---- */

struct search {
	struct other_lock_files *found;
	char socket[PATH_MAX]; /* as /proc shows it */
	bool or_usual;
	bool is_same_user; /* the process that is being inspected belongs to this user */
};

static bool ends_with(const char *text, const char *end)
{
	return strlen(text) >= strlen(end) && !strcmp(text + strlen(text) - strlen(end), end);
}

/* Whether the path `shown` from /proc is a removed lock file that the search wants, and cuts it down to the socket's
 * path. A suffix match suffices, because /proc omits the mount point of an unmounted file system, such as a runtime
 * directory after the last logout. */
static bool is_wanted(const struct search *s, char *shown)
{
	if (!ends_with(shown, REMOVED))
		return false;
	shown[strlen(shown) - strlen(REMOVED)] = '\0';
	if (!s->is_same_user)
		return !strcmp(shown, s->socket);
	return ends_with(s->socket, shown) || (s->or_usual && default_paths_looks_usual(shown));
}

/* Whether a process has a removed lock file open whose users may still hold locks. Keeper, agent and paxctl's commands
 * have the file open, but so does a daemon that such a command left behind, so the file's process list decides. */
static bool has_open(const struct search *s, DIR *fds)
{
	const struct dirent *entry;
	char shown[PATH_MAX];
	bool may_hold = false;

	while ((entry = readdir(fds))) {
		ssize_t len = readlinkat(dirfd(fds), entry->d_name, shown, sizeof(shown) - 1);

		shown[MAX(len, 0)] = '\0';
		if (is_wanted(s, shown))
			may_hold |=
				look_into(s->found, openat(dirfd(fds), entry->d_name, O_RDWR | O_CLOEXEC | O_NONBLOCK),
					  shown, NULL, 0);
	}
	return may_hold;
}

/* Whether a process maps a removed lock file, as libpaxshm does for as long as a session lasts. */
static bool has_mapped(const struct search *s, pid_t pid)
{
	char line[PATH_MAX + 128];
	bool found = false;
	FILE *maps;

	snprintf(line, sizeof(line), "/proc/%d/maps", (int)pid);
	maps = fopen(line, "re");
	while (maps && !found && fgets(line, sizeof(line), maps)) {
		char *shown = strchr(line, '/');

		line[strcspn(line, "\n")] = '\0';
		found = shown && is_wanted(s, shown);
	}
	if (maps)
		fclose(maps);
	return found;
}

static void look_at_process(struct search *s, pid_t pid)
{
	struct other_lock_files *o = s->found;
	size_t len = strlen(o->pids);
	char path[40];
	struct stat st;
	DIR *fds;

	snprintf(path, sizeof(path), "/proc/%d/fd", (int)pid);
	fds = opendir(path);
	if (!fds)
		return;
	s->is_same_user = !fstat(dirfd(fds), &st) && st.st_uid == geteuid();
	if (has_open(s, fds) || has_mapped(s, pid)) {
		o->processes++;
		if (len + 16 < sizeof(o->pids))
			snprintf(o->pids + len, sizeof(o->pids) - len, "%s%d", len ? "," : "", (int)pid);
	}
	closedir(fds);
}

void other_lock_files_removed(struct other_lock_files *o, int lock_fd, bool or_usual)
{
	struct search s = { .found = o, .or_usual = or_usual };
	/* In another mount namespace, the same path may name another file. */
	uint64_t mounts = sys_namespace(0, "mnt");
	const struct dirent *entry;
	char link[40], *suffix;
	DIR *all;

	snprintf(link, sizeof(link), "/proc/self/fd/%d", lock_fd);
	if (readlink(link, s.socket, sizeof(s.socket) - 1) < 0 || !(suffix = strrchr(s.socket, '.')))
		return;
	*suffix = '\0'; /* cuts off ".lock", or ".lock (deleted)" if this file was removed too */
	all = opendir("/proc");
	while (all && !o->has_keeper && (entry = readdir(all))) {
		pid_t pid = (pid_t)strtol(entry->d_name, NULL, 10);

		if (pid > 0 && pid != getpid() && sys_namespace(pid, "mnt") == mounts)
			look_at_process(&s, pid);
	}
	if (all)
		closedir(all);
}
