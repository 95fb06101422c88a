/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxctl/common/account_names.h"

#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>

#define USER_PREFIX "user-"

const char *user_name(uint32_t uid)
{
	const struct passwd *user = uid == PAXSHM_NO_ID ? NULL : getpwuid(uid);

	return user ? user->pw_name : "";
}

const char *group_name(uint32_t gid)
{
	const struct group *group = gid == PAXSHM_NO_ID ? NULL : getgrgid(gid);

	return group ? group->gr_name : "";
}

const char *space_by_number(const char *space, char out[PAXSHM_NAME_BYTES])
{
	const char *name =
		space && !strncmp(space, USER_PREFIX, strlen(USER_PREFIX)) ? space + strlen(USER_PREFIX) : "";
	const struct passwd *user = name[strspn(name, "0123456789")] ? getpwnam(name) : NULL;

	if (!user)
		return space;
	snprintf(out, PAXSHM_NAME_BYTES, USER_PREFIX "%u", (unsigned)user->pw_uid);
	return out;
}
