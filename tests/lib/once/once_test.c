/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of paxshm_once_begin() and paxshm_once_end(). */
#define _GNU_SOURCE
#include <criterion/criterion.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <glob.h>
#include <limits.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/base/small_file.h"
#include "lib/file/file_key.h"
#include "tests/lib/one_session.h"
#include "tests/skip.h"

static char folder[PATH_MAX]; /* the working directory, with symbolic links resolved */
static paxshm_once *once;

static void start(void)
{
	char name[] = "/tmp/paxshm-file-test-in-a-folder-with-a-name-as-long-as-those-of-users-XXXXXX";

	start_session();
	cr_assert(mkdtemp(name) && realpath(name, folder) && chdir(folder) == 0);
	cr_assert_eq(mkdir("other", 0700), 0); /* keeps this directory non-empty, or records would go into /tmp */
}

static int remove_one(const char *path, const struct stat *attributes, int kind, struct FTW *where)
{
	(void)attributes, (void)kind, (void)where;
	return remove(path);
}

static void stop(void)
{
	stop_session();
	nftw(folder, remove_one, 8, FTW_DEPTH | FTW_PHYS);
}

TestSuite(once, .init = start, .fini = stop, .timeout = 60);

static const char *in_folder(const char *name)
{
	static char path[2 * PATH_MAX];

	snprintf(path, sizeof(path), "%s/%s", folder, name);
	return path;
}

static void touch(const char *path)
{
	cr_assert_eq(close(open(path, O_WRONLY | O_CREAT, 0600)), 0);
}

static bool exists(const char *path)
{
	return access(path, F_OK) == 0;
}

/* Writes `before`, then `part` n times, then `after` into `ret`. */
static char *repeated(char *ret, const char *before, unsigned n, const char *part, const char *after)
{
	char *end = stpcpy(ret, before);

	while (n--)
		end = stpcpy(end, part);
	stpcpy(end, after);
	return ret;
}

Test(once, work_is_done_until_it_has_succeeded)
{
	cr_assert_eq(paxshm_once_begin(session, "done/run/1", NULL, NULL, &once), 1);
	cr_expect_eq(testbed_owner(in_folder("done/run/1")), 1);
	cr_expect_eq(paxshm_once_end(once, 0), 0);
	cr_expect(!exists("done"));

	cr_assert_eq(paxshm_once_begin(session, "done/run/1", NULL, NULL, &once), 1);
	cr_assert_eq(chdir("/"), 0);
	cr_expect_eq(paxshm_once_end(once, 1), 0);
	cr_expect(exists(in_folder("done/run/1")));
	cr_expect_eq(testbed_owner(in_folder("done/run/1")), 0);

	testbed_hold(in_folder("done/run/1")); /* hold the lock elsewhere: seeing finished work needs no lock */
	cr_expect_eq(paxshm_once_begin(session, in_folder("done/run/1"), NULL, NULL, &once), 0);
}

static void *begin(void *ret)
{
	*(int *)ret = paxshm_once_begin(session, "marker", NULL, NULL, &once);
	return NULL;
}

Test(once, a_waiter_looks_again_when_it_has_the_lock)
{
	struct paxshm_acquire how = { .size = sizeof(how), .flags = PAXSHM_NOWAIT };
	pthread_t thread;
	int result = -1;

	testbed_hold(in_folder("marker"));
	cr_expect_eq(paxshm_once_begin(session, "marker", &how, NULL, &once), -EBUSY);
	cr_assert_eq(pthread_create(&thread, NULL, begin, &result), 0);
	testbed_until(&testbed.acquires, 3); /* two tries, and the wait */
	touch("marker");
	testbed_free(in_folder("marker"));
	pthread_join(thread, NULL);
	cr_assert_eq(result, 0);
	cr_expect_null(once);
	cr_expect_eq(TESTBED_SAW(last_acquire).mode, PAXSHM_PR, "all waiters may look at the same time");
	testbed_lock();
	cr_expect(testbed.last_acquire.is_brief);
	testbed_unlock();
}

