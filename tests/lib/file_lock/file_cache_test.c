/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of when a file's lock refreshes or writes back the NFS client's cache. tests/nfs shows the effect on NFS. */
#define _GNU_SOURCE
#include <criterion/criterion.h>
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <limits.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include "lib/file/file_system.h"
#include "lib/file/path.h"
#include "lib/file_lock/hidden/pool_file.h"
#include "lib/key/agent_grant.h"
#include "lib/file_lock/file_exclusion.h"
#include "lib/private.h"
#include "shm/gate/gate.h"
#include "tests/lib/testbed.h"

#define FILE_PATH "/no-such-directory/run/results.h5"
#define ALL_PARTS "/no-such-directory /no-such-directory/run " FILE_PATH " "

static paxshm_session *ours, *theirs;
static char key[PAXSHM_FILE_KEY_BYTES];
static char asked[8 * PATH_MAX]; /* the paths that were refreshed, each followed by a space */

static const struct paxshm_acquire shared = { .size = sizeof(shared), .mode = PAXSHM_PR };

/* Replaces statx(2), and records each path whose attributes the library refreshes. */
int statx(int directory, const char *path, int flags, unsigned mask, struct statx *ret)
{
	size_t len = strlen(asked);

	(void)directory, (void)mask, (void)ret;
	if (flags & AT_STATX_FORCE_SYNC)
		snprintf(asked + len, sizeof(asked) - len, "%s ", path);
	errno = ENOENT;
	return -1;
}

/* Replaces lib/file_lock/hidden/pool_file.c, of whose calls only the refresh matters here. */
int pool_file_decide(const char *path, const struct lock_service *service, char why[HIDDEN_WHY_BYTES])
{
	char copy[PATH_MAX];

	*why = '\0';
	snprintf(copy, sizeof(copy), "%s", path);
	path_refresh(copy);
	return (void)service, RANGE_NEEDLESS;
}

bool pool_file_misses(const char *, uid_t)
{
	return false;
}

size_t pool_file_find_owners(const struct tree *)
{
	return 0;
}

/* The following functions replace those of lib/file/file_system.c, and record their calls. */
enum { OTHER = 0, NFS_4 = FS_KEEPS_PAGES, NFS_3 = FS_KEEPS_PAGES | FS_COMPARES_TIMES };
static unsigned properties;
static char done[64];              /* the calls so far: "drop ", "tick " and "write " */
static paxshm_lock_handle *writer; /* if set, this handle must hold the lock exclusively at a write-back */
static const char *dropped = FILE_PATH, *written = FILE_PATH;

static void note(const char *step)
{
	size_t len = strlen(done);

	snprintf(done + len, sizeof(done) - len, "%s ", step);
}

unsigned file_system_properties(const char *path)
{
	(void)path;
	return properties;
}

bool file_system_renews_name(const char *path, int flags)
{
	(void)path, (void)flags;
	return false;
}

void file_system_renounce_posix_locks(void)
{
}

int file_system_statfs(const char *path, struct statfs *ret)
{
	return statfs(path, ret);
}

void file_system_drop_pages(const char *path)
{
	cr_expect_str_eq(path, dropped);
	note("drop");
}

void file_system_write_back(const char *path)
{
	cr_expect_str_eq(path, written);
	cr_expect(!writer || gate_holds(writer->gate_at, writer->session->slot, writer->gate_count));
	note("write");
}

static int sync_error;

/* Each sync fails with `sync_error`. If that is 0, the lock is lost during the sync. */
int file_system_sync(const char *path)
{
	(void)path;
	if (!sync_error)
		testbed_down();
	return sync_error;
}

int file_system_watch(const char *path, dev_t device, int *ret_watch)
{
	*ret_watch = -1;
	return (void)path, (void)device, 0;
}

int file_system_sync_all(int watch)
{
	return (void)watch, -EIO;
}

void file_system_unwatch(int *watch)
{
	*watch = -1;
}

void file_system_await_tick(void)
{
	note("tick");
}

