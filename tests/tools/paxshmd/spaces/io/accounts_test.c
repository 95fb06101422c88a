/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the lookup of accounts, with a mock directory service that hangs for some uids. */
#include "tools/paxshmd/spaces/io/accounts.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <pwd.h>
#include <semaphore.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "shm/atom.h"
#include "shm/sys.h"

#define KNOWN 1000u
#define UNKNOWN 2000u
#define BROKEN 3000u
#define HANGING 100000u /* lookups of this uid and all higher ones hang */

static sem_t answers; /* each post lets one hanging lookup return */
static uint32_t lookups, hanging, most_hanging;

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

static void begin(void)
{
	sem_init(&answers, 0, 0);
}

TestSuite(accounts, .init = begin);

static int await(uint32_t uid)
{
	uint64_t now_ns = sys_now_ns();
	int rc;

	while ((rc = accounts_check(uid, now_ns)) == -EINPROGRESS) {
		cr_assert_lt(sys_now_ns(), now_ns + 30 * NS_PER_S, "uid %u", uid);
		usleep(100);
	}
	return rc;
}

Test(accounts, answers_are_kept_for_a_while)
{
	cr_expect_eq(await(KNOWN), 0);
	cr_expect_eq(await(UNKNOWN), -ENOENT);
	cr_expect_eq(await(BROKEN), -EIO);
	cr_expect_eq(accounts_check(KNOWN, sys_now_ns() + 2 * NS_PER_S), 0);
	cr_expect_eq(atom_load_acquire(&lookups), 3);
	cr_expect_eq(accounts_check(UNKNOWN, sys_now_ns() + 2 * NS_PER_S), -EINPROGRESS);
	cr_expect_eq(accounts_check(KNOWN, sys_now_ns() + 100 * NS_PER_S), -EINPROGRESS);
}

Test(accounts, hundreds_that_hang_and_ask_again_delay_nobody_else)
{
	for (unsigned round = 0; round < 10; round++)
		for (uint32_t i = 0; i < 300; i++)
			cr_assert_eq(accounts_check(HANGING + i, sys_now_ns()), -EINPROGRESS);
	cr_expect_eq(await(KNOWN), 0);
	cr_expect_leq(atom_load_acquire(&lookups), 301);
}

Test(accounts, ten_times_as_many_users_as_threads)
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
			cr_assert_eq(await(HANGING + i), 0);
	}
	cr_expect_eq(atom_load_acquire(&most_hanging), 0);
}
