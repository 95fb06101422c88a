/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of range_lock.c, and through it of lock_file.c, byte_range.c, turn.c and holder_record.c.
 * tests/jobs/users_test.sh has several users, and tests/nfs uses real NFS. */
#define _GNU_SOURCE
#include "lib/file_lock/hidden/range_lock.h"

#include <fcntl.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <stdarg.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <sys/xattr.h>

#include "tests/lib/file/fake_mount.h"
#include "tests/skip.h"

#define READ true
#define WRITE false
#define JOB 9u /* the id of a job without a home */

static struct range_lock locks[3];
static struct range_obstacle obstacle;
static struct flock calls[3];
static unsigned n_calls, failures;
static int failure, create_error;
static void (*before_link)(void);
static bool server_forgets, daemon_is_silent, top_is_closed;

int fcntl(int fd, int command, ...)
{
	va_list rest;

	va_start(rest, command);
	struct flock *bytes = va_arg(rest, struct flock *);

	va_end(rest);
	if (command == F_OFD_SETLK) {
		calls[n_calls++ % ARRAY_LEN(calls)] = *bytes;
		while (daemon_is_silent)
			syscall(SYS_ppoll, NULL, 0, NULL, NULL, 0);
		if (failures && failures--) {
			errno = failure;
			return -1;
		}
		if (server_forgets)
			return 0;
	}
	return (int)syscall(SYS_fcntl, fd, command, bytes);
}

/* Not every file system of /tmp accepts O_DIRECT as NFS does. */
int open(const char *path, int flags, ...)
{
	bool is_in_top = strrchr(path, '/') == path + strlen(top);
	int error = top_is_closed && is_in_top ? EACCES : create_error;

	errno = error;
	return flags & O_CREAT && error ? -1 : (int)syscall(SYS_openat, AT_FDCWD, path, flags & ~O_DIRECT, 0600);
}

int __open_2(const char *path, int flags); /* what _FORTIFY_SOURCE calls instead */
int __open_2(const char *path, int flags)
{
	return open(path, flags);
}

int link(const char *from, const char *to)
{
	void (*function)(void) = before_link;

	before_link = NULL;
	if (function)
		function();
	return linkat(AT_FDCWD, from, AT_FDCWD, to, 0);
}

int usleep(useconds_t us)
{
	(void)us;
	return 0;
}

static int acquire_file(const char *name, unsigned slot, uint64_t id, bool is_shared)
{
	struct range_request request = { .path = below_top(name),
					 .service = { id == JOB ? SERVICE_JOB : SERVICE_POOL, id, 0, "" },
					 .is_shared = is_shared };

	return range_lock_acquire(&request, &locks[slot], &obstacle);
}

static int acquire(unsigned slot, uint64_t id, bool is_shared)
{
	return acquire_file("a/b/f", slot, id, is_shared);
}

static bool release(unsigned slot)
{
	return range_lock_release(&locks[slot], true);
}

static uint64_t stamp_of_turn(uint64_t id, bool is_shared)
{
	cr_assert_eq(acquire(0, id, is_shared), 0);
	cr_expect(release(0));
	return locks[0].stamp;
}

static bool follow_advice(void)
{
	return shell(strrchr(obstacle.why, ':') + 2);
}

TestSuite(range_lock, .init = make_top, .fini = remove_top);

Test(range_lock, two_services_conflict_unless_both_read)
{
	static const char *const kinds[] = { "ext4 a rw", "nfs4 s:/ rw", "lustre s:/l rw,flock" };

	for (unsigned i = 0; i < 8 * ARRAY_LEN(kinds); i++) {
		bool holder_reads = i & 1, other_reads = i & 2;
		uint64_t holder = i & 4 ? 1 : 2;

		mount_as(kinds[i / 8]);
		cr_assert_eq(acquire(0, holder, holder_reads), 0);
		cr_expect_eq(acquire(1, 3 - holder, other_reads), holder_reads && other_reads ? 0 : -EBUSY, "case %u",
			     i);
		cr_expect(release(0) && release(1));
	}
}

