/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of file_system.c, and of its use in path.c, with a faked mount table. tests/nfs uses real NFS. */
#define _GNU_SOURCE
#include "lib/file/file_system.h"

#include <criterion/criterion.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <pthread.h>
#include <sched.h>
#include <semaphore.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/file/path.h"

static char path[] = "/tmp/paxshm-nfs-test.XXXXXX";
static int file;

static bool has_no_children, is_nfs, is_beegfs, stat_fails, statfs_fails, fopen_fails;
static unsigned drops, children, statfs_calls, fstatat_calls, forced_in_proc, chowns, syncs;
static void (*during_drop)(void);
static int sync_errors[2]; /* of the first and the second sync */
static char mounts[256], drivers[64];
static unsigned tables_read;
static time_t second = 1;

/* ---- replacements of the C library's functions ---- */

int posix_fadvise(int fd, off_t offset, off_t len, int advice)
{
	drops += fd >= 0 && !offset && !len && advice == POSIX_FADV_DONTNEED;
	if (during_drop)
		during_drop();
	return 0;
}

/* The sanitizer is off, because this reads six arguments even if the caller has passed fewer. */
__attribute__((no_sanitize_address)) long syscall(long number, ...)
{
	long (*real)(long, ...) = dlsym(RTLD_NEXT, "syscall"), a[6];
	va_list rest;

	if (number == SYS_fdatasync) {
		errno = sync_errors[syncs++ % 2];
		return errno ? -1 : 0;
	}
	va_start(rest, number);
	for (int i = 0; i < 6; i++)
		a[i] = va_arg(rest, long);
	va_end(rest);
	return real(number, a[0], a[1], a[2], a[3], a[4], a[5]);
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
	*ret = (struct statfs){ .f_type = is_nfs ? NFS_SUPER_MAGIC : is_beegfs ? 0x19830326 : TMPFS_MAGIC };
	statfs_calls++;
	return statfs_fails ? -1 : 0;
}

int statx(int directory, const char *name, int flags, unsigned mask, struct statx *ret)
{
	forced_in_proc += flags & AT_STATX_FORCE_SYNC && strstr(name, "/proc") == name;
	return (int)syscall(SYS_statx, directory, name, flags, mask, ret);
}

int fstatat(int directory, const char *name, struct stat *ret, int flags)
{
	fstatat_calls++;
	return (int)syscall(SYS_newfstatat, directory, name, ret, flags);
}

int fchownat(int directory, const char *name, uid_t user, gid_t group, int flags)
{
	(void)directory, (void)name, (void)flags;
	cr_expect(user == (uid_t)-1 && group == (gid_t)-1);
	chowns++;
	return 0;
}

int stat(const char *name, struct stat *ret)
{
	errno = ENOMEM;
	return stat_fails ? -1 : fstatat(AT_FDCWD, name, ret, 0);
}

time_t time(time_t *ret)
{
	return ret ? *ret = second : second;
}