static void start(void)
{
	testbed_start();
	(void)bias_register(); /* Otherwise a process with threads would never take the uncontended paths. */
	ours = testbed_open(10000);
	theirs = testbed_open(10000);
	cr_assert_gt(paxshm_file_key(FILE_PATH, key), 0);
}

static void stop(void)
{
	testbed_close(theirs);
	testbed_close(ours);
	testbed_stop();
}

TestSuite(file_cache, .init = start, .fini = stop, .timeout = 60);

static paxshm_lock_handle *handle(paxshm_session *s)
{
	paxshm_lock_handle *l = NULL;

	cr_assert_eq(paxshm_lock_ref(s, key, strlen(key), &l), 0);
	return l;
}

/* Acquires and releases, and returns what the acquire has refreshed. */
static const char *refreshed_by(paxshm_lock_handle *l, const struct paxshm_acquire *how)
{
	*asked = '\0';
	cr_assert_eq(paxshm_lock_acquire(l, how, NULL), 0);
	cr_assert_eq(paxshm_lock_release(l), 0);
	return asked;
}

static void use_on_other_host(void)
{
	testbed_hold(key);
	testbed_free(key);
}

Test(file_cache, the_path_is_refreshed_each_time_that_the_lock_comes_to_this_host)
{
	paxshm_lock_handle *l = handle(ours);

	cr_expect_str_eq(refreshed_by(l, NULL), ALL_PARTS);
	cr_expect_str_eq(refreshed_by(l, NULL), "");
	cr_expect_str_eq(refreshed_by(handle(ours), NULL), "", "a new handle");
	use_on_other_host();
	cr_expect_str_eq(refreshed_by(l, NULL), ALL_PARTS);
}

Test(file_cache, also_after_a_holder_at_another_path_on_either_host)
{
	paxshm_lock_handle *l = handle(ours);

	refreshed_by(l, NULL);
	const char *second = (const char *)l->file->second->key;

	testbed_hold(second);
	testbed_free(second);
	cr_expect_str_eq(refreshed_by(l, NULL), ALL_PARTS);
	cr_assert(paxshm_lock(theirs, second) == 0 && paxshm_unlock(theirs, second) == 0);
	cr_expect_str_eq(refreshed_by(l, NULL), ALL_PARTS);
	cr_expect_str_eq(refreshed_by(l, NULL), "");
}

/* A handle must refresh the cache even if another program brought the lock to this host: that program may not know
 * that the key is a file's, or may be killed first. Each change of mode here causes a new delegation at the same
 * gate. */
Test(file_cache, also_on_the_uncontended_path_if_another_program_has_fetched_the_lock)
{
	const struct paxshm_acquire *modes[] = { &shared, NULL };
	paxshm_lock_handle *l = handle(ours), *other = handle(theirs);

	refreshed_by(l, NULL);
	for (size_t i = 0; i < ARRAY_LEN(modes); i++) {
		refreshed_by(other, modes[i]);
		refreshed_by(other, modes[i]);
		testbed_pause(true);
		cr_assert(l->terms && l->terms->serial == l->serial);
		cr_expect_str_eq(refreshed_by(l, modes[i]), ALL_PARTS);
		cr_expect_str_eq(refreshed_by(l, modes[i]), "");
		testbed_pause(false);
	}
}

/* Returns what a shared grant of the agent in this streak refreshes. */
static const char *refreshed_in(paxshm_lock_handle *l, uint64_t streak)
{
	*asked = '\0';
	agent_grant_accept(l, &(struct ring_completion){ .token = l->token + 1, .streak = streak });
	if (l->file)
		agent_grant_accept(l->file->second, &(struct ring_completion){ .token = 1, .streak = streak });
	file_cache_refresh(l);
	return asked;
}

