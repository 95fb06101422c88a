/* SPDX-License-Identifier: Apache-2.0 */
/* nfs: what these calls leave untouched, and how they tell the version. tests/nfs shows their effect on real NFS. */
#define _GNU_SOURCE
#include "lib/file/nfs.h"

#include <criterion/criterion.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include <sys/wait.h>
#include <unistd.h>

static char path[] = "/tmp/paxshm-nfs-test.XXXXXX";
static int file;

static bool has_no_children, is_nfs;
static unsigned drops;
static char mounts[256];

/* ---- replacements of the C library's functions ---- */

int posix_fadvise(int fd, off_t offset, off_t len, int advice)
{
	drops += fd >= 0 && !offset && !len && advice == POSIX_FADV_DONTNEED;
	return 0;
}

int clone(int (*function)(void *), void *stack, int flags, void *argument, ...)
{
	int (*real)(int (*)(void *), void *, int, void *, ...) = dlsym(RTLD_NEXT, "__clone");

	errno = EAGAIN;
	return has_no_children ? -1 : real(function, stack, flags, argument);
}

int statfs(const char *name, struct statfs *ret)
{
	(void)name;
	*ret = (struct statfs){ .f_type = is_nfs ? NFS_SUPER_MAGIC : TMPFS_MAGIC };
	return 0;
}

FILE *fopen(const char *name, const char *mode)
{
	FILE *(*real)(const char *, const char *) = dlsym(RTLD_NEXT, "fopen");

	return *mounts && strstr(name, "mountinfo") ? fmemopen(mounts, strlen(mounts), "r") : real(name, mode);
}

static void create(void)
{
	file = mkstemp(path);
	cr_assert_geq(file, 0);
}

static void remove_file(void)
{
	unlink(path);
}

TestSuite(nfs, .init = create, .fini = remove_file, .timeout = 60);

/* ---- the pages ---- */

static void lock_file(void)
{
	cr_assert_eq(fcntl(file, F_SETLK, &(struct flock){ .l_type = F_WRLCK }), 0);
}

static bool is_locked(void)
{
	struct flock any = { .l_type = F_WRLCK };

	return fcntl(file, F_OFD_GETLK, &any) == 0 && any.l_type != F_UNLCK;
}

static int first_free_descriptor(void)
{
	int fd = dup(0);

	close(fd);
	return fd;
}

Test(nfs, the_program_keeps_its_posix_lock_and_learns_of_no_child)
{
	int free_before = first_free_descriptor();
	sigset_t signals;

	sigemptyset(&signals);
	sigaddset(&signals, SIGCHLD);
	sigprocmask(SIG_SETMASK, &signals, NULL);
	lock_file();
	nfs_drop_pages(path);
	cr_expect_eq(drops, 1);
	cr_expect(is_locked());
	cr_expect_eq(first_free_descriptor(), free_before);
	cr_expect_eq(waitpid(-1, NULL, __WALL | WNOHANG), -1);
	cr_expect(sigpending(&signals) == 0 && !sigismember(&signals, SIGCHLD));
	cr_expect(sigprocmask(SIG_SETMASK, NULL, &signals) == 0 && !sigismember(&signals, SIGINT));
}

Test(nfs, a_process_that_may_have_no_child_drops_the_pages_itself)
{
	int free_before = first_free_descriptor();

	has_no_children = true;
	nfs_drop_pages(path);
	cr_expect_eq(first_free_descriptor(), free_before);
	lock_file();
	nfs_drop_pages(path);
	cr_expect(is_locked());
	cr_expect_eq(drops, 2);
}

/* The open of a FIFO would wake its writer. */
Test(nfs, only_a_regular_file_is_opened)
{
	cr_assert(unlink(path) == 0 && mkfifo(path, 0600) == 0);
	nfs_drop_pages(path);
	cr_expect_eq(drops, 0);
}

/* ---- the version ---- */

/* /proc stands for the mount, because its device has the major number 0 everywhere. Another mount has version 4. */
static enum nfs_version version_if_mounted_as(const char *type)
{
	struct stat attributes;

	cr_assert_eq(stat("/proc", &attributes), 0);
	is_nfs = strncmp(type, "nfs", 3) == 0;
	snprintf(mounts, sizeof(mounts), "7 1 0:1%u / /a rw - nfs4 server:/a rw\n8 1 0:%u / /b rw - %s server:/b rw\n",
		 minor(attributes.st_dev), minor(attributes.st_dev), type);
	return nfs_version_of("/proc/no-such-directory/file");
}

Test(nfs, version_3)
{
	cr_expect_eq(version_if_mounted_as("nfs"), NFS_3);
}

Test(nfs, version_4)
{
	cr_expect_eq(version_if_mounted_as("nfs4"), NFS_4);
}

Test(nfs, another_file_system)
{
	cr_expect_eq(version_if_mounted_as("tmpfs"), NFS_NONE);
}
