/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxshmd/keeper/socket/file_users.h"

#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "lib/base/small_file.h"

#define INODE_BYTES 24

/* A file as /proc/PID/maps names it. On btrfs, and on overlayfs before Linux 6.6, stat(2) gives other numbers. */
struct mapped {
	unsigned high, low; /* of the device */
	unsigned long long inode;
};

/* Searches a process's mappings. If `at` is set, it fills in *file from the mapping at that address. Otherwise it looks
 * for a mapping of *file. */
static bool find_mapping(const char *pid, const void *at, struct mapped *file)
{
	char line[512];
	unsigned long long begin;
	struct mapped m;
	bool found = false;
	FILE *maps;

	snprintf(line, sizeof(line), "/proc/%s/maps", pid);
	maps = fopen(line, "re");
	while (maps && !found && fgets(line, sizeof(line), maps))
		found = sscanf(line, "%llx-%*x %*s %*x %x:%x %llu", &begin, &m.high, &m.low, &m.inode) == 4 &&
			(at ? begin == (uintptr_t)at : !memcmp(&m, file, sizeof(m)));
	if (maps)
		fclose(maps);
	if (found)
		*file = m;
	return found;
}

/* Finds the file's device and inode as /proc/PID/maps shows them, by mapping it into this process. */
static bool find_as_mapped(int lock_fd, struct mapped *ret)
{
	void *at = mmap(NULL, 1, PROT_READ, MAP_SHARED, lock_fd, 0);
	bool found = at != MAP_FAILED && find_mapping("self", at, ret);

	if (at != MAP_FAILED)
		munmap(at, 1);
	return found;
}

/* Copies the inode number of a descriptor from its fdinfo, which asks no file system. It is "" before Linux 5.14. */
static void read_inode(const char *pid, int fd, char ret[INODE_BYTES])
{
	char path[64];

	*ret = '\0';
	snprintf(path, sizeof(path), "/proc/%s/fdinfo/%d", pid, fd);
	small_file_value(path, "ino:", ret, INODE_BYTES);
}

/* Whether a descriptor refers to the lock file. stat(2) would wait for the server of a stalled mount, so it serves only
 * where statx(2) fails, as in a container that forbids it. Cached attributes suffice: these numbers never change. */
static bool is_lock_file(DIR *fds, const char *fd, const struct stat *lock)
{
	struct statx cached;
	struct stat st;

	if (statx(dirfd(fds), fd, AT_STATX_DONT_SYNC, STATX_INO, &cached) == 0)
		return cached.stx_ino == lock->st_ino &&
		       makedev(cached.stx_dev_major, cached.stx_dev_minor) == lock->st_dev;
	return !fstatat(dirfd(fds), fd, &st, 0) && st.st_ino == lock->st_ino && st.st_dev == lock->st_dev;
}

/* Whether the lock file is among a process's open descriptors, as in a command that paxctl has started. Some file
 * systems ignore AT_STATX_DONT_SYNC, so a descriptor with another inode number is not examined at all. */
static bool is_open_in(const char *pid, DIR *fds, int lock_fd, const struct stat *lock)
{
	char wanted[INODE_BYTES], inode[INODE_BYTES];

	read_inode("thread-self", lock_fd, wanted);
	for (const struct dirent *f; (f = readdir(fds));) {
		read_inode(pid, atoi(f->d_name), inode);
		bool differs = *wanted && *inode && strcmp(inode, wanted) != 0;

		if (f->d_name[0] != '.' && !differs && is_lock_file(fds, f->d_name, lock))
			return true;
	}
	return false;
}

bool file_users_has(int lock_fd, pid_t pid)
{
	struct mapped mapped;
	struct stat lock;
	char path[40], name[16];
	DIR *fds;
	bool is_open;

	if (fstat(lock_fd, &lock) || !find_as_mapped(lock_fd, &mapped))
		return true;
	snprintf(name, sizeof(name), "%d", (int)pid);
	snprintf(path, sizeof(path), "/proc/%s/fd", name);
	fds = opendir(path);
	if (!fds)
		return errno != ENOENT;
	is_open = is_open_in(name, fds, lock_fd, &lock);
	closedir(fds);
	return is_open || find_mapping(name, NULL, &mapped); /* libpaxshm only maps the file */
}

unsigned file_users_find(int lock_fd, char *ret_pids, size_t cap)
{
	struct dirent *p;
	unsigned n = 0;
	size_t len = 0;
	DIR *procs = opendir("/proc");

	ret_pids[0] = 0;
	while (procs && (p = readdir(procs))) {
		char fds[300];

		snprintf(fds, sizeof(fds), "/proc/%s/fd", p->d_name);
		if (p->d_name[0] < '1' || p->d_name[0] > '9' || atoi(p->d_name) == getpid() || access(fds, R_OK) ||
		    !file_users_has(lock_fd, atoi(p->d_name)))
			continue;
		n++;
		if (len < cap - 24)
			len += (size_t)snprintf(ret_pids + len, cap - len, "%s%s", len ? "," : "", p->d_name);
	}
	if (procs)
		closedir(procs);
	return n;
}