Test(file_cache, once_in_a_streak)
{
	paxshm_lock_handle *l = handle(ours);

	properties = NFS_4;
	refreshed_by(l, NULL);
	cr_expect_str_eq(refreshed_in(l, 7), ALL_PARTS);
	cr_expect_str_eq(refreshed_in(l, 7), "");
	cr_expect(l->writes_back);
	cr_expect_str_eq(refreshed_in(handle(theirs), 8), ALL_PARTS);
	cr_expect_str_eq(refreshed_in(l, 8), ALL_PARTS, "the other session may be in another pool");
	use_on_other_host();
	refreshed_by(handle(theirs), NULL);
	l->token = l->streak_token = 1;
	cr_expect_str_eq(refreshed_by(l, NULL), ALL_PARTS, "an acquisition at the gate is in no streak");
	cr_expect_str_eq(refreshed_in(l, 0), ALL_PARTS);
	cr_expect_str_eq(refreshed_in(l, 0), ALL_PARTS);
}

Test(file_cache, before_an_asynchronous_grant_is_reported)
{
	struct paxshm_acquire how = { .size = sizeof(how), .flags = PAXSHM_ASYNC };
	struct pollfd events = { .fd = paxshm_fd(ours), .events = POLLIN };
	struct paxshm_event event = PAXSHM_INIT(event);

	cr_assert_eq(paxshm_lock_acquire(handle(ours), &how, NULL), -EINPROGRESS);
	while (paxshm_next_event(ours, &event) != 1)
		poll(&events, 1, -1);
	cr_expect_eq(event.kind, PAXSHM_EVENT_GRANTED);
	cr_expect_str_eq(asked, ALL_PARTS);
}

Test(file_cache, for_readers_permits_and_several_keys)
{
	const char *keys[] = { key, "plain" };
	paxshm_lock_handle *semaphore = NULL;

	cr_expect_str_eq(refreshed_by(handle(ours), &shared), ALL_PARTS);
	cr_assert_eq(paxshm_semaphore_ref(ours, key, strlen(key), 2, &semaphore), 0);
	cr_expect_str_eq(refreshed_by(semaphore, NULL), ALL_PARTS);
	*asked = '\0';
	cr_assert_eq(paxshm_lock_keys(ours, keys, 2, NULL, NULL), 0);
	cr_expect_str_eq(asked, ALL_PARTS);
}

Test(file_cache, a_shortened_key_leads_back_to_its_path)
{
	for (int len = 150; len <= 255; len++) {
		char path[PATH_MAX], expected[3 * PATH_MAX];

		snprintf(path, sizeof(path), "/no-such-directory-\u00e9\u00e9\u00e9\u00e9\u00e9\u00e9/%0*d", len, 7);
		snprintf(expected, sizeof(expected), "%.*s %s ", (int)(strrchr(path, '/') - path), path, path);
		cr_assert_gt(paxshm_file_key(path, key), 0);
		*asked = '\0';
		cr_assert(paxshm_lock(ours, key) == 0 && paxshm_unlock(ours, key) == 0);
		cr_assert_str_eq(asked, expected);
		use_on_other_host(); /* makes this host give up the idle lock: the lock table has room for few */
	}
	*asked = '\0';
	*strrchr(key, '#') = '-';
	cr_assert_eq(paxshm_lock(ours, key), 0);
	cr_expect_null(strstr(asked, "/no-such-directory"), "without its #, the key is not that of a file");
}

Test(file_cache, other_keys_cause_no_system_call)
{
	static const char *const keys[] = { "results", "piece-17" };
	paxshm_lock_handle *binary = NULL;

	cr_assert(paxshm_lock_ref(ours, ".\0\0", 4, &binary) == 0 && paxshm_lock_acquire(binary, NULL, NULL) == 0);
	for (size_t i = 0; i < ARRAY_LEN(keys); i++)
		cr_assert_eq(paxshm_lock(ours, keys[i]), 0);
	cr_assert_eq(paxshm_register(ours, key, strlen(key)), 0);
	cr_expect_str_eq(asked, "");
}

static const char *done_in_turn(paxshm_lock_handle *l, const struct paxshm_acquire *how)
{
	*done = '\0';
	refreshed_by(l, how);
	return done;
}

