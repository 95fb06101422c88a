/* SPDX-License-Identifier: Apache-2.0 */
/* Host beta plays another path of a file by holding its second key, and this process plays another lock service. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <criterion/criterion.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/mman.h>
#include <unistd.h>

#include "lib/file/place.h"
#include "lib/locks/lock.h"
#include "tests/lib/testbed.h"

static paxshm_session *ours;
static char directory[] = "/tmp/paxshm-exclusion-XXXXXX";
static struct file {
	char key[PAXSHM_FILE_KEY_BYTES], second[PLACE_KEY_LEN + 1];
	paxshm_lock_handle *l;
	struct range_lock colleague;
} files[2], *const file = files;

static const struct paxshm_acquire try = { .size = sizeof(try), .flags = PAXSHM_NOWAIT };
static const struct paxshm_acquire try_shared = { .size = sizeof(try), .mode = PAXSHM_PR, .flags = PAXSHM_NOWAIT };
static const struct paxshm_acquire later = { .size = sizeof(later), .flags = PAXSHM_ASYNC };

/* The directory appears as a mount point, so that its hidden files lie inside it, and not in /tmp. */
FILE *fopen(const char *name, const char *mode)
{
	FILE *(*real)(const char *, const char *) = dlsym(RTLD_NEXT, "fopen");
	static thread_local char mounts[128];

	if (!strstr(name, "/mountinfo"))
		return real(name, mode);
	return fmemopen(mounts, (size_t)snprintf(mounts, sizeof(mounts), "1 0 0:9 / %s rw - tmpfs t rw\n", directory),
			"r");
}

static void start(void)
{
	testbed_start();
	(void)bias_register();
	ours = testbed_open(10000);
	cr_assert(mkdtemp(directory) && chdir(directory) == 0);
	for (unsigned i = 0; i < ARRAY_LEN(files); i++) {
		struct file *f = &files[i];

		cr_assert_gt(paxshm_file_key(i ? "b" : "a", f->key), 0);
		file_key_of_place(place_of_file(f->key), (uint8_t *)f->second);
		cr_assert_eq(paxshm_lock_ref(ours, f->key, strlen(f->key), &f->l), 0);
	}
}

/* A job without a home takes byte-range locks even in a private directory. */
static void start_without_home(void)
{
	start();
	ours->files.kind = SERVICE_JOB;
}

static void stop(void)
{
	testbed_close(ours);
	testbed_stop();
	unlink(SHARED_LOCK_FILE);
	unlink(POOL_FILE);
	unlink("a");
	unlink("b");
	unlink("c");
	rmdir(directory);
}

TestSuite(file_exclusion, .init = start, .fini = stop, .timeout = 60);
TestSuite(other_service, .init = start_without_home, .fini = stop, .timeout = 60);

static uint32_t use(const struct paxshm_acquire *how)
{
	struct paxshm_grant grant = PAXSHM_INIT(grant);

	cr_assert_eq(paxshm_lock_acquire(file->l, how, &grant), 0);
	cr_assert_eq(paxshm_lock_release(file->l), 0);
	return grant.flags;
}

static struct paxshm_event await_event(void)
{
	struct paxshm_event event = PAXSHM_INIT(event);

	while (paxshm_next_event(ours, &event) == 0)
		poll(&(struct pollfd){ .fd = paxshm_fd(ours), .events = POLLIN }, 1, -1);
	return event;
}

static void expect_no_event_until(const uint32_t *count, uint32_t n)
{
	struct paxshm_event event = PAXSHM_INIT(event);

	for (; *count < n; usleep(1000))
		cr_assert_eq(paxshm_next_event(ours, &event), 0);
}

Test(file_exclusion, another_path_excludes_every_mode_and_reports_its_death)
{
	paxshm_lock_handle *permit;

	use(NULL);
	testbed_hold(file->second);
	cr_assert_eq(paxshm_semaphore_ref(ours, file->key, strlen(file->key), 2, &permit), 0);
	cr_expect_eq(paxshm_lock_acquire(file->l, &try, NULL), -EBUSY);
	cr_expect_eq(testbed_owner(file->key), 0);
	cr_expect_eq(paxshm_lock_acquire(file->l, &try_shared, NULL), -EBUSY);
	cr_expect_eq(paxshm_lock_acquire(permit, &try_shared, NULL), -EBUSY);
	testbed_free(file->second);
	testbed_die_holding(file->second);
	cr_assert_eq(paxshm_lock_acquire(file->l, NULL, NULL), 0);
	lock_undo(file->l);
	cr_expect_eq(use(NULL), PAXSHM_OWNER_DIED);
	cr_expect_eq(use(NULL), 0);
}

