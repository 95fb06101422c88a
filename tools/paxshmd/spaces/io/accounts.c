/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/spaces/io/accounts.h"

#include <errno.h>

#include "lib/base/base.h"
#include "tools/common/name_cache.h"

/* A program asks again before a failure has expired. */
static struct name_cache cache = { .capacity = 2 * ACCOUNT_LOOKUPS_MAX,
				   .busy_max = ACCOUNT_LOOKUPS_MAX,
				   .busy_of_caller_max = ACCOUNT_LOOKUPS_MAX,
				   .found_ns = 60 * NS_PER_S,
				   .failed_ns = NS_PER_S };

int accounts_check(uint32_t uid, uint64_t now_ns)
{
	const struct name_answer *answer;

	if (name_cache_ask(&cache, &(struct name_question){ .id = uid }, now_ns, &answer))
		return -EINPROGRESS;
	return answer->result == -EINPROGRESS ? -EAGAIN : answer->result;
}