Test(file_cache, another_file_system_needs_no_more_than_the_path)
{
	cr_expect_str_eq(done_in_turn(handle(ours), NULL), "");
}

Test(file_cache, pages_are_dropped_when_the_lock_arrives_and_written_before_each_release)
{
	properties = NFS_4;
	writer = handle(ours);
	cr_expect_str_eq(done_in_turn(writer, NULL), "drop write ");
	cr_expect_str_eq(done_in_turn(writer, NULL), "write ");
	writer = handle(ours);
	cr_expect_str_eq(done_in_turn(writer, NULL), "write ", "a new handle");
	use_on_other_host();
	cr_expect_str_eq(done_in_turn(writer, NULL), "drop write ");
}

static const char *done_by_key(const char *any)
{
	*done = '\0';
	cr_assert(paxshm_lock(ours, any) == 0 && paxshm_unlock(ours, any) == 0);
	return done;
}

Test(file_cache, a_handle_that_was_kept_idle_acts_like_a_new_one)
{
	properties = NFS_4;
	cr_expect_str_eq(done_by_key(key), "drop write ");
	cr_expect_str_eq(done_by_key("plain"), "");
	cr_expect_str_eq(done_by_key(key), "write ");
	cr_expect_str_eq(done_by_key("plain"), "");
	use_on_other_host();
	cr_expect_str_eq(done_by_key(key), "drop write ");
	cr_expect_eq(paxshm_unlock(ours, key), -ESTALE);
	cr_expect_str_eq(done, "drop write ", "a redundant unlock writes nothing back");
}

Test(file_cache, a_kept_handle_learns_that_its_key_is_a_relative_path)
{
	static const char later[] = "no-such-later-file";

	cr_assert_eq(chdir("/dev"), 0);
	cr_assert(paxshm_lock(ours, later) == 0 && paxshm_unlock(ours, later) == 0);
	cr_assert_str_eq(asked, "");
	paxshm_take_for_path(later);
	for (unsigned i = 0; i < 2; i++)
		cr_assert(paxshm_lock(ours, later) == 0 && paxshm_unlock(ours, later) == 0);
	cr_expect_str_eq(asked, "/dev ");
}

Test(file_cache, a_plain_key_that_names_a_file_gets_the_same_care_but_no_second_key)
{
	const char *keys[] = { "../dev/null", "null" };

	properties = NFS_4;
	dropped = "/dev/null";
	cr_assert_eq(chdir("/dev"), 0);
	for (size_t i = 0; i < ARRAY_LEN(keys); i++) {
		paxshm_take_for_path(keys[i]);
		written = strcpy(key, keys[i]);
		writer = handle(ours);
		cr_expect_str_eq(done_in_turn(writer, NULL), "drop write ", "%s", key);
		cr_expect_str_eq(done_in_turn(writer, NULL), "write ");
		use_on_other_host();
		cr_expect_str_eq(done_in_turn(writer, NULL), "drop write ");
		cr_expect_null(writer->file);
	}
}

Test(file_cache, an_absolute_key_is_refreshed_at_its_resolved_path_also_in_a_private_job)
{
	properties = NFS_4;
	dropped = "/dev/null";
	written = strcpy(key, "/dev/../dev//null");
	cr_expect_str_eq(done_in_turn(handle(ours), NULL), "drop write ");
	theirs->files.kind = SERVICE_PRIVATE;
	cr_expect_str_eq(done_in_turn(handle(theirs), NULL), "drop write ");
}

Test(file_cache, a_plain_key_without_a_file_costs_one_look_when_its_lock_arrives)
{
	properties = NFS_4;
	cr_assert_eq(chdir("/dev"), 0);
	strcpy(key, "cell/17.a");
	cr_expect_str_eq(refreshed_by(handle(ours), NULL), "", "mere text costs none");
	paxshm_take_for_path(strcpy(key, "no-such/results.h5"));
	cr_expect_str_eq(refreshed_by(handle(ours), NULL), "/dev ");
	cr_expect_str_eq(refreshed_by(handle(ours), NULL), "");
	use_on_other_host();
	cr_expect_str_eq(refreshed_by(handle(ours), NULL), "/dev ");
	cr_expect_str_eq(done, "");
}