Test(range_lock, other_files_and_holders_of_one_service_do_not_conflict)
{
	cr_expect_eq(acquire(0, 1, WRITE), 0);
	cr_expect_eq(acquire(1, 1, WRITE), 0);
	cr_expect_eq(acquire_file("a/b/g", 2, 2, WRITE), 0);
}

Test(range_lock, two_hard_links_conflict_only_between_services)
{
	cr_assert(shell("touch a/b/f && ln a/b/f a/link"));
	cr_assert_eq(acquire(0, 1, WRITE), 0);
	cr_expect_eq(acquire_file("a/link", 1, 2, READ), -EBUSY);
	cr_expect_eq(acquire_file("a/link", 1, 1, WRITE), 0);
	cr_expect(release(0) && release(1));
	cr_expect_eq(acquire_file("a/link", 1, 2, WRITE), 0);
}

Test(range_lock, all_permits_of_a_service_are_held_at_once_and_each_excludes_other_services)
{
	struct range_request request = { below_top("a/b/f"), { SERVICE_POOL, 1, 0, "" }, .permits = 9 };
	struct range_request test = { request.path, request.service, .only_tests = true };
	struct range_lock permits[9];

	for (request.permit = 0; request.permit < request.permits; request.permit++)
		cr_assert_eq(range_lock_acquire(&request, &permits[request.permit], &obstacle), 0);
	cr_expect_eq(range_lock_acquire(&test, &locks[1], &obstacle), 0);
	for (size_t i = 0; i < ARRAY_LEN(permits); i++) {
		cr_expect(acquire(0, 2, READ) == -EBUSY && acquire(0, 2, WRITE) == -EBUSY);
		cr_expect(range_lock_release(&permits[i], true));
	}
	cr_expect_eq(acquire(0, 2, WRITE), 0);
}

Test(range_lock, the_ranges_and_the_contents_never_change)
{
	const char *below = below_top("a/b/f") + strlen(top);
	uint64_t file = hash_bytes(0, below, strlen(below)), service = hash_mix(1 ^ hash_mix(9)), words[512] = { 0 };
	off_t own = (off_t)(file >> 40 << 39 | service >> 28 << 2), lap = (off_t)1 << 38;
	off_t block = own - own % 4096;

	cr_assert_eq(acquire(0, 1, WRITE), 0);
	cr_expect_eq(n_calls, 1);
	cr_expect(calls[0].l_type == F_WRLCK && calls[0].l_start == block + 4096 && calls[0].l_len == lap - 4096);
	cr_assert_gt(read(open(SHARED_LOCK_FILE, O_RDONLY), words, sizeof(words)), 0);
	cr_expect_str_eq((char *)words, "paxshm-locks 1\n");
	const uint64_t *record = &words[4 + file % 127 * 4];

	cr_expect(record[0] == file && record[1] == service && record[3] == (1ull << 32 | geteuid()));
}

Test(range_lock, any_number_of_frozen_holders_delay_only_other_services)
{
	struct range_lock frozen[12];

	for (size_t i = 0; i < ARRAY_LEN(frozen); i++) {
		cr_assert_eq(acquire(0, 1, i % 3 == 2), 0, "holder %zu", i);
		frozen[i] = locks[0];
	}
	for (size_t i = 0; i < ARRAY_LEN(frozen); i++) {
		cr_expect_eq(acquire(1, 2, WRITE), -EBUSY);
		cr_expect_eq(acquire(1, 2, READ), -EBUSY);
		range_lock_release(&frozen[i], false);
	}
	cr_expect_eq(acquire(1, 2, WRITE), 0);
}

Test(range_lock, a_writer_that_becomes_a_reader_admits_only_readers)
{
	struct range_request reader = { below_top("a/b/f"), { SERVICE_POOL, 1, 0, "" }, .is_shared = true };

	cr_assert_eq(acquire(0, 1, WRITE), 0);
	cr_assert_eq(range_lock_renew(&reader, &locks[0], true, &obstacle), 0);
	cr_expect_eq(acquire(1, 2, WRITE), -EBUSY);
	cr_expect_eq(acquire(1, 2, READ), 0);
}

