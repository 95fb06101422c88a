/* SPDX-License-Identifier: Apache-2.0 */
/* Tests lookups of users and groups: the local root, and a group whose entry needs a large buffer. */
#include "tools/common/name_service.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <grp.h>

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name,readability-non-const-parameter): libc's */
int getgrnam_r(const char *name, struct group *entry, char *room, size_t size, struct group **ret)
{
	(void)room;
	*entry = (struct group){ .gr_name = (char *)name, .gr_gid = 77 };
	*ret = size < 1000000 ? NULL : entry;
	return *ret ? 0 : ERANGE;
}

Test(name_service, finds_a_user_by_name_and_by_number)
{
	char name[NAME_SERVICE_BYTES];

	cr_assert_eq(name_service_name(0, false, name), 0);
	cr_expect_eq(name_service_uid(name), 0);
	cr_expect_eq(name_service_uid("no such user"), NAME_SERVICE_NO_ID);
}

Test(name_service, finds_a_group_of_many_members)
{
	cr_expect_eq(name_service_gid("everybody"), 77);
}