FILE *fopen(const char *name, const char *mode)
{
	FILE *(*real)(const char *, const char *) = dlsym(RTLD_NEXT, "fopen");

	if (fopen_fails)
		return NULL;
	if (*drivers && strcmp(name, "/proc/filesystems") == 0)
		return fmemopen(drivers, strlen(drivers), "r");
	tables_read += strstr(name, "mountinfo") != NULL;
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

TestSuite(file_system, .init = create, .fini = remove_file, .timeout = 60);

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

Test(file_system, the_program_keeps_its_posix_lock_and_learns_of_no_child)
{
	int free_before = first_free_descriptor();
	sigset_t signals;

	sigemptyset(&signals);
	sigaddset(&signals, SIGCHLD);
	sigprocmask(SIG_SETMASK, &signals, NULL);
	lock_file();
	file_system_drop_pages(path);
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

	file_system_drop_pages(path);
	return drops == 1 && !children && first_free_descriptor() == free_before;
}

/* file_system_drop_pages() avoids a child process where it can, because a child's exit writes back all open files. */
Test(file_system, one_thread_without_posix_locks_needs_no_child)
{
	cr_assert_eq(flock(file, LOCK_EX), 0);
	cr_expect(holds_in_one_thread(drops_without_child));
}

/* A test of Criterion has several threads. */
Test(file_system, threads_need_no_child_if_they_have_renounced_posix_locks)
{
	file_system_renounce_posix_locks();
	cr_expect(drops_without_child());
}

static bool keeps_own_lock(void)
{
	if (fcntl(file, F_SETLK, &(struct flock){ .l_type = F_WRLCK, .l_len = 1 }) < 0)
		return false;
	file_system_drop_pages(path);
	return drops == 1 && fcntl(file, F_OFD_SETLK, &(struct flock){ .l_type = F_WRLCK, .l_len = 1 }) < 0;
}

Test(file_system, one_thread_keeps_its_posix_lock)
{
	cr_expect(holds_in_one_thread(keeps_own_lock));
}

/* The POSIX lock must be found behind 199 open file description locks, which the kernel lists first. */
Test(file_system, also_if_the_descriptor_has_many_other_locks)
{
	for (off_t at = 2; at < 400; at += 2)
		cr_assert_eq(fcntl(file, F_OFD_SETLK, &(struct flock){ .l_type = F_WRLCK, .l_start = at, .l_len = 1 }),
			     0);
	cr_expect(holds_in_one_thread(keeps_own_lock));
}

static bool ignores_other_lock(void)
{
	FILE *other = tmpfile();

	if (!other)
		return false;
	return fcntl(fileno(other), F_SETLK, &(struct flock){ .l_type = F_WRLCK }) == 0 && drops_without_child();
}

/* The fdinfo of other files is not read, because a program may have thousands. */
Test(file_system, only_descriptors_of_the_file_count)
{
	strcpy(drivers, "nodev\tnfs\n");
	cr_expect(holds_in_one_thread(ignores_other_lock));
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
	file_system_drop_pages(path);
	pthread_join(thread, NULL);
	cr_expect(is_locked());
}

Test(file_system, a_lock_that_another_thread_takes_meanwhile_stays)
{
	expect_lock_of_other_thread_to_stay();
}

Test(file_system, it_also_stays_if_there_can_be_no_child)
{
	has_no_children = true;
	expect_lock_of_other_thread_to_stay();
}

Test(file_system, a_process_that_may_have_no_child_keeps_one_descriptor_of_the_file)
{
	has_no_children = true;
	lock_file();
	file_system_drop_pages(path);
	int free_before = first_free_descriptor();

	file_system_drop_pages(path);
	cr_expect_eq(drops, 2);
	cr_expect(is_locked());
	cr_expect_eq(first_free_descriptor(), free_before);
}

Test(file_system, a_descriptor_of_the_program_is_not_taken_for_the_kept_one)
{
	int kept = first_free_descriptor();

	has_no_children = true;
	lock_file();
	file_system_drop_pages(path);
	cr_assert(fcntl(file, F_SETFL, O_APPEND) == 0 && dup2(file, kept) == kept);
	lock_file();
	file_system_drop_pages(path);
	cr_expect_eq(drops, 2);
	cr_expect_eq(fcntl(file, F_GETFL) & (O_APPEND | O_DIRECT), O_APPEND);
}

/* file_system_drop_pages() must not open a FIFO, because that would wake the FIFO's writer. */
Test(file_system, only_a_regular_file_is_opened)
{
	cr_assert(unlink(path) == 0 && mkfifo(path, 0600) == 0);
	file_system_drop_pages(path);
	cr_expect_eq(drops, 0);
}

/* ---- detecting the file system ---- */

enum { NFS_4 = FS_KEEPS_PAGES | FS_STAT_SYNCS, NFS_3 = NFS_4 | FS_COMPARES_TIMES };

/* Fakes a mount table in which /proc has this type and another mount is NFS 4. Like NFS, /proc has major number 0. */
static unsigned mount_as(const char *type)
{
	struct stat attributes;

	cr_assert_eq(stat("/proc", &attributes), 0);
	is_nfs = strncmp(type, "nfs", 3) == 0;
	snprintf(drivers, sizeof(drivers), "\text4\nnodev\t%.*s\nnodev\tnfs4\n", (int)strcspn(type, "."), type);
	snprintf(mounts, sizeof(mounts), "7 1 0:1%u / /a rw - nfs4 server:/a rw\n8 1 0:%u / /b rw - %s server:/b rw\n",
		 minor(attributes.st_dev), minor(attributes.st_dev), type);
	return file_system_properties("/proc/no-such-directory/file");
}

Test(file_system, version_3)
{
	cr_expect_eq(mount_as("nfs"), NFS_3);
}

Test(file_system, version_4)
{
	cr_expect_eq(mount_as("nfs4"), NFS_4);
}

Test(file_system, without_a_mount_table_version_3_is_assumed)
{
	fopen_fails = true;
	cr_expect_eq(mount_as("nfs4"), NFS_3);
	fopen_fails = false;
}

Test(file_system, without_a_mount_table_beegfs_is_still_recognised)
{
	fopen_fails = is_beegfs = true;
	cr_expect(mount_as("beegfs") & FS_KEEPS_PAGES);
	cr_expect(file_system_renews_name("/proc", 0));
	fopen_fails = false;
}

Test(file_system, a_link_does_not_get_the_properties_of_its_target)
{
	mount_as("beegfs");
	cr_expect_not(file_system_renews_name("/dev/fd", AT_SYMLINK_NOFOLLOW));
	cr_expect_eq(statfs_calls, 0);
}

Test(file_system, the_search_for_an_existing_directory_ends_at_the_root)
{
	stat_fails = true;
	cr_expect_eq(file_system_properties("/a/b"), 0);
	stat_fails = false;
}

Test(file_system, another_file_system)
{
	cr_expect_eq(mount_as("tmpfs"), 0);
}

Test(file_system, an_unknown_one_gets_every_precaution)
{
	statfs_fails = true;
	cr_expect_eq(mount_as("fuse"), FS_KEEPS_PAGES | FS_COMPARES_TIMES | FS_EVICTS);
}

Test(file_system, beegfs_gets_no_statfs)
{
	struct statfs about;

	cr_expect_eq(mount_as("beegfs"), FS_KEEPS_PAGES | FS_RENEWS_NAMES | FS_STATFS_WAITS);
	cr_expect(file_system_statfs("/proc/version", &about) == 0 && about.f_type == 0);
	cr_expect_eq(statfs_calls, 0);
	cr_expect(file_system_statfs(path, &about) == 0 && about.f_type == TMPFS_MAGIC);
}

Test(file_system, cephfs_gets_no_statfs)
{
	mount_as("ceph");
	cr_expect_eq(file_system_statfs("/proc/version", &(struct statfs){ 0 }), 0);
	cr_expect_eq(statfs_calls, 0);
}

Test(file_system, ceph_fuse_gets_no_statfs)
{
	mount_as("fuse.ceph-fuse");
	cr_expect_eq(file_system_statfs("/proc/version", &(struct statfs){ 0 }), 0);
	cr_expect_eq(statfs_calls, 0);
}

Test(file_system, one_device_needs_the_mount_table_once)
{
	mount_as("fuse");
	path_refresh((char[]){ "/proc/version" });
	cr_expect_eq(file_system_statfs("/proc/version", &(struct statfs){ 0 }), 0);
	cr_expect_eq(tables_read, 1);
}

Test(file_system, a_new_driver_is_noticed_in_the_next_second)
{
	mount_as("nfs");
	cr_expect_not(file_system_renews_name("/proc", 0));
	second++;
	mount_as("beegfs");
	cr_expect(file_system_renews_name("/proc", 0));
}

Test(file_system, on_beegfs_only_files_get_a_forced_statx)
{
	mount_as("beegfs");
	path_refresh((char[]){ "/proc/version" });
	cr_expect_eq(forced_in_proc, 1);
	cr_expect_eq(path_exists_now("/proc/version"), 1);
	cr_expect_eq(forced_in_proc, 2);
	cr_expect_eq(chowns, 0);
}

Test(file_system, on_beegfs_only_the_directory_in_question_is_expired)
{
	mount_as("beegfs");
	cr_expect_eq(path_exists_now("/proc/self/fd"), 1);
	cr_expect_eq(forced_in_proc, 0);
	cr_expect_eq(chowns, 1);
}

Test(file_system, without_beegfs_a_refresh_makes_one_call_for_each_component)
{
	mount_as("nfs");
	fstatat_calls = 0;
	path_refresh((char[]){ "/proc/version" });
	cr_expect_eq(forced_in_proc, 2);
	cr_expect_eq(fstatat_calls, 0);
}

/* ---- syncing; tests/python/once_sync_test.py has slow and failing syncs ---- */

Test(file_system, a_sync_keeps_posix_locks_even_if_there_can_be_no_child)
{
	cr_assert_eq(write(file, "x", 1), 1);
	lock_file();
	cr_expect_eq(file_system_sync(path), 0);
	has_no_children = true;
	cr_expect_eq(file_system_sync(path), 0);
	cr_expect_eq(children, 2);
	cr_expect(is_locked());
}

static bool syncs_without_child(void)
{
	int free_before = first_free_descriptor();

	return file_system_sync(path) == 0 && syncs == 1 && !children && first_free_descriptor() == free_before;
}

Test(file_system, one_thread_syncs_by_itself)
{
	cr_assert_eq(write(file, "x", 1), 1);
	cr_expect(holds_in_one_thread(syncs_without_child));
}

/* Syncs the file on a mount of this type, whose first two syncs end with these errors. */
static int sync_on(const char *type, int first, int second)
{
	struct stat about;

	cr_assert_eq(fstat(file, &about), 0);
	snprintf(mounts, sizeof(mounts), "8 1 %u:%u / /b rw - %s b rw\n", major(about.st_dev), minor(about.st_dev),
		 type);
	syncs = 0;
	sync_errors[0] = first;
	sync_errors[1] = second;
	return file_system_sync(path);
}

Test(file_system, a_refusal_that_does_not_repeat_is_a_write_error)
{
	cr_expect_eq(sync_on("cifs", EACCES, EACCES), 0);
	cr_expect_eq(sync_on("cifs", EACCES, 0), -EIO);
	cr_expect_eq(sync_on("cifs", EACCES, EBADF), -EIO);
}

Test(file_system, a_refusal_is_a_write_error_where_clients_are_evicted)
{
	cr_expect_eq(sync_on("ceph", EACCES, EACCES), -EIO);
	cr_expect_eq(sync_on("fuse.ceph-fuse", EBADF, EBADF), -EIO);
	cr_expect_eq(sync_on("lustre", EPERM, EPERM), -EIO);
	statfs_fails = true;
	cr_expect_eq(sync_on("unknown", EACCES, EACCES), -EIO);
}

static bool accepts_without_descriptors(void)
{
	return setrlimit(RLIMIT_NOFILE, &(struct rlimit){ 0 }) == 0 && file_system_sync(path) == 0;
}

Test(file_system, a_file_that_cannot_be_opened_counts_as_synced)
{
	cr_assert_eq(write(file, "x", 1), 1);
	cr_expect(holds_in_one_thread(accepts_without_descriptors));
}

/* Like NFS, a memfd has the major number 0. */
Test(file_system, nfs_gets_no_sync)
{
	int fd = memfd_create("output", 0);
	char name[32];

	cr_assert_eq(write(fd, "x", 1), 1);
	snprintf(name, sizeof(name), "/proc/self/fd/%d", fd);
	is_nfs = true;
	cr_expect_eq(file_system_sync(name), 0);
	cr_expect_eq(syncs + children, 0);
}
