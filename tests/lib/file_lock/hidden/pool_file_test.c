/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of pool_file.c, and through it of tree.c and hidden_file.c. */
#define _GNU_SOURCE
#include "lib/file_lock/hidden/pool_file.h"

#include <signal.h>

#include "lib/file/place.h"
#include "tests/lib/file/fake_mount.h"
#include "tests/skip.h"

static const struct lock_service first = { SERVICE_POOL, 1, 11, "/first" }, second = { SERVICE_POOL, 2, 22, "/second" };
static const struct lock_service job = { SERVICE_JOB, 3, 0, "" };
static char why[HIDDEN_WHY_BYTES];
static const char *during_pause = "true", *before_link;
static int link_error;

int usleep(useconds_t us)
{
	(void)us;
	return shell(during_pause) ? 0 : -1;
}

int link(const char *from, const char *to)
{
	if (before_link)
		cr_assert(shell(before_link));
	before_link = NULL;
	errno = link_error;
	return link_error ? -1 : linkat(AT_FDCWD, from, AT_FDCWD, to, 0);
}

static int decide(const struct lock_service *service)
{
	return pool_file_decide(below_top("a/b/f"), service, why);
}

static bool hidden_files_are(const char *list)
{
	setenv("LIST", list, 1);
	return shell("[ \"$(find . -name '.pax*' | sort | xargs)\" = \"$LIST\" ]");
}

TestSuite(pool_file, .init = make_top, .fini = remove_top);

Test(pool_file, a_lone_pool_only_names_itself)
{
	cr_expect_eq(decide(&first), RANGE_NEEDLESS);
	cr_expect_eq(decide(&first), RANGE_NEEDLESS);
	cr_expect(hidden_files_are("./.paxshm-pool"));
	cr_expect(shell("printf 'paxshm-pool 1 %016x %016x %x\\n/first\\n' 1 11 $(stat -c %i .) >expected"));
	cr_expect(shell("sed -E '1s/( [0-9a-f]{16}){3}$//' .paxshm-pool | cmp - expected"));
	cr_expect(shell("[ \"$(stat -c '%F %a' .paxshm-pool)\" = 'regular file 644' ]"));
}

Test(pool_file, it_needs_no_hard_links)
{
	link_error = EPERM;
	cr_expect_eq(decide(&first), RANGE_NEEDLESS);
	cr_expect(hidden_files_are("./.paxshm-pool"));
}

Test(pool_file, its_time_is_renewed)
{
	decide(&first);
	cr_assert(shell("touch -d '2 days ago' .paxshm-pool"));
	decide(&first);
	cr_expect(shell("find .paxshm-pool -mtime 0 | grep -q ."));
}

Test(pool_file, a_second_service_is_refused_until_it_is_removed)
{
	decide(&first);
	cr_expect_eq(decide(&job), -EHOSTDOWN);
	cr_assert_eq(decide(&second), -EHOSTDOWN);
	cr_expect(strstr(why, "/first"));
	cr_expect_eq(decide(&first), RANGE_NEEDED);
	cr_assert(shell(strrchr(why, ':') + 2));
	cr_expect_eq(decide(&second), RANGE_NEEDED);
	cr_expect_eq(decide(&first), RANGE_NEEDED);
	cr_expect(hidden_files_are("./.paxshm-locks"));
}

Test(pool_file, a_pool_file_that_cannot_be_read_now_is_not_passed)
{
	decide(&first);
	signal(SIGIO, SIG_IGN);
	if (fcntl(open(POOL_FILE, O_RDWR), F_SETLEASE, F_WRLCK) < 0)
		SKIP_AFTER(remove_top, "/tmp has no leases");
	cr_expect_eq(decide(&second), -EIO);
}

Test(pool_file, a_pool_that_loses_the_race_is_refused)
{
	decide(&first);
	cr_assert(shell("mv .paxshm-pool aside"));
	before_link = "mv aside .paxshm-pool";
	cr_expect_eq(decide(&second), -EHOSTDOWN);
}