Test(once, a_waiter_takes_the_lock_exclusively_if_the_work_is_still_needed)
{
	pthread_t thread;
	int result = -1;

	testbed_hold(in_folder("marker"));
	cr_assert_eq(pthread_create(&thread, NULL, begin, &result), 0);
	testbed_until(&testbed.acquires, 2);
	testbed_free(in_folder("marker"));
	pthread_join(thread, NULL);
	cr_assert_eq(result, 1);
	cr_expect_eq(testbed_owner(in_folder("marker")), 1);
	cr_expect_eq(paxshm_once_end(once, 1), 0);
}

Test(once, a_caller_waits_for_an_agent_that_is_stopped)
{
	pthread_t thread;
	int result = -1;

	paxshm_close(session);
	session = testbed_open(500);
	testbed_pause(true);
	cr_assert_eq(pthread_create(&thread, NULL, begin, &result), 0);
	usleep(2500000); /* a try would give up at its second look, after two seconds */
	testbed_pause(false);
	pthread_join(thread, NULL);
	cr_assert_eq(result, 1);
	cr_expect_eq(paxshm_once_end(once, 1), 0);
}

Test(once, a_caller_waits_for_a_lease_although_its_try_is_refused)
{
	pthread_t thread;
	int result = -1;

	cr_assert_eq(paxshm_lock(session, in_folder("marker")), 0);
	cr_assert_eq(paxshm_unlock(session, in_folder("marker")), 0);
	testbed_lease(0);
	cr_assert_eq(pthread_create(&thread, NULL, begin, &result), 0);
	usleep(50000);
	testbed_lease(NEVER);
	pthread_join(thread, NULL);
	cr_assert_eq(result, 1);
	cr_expect_eq(paxshm_once_end(once, 1), 0);
}

Test(once, a_lost_lock_leaves_no_marker)
{
	cr_assert_eq(paxshm_once_begin(session, "marker", NULL, NULL, &once), 1);
	testbed_down();
	cr_expect_eq(paxshm_once_end(once, 1), -ESTALE);
	cr_expect(!exists("marker"));
}

Test(once, a_marker_that_cannot_be_created_is_an_error)
{
	cr_assert_eq(paxshm_once_begin(session, "done/1", NULL, NULL, &once), 1);
	touch("done");
	cr_expect_eq(paxshm_once_end(once, 1), -ENOTDIR);
	cr_expect_eq(testbed_owner(in_folder("done/1")), 0);
	cr_expect_eq(paxshm_once_begin(session, "done/1", NULL, NULL, &once), -ENOTDIR);

	cr_assert_eq(mkdir("closed", 0555), 0);
	(void)!setresuid(65534, (uid_t)-1, (uid_t)-1); /* drop root, which would ignore the file mode */
	cr_expect_eq(paxshm_once_begin(session, "closed/run/1", NULL, NULL, &once), -EACCES);
}

Test(once, a_folder_that_no_work_has_made_is_refused)
{
	static const char *const paths[] = { "done/", "done/.", "done/run/..", "results", "link", "/" };

	cr_assert(mkdir("results", 0700) == 0 && symlink("results", "link") == 0);
	for (size_t i = 0; i < ARRAY_LEN(paths); i++)
		cr_expect_eq(paxshm_once_begin(session, paths[i], NULL, NULL, &once), -EISDIR, "%s", paths[i]);
}

/* ---- work that creates the file itself ---- */

static int try_begin(const char *path)
{
	struct paxshm_acquire how = { .size = sizeof(how), .flags = PAXSHM_NOWAIT };

	return paxshm_once_begin(session, path, &how, NULL, &once);
}

static int resume(const char *path)
{
	struct paxshm_acquire how = { .size = sizeof(how), .flags = PAXSHM_ONCE_RESUME };

	return paxshm_once_begin(session, path, &how, NULL, &once);
}

static size_t records_in(const char *directory)
{
	char pattern[PATH_MAX];
	glob_t found = { 0 };

	snprintf(pattern, sizeof(pattern), "%s/.paxshm-unfinished-*", directory);
	size_t n = glob(pattern, 0, NULL, &found) == 0 ? found.gl_pathc : 0;

	globfree(&found);
	return n;
}