Test(range_lock, a_newcomer_yields_to_a_waiter_until_its_mark_expires)
{
	struct turn waiter = { 0 }, newcomer = { 0 }, latecomer = { 0 };
	struct range_request waits = { below_top("a/b/f"), { SERVICE_POOL, 2, 0, "" }, .turn = &waiter };
	struct range_request comes = { waits.path, { SERVICE_POOL, 1, 0, "" }, .turn = &newcomer, .has_time = true };
	struct range_request third = { waits.path, { SERVICE_POOL, 3, 0, "" }, .turn = &latecomer, .has_time = true };

	cr_assert_eq(acquire(0, 1, WRITE), 0);
	while (!waiter.process) {
		cr_assert_eq(range_lock_acquire(&waits, &locks[1], &obstacle), -EBUSY);
		waiter.phase_ns -= NS_PER_S;
	}
	for (int i = 0; i < 3; i++) {
		cr_assert_eq(range_lock_acquire(&third, &locks[2], &obstacle), -EBUSY);
		latecomer.phase_ns -= NS_PER_S;
	}
	cr_expect_eq(latecomer.process, 0, "it competes with the earlier waiter");
	release(0);
	cr_expect_eq(range_lock_acquire(&comes, &locks[0], &obstacle), -EBUSY);
	stamp_of_turn(1, WRITE); /* A try does not yield. */

	newcomer.begun_ns -= 3 * NS_PER_S;
	cr_expect_eq(range_lock_acquire(&comes, &locks[0], &obstacle), 0, "it yields for ever");
	release(0);
	turn_end(&newcomer);
	seconds_ahead += 5;
	cr_expect_eq(range_lock_acquire(&comes, &locks[0], &obstacle), 0, "it yields to a suspended waiter");
}

Test(range_lock, on_an_overlay_a_descriptor_keeps_the_lock_but_a_child_does_not_outlast_the_release)
{
	mount_as("overlay overlay rw");
	cr_assert_eq(acquire(0, 1, WRITE), 0);
	cr_assert(locks[0].holds->range.fd && !locks[0].holds->range.mapping);
	int copy = dup(locks[0].holds->range.fd);

	cr_expect_eq(acquire(1, 2, WRITE), -EBUSY);
	release(0);
	cr_expect_eq(acquire(1, 2, WRITE), 0);
	close(copy);
}

Test(range_lock, a_holder_locks_the_shared_lock_files_below_the_top_too)
{
	cr_assert(shell("touch a/.paxshm-locks"));
	cr_assert_eq(acquire(0, 1, WRITE), 0);
	cr_assert(shell("[ ! -e .paxshm-locks ] && touch .paxshm-locks"));
	cr_expect_eq(acquire(1, 2, WRITE), -EBUSY);
	cr_expect_eq(obstacle.user, geteuid());
}

Test(range_lock, all_can_read_the_file_unless_the_path_is_private)
{
	umask(077);
	stamp_of_turn(1, WRITE);
	cr_expect(shell("[ $(stat -c %a .paxshm-locks) = 644 ] && chmod 700 a"));
	stamp_of_turn(1, WRITE);
	cr_expect(shell("[ $(stat -c %a .paxshm-locks.$(id -u)) = 600 ]"));
}

Test(range_lock, the_mode_follows_a_directory_that_is_opened_unless_the_file_is_a_private_one)
{
	stamp_of_turn(1, WRITE);
	cr_assert(shell("chmod 775 a"));
	stamp_of_turn(1, WRITE);
	cr_expect(shell("[ $(stat -c %a .paxshm-locks) = 664 ] && chmod 600 .paxshm-locks"));
	stamp_of_turn(1, WRITE);
	cr_expect(shell("[ $(stat -c %a .paxshm-locks) = 664 ]"));
	cr_assert(shell("echo secret >.paxshm-locks && chmod 600 .paxshm-locks"));
	stamp_of_turn(1, WRITE);
	cr_expect(shell("[ $(stat -c %a .paxshm-locks) = 600 ] && : >.paxshm-locks && ln .paxshm-locks private"));
	stamp_of_turn(1, WRITE);
	cr_expect(shell("[ $(stat -c %a private) = 600 ]"));
}

