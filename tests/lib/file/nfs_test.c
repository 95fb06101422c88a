/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of nfs.c without NFS: it keeps the caller's locks, and detects the version. tests/nfs uses real NFS. */
#define _GNU_SOURCE
#include "lib/file/nfs.h"

#include <criterion/criterion.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <pthread.h>
#include <sched.h>
#include <semaphore.h>
#include <signal.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include <sys/wait.h>
#include <unistd.h>

static char path[] = "/tmp/paxshm-nfs-test.XXXXXX";
static int file;

static bool has_no_children, is_nfs, stat_fails, fopen_fails;
static unsigned drops, children;
static void (*during_drop)(void);
static char mounts[256];

/* ---- replacements of the C library's functions ---- */

int posix_fadvise(int fd, off_t offset, off_t len, int advice)
{
	drops += fd >= 0 && !offset && !len && advice == POSIX_FADV_DONTNEED;
	if (during_drop)
		during_drop();
	return 0;
}

int __clone(int (*function)(void *), void *stack, int flags, void *argument, ...);
int __clone(int (*function)(void *), void *stack, int flags, void *argument, ...)
{
	int (*real)(int (*)(void *), void *, int, void *, ...) = dlsym(RTLD_NEXT, "__clone");

	children++;
	errno = EAGAIN;
	return has_no_children ? -1 : real(function, stack, flags, argument);
}

int statfs(const char *name, struct statfs *ret)
{
	(void)name;
	*ret = (struct statfs){ .f_type = is_nfs ? NFS_SUPER_MAGIC : TMPFS_MAGIC };
	return 0;
}

int stat(const char *name, struct stat *ret)
{
	errno = ENOMEM;
	return stat_fails ? -1 : fstatat(AT_FDCWD, name, ret, 0);
}

FILE *fopen(const char *name, const char *mode)
{
	FILE *(*real)(const char *, const char *) = dlsym(RTLD_NEXT, "fopen");

	if (fopen_fails)
		return NULL;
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

/* ---- dropping cached pages ---- */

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

/* Runs `check` in a process without the threads of the test framework. */
static bool holds_in_one_thread(bool (*check)(void))
{
	pid_t pid = fork();
	int status;

	if (pid == 0)
		_exit(!check());
	return waitpid(pid, &status, 0) == pid && status == 0;
}

static bool drops_without_child(void)
{
	int free_before = first_free_descriptor();

	nfs_drop_pages(path);
	return drops == 1 && !children && first_free_descriptor() == free_before;
}

/* nfs_drop_pages() avoids a child process where it can, because a child's exit writes back all open files. */
Test(nfs, one_thread_without_posix_locks_needs_no_child)
{
	cr_assert_eq(flock(file, LOCK_EX), 0);
	cr_expect(holds_in_one_thread(drops_without_child));
}

static bool keeps_own_lock(void)
{
	if (fcntl(file, F_SETLK, &(struct flock){ .l_type = F_WRLCK, .l_len = 1 }) < 0)
		return false;
	nfs_drop_pages(path);
	return drops == 1 && fcntl(file, F_OFD_SETLK, &(struct flock){ .l_type = F_WRLCK, .l_len = 1 }) < 0;
}

Test(nfs, one_thread_keeps_its_posix_lock)
{
	cr_expect(holds_in_one_thread(keeps_own_lock));
}

/* The POSIX lock must be found behind 199 open file description locks, which the kernel lists first. */
Test(nfs, also_if_the_descriptor_has_many_other_locks)
{
	for (off_t at = 2; at < 400; at += 2)
		cr_assert_eq(fcntl(file, F_OFD_SETLK, &(struct flock){ .l_type = F_WRLCK, .l_start = at, .l_len = 1 }),
			     0);
	cr_expect(holds_in_one_thread(keeps_own_lock));
}

static sem_t may_lock, has_locked;

static void *lock_when_told(void *nothing)
{
	sem_wait(&may_lock);
	(void)fcntl(file, F_SETLK, &(struct flock){ .l_type = F_WRLCK });
	sem_post(&has_locked);
	return nothing;
}

static void let_thread_lock(void)
{
	sem_post(&may_lock);
	sem_wait(&has_locked);
}

static void expect_lock_of_other_thread_to_stay(void)
{
	pthread_t thread;

	cr_assert(sem_init(&may_lock, 0, 0) == 0 && sem_init(&has_locked, 0, 0) == 0);
	cr_assert_eq(pthread_create(&thread, NULL, lock_when_told, NULL), 0);
	during_drop = let_thread_lock;
	nfs_drop_pages(path);
	pthread_join(thread, NULL);
	cr_expect(is_locked());
}

Test(nfs, a_lock_that_another_thread_takes_meanwhile_stays)
{
	expect_lock_of_other_thread_to_stay();
}

Test(nfs, it_also_stays_if_there_can_be_no_child)
{
	has_no_children = true;
	expect_lock_of_other_thread_to_stay();
}

Test(nfs, a_process_that_may_have_no_child_keeps_one_descriptor_of_the_file)
{
	has_no_children = true;
	lock_file();
	nfs_drop_pages(path);
	int free_before = first_free_descriptor();

	nfs_drop_pages(path);
	cr_expect_eq(drops, 2);
	cr_expect(is_locked());
	cr_expect_eq(first_free_descriptor(), free_before);
}

Test(nfs, a_descriptor_of_the_program_is_not_taken_for_the_kept_one)
{
	int kept = first_free_descriptor();

	has_no_children = true;
	lock_file();
	nfs_drop_pages(path);
	cr_assert(fcntl(file, F_SETFL, O_APPEND) == 0 && dup2(file, kept) == kept);
	lock_file();
	nfs_drop_pages(path);
	cr_expect_eq(drops, 2);
	cr_expect_eq(fcntl(file, F_GETFL) & (O_APPEND | O_DIRECT), O_APPEND);
}

/* nfs_drop_pages() must not open a FIFO, because that would wake the FIFO's writer. */
Test(nfs, only_a_regular_file_is_opened)
{
	cr_assert(unlink(path) == 0 && mkfifo(path, 0600) == 0);
	nfs_drop_pages(path);
	cr_expect_eq(drops, 0);
}

/* ---- detecting the NFS version ---- */

/* Fakes a mount table in which /proc has this type and another mount is NFS 4. Like NFS, /proc has major number 0. */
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

Test(nfs, without_a_mount_table_version_3_is_assumed)
{
	fopen_fails = true;
	cr_expect_eq(version_if_mounted_as("nfs4"), NFS_3);
	fopen_fails = false;
}

Test(nfs, the_search_for_an_existing_directory_ends_at_the_root)
{
	stat_fails = true;
	cr_expect_eq(nfs_version_of("/a/b"), NFS_NONE);
	stat_fails = false;
}

Test(nfs, another_file_system)
{
	cr_expect_eq(version_if_mounted_as("tmpfs"), NFS_NONE);
}