Test(pool_file, a_shared_lock_file_that_appears_meanwhile_is_seen)
{
	before_link = "touch a/.paxshm-locks";
	cr_expect_eq(decide(&first), RANGE_NEEDED);
}

Test(pool_file, the_refusal_is_safe_to_print_and_to_run)
{
	static const char *const names[] = { "a b;$x*", "it's\\\n\033[m" };

	cr_assert(shell("chmod 1777 ."));
	mount_as("nfs4 s:/ rw");
	for (size_t i = 0; i < ARRAY_LEN(names); i++) {
		char path[PATH_MAX];

		cr_assert_eq(mkdir(names[i], 0700), 0);
		snprintf(path, sizeof(path), "%s/%s/f", top, names[i]);
		pool_file_decide(path, &(struct lock_service){ SERVICE_POOL, 1, 11, "/\033[m\n" }, why);
		cr_assert_eq(pool_file_decide(path, &second, why), -EHOSTDOWN);
		cr_expect_null(strpbrk(why, "\033\n"));
		setenv("COMMAND", strrchr(why, ':') + 2, 1);
		cr_expect(shell("bash -c \"$COMMAND\""));
		cr_expect_eq(pool_file_decide(path, &second, why), RANGE_NEEDED);
	}
}

Test(pool_file, only_an_idle_or_deleted_pool_gives_way)
{
	struct lock_service pool = { SERVICE_POOL, 1, place_of_pool(below_top("pool")), strdupa(below_top("pool")) };

	cr_assert(shell("mkdir -p pool/data.1/owner && touch pool/data.1/owner/7.5.0.0"));
	decide(&pool);
	cr_expect_eq(decide(&second), -EHOSTDOWN);
	cr_assert(shell("cd pool/data.1/owner && mv 7.5.0.0 0.6.0.0"));
	during_pause = "cd pool/data.1/owner && mv 0.6.0.0 0.8.0.0";
	cr_expect_eq(decide(&second), -EHOSTDOWN);
	during_pause = "true";
	cr_expect_eq(decide(&second), RANGE_NEEDED);
	cr_assert(shell("rm -r pool .paxshm-locks"));
	cr_expect_eq(decide(&pool), RANGE_NEEDLESS);
	cr_expect_eq(decide(&second), RANGE_NEEDED);
}

Test(pool_file, a_pool_that_is_made_anew_replaces_its_name)
{
	decide(&first);
	cr_expect_eq(decide(&(struct lock_service){ SERVICE_POOL, 9, first.place, "/first" }), RANGE_NEEDLESS);
	cr_expect(shell("grep -q '^paxshm-pool 1 0*9 ' .paxshm-pool"));
}

Test(pool_file, a_copy_does_not_count)
{
	decide(&first);
	cr_assert(shell("mv .paxshm-pool a"));
	cr_expect_eq(decide(&second), RANGE_NEEDLESS);
	cr_expect(hidden_files_are("./.paxshm-pool"));
}

Test(pool_file, a_strange_file_in_its_place_means_byte_range_locks)
{
	static const char *const makers[] = { "ln -s victim .paxshm-pool", "mkfifo .paxshm-pool", "mkdir .paxshm-pool",
					      "echo text >.paxshm-pool" };

	for (size_t i = 0; i < ARRAY_LEN(makers); i++) {
		cr_assert(shell("rm -rf .paxshm-*") && shell(makers[i]));
		cr_expect_eq(decide(&first), RANGE_NEEDED, "%s", makers[i]);
		cr_expect(shell("[ ! -e victim ] && [ -f .paxshm-locks ]"));
	}
}

Test(pool_file, a_shared_lock_file_that_cannot_be_locked_does_not_count)
{
	cr_assert(shell("mkdir a/.paxshm-locks"));
	cr_expect_eq(decide(&first), RANGE_NEEDLESS);
}