Test(range_lock, an_acl_opens_the_file_to_all_and_is_not_inherited)
{
	struct {
		struct posix_acl_xattr_header header;
		struct posix_acl_xattr_entry entries[5];
	} acl = { { POSIX_ACL_XATTR_VERSION },
		  { { ACL_USER_OBJ, 7, 0 },
		    { ACL_USER, 7, geteuid() },
		    { ACL_GROUP_OBJ, 5, 0 },
		    { ACL_MASK, 7, 0 },
		    { ACL_OTHER, 5, 0 } } };

	if (setxattr(".", "system.posix_acl_access", &acl, sizeof(acl), 0) < 0 ||
	    setxattr(".", "system.posix_acl_default", &acl, sizeof(acl), 0) < 0)
		SKIP_AFTER(remove_top, "/tmp has no ACLs");
	stamp_of_turn(1, WRITE);
	cr_expect_lt(getxattr(SHARED_LOCK_FILE, "system.posix_acl_access", NULL, 0), 0);
	cr_expect(shell("[ $(stat -c %a .paxshm-locks) = 666 ]"));
}

static int acquire_at_top(void)
{
	return acquire_file("f", 0, 1, WRITE);
}

Test(range_lock, a_strange_file_is_passed_or_refused_and_left_unchanged)
{
	cr_assert(shell("echo data >victim && ln -s victim .paxshm-locks"));
	stamp_of_turn(1, WRITE);
	cr_expect(shell("rm a/.paxshm-locks"));
	cr_assert_eq(acquire_at_top(), -EHOSTDOWN);
	cr_assert(follow_advice() && shell("mkfifo .paxshm-locks"));
	cr_assert_eq(acquire_at_top(), -EHOSTDOWN);
	cr_assert(follow_advice() && shell("mkdir .paxshm-locks"));
	cr_assert_eq(acquire_at_top(), -EHOSTDOWN);
	cr_assert(follow_advice() && shell("ln victim .paxshm-locks"));
	cr_expect_neq(stamp_of_turn(1, WRITE), stamp_of_turn(1, WRITE));
	cr_expect(shell("echo data | cmp - victim && : >victim"));
	stamp_of_turn(1, WRITE);
	cr_expect(shell("[ ! -s victim ]"));
}

Test(range_lock, the_stamp_changes_when_another_service_has_written)
{
	uint64_t stamp = stamp_of_turn(1, WRITE);

	cr_expect_eq(stamp_of_turn(1, READ), stamp);
	for (int i = 0; i < 2; i++) {
		stamp_of_turn(2, WRITE);
		cr_expect_neq(stamp_of_turn(1, READ), stamp);
		stamp = locks[0].stamp;
	}
}

Test(range_lock, on_lustre_the_file_stays_empty)
{
	mount_as("lustre s:/l rw,flock");
	cr_expect_eq(stamp_of_turn(1, WRITE), stamp_of_turn(2, WRITE));
	cr_expect(shell("[ -f .paxshm-locks ] && [ ! -s .paxshm-locks ]"));
}

Test(range_lock, a_release_reports_a_lock_that_another_service_has_taken)
{
	server_forgets = true;
	cr_assert_eq(acquire(1, 1, WRITE), 0);
	cr_expect(range_lock_is_held(&locks[1]));
	stamp_of_turn(2, WRITE);
	cr_expect_not(release(1));
}

Test(range_lock, passing_errors_are_retried_and_lasting_ones_take_nothing)
{
	failure = ESTALE;
	failures = 3;
	stamp_of_turn(1, WRITE);
	failures = 1000;
	cr_expect_eq(acquire(0, 1, WRITE), -EIO);
	cr_expect_null(locks[0].holds);
}

Test(range_lock, a_full_disk_is_refused_only_beside_a_shared_file)
{
	cr_assert(shell("touch a/b/f && chmod 644 a/b/f"));
	create_error = EDQUOT;
	cr_expect_eq(acquire(0, 1, WRITE), 0);
	cr_assert(shell("chmod 777 a/b"));
	cr_expect_eq(acquire(0, 1, WRITE), -EHOSTDOWN);
	cr_expect(strstr(obstacle.why, "quota"));
	cr_expect_eq(acquire(0, 1, READ), -EHOSTDOWN);
	cr_expect_eq(acquire_file("a/b/absent", 0, 1, WRITE), -EHOSTDOWN);
}

