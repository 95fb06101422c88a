/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the cache with the limits of each of its users, and a mock name service that hangs for some uids and names. */
#include "tools/common/name_cache.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <pwd.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "shm/atom.h"
#include "shm/sys.h"
#include "tools/paxctl/common/account_names.h"
#include "tools/paxshmd/config/config.h"
#include "tools/paxshmd/spaces/io/accounts.h"
#include "tools/paxshmd/spaces/io/user_names.h"

#define KNOWN 1000u
#define UNKNOWN 2000u
#define BROKEN 3000u
#define HANGING 100000u /* lookups of this uid and all higher ones hang */

static sem_t answers;                           /* each post lets one hanging lookup return */
static uint32_t lookups, hanging, most_hanging; /* atomic */

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name,readability-non-const-parameter): libc's */
int getpwuid_r(uid_t uid, struct passwd *entry, char *text, size_t cap, struct passwd **ret)
{
	(void)text;
	(void)cap;
	atom_add_seq_cst(&lookups, 1u);
	if (uid >= HANGING) {
		uint32_t n = atom_add_seq_cst(&hanging, 1u) + 1;

		if (n > ACCOUNT_LOOKUPS_MAX)
			atom_store_release(&most_hanging, n);
		sem_wait(&answers);
		atom_add_seq_cst(&hanging, UINT32_MAX);
	}
	*entry = (struct passwd){ .pw_name = "user", .pw_uid = uid };
	*ret = uid == UNKNOWN || uid == BROKEN ? NULL : entry;
	return uid == BROKEN ? EIO : 0;
}

/* "u7" has uid 7, and a lookup of a name that begins with "slow" hangs. */
int getpwnam_r(const char *name, struct passwd *resultbuf, char *buffer, size_t buflen, struct passwd **result)
{
	memset(buffer, 0, buflen);
	atom_add_seq_cst(&lookups, 1u);
	if (!strncmp(name, "slow", 4))
		sem_wait(&answers);
	resultbuf->pw_uid = (uid_t)strtoul(name + 1, NULL, 10);
	*result = name[0] == 'u' ? resultbuf : NULL;
	return 0;
}

static void begin(void)
{
	sem_init(&answers, 0, 0);
}

TestSuite(name_cache, .init = begin, .timeout = 60);

/* ---- the agent checks accounts ---- */

static int await_account(uint32_t uid)
{
	uint64_t now_ns = sys_now_ns();
	int rc;

	while ((rc = accounts_check(uid, now_ns)) == -EINPROGRESS) {
		cr_assert_lt(sys_now_ns(), now_ns + 30 * NS_PER_S, "uid %u", uid);
		usleep(100);
	}
	return rc;
}

Test(name_cache, answers_are_kept_for_a_while)
{
	cr_expect_eq(await_account(KNOWN), 0);
	cr_expect_eq(await_account(UNKNOWN), -ENOENT);
	cr_expect_eq(await_account(BROKEN), -EIO);
	cr_expect_eq(accounts_check(KNOWN, sys_now_ns() + 2 * NS_PER_S), 0);
	cr_expect_eq(atom_load_acquire(&lookups), 3);
	cr_expect_eq(accounts_check(UNKNOWN, sys_now_ns() + 2 * NS_PER_S), -EINPROGRESS);
	cr_expect_eq(accounts_check(KNOWN, sys_now_ns() + 100 * NS_PER_S), -EINPROGRESS);
}

Test(name_cache, hundreds_that_hang_and_ask_again_delay_nobody_else)
{
	for (unsigned round = 0; round < 10; round++)
		for (uint32_t i = 0; i < 300; i++)
			cr_assert_eq(accounts_check(HANGING + i, sys_now_ns()), -EINPROGRESS);
	cr_expect_eq(await_account(KNOWN), 0);
	cr_expect_leq(atom_load_acquire(&lookups), 301);
}

Test(name_cache, ten_times_as_many_users_as_threads)
{
	const uint32_t users = 10 * ACCOUNT_LOOKUPS_MAX;

	for (uint32_t i = 0; i < users; i++)
		cr_assert_eq(accounts_check(HANGING + i, sys_now_ns()), -EINPROGRESS);
	while (atom_load_acquire(&hanging) < ACCOUNT_LOOKUPS_MAX)
		usleep(100);
	for (uint32_t i = 0; i < users; i++)
		sem_post(&answers);
	for (uint32_t first = 0; first < users; first += ACCOUNT_LOOKUPS_MAX) {
		for (uint32_t i = first; i < first + ACCOUNT_LOOKUPS_MAX; i++)
			accounts_check(HANGING + i, sys_now_ns());
		for (uint32_t i = first; i < first + ACCOUNT_LOOKUPS_MAX; i++)
			cr_assert_eq(await_account(HANGING + i), 0);
	}
	cr_expect_eq(atom_load_acquire(&most_hanging), 0);
}