Test(pool_file, a_directory_that_others_can_write_needs_byte_range_locks_unless_it_is_sealed)
{
	cr_assert(shell("chmod 777 a/b"));
	cr_expect_eq(decide(&first), RANGE_NEEDED);
	cr_assert(shell("touch .paxshm-locks && chmod 700 a"));
	cr_expect_eq(decide(&first), RANGE_NEEDLESS);
	cr_expect(shell("[ -f .paxshm-pool.$(id -u) ] && [ -z \"$(ls -A a/b)\" ]"));
}

Test(pool_file, nothing_lies_in_a_public_directory_or_in_a_temporary_one)
{
	cr_assert(shell("chmod 1777 ."));
	cr_expect_eq(decide(&first), RANGE_UNMARKED);
	cr_expect(hidden_files_are(""));
	mount_as("nfs4 s:/ rw");
	cr_expect_eq(decide(&first), RANGE_NEEDLESS);
	cr_expect(hidden_files_are("./a/.paxshm-pool"));
}

Test(pool_file, a_job_without_a_home_needs_byte_range_locks)
{
	cr_expect_eq(decide(&job), RANGE_NEEDED);
	mount_as("gpfs g rw");
	cr_expect_eq(decide(&job), -ENOLCK);
}

Test(pool_file, a_file_that_others_can_write_or_create_needs_byte_range_locks_unless_it_is_sealed)
{
	cr_assert(shell("touch a/b/f && chmod 644 a/b/f"));
	cr_expect_not(pool_file_misses(below_top("a/b/f"), geteuid()));
	cr_expect_not(pool_file_misses(below_top("a/b/new"), geteuid()));
	cr_assert(shell("chmod 666 a/b/f && chmod 1777 a/b"));
	cr_expect(pool_file_misses(below_top("a/b/f"), geteuid()));
	cr_expect(pool_file_misses(below_top("a/b/new"), geteuid()));
	cr_assert(shell("chmod 700 a"));
	cr_expect_not(pool_file_misses(below_top("a/b/f"), geteuid()));
	cr_expect_not(pool_file_misses(below_top("a/b/new"), geteuid()));
}

/* 0.15.0 wrote this. */
Test(pool_file, a_file_without_a_view_names_its_pool_and_gets_one)
{
	cr_assert(shell("printf 'paxshm-pool 1 %016x %016x %x\\n/first\\n' 1 11 $(stat -c %i .) >.paxshm-pool"));
	cr_expect_eq(decide(&second), -EHOSTDOWN);
	cr_assert(shell("rm .paxshm-locks"));
	cr_expect_eq(decide(&first), RANGE_NEEDLESS);
	cr_expect(shell("[ $(head -n 1 .paxshm-pool | wc -w) = 8 ]"));
}

/* A rename stands in for a second mount point. */
static int decide_at(const char *point, const char *source)
{
	char table[sizeof(mounts)], path[PATH_MAX];

	setenv("POINT", point, 1);
	cr_assert(shell("[ -d $POINT ] || mv ? $POINT"));
	snprintf(table, sizeof(table), "1 0 0:9 / %s rw - nfs4 %s rw\n", below_top(point), source);
	set_mounts(table);
	snprintf(path, sizeof(path), "%s/b/f", below_top(point));
	return pool_file_decide(path, &first, why);
}

Test(pool_file, a_pool_counts_as_two_only_if_both_the_path_and_the_server_differ)
{
	cr_expect_eq(decide_at("a", "ethernet:/"), RANGE_NEEDLESS);
	cr_expect_eq(decide_at("a", "infiniband:/"), RANGE_NEEDLESS);
	cr_expect_eq(decide_at("z", "ethernet:/"), RANGE_NEEDLESS);
	cr_assert_eq(decide_at("z", "infiniband:/"), -EHOSTDOWN);
	cr_assert(shell(strrchr(why, ':') + 2));
	cr_expect_eq(decide_at("z", "infiniband:/"), RANGE_NEEDED);
	cr_expect_eq(decide_at("a", "ethernet:/"), RANGE_NEEDED);
}