Test(range_lock, the_owner_of_a_directory_excludes_others_at_a_full_disk)
{
	cr_assert(shell("chmod 777 a/b"));
	create_error = EDQUOT;
	cr_expect_eq(acquire_file("a/b", 0, JOB, WRITE), -EHOSTDOWN);
	cr_assert_eq(acquire_file("a/b", 0, 1, WRITE), 0);
	cr_expect_not(range_lock_has_lock_file(&locks[0]));
	cr_expect_eq(acquire_file("a/b", 1, 2, WRITE), -EBUSY);
	cr_expect(acquire_file("a/b", 1, 1, WRITE) == 0 && release(1), "a holder of the same service");
	cr_expect(shell("flock -n a/b true"));
	create_error = 0;
	cr_expect_eq(acquire_file("a/b", 1, 2, WRITE), -EBUSY);
	cr_expect_eq(acquire_file("a/b", 1, 2, READ), -EBUSY);
	cr_expect(release(0));
	cr_expect_eq(acquire_file("a/b", 1, 2, WRITE), 0);
	cr_expect(range_lock_has_lock_file(&locks[1]));
}

Test(range_lock, a_forked_child_neither_keeps_nor_releases_the_lock)
{
	int ends[2];

	cr_assert(acquire(0, 1, WRITE) == 0 && pipe(ends) == 0);
	pid_t child = fork();

	if (child == 0) {
		close(ends[1]);
		_exit((int)read(ends[0], ends, 1));
	}
	release(0);
	cr_expect_eq(acquire(1, 2, WRITE), 0);
	close(ends[1]);
	waitpid(child, NULL, 0);
	release(1);
	mount_as("gpfs g rw");
	cr_assert(shell("rm .paxshm-locks") && acquire(0, 1, WRITE) == 0);
	if ((child = fork()) == 0)
		_exit(release(0));
	waitpid(child, NULL, 0);
	cr_expect_eq(acquire(1, 2, WRITE), -EBUSY);
}

Test(range_lock, without_locks_a_writer_has_a_holder_file)
{
	mount_as("gpfs g rw");
	cr_assert_eq(acquire(0, 1, WRITE), 0);
	cr_expect(shell("grep -qx 'paxshm-holder 1 [0-9a-f]\\{16\\}' .paxshm-locks-????????????????"));
	cr_expect_eq(acquire(1, 2, READ), -EBUSY);
	cr_expect_eq(acquire(1, 2, WRITE), -EBUSY);
	cr_expect_eq(acquire(1, JOB, WRITE), -ENOLCK);
	cr_expect(release(0));
	stamp_of_turn(2, WRITE);
	cr_expect_eq(n_calls, 0);
}

Test(range_lock, a_holder_file_stays_for_its_service_or_until_it_is_removed)
{
	mount_as("gpfs g rw");
	cr_assert_eq(acquire(0, 1, WRITE), 0);
	range_lock_release(&locks[0], false);
	cr_expect_eq(acquire(1, 2, WRITE), -EBUSY);
	stamp_of_turn(1, WRITE);
	cr_assert_eq(acquire(0, 2, WRITE), 0);
	cr_assert_eq(acquire(1, 1, WRITE), -EBUSY);
	cr_assert(obstacle.may_last && follow_advice());
	cr_assert_eq(acquire(1, 1, WRITE), 0);
	cr_expect_not(release(0));
	cr_expect_eq(acquire(0, 2, WRITE), -EBUSY);
}

/* Service 1 can create no holder file beside the upper shared lock file, so both services get past that one. */
static int acquire_as_guest(unsigned slot)
{
	top_is_closed = true;
	int rc = acquire(slot, 1, WRITE);

	top_is_closed = false;
	return rc;
}

