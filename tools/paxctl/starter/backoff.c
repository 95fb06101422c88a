/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxctl/starter/backoff.h"

#include "lib/base/base.h"

#define MINUTE_MS 60000u
#define LONGEST_AFTER 7u /* 2^6 s are more than a minute */
#define FAILURES_MAX 255u

/* Each minute of run time cancels one failure. The count is not simply reset, because a program that only sometimes
 * survives a minute is still failing. */
unsigned backoff_forgive(unsigned failures, uint64_t lived_ms)
{
	uint64_t minutes = lived_ms / MINUTE_MS;

	if (minutes == 0)
		return failures;
	failures = MIN(failures, LONGEST_AFTER);
	return minutes < failures ? failures - (unsigned)minutes : 0;
}

unsigned backoff_count(unsigned failures, uint64_t lived_ms)
{
	return lived_ms < MINUTE_MS ? MIN(failures + 1, FAILURES_MAX) : backoff_forgive(failures, lived_ms);
}

uint64_t backoff_ms(unsigned failures)
{
	if (failures == 0)
		return 0;
	return failures < LONGEST_AFTER ? 1000ull << (failures - 1) : MINUTE_MS;
}