/* Never change these names: programs of other releases look for them. */
#define RECORD_OF_OUT ".paxshm-unfinished-815424042b4bf53c"
#define RECORD_OF_RUN_OUT ".paxshm-unfinished-7f662961a05f977b"

Test(once, an_output_is_unfinished_until_its_work_has_succeeded)
{
	cr_assert_eq(try_begin("out"), 1);
	cr_expect(exists(RECORD_OF_OUT));
	cr_expect_eq(paxshm_once_end(once, 0), 0);
	cr_expect_eq(records_in("."), 0);

	cr_assert_eq(try_begin("out"), 1);
	touch("out");
	cr_expect_eq(try_begin("out"), -EBUSY);
	cr_expect_eq(paxshm_once_end(once, 0), 0);
	cr_expect(exists("out"));

	cr_assert_eq(try_begin("out"), 1);
	cr_expect_eq(paxshm_once_end(once, 1), 0);
	cr_expect_eq(records_in("."), 0);
	cr_expect_eq(try_begin("out"), 0);
}

Test(once, a_record_is_found_above_new_directories_and_belongs_to_one_file)
{
	cr_assert_eq(mkdir("other/run", 0700), 0);
	cr_assert_eq(try_begin("other/run/out"), 1);
	cr_expect(exists("other/" RECORD_OF_RUN_OUT));
	cr_expect_eq(records_in("other/run"), 0); /* the output's directory stays empty */
	touch("other/run/out");
	cr_expect_eq(paxshm_once_end(once, 0), 0);

	cr_assert_eq(rename("other", "moved"), 0);
	touch("moved/out");
	cr_expect_eq(try_begin("moved/out"), 0);
	cr_assert_eq(chdir("moved/run"), 0);
	cr_assert_eq(resume("out"), 1);
	cr_expect_eq(records_in("."), 0);
	cr_expect_eq(paxshm_once_end(once, 1), 0);
	cr_expect_eq(records_in(".") + records_in(".."), 0);
}

Test(once, the_longest_name_and_the_longest_path_have_a_record)
{
	char path[PATH_MAX];

	cr_assert_eq(try_begin(repeated(path, "", NAME_MAX, "n", "")), 1);
	cr_expect_eq(paxshm_once_end(once, 1), 0);
	repeated(path, in_folder(""), PATH_MAX - 2 - (unsigned)strlen(folder), "a", "");
	for (size_t at = PATH_MAX - 3; at > strlen(folder) + 1; at -= MIN(at, 200))
		path[at] = '/';
	for (unsigned i = 0; i < 2; i++) { /* in round 2 the directory exists, and a record's path is too long */
		cr_assert_eq(try_begin(path), 1);
		cr_expect_eq(paxshm_once_end(once, 1), 0);
		cr_expect_eq(try_begin(path), 0);
		path[strlen(path) - 1]++;
	}
}

Test(once, an_empty_directory_gets_the_record_if_its_parent_is_closed)
{
	cr_assert(chmod("other", 0777) == 0 && chmod(".", 0555) == 0);
	cr_assert(getuid() != 0 || seteuid(65534) == 0); /* drop root, which would ignore the file mode */
	cr_assert_eq(try_begin("other/run/out"), 1);
	cr_expect(exists("other/" RECORD_OF_RUN_OUT));
	cr_expect_eq(paxshm_once_end(once, 1), 0);
	cr_assert_eq(chmod("other/run", 0555), 0);
	cr_expect_eq(try_begin("other/run/out"), 0);
	cr_assert(chmod("other/run", 0700) == 0 && seteuid(getuid()) == 0 && chmod(".", 0700) == 0);
}

Test(once, a_full_file_system_is_not_taken_for_a_full_lock_table)
{
	if (unshare(CLONE_NEWNS) < 0 || mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) < 0 ||
	    mount("none", "other", "tmpfs", 0, "nr_inodes=1") < 0)
		SKIP_AFTER(stop, "mounting is not permitted");
	cr_expect_eq(try_begin("other/out"), -EDQUOT);
	cr_expect_eq(testbed_owner(in_folder("other/out")), 0);
	cr_assert_eq(umount("other"), 0);
}

