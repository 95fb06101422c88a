/* SPDX-License-Identifier: Apache-2.0 */
#include <criterion/criterion.h>
#include <errno.h>
#include <string.h>

#include "tools/paxctl/views/status/status_era.h"

#define NS_PER_S 1000000000ull

TestSuite(status_era, .timeout = 30);

static const char *text(struct paxshm_era era)
{
	static char out[ERA_TEXT];

	return era_text(&era, 1000 * NS_PER_S, out);
}

Test(status_era, says_since_when_and_what_became_of_the_era_file)
{
	cr_expect_str_eq(text((struct paxshm_era){ .era = 2, .since_ns = 970 * NS_PER_S, .record = 1 }),
			 "2, for 30.0 s; era file written");
	cr_expect_str_eq(text((struct paxshm_era){ .record = 0 }), "0; this host needs no era file");
	cr_expect_str_eq(text((struct paxshm_era){ .record = -EAGAIN }), "0; era file not written yet");
	cr_expect(strstr(text((struct paxshm_era){ .record = 2 }), "a reboot removes it"));
	cr_expect(strstr(text((struct paxshm_era){ .record = -ENOSPC }), "NOT WRITTEN: No space left on device (see"));
}

Test(status_era, says_when_the_next_one_opens)
{
	struct paxshm_era era = { .record = 1, .opens_ns = 1002500000000ull };

	cr_expect(strstr(text(era), "; the next era opens in 2.5 s"), "%s", text(era));
	era.opens_ns = 999 * NS_PER_S;
	cr_expect_str_eq(text(era), "0; era file written");
}

Test(status_era, longest_text_has_room)
{
	struct paxshm_era era = { .era = UINT32_MAX, .since_ns = 1, .record = -EUCLEAN, .opens_ns = UINT64_MAX };

	cr_expect(strstr(text(era), "have expired"), "%s", text(era));
}
