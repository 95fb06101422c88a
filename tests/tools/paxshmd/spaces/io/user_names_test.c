/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that user names are resolved without blocking: a name service that hangs delays only clients that need it. */
#include "tools/paxshmd/spaces/io/user_names.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <poll.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "lib/base/base.h"
#include "tools/paxshmd/config/config.h"

static char space[NAME_BYTES], why[CONFIG_WHY];
static unsigned questions, is_up; /* both are accessed atomically */

TestSuite(user_names, .timeout = 60);

/* A mock name service: "u7" has uid 7, and a lookup of a name that begins with "slow" hangs until `is_up` is set. */
int getpwnam_r(const char *name, struct passwd *resultbuf, char *buffer, size_t buflen, struct passwd **result)
{
	memset(buffer, 0, buflen);
	__atomic_fetch_add(&questions, 1, __ATOMIC_RELAXED);
	while (!strncmp(name, "slow", 4) && !__atomic_load_n(&is_up, __ATOMIC_RELAXED))
		poll(NULL, 0, 1);
	resultbuf->pw_uid = (uid_t)strtoul(name + 1, NULL, 10);
	*result = name[0] == 'u' ? resultbuf : NULL;
	return 0;
}

static int ask(const char *prefix, unsigned number, uint32_t caller, uint64_t now_s)
{
	snprintf(space, sizeof(space), "user-%s%u", prefix, number);
	return user_names_replace(space, caller, now_s * NS_PER_S, why);
}

static int await(const char *prefix, unsigned number, uint32_t caller, uint64_t now_s)
{
	int rc;

	while ((rc = ask(prefix, number, caller, now_s)) == -EAGAIN)
		poll(NULL, 0, 0);
	return rc;
}

Test(user_names, a_number_needs_no_lookup)
{
	cr_assert_eq(ask("", 1234, 0, 1), 0);
	cr_assert_str_eq(space, "user-1234");
	cr_assert_eq(questions, 0);
}

Test(user_names, an_answer_is_shared_for_a_moment)
{
	cr_assert_eq(await("u", 7, 1, 1), 0);
	cr_assert_eq(ask("u", 7, 2, 2), 0);
	cr_assert_str_eq(space, "user-7");
	cr_assert_eq(questions, 1);
	cr_assert_eq(await("u", 7, 1, 60), 0);
	cr_assert_eq(questions, 2);
}

Test(user_names, an_unknown_user_is_explained)
{
	cr_assert_eq(await("gone", 1, 0, 1), -EINVAL);
	cr_assert(strstr(why, "user-gone1") && strstr(why, "user-UID"), "%s", why);
}

Test(user_names, hanging_lookups_of_one_caller_leave_room_for_all_names_of_another)
{
	for (unsigned i = 0; i < 640; i++)
		cr_assert_eq(ask("slow", i, 1, 1), -EAGAIN);
	for (unsigned uid = 0; uid < 640; uid++) {
		cr_assert_eq(await("u", uid, 2, 1), 0);
		cr_assert_eq(strtoul(space + strlen("user-"), NULL, 10), uid);
	}
	cr_assert_eq(ask("slow", 0, 1, 60), -ETIMEDOUT);
	cr_assert(strstr(why, "has not answered"), "%s", why);
	cr_assert_eq(ask("slow", 99, 1, 60), -ETIMEDOUT, "he has no thread left");
}

Test(user_names, a_caller_who_waits_gets_a_late_answer)
{
	int rc;

	cr_assert_eq(ask("slow", 1, 1, 1), -EAGAIN);
	cr_assert_eq(ask("slow", 1, 1, 60), -ETIMEDOUT);
	__atomic_store_n(&is_up, 1, __ATOMIC_RELAXED);
	while ((rc = ask("slow", 1, 1, 60)) == -ETIMEDOUT)
		poll(NULL, 0, 1);
	cr_assert_eq(rc, -EINVAL);
}