Test(file_cache, on_version_3_whoever_may_write_awaits_a_tick)
{
	paxshm_lock_handle *l = handle(ours), *semaphore = NULL;

	properties = NFS_3;
	cr_expect_str_eq(done_in_turn(l, &shared), "drop write ");
	cr_expect_str_eq(done_in_turn(l, NULL), "drop tick write ");
	cr_expect_str_eq(done_in_turn(l, NULL), "write ");
	cr_assert_eq(paxshm_semaphore_ref(ours, key, strlen(key), 2, &semaphore), 0);
	cr_expect_str_eq(done_in_turn(semaphore, NULL), "drop tick write ");
}

Test(file_cache, a_holder_that_asks_for_a_tick_awaits_one_in_each_delegation)
{
	static const unsigned all[] = { OTHER, NFS_3, NFS_4 };
	paxshm_lock_handle *l = handle(ours);

	for (size_t i = 0; i < ARRAY_LEN(all); i++) {
		properties = all[i];
		*done = '\0';
		cr_assert_eq(paxshm_lock_acquire(l, NULL, NULL), 0);
		file_cache_await_tick(l);
		file_cache_await_tick(l);
		cr_expect_str_eq(done, properties == OTHER ? "" : "drop tick ");
		cr_assert_eq(paxshm_lock_release(l), 0);
		use_on_other_host();
	}
}

Test(file_cache, a_downgrade_writes_back_before_others_can_read)
{
	properties = NFS_4;
	writer = handle(ours);
	cr_assert_eq(paxshm_lock_acquire(writer, NULL, NULL), 0);
	cr_assert_eq(paxshm_lock_convert(writer, PAXSHM_PR, NULL, NULL), 0);
	cr_expect_str_eq(done, "drop write ");
	writer = NULL;
}

Test(file_cache, closing_the_session_writes_back_what_it_holds)
{
	paxshm_session *s = testbed_open(10000);

	properties = NFS_4;
	cr_expect_str_eq(done_in_turn(handle(s), NULL), "drop write ");
	writer = handle(s);
	cr_assert_eq(paxshm_lock_acquire(writer, NULL, NULL), 0);
	*done = '\0';
	testbed_close(s);
	cr_expect_str_eq(done, "write ");
}

Test(file_cache, closing_the_session_writes_back_what_it_holds_by_key)
{
	paxshm_session *s = testbed_open(10000);

	properties = NFS_4;
	cr_assert(paxshm_lock(s, key) == 0 && paxshm_lock(s, "plain") == 0);
	testbed_close(s);
	cr_expect_str_eq(done, "drop write ");
}

/* Does some work, and expects that its end returns `error` and leaves the record. */
static void expect_unfinished(int error)
{
	char directory[] = "/tmp/paxshm-file-cache-test-XXXXXX";
	paxshm_once *once = NULL;
	glob_t records = { 0 };

	cr_assert(mkdtemp(directory) && chdir(directory) == 0 && mkdir("other", 0700) == 0);
	cr_assert_eq(paxshm_once_begin(ours, "out", NULL, NULL, &once), 1);
	cr_assert_eq(mknod("out", S_IFREG | 0600, 0), 0);
	cr_expect_eq(paxshm_once_end(once, 1), error);
	cr_expect_eq(glob(".paxshm-unfinished-*", 0, NULL, &records), 0);
	for (size_t i = 0; i < records.gl_pathc; i++)
		unlink(records.gl_pathv[i]);
	cr_expect(unlink("out") == 0 && rmdir("other") == 0 && rmdir(directory) == 0);
	globfree(&records);
}

Test(file_cache, once_checks_its_lock_after_the_sync)
{
	expect_unfinished(-ESTALE);
}

Test(file_cache, once_is_not_done_after_a_write_error)
{
	sync_error = -EIO;
	expect_unfinished(-EIO);
}
