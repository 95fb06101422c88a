/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/spaces/io/user_names.h"

#include <errno.h>
#include <stdio.h>

#include "lib/base/base.h"
#include "tools/common/name_cache.h"
#include "tools/paxshmd/spaces/config/space.h"

/* An answer is kept so that the ranks of a job share one lookup. The library waits for longer than `late_ns`. */
static struct name_cache cache = { .capacity = 64,
				   .busy_max = 64,
				   .busy_of_caller_max = 4,
				   .keeps_unread = true,
				   .found_ns = 2 * NS_PER_S,
				   .failed_ns = 2 * NS_PER_S,
				   .late_ns = 5 * NS_PER_S };

int user_names_replace(char space[NAME_BYTES], uint32_t caller_uid, uint64_t now_ns, char *why)
{
	const char *name = space_user_name(space);
	struct name_question question = { .caller = caller_uid };
	const struct name_answer *answer;

	if (!name)
		return 0;
	snprintf(question.user, sizeof(question.user), "%s", name);
	int rc = name_cache_ask(&cache, &question, now_ns, &answer);

	if (rc)
		return because(why, rc,
			       "the agent cannot look up the user %s (the name service has not answered): write "
			       "\"" SPACE_USER_PREFIX "UID\", or \"" SPACE_USER "\" for your own space",
			       name);
	if (answer->result)
		return because(why, -EINVAL,
			       "there is no space \"%s\", because this host knows no such user: correct the name, or "
			       "write \"" SPACE_USER_PREFIX "UID\" as paxctl spaces shows it",
			       space);
	snprintf(space, NAME_BYTES, SPACE_USER_PREFIX "%u", answer->uid);
	return 0;
}