Test(file_exclusion, both_keys_count_as_one_acquire)
{
	struct paxshm_timings t = PAXSHM_INIT(t);

	use(NULL);
	cr_assert_eq(paxshm_timings(ours, &t), 0);
	cr_expect_eq(t.cold.count + t.wait.count, 1);
}

Test(file_exclusion, the_uncontended_path_takes_both_keys_and_a_list_shows_one)
{
	struct paxshm_lock_info info = PAXSHM_INIT(info);
	uint32_t cursor = 0;

	do /* it is closed once in a period */
		use(NULL);
	while (lock_acquire_at_once(file->l, PAXSHM_EX, NULL) != LOCAL_LOCK_OWNED);
	cr_expect_eq(testbed_owner(file->second), ours->slot);
	cr_expect(paxshm_next_lock(ours, &cursor, &info) == 1 && paxshm_next_lock(ours, &cursor, &info) == 0);
	cr_assert_eq(paxshm_lock_release(file->l), 0);
	cr_expect(!testbed_owner(file->key) && !testbed_owner(file->second));
}

Test(file_exclusion, a_private_job_takes_none)
{
	ours->files.kind = SERVICE_PRIVATE;
	testbed_hold(file->second);
	cr_expect_eq(paxshm_lock_with(ours, file->key, &try, NULL), 0);
}

Test(file_exclusion, an_asynchronous_acquire_waits_for_it_and_can_be_cancelled)
{
	testbed_hold(file->second);
	cr_assert_eq(paxshm_lock_acquire(file->l, &later, NULL), -EINPROGRESS);
	expect_no_event_until(&file->l->file->keys, 1);
	cr_assert_eq(paxshm_lock_cancel(file->l), 0);
	cr_expect_eq(await_event().grant.flags, ECANCELED);
	cr_expect_eq(testbed_owner(file->key), 0);
	cr_assert_eq(paxshm_lock_acquire(file->l, &later, NULL), -EINPROGRESS);
	expect_no_event_until(&file->l->file->keys, 1);
	testbed_free(file->second);
	cr_expect_eq(await_event().kind, PAXSHM_EVENT_GRANTED);
	cr_expect_eq(testbed_owner(file->second), ours->slot);
}

static void *lock_both(void *unused)
{
	cr_expect_eq(paxshm_lock_many((paxshm_lock_handle *[]){ files[0].l, files[1].l }, 2, NULL, NULL), 0);
	return unused;
}

Test(file_exclusion, several_are_taken_in_their_own_order_after_all_first_keys)
{
	unsigned low = strcmp(files[0].second, files[1].second) > 0;
	pthread_t thread;

	testbed_hold(files[low].second);
	cr_assert_eq(pthread_create(&thread, NULL, lock_both, NULL), 0);
	testbed_until_waiting(files[low].second, 1);
	cr_expect_eq(testbed_owner(files[!low].second), 0);
	testbed_until_owner(files[!low].key, ours->slot);
	testbed_until_owner(files[!low].key, 0); /* it does not keep them for long */
	testbed_free(files[low].second);
	pthread_join(thread, NULL);
	cr_expect(testbed_owner(files[0].second) && testbed_owner(files[1].second));
}

static int try_key(const char *key)
{
	int rc = paxshm_lock_with(ours, key, &try, NULL);

	return rc ? rc : paxshm_unlock(ours, key);
}

static int try_below_directory(const char *rest)
{
	char key[PAXSHM_KEY_MAX + 1];

	snprintf(key, sizeof(key), "%s%s", directory, rest);
	return try_key(key);
}

Test(file_exclusion, every_spelling_of_an_absolute_path_is_excluded)
{
	static const char *const spellings[] = { "//a", "/./a", "/a/", "/new/../a", "/c" };
	char too_long[PAXSHM_FILE_KEY_BYTES + 2] = "";

	cr_assert_eq(symlink("a", "c"), 0);
	cr_assert_eq(paxshm_lock_acquire(file->l, NULL, NULL), 0);
	for (size_t i = 0; i < ARRAY_LEN(spellings); i++)
		cr_expect_eq(try_below_directory(spellings[i]), -EBUSY, "%s", spellings[i]);

	memset(too_long, 'x', sizeof(too_long) - 1);
	*too_long = '/';
	cr_assert_eq(paxshm_lock(ours, too_long), 0);
	cr_assert_gt(paxshm_file_key(too_long, file->key), 0);
	cr_expect_eq(try_key(file->key), -EBUSY, "the shortened key");
}