Test(once, a_disk_that_fills_during_the_work_is_named_as_the_cause)
{
	if (unshare(CLONE_NEWNS) < 0 || mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) < 0)
		SKIP_AFTER(stop, "mounting is not permitted");
	cr_assert_eq(try_begin("out"), 1);
	cr_assert(mkdir("out", 0700) == 0 && mount("none", "out", "tmpfs", 0, "nr_inodes=1") == 0);
	cr_expect_eq(paxshm_once_end(once, 1), -ENOSPC);
	cr_expect(strstr(paxshm_strerror(-ENOSPC), "no space left on device"));
	cr_expect_null(strstr(paxshm_strerror(-ENOSPC), "locks"));
	cr_assert_eq(umount("out"), 0);

	cr_assert_eq(try_begin("next"), 1);
	cr_expect(strstr(paxshm_strerror(-ENOSPC), "table of locks"), "a later request forgets the disk");
	cr_expect_eq(paxshm_once_end(once, 1), 0);
}

Test(once, a_failure_restores_a_record_that_the_work_has_removed)
{
	cr_assert_eq(try_begin("out"), 1);
	cr_assert_eq(rename(RECORD_OF_OUT, "out"), 0);
	cr_expect_eq(paxshm_once_end(once, 0), 0);
	cr_expect(exists(RECORD_OF_OUT));
}

Test(once, a_lost_lock_leaves_the_record_to_the_next_holder)
{
	cr_assert_eq(try_begin("out"), 1);
	testbed_down();
	cr_expect_eq(paxshm_once_end(once, 0), -ESTALE);
	cr_expect(exists(RECORD_OF_OUT));
}

Test(once, a_host_that_is_cut_off_leaves_its_work_unfinished)
{
	cr_assert_eq(try_begin("out"), 1);
	touch("out");
	testbed_cut_off();
	cr_expect_eq(paxshm_once_end(once, 1), -ENETUNREACH);
	cr_expect(exists(RECORD_OF_OUT));
}

Test(once, a_forked_child_cannot_end_the_work_of_its_parent)
{
	int status = -1;

	cr_assert_eq(try_begin("out"), 1);
	pid_t child = fork();

	if (child == 0)
		_exit(paxshm_once_end(once, 1) != -EPERM);
	cr_assert_eq(waitpid(child, &status, 0), child);
	cr_expect_eq(status, 0);
	cr_expect_eq(testbed_owner(in_folder("out")), 1);
	cr_expect(exists(RECORD_OF_OUT));
	cr_expect_eq(paxshm_once_end(once, 1), 0);
}

Test(once, the_output_may_be_a_directory)
{
	cr_assert_eq(try_begin("out"), 1);
	cr_assert_eq(mkdir("out", 0700), 0);
	cr_expect_eq(try_begin("out"), -EBUSY);
	cr_expect_eq(paxshm_once_end(once, 0), 0);
	cr_expect(!exists("out/.paxshm-done"));
	cr_assert_eq(try_begin("out"), 1);
	cr_assert(!exists("out") && mkdir("out", 0700) == 0);
	cr_expect_eq(paxshm_once_end(once, 1), 0);
	cr_expect(exists("out/.paxshm-done"));
	cr_expect_eq(try_begin("out"), 0);
	cr_expect_eq(try_begin("out/"), -EISDIR);
}

Test(once, a_link_to_unfinished_work_under_another_lock_is_not_followed_to_rename_it)
{
	pthread_t thread;
	int result = 0;

	cr_assert_eq(try_begin("out"), 1);
	touch("out");
	cr_assert_eq(paxshm_once_end(once, 0), 0);
	testbed_hold(in_folder("marker"));
	cr_assert_eq(pthread_create(&thread, NULL, begin, &result), 0);
	testbed_until(&testbed.acquires, 3);
	cr_assert_eq(symlink("out", "marker"), 0);
	testbed_free(in_folder("marker"));
	pthread_join(thread, NULL);
	cr_expect_eq(result, -ESTALE);
	cr_expect(exists("out"));
}

Test(once, the_path_of_a_shortened_key_is_known_to_the_lock)
{
	char name[FILE_KEY_BYTES] = "";

	memset(name, 'n', sizeof(name) - 1);
	cr_assert_eq(try_begin(name), 1);
	cr_expect_eq(paxshm_once_end(once, 1), 0);
}