Test(range_lock, a_writer_that_is_stopped_further_down_takes_the_lock_from_nobody)
{
	mount_as("gpfs g rw");
	cr_assert(shell("touch .paxshm-locks a/.paxshm-locks"));
	cr_assert_eq(acquire_as_guest(0), 0);
	cr_expect_eq(acquire(1, 2, WRITE), -EBUSY);
	cr_expect(release(0));

	cr_assert_eq(acquire(0, 2, WRITE), 0);
	cr_assert(shell("rm .paxshm-locks-*")); /* as if the guest had looked just before it was created */
	cr_expect_eq(acquire_as_guest(1), -EBUSY);
	cr_expect(release(0));

	cr_assert_eq(acquire_as_guest(0), 0);
	cr_assert(shell("rm a/.paxshm-locks-*"));
	cr_expect_eq(acquire(1, 2, WRITE), 0);
	cr_expect_not(release(0));
}

static void take_other_turn(void)
{
	stamp_of_turn(2, WRITE);
}

Test(range_lock, a_turn_just_before_the_holder_file_changes_the_stamp)
{
	mount_as("gpfs g rw");
	uint64_t stamp = stamp_of_turn(1, WRITE);

	before_link = take_other_turn;
	cr_assert_eq(acquire(1, 1, WRITE), 0);
	cr_expect_neq(locks[1].stamp, stamp);
	cr_expect(release(1));
}

Test(range_lock, nodes_with_and_without_locks_exclude_each_other)
{
	mount_as("nfs4 s:/ rw");
	cr_assert_eq(acquire(0, 1, WRITE), 0);
	mount_as("nfs4 s:/ rw,nolock");
	cr_expect_eq(acquire(1, 2, WRITE), -EHOSTDOWN);
	cr_expect_eq(acquire(1, 2, WRITE), -EHOSTDOWN);
	mount_as("nfs4 s:/ rw");
	release(0);
	cr_assert_eq(acquire(0, 1, WRITE), 0);
	mount_as("nfs4 s:/ rw,nolock");
	cr_expect_eq(acquire(1, 2, WRITE), -EBUSY);
	release(0);
	cr_expect_eq(acquire(1, 2, WRITE), 0);
	mount_as("nfs4 s:/ rw");
	cr_expect_eq(acquire(0, 1, READ), -EBUSY);
}

Test(range_lock, a_lock_daemon_that_falls_silent_is_given_up, .timeout = 60)
{
	mount_as("nfs s:/ rw");
	cr_assert_eq(acquire(0, 2, READ), 0);
	cr_expect_eq(acquire(1, 1, WRITE), -EBUSY);
	release(0);
	stamp_of_turn(1, WRITE);
	daemon_is_silent = true;
	n_calls = 0;
	struct turn turn = { 0 };
	struct range_request waits = {
		below_top("a/b/f"), { SERVICE_POOL, 1, 0, "" }, .turn = &turn, .has_time = true
	};

	cr_expect_eq(range_lock_acquire(&waits, &locks[0], &obstacle), -EBUSY, "it does not outwait a grace period");
	turn.begun_ns -= 150 * NS_PER_S;
	cr_expect_eq(range_lock_acquire(&waits, &locks[0], &obstacle), 0);
	cr_expect_eq(acquire(1, 2, WRITE), -EBUSY);
	cr_expect_eq(acquire_file("a/b/g", 2, JOB, WRITE), -EBUSY, "a job has no holder files, and must wait");
	cr_expect(obstacle.may_last && strstr(obstacle.why, "lock daemon"));
	cr_expect_eq(n_calls, 1);
}

Test(range_lock, a_path_with_holder_files_waits_for_no_second_grace_period, .timeout = 60)
{
	mount_as("nfs s:/ rw");
	daemon_is_silent = true;
	stamp_of_turn(1, WRITE); /* It cannot wait, and so demands holder files at once. */
	cr_assert(shell("touch a/.paxshm-locks"));
	struct range_request waits = {
		below_top("a/b/f"), { SERVICE_POOL, 2, 0, "" }, .turn = &(struct turn){ 0 }, .has_time = true
	};

	cr_expect_eq(range_lock_acquire(&waits, &locks[0], &obstacle), 0);
	cr_expect_eq(acquire(1, 1, WRITE), -EBUSY);
}
