/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/file/nfs.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/limits.h>
#include <linux/magic.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include <time.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/process/spawn.h"

#define TICK_NS (10 * NS_PER_MS) /* of a kernel with HZ=100, the lowest setting */

/* Reads the NFS version from mountinfo, which distinguishes "nfs" and "nfs4" (proc(5)). statfs(2) does not. */
static bool is_mounted_as_nfs4(dev_t device)
{
	FILE *mounts = fopen("/proc/self/mountinfo", "re");
	char *line = NULL, field[32];
	size_t room = 0;
	bool found = false;

	snprintf(field, sizeof(field), " %u:%u /", major(device), minor(device));
	while (mounts && !found && getline(&line, &room, mounts) > 0)
		found = strstr(line, field) && strstr(line, " - nfs4 ");
	free(line);
	if (mounts)
		fclose(mounts);
	return found;
}

/* Returns the NFS version of a device. statfs(2) costs a request to the server, so the last result is cached. The cache
 * lasts only for the present second, because the automounter reuses device numbers. */
static enum nfs_version version_of_device(dev_t device, const char *path)
{
	static _Atomic uint64_t last; /* the time and the device, with the version in the two lowest bits */
	uint64_t question = (uint64_t)time(NULL) << 32 | minor(device) << 2, known = last;
	struct statfs about;

	if (known >> 2 != question >> 2) {
		/* After an error it assumes NFS, which only costs time. */
		bool is_nfs = statfs(path, &about) < 0 || about.f_type == NFS_SUPER_MAGIC;

		last = known = question | (!is_nfs ? NFS_NONE : is_mounted_as_nfs4(device) ? NFS_4 : NFS_3);
	}
	return known & 3;
}

/* NFS devices have the major number 0. Testing that first avoids a statfs(2) on Lustre, which would ask all its
 * servers. */
enum nfs_version nfs_version_of(const char *path)
{
	char existing[PATH_MAX];
	struct stat attributes;

	snprintf(existing, sizeof(existing), "%s", path);
	while (stat(*existing ? existing : "/", &attributes) < 0) {
		if (!*existing)
			return NFS_NONE;
		*strrchr(existing, '/') = '\0';
	}
	return major(attributes.st_dev) ? NFS_NONE : version_of_device(attributes.st_dev, *existing ? existing : "/");
}

/* Returns the descriptor, or -1. It bypasses the C library's open() and read(), because a tracer that replaces them
 * must not run in the child. */
static int open_and_drop(const char *path)
{
	int flags = O_NONBLOCK | O_NOFOLLOW | O_CLOEXEC;
	int fd = (int)syscall(SYS_openat, AT_FDCWD, path, O_RDONLY | flags);
	char byte;

	if (fd < 0 && errno == EACCES)
		fd = (int)syscall(SYS_openat, AT_FDCWD, path, O_WRONLY | flags);
	/* Pages that are mapped, or whose COMMIT is still under way, would stay. A direct read first unmaps and commits
	 * them. fsync(2) would commit them too, but would hide a write error from the writer's close(2). */
	if (fcntl(fd, F_SETFL, O_DIRECT) == 0)
		(void)syscall(SYS_read, fd, &byte, 1);
	(void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
	return fd;
}

static int drop_in_child(void *path)
{
	return open_and_drop(path) < 0;
}

/* A child opens the file, because closing any descriptor of it would release this process's POSIX locks (fcntl(2)). */
void nfs_drop_pages(const char *path)
{
	struct flock any = { .l_type = F_WRLCK };
	struct stat attributes;

	if (stat(path, &attributes) < 0 || !S_ISREG(attributes.st_mode) ||
	    call_in_child(drop_in_child, (void *)path) == 0)
		return;
	/* No child could be created, so this process opens the file itself. It leaves the descriptor open if the file
	 * has a lock, which may be its own. */
	int fd = open_and_drop(path);

	if (fd >= 0 && (fcntl(fd, F_OFD_GETLK, &any) < 0 || any.l_type == F_UNLCK))
		close(fd);
}

/* stat(2) suffices, because the client writes a file back before it reports its times (nfs_getattr() in Linux). */
void nfs_write_back(const char *path)
{
	struct stat attributes;

	(void)!stat(path, &attributes);
}

void nfs_await_tick(void)
{
	for (struct timespec left = { .tv_nsec = TICK_NS }; nanosleep(&left, &left) < 0 && errno == EINTR;)
		;
}