/* ---- the agent replaces users' names ---- */

static char space[NAME_BYTES], why[CONFIG_WHY];

/* The time stands still at 0 unless a test passes another. So no answer expires, and no lookup is late. */
static int ask(const char *prefix, unsigned number, uint32_t caller, uint64_t now_ns)
{
	snprintf(space, sizeof(space), "user-%s%u", prefix, number);
	return user_names_replace(space, caller, now_ns, why);
}

static int await_user(const char *prefix, unsigned number, uint32_t caller)
{
	int rc;

	while ((rc = ask(prefix, number, caller, 0)) == -EAGAIN)
		usleep(100);
	return rc;
}

Test(name_cache, a_number_needs_no_lookup)
{
	cr_assert_eq(ask("", 1234, 0, 0), 0);
	cr_assert_str_eq(space, "user-1234");
	cr_assert_eq(atom_load_acquire(&lookups), 0);
}

Test(name_cache, an_answer_is_shared_for_a_moment)
{
	uint64_t before_ns = sys_now_ns();

	cr_assert_eq(await_user("u", 7, 1), 0);
	cr_assert_eq(ask("u", 7, 2, before_ns + NS_PER_S), 0);
	cr_assert_str_eq(space, "user-7");
	cr_assert_eq(atom_load_acquire(&lookups), 1);
	cr_assert_eq(ask("u", 7, 1, sys_now_ns() + 2 * NS_PER_S), -EAGAIN);
}

Test(name_cache, an_unknown_user_is_explained)
{
	cr_assert_eq(await_user("gone", 1, 0), -EINVAL);
	cr_assert(strstr(why, "user-gone1") && strstr(why, "user-UID"), "%s", why);
}

Test(name_cache, hanging_lookups_of_one_caller_leave_room_for_all_names_of_another)
{
	for (unsigned i = 0; i < 640; i++)
		cr_assert_eq(ask("slow", i, 1, 0), -EAGAIN);
	for (unsigned uid = 0; uid < 640; uid++) {
		cr_assert_eq(await_user("u", uid, 2), 0);
		cr_assert_eq(strtoul(space + strlen("user-"), NULL, 10), uid);
	}
	cr_assert_eq(ask("slow", 0, 1, 6 * NS_PER_S), -ETIMEDOUT);
	cr_assert(strstr(why, "has not answered"), "%s", why);
	cr_assert_eq(ask("slow", 99, 1, 6 * NS_PER_S), -ETIMEDOUT, "the caller has no thread left");
}

Test(name_cache, an_unread_answer_is_not_replaced)
{
	cr_assert_eq(ask("u", 1000, 1, 0), -EAGAIN);
	for (unsigned uid = 0; uid < 640; uid++)
		cr_assert_eq(await_user("u", uid, 2), 0);
	cr_assert_eq(await_user("u", 1000, 1), 0);
	cr_assert_eq(atom_load_acquire(&lookups), 641);
	cr_assert_eq(ask("u", 0, 2, 0), -EAGAIN, "an answer that was read has been replaced");
}

Test(name_cache, a_caller_who_waits_gets_a_late_answer)
{
	cr_assert_eq(ask("slow", 1, 1, 0), -EAGAIN);
	cr_assert_eq(ask("slow", 1, 1, 6 * NS_PER_S), -ETIMEDOUT);
	sem_post(&answers);
	cr_assert_eq(await_user("slow", 1, 1), -EINVAL);
}

/* ---- paxctl waits ---- */

Test(name_cache, a_call_that_may_wait_returns_the_answer)
{
	struct name_cache cache = { .capacity = 1, .busy_max = 1, .busy_of_caller_max = 1, .wait_ns = 60 * NS_PER_S };
	const struct name_answer *answer;

	cr_assert_eq(name_cache_ask(&cache, &(struct name_question){ .id = KNOWN }, 0, &answer), 0);
	cr_expect_str_eq(answer->name, "user");
	cr_expect_lt(cache.wait_ns, 60 * NS_PER_S);
	free(cache.lookups);
}

Test(name_cache, paxctl_starts_no_lookup_after_a_timeout)
{
	cr_expect_not(account_names_ran_late());
	cr_expect_str_eq(user_name(HANGING), "");
	cr_expect(account_names_ran_late());
	sem_post(&answers);
	while (!*user_name(HANGING))
		usleep(100);
	for (unsigned i = 0; i < 100; i++, usleep(100))
		cr_assert_str_eq(user_name(KNOWN), "");
	cr_expect_eq(atom_load_acquire(&lookups), 1);
}