Test(file_exclusion, a_key_that_can_name_no_file_is_granted)
{
	cr_assert_eq(symlink("c", "c"), 0);
	cr_expect_eq(try_below_directory("/c/loop"), 0);
	cr_expect_eq(try_key("/no-such-application/config"), 0);
	cr_assert_eq(close(creat("b", 0600)), 0);
	cr_expect_eq(try_below_directory("/b/config"), 0);
	cr_expect_eq(try_key("/"), 0);
	cr_expect_eq(try_key("...and so on"), 0);
}

Test(file_exclusion, a_key_that_another_process_has_shortened_is_refused)
{
	char path[PAXSHM_FILE_KEY_BYTES + 2] = "", key[PAXSHM_FILE_KEY_BYTES];

	memset(path, 'y', sizeof(path) - 1);
	*path = '/';
	file_key_make(path, key);
	cr_expect_eq(try_key(key), -EHOSTDOWN);
	cr_expect_not_null(strstr(paxshm_strerror(-EHOSTDOWN), "pass the path"));
	cr_assert_gt(paxshm_file_key(path, key), 0);
	cr_expect_eq(try_key(key), 0);
}

static void link_files(void)
{
	cr_assert_eq(close(open("a", O_WRONLY | O_CREAT | O_CLOEXEC, 0600)), 0);
	cr_assert(link("a", "b") == 0 && link("a", "c") == 0);
}

Test(file_exclusion, hard_links_exclude_each_other_until_one_is_replaced)
{
	link_files();
	use(NULL);
	cr_assert_eq(paxshm_lock_acquire(file->l, NULL, NULL), 0);
	cr_expect_eq(paxshm_lock_acquire(files[1].l, &try_shared, NULL), -EBUSY);
	cr_assert_eq(paxshm_lock_convert(file->l, PAXSHM_PR, NULL, NULL), 0);
	cr_assert_eq(paxshm_lock_acquire(files[1].l, &try_shared, NULL), 0);
	cr_assert_eq(paxshm_lock_release(files[1].l), 0);

	cr_assert_eq(paxshm_lock_acquire(files[1].l, &later, NULL), -EINPROGRESS);
	expect_no_event_until(&files[1].l->file->keys, 2);
	cr_assert_eq(paxshm_lock_release(file->l), 0);
	cr_expect_eq(await_event().kind, PAXSHM_EVENT_GRANTED);
	cr_expect_eq(paxshm_lock_acquire(file->l, &try, NULL), -EBUSY);

	cr_assert_eq(unlink("a"), 0);
	cr_expect_eq(paxshm_lock_acquire(file->l, &try, NULL), 0);
}

Test(file_exclusion, one_call_takes_two_hard_links_and_either_one_excludes_a_third)
{
	link_files();
	for (unsigned first = 0; first < ARRAY_LEN(files); first++) {
		lock_both(NULL);
		cr_assert_eq(paxshm_lock_release(files[first].l), 0);
		cr_expect_eq(try_below_directory("/c"), -EBUSY);
		cr_assert_eq(paxshm_lock_release(files[!first].l), 0);
		cr_expect_eq(try_below_directory("/c"), 0);
	}
}

static int colleague_locks(bool is_shared)
{
	struct range_request request = { .path = file->key,
					 .service = { SERVICE_JOB, 7, 0, "" },
					 .is_shared = is_shared };

	return range_lock_acquire(&request, &file->colleague, &(struct range_obstacle){ 0 });
}

static void colleague_unlocks(void)
{
	(void)range_lock_release(&file->colleague, true);
}

