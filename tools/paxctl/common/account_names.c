/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxctl/common/account_names.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "lib/base/base.h"
#include "lib/base/number.h"
#include "lib/base/print.h"
#include "tools/common/name_cache.h"

#define USER_PREFIX "user-"

/* All answers are kept for ever, because top asks for the same accounts in every sample. */
static struct name_cache cache = { .capacity = UINT_MAX,
				   .busy_max = 1,
				   .busy_of_caller_max = 1,
				   .found_ns = INT64_MAX,
				   .failed_ns = INT64_MAX,
				   .wait_ns = NS_PER_S };

static const char *name_of(uint32_t id, bool is_group)
{
	struct name_question question = { .id = id, .is_group = is_group };
	const struct name_answer *answer;

	if (account_names_ran_late())
		account_names_forgo();
	return id == PAXSHM_NO_ID || name_cache_ask(&cache, &question, paxshm_deadline_ms(0), &answer) ? ""
												       : answer->name;
}

const char *user_name(uint32_t uid)
{
	return name_of(uid, false);
}

const char *group_name(uint32_t gid)
{
	return name_of(gid, true);
}

void account_names_forgo(void)
{
	cache.busy_max = 0;
}

bool account_names_ran_late(void)
{
	return !cache.wait_ns;
}

static const char *after_user_prefix(const char *space)
{
	return space && !strncmp(space, USER_PREFIX, strlen(USER_PREFIX)) ? space + strlen(USER_PREFIX) : "";
}

static bool has_only_digits(const char *text)
{
	return !text[strspn(text, "0123456789")];
}

/* A user name that contains a space is left out, because it would shift the columns of a table. */
const char *space_with_user(const char *space, char out[SPACE_TEXT])
{
	int64_t uid = number_parse(after_user_prefix(space), 0, UINT32_MAX);
	const char *user = uid < 0 ? "" : user_name((uint32_t)uid);

	if (!*user || strchr(user, ' '))
		return space;
	snprintf(out, SPACE_TEXT, "%s(%s)", space, user);
	return out;
}

const char *space_by_number(const char *space, char out[PAXSHM_NAME_BYTES])
{
	const char *name = after_user_prefix(space);
	uint32_t uid = has_only_digits(name) ? NAME_SERVICE_NO_ID : name_service_uid(name);

	if (uid == NAME_SERVICE_NO_ID)
		return space;
	snprintf(out, PAXSHM_NAME_BYTES, USER_PREFIX "%u", uid);
	return out;
}

void space_warn_if_name(const char *space)
{
	const char *name = after_user_prefix(space);
	int64_t number = number_parse(name, 0, UINT32_MAX);
	bool is_unknown = *name && has_only_digits(name) && (number < 0 || !*user_name((uint32_t)number));
	uint32_t uid = is_unknown && cache.busy_max && cache.wait_ns ? name_service_uid(name) : NAME_SERVICE_NO_ID;

	if (uid != NAME_SERVICE_NO_ID)
		print_error("paxctl: warning: %s means a uid; the user %s has user-%u\n", space, name, uid);
}