Test(once, once_under_the_lock_of_its_own_file_is_refused)
{
	paxshm_once *inner;

	cr_assert_eq(paxshm_lock(session, in_folder("out")), 0);
	cr_expect_eq(paxshm_once_begin(session, "out", NULL, NULL, &once), -EDEADLK);
	cr_assert_eq(paxshm_unlock(session, in_folder("out")), 0);
	cr_assert_eq(paxshm_once_begin(session, "out", NULL, NULL, &once), 1);
	cr_expect_eq(paxshm_once_begin(session, "out", NULL, NULL, &inner), -EDEADLK);
	cr_expect_eq(paxshm_once_end(once, 1), 0);
}

Test(once, an_unfinished_input_serves_only_its_own_work)
{
	struct paxshm_inputs from = PAXSHM_INIT(from);
	paxshm_once *inner;

	from.paths = (const char *[]){ "out" };
	from.n_paths = 1;
	cr_assert_eq(paxshm_once_begin(session, "out", NULL, NULL, &once), 1);
	touch("out");
	cr_assert_eq(paxshm_once_begin_from(session, "inner", &from, NULL, NULL, &inner), 1);
	cr_assert_eq(paxshm_once_end(inner, 1), 0);
	cr_assert_eq(paxshm_once_end(once, 0), 0);
	cr_expect_eq(paxshm_once_begin_from(session, "later", &from, NULL, NULL, &once), -ENODATA);
}

/* Never change this text: outputs of all releases must stay done. */
#define STAMP_OF_INPUTS "stamp 1 8e6fe0b338fcb774\nmtime 1000000000\n"

Test(once, the_stamp_is_fixed)
{
	const struct timespec times[] = { { 1000000000, 5 }, { 1000000000, 5 } };
	struct paxshm_inputs from = PAXSHM_INIT(from);
	char text[64] = "";

	touch("other/file");
	cr_assert(truncate("other/file", 3) == 0 && utimensat(AT_FDCWD, "other/file", times, 0) == 0);
	from.paths = (const char *[]){ "other", "other/file" };
	from.n_paths = 2;
	from.stamp = "text";
	cr_assert_eq(paxshm_once_begin_from(session, "out", &from, NULL, NULL, &once), 1);
	touch("out");
	cr_assert_eq(utimensat(AT_FDCWD, "out", times, 0), 0);
	cr_assert_eq(paxshm_once_end(once, 1), 0);
	cr_assert_gt(small_file_read(".paxshm-once/out.stamp", text, sizeof(text)), 0);
	cr_expect_str_eq(text, STAMP_OF_INPUTS);
	cr_expect_eq(paxshm_once_begin_from(session, "out", &from, NULL, NULL, &once), 0);
	from.stamp = "";
	cr_expect_eq(paxshm_once_begin_from(session, "out", &from, NULL, NULL, &once), -EINVAL);
	from = (struct paxshm_inputs){ 0 };
	cr_expect_eq(paxshm_once_begin_from(session, "out", &from, NULL, NULL, &once), -EINVAL);
}

Test(once, once_is_exclusive_and_waits)
{
	struct paxshm_acquire shared = { .size = sizeof(shared), .mode = PAXSHM_PR };
	struct paxshm_acquire async = { .size = sizeof(async), .flags = PAXSHM_ASYNC };
	struct paxshm_acquire both = { .size = sizeof(both), .flags = PAXSHM_ONCE_CLEAN | PAXSHM_ONCE_RESUME };

	cr_expect_eq(paxshm_once_begin(session, "marker", &both, NULL, &once), -EINVAL);
	cr_expect_eq(paxshm_once_begin(session, "marker", &shared, NULL, &once), -EINVAL);
	cr_expect_eq(paxshm_once_begin(session, "marker", &async, NULL, &once), -EINVAL);
	cr_expect_eq(paxshm_once_begin(session, "marker", NULL, NULL, NULL), -EINVAL);
	cr_expect_eq(paxshm_once_begin(NULL, "marker", NULL, NULL, &once), -EINVAL);
	cr_expect_eq(paxshm_once_end(NULL, 1), -EINVAL);
}