Test(other_service, is_excluded_until_a_conversion_a_release_or_the_close)
{
	cr_assert_eq(paxshm_lock_acquire(file->l, NULL, NULL), 0);
	cr_expect_eq(colleague_locks(true), -EBUSY);
	cr_assert_eq(paxshm_lock_convert(file->l, PAXSHM_PR, NULL, NULL), 0);
	cr_expect_eq(testbed_owner(file->second), 0);
	cr_expect_eq(colleague_locks(false), -EBUSY);
	cr_expect_eq(colleague_locks(true), 0);
	cr_assert_eq(paxshm_lock_release(file->l), 0);
	cr_expect_eq(paxshm_lock_acquire(file->l, &try, NULL), -EBUSY);
	colleague_unlocks();
	cr_assert_eq(paxshm_lock_acquire(file->l, &try, NULL), 0);
	cr_assert_eq(paxshm_close(ours), 0);
	cr_expect_eq(colleague_locks(false), 0);
	colleague_unlocks();
	ours = testbed_open(10000);
}

Test(other_service, is_awaited_until_a_deadline_and_without_blocking)
{
	struct paxshm_acquire brief = { .size = sizeof(brief), .deadline_ns = paxshm_deadline_ms(50) };

	cr_assert_eq(colleague_locks(false), 0);
	cr_expect_eq(paxshm_lock_acquire(file->l, &brief, NULL), -ETIMEDOUT);
	cr_expect(!testbed_owner(file->key) && !testbed_owner(file->second));
	cr_assert_eq(paxshm_lock_acquire(file->l, &later, NULL), -EINPROGRESS);
	expect_no_event_until(&file->l->file->refusals, 3);
	colleague_unlocks();
	cr_expect_eq(await_event().kind, PAXSHM_EVENT_GRANTED);
	cr_expect_eq(colleague_locks(true), -EBUSY);
}

Test(other_service, is_awaited_without_any_key_whose_loss_would_count_as_a_death)
{
	cr_assert_eq(colleague_locks(true), 0);
	cr_assert_eq(paxshm_lock_acquire(file->l, &later, NULL), -EINPROGRESS);
	expect_no_event_until(&file->l->file->rounds, 1);
	uint64_t token = file->l->token;

	expect_no_event_until(&file->l->file->rounds, 3);
	cr_expect(!testbed_owner(file->key) && !testbed_owner(file->second));
	cr_expect_eq(file->l->token, token, "it takes no key for its looks");
	colleague_unlocks();
	cr_expect_eq(await_event().kind, PAXSHM_EVENT_GRANTED);
}

Test(other_service, that_has_become_a_reader_admits_a_waiting_reader)
{
	const struct paxshm_acquire read_later = { .size = sizeof(later), .mode = PAXSHM_PR, .flags = PAXSHM_ASYNC };

	cr_assert_eq(colleague_locks(false), 0);
	cr_assert_eq(paxshm_lock_acquire(file->l, &read_later, NULL), -EINPROGRESS);
	expect_no_event_until(&file->l->file->rounds, 1);
	colleague_unlocks();
	cr_assert_eq(colleague_locks(true), 0);
	cr_expect_eq(await_event().kind, PAXSHM_EVENT_GRANTED);
}

/* Ends the byte-range lock as a file server does, by replacing the mapping that holds it. */
static void colleague_overtakes(void)
{
	FILE *maps = fopen("/proc/self/maps", "re");
	char line[PATH_MAX];
	void *at = NULL;

	cr_assert_not_null(maps);
	while (fgets(line, sizeof(line), maps))
		if (strstr(line, directory))
			cr_assert_eq(sscanf(line, "%p", &at), 1);
	fclose(maps);
	cr_assert(at && mmap(at, 1, PROT_NONE, MAP_FIXED | MAP_PRIVATE | MAP_ANONYMOUS, -1, 0) == at);
	cr_assert_eq(colleague_locks(false), 0);
	colleague_unlocks();
}

static int check_after_suspension(void)
{
	testbed_lease(0);
	cr_assert_eq(paxshm_lock_check(file->l), -ENETUNREACH);
	testbed_lease(NEVER);
	return paxshm_lock_check(file->l);
}

Test(other_service, that_has_taken_the_lock_is_reported_by_the_release_and_after_a_suspension)
{
	cr_assert_eq(paxshm_lock_acquire(file->l, NULL, NULL), 0);
	colleague_overtakes();
	cr_expect_eq(paxshm_lock_release(file->l), -ESTALE);
	cr_assert_eq(paxshm_lock_acquire(file->l, &try, NULL), 0);
	cr_expect_eq(check_after_suspension(), 0);
	colleague_overtakes();
	cr_expect_eq(check_after_suspension(), -ESTALE);
	cr_expect_eq(paxshm_lock_release(file->l), -ESTALE);
}
