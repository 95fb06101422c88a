/* SPDX-License-Identifier: Apache-2.0 */
/* settings: what a job's agent accepts from its coordinator. */
#include "tools/paxshmd/job/settings.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <string.h>

#include "lib/base/base.h"
#include "lib/job/job_channel.h"

#define HALF_KEY "00112233445566778899aabbccddeeff"

static struct job_settings settings;
static char why[CONFIG_WHY];

static int take(const char *line)
{
	return job_settings_take(&settings, line, why);
}

Test(settings, are_complete_only_with_a_key)
{
	static const char *const lines[] = { JOB_CHANNEL_GREETING, "cluster job-7", "folder /a b/c", "nodes 1023",
					     "ports 7-9" };

	for (size_t i = 0; i < ARRAY_LEN(lines); i++)
		cr_assert_eq(take(lines[i]), 0, "%s", why);
	cr_expect_eq(take("start"), -EINVAL);
	cr_assert_eq(take("key " HALF_KEY HALF_KEY), 0);
	cr_expect_eq(take("start"), 1);
	cr_expect_str_eq(settings.folder, "/a b/c");
	cr_expect_eq(settings.keys.key[0][31], 0xff);
	cr_expect_eq(settings.listen.last_port, 9);
}

Test(settings, of_another_version_or_out_of_range_are_refused)
{
	static const char *const lines[] = {
		"nodes 0",       "nodes 1024", "nodes +3", "locks 9x",   "ports 9-7",
		"ports 1-65536", "ports 1-",   "cluster ", "colour red", "interface sixteen-bytes-xx"
	};

	cr_expect_eq(take("paxshm-job 2"), -EINVAL);
	cr_assert_eq(take(JOB_CHANNEL_GREETING), 0);
	for (size_t i = 0; i < ARRAY_LEN(lines); i++)
		cr_expect_eq(take(lines[i]), -EINVAL, "%s", lines[i]);
}

Test(settings, never_repeat_a_key_in_an_error)
{
	cr_assert_eq(take(JOB_CHANNEL_GREETING), 0);
	cr_expect_eq(take("key " HALF_KEY), -EINVAL);
	cr_expect_null(strstr(why, HALF_KEY));
	cr_expect_eq(take("keys " HALF_KEY), -EINVAL);
	cr_expect_null(strstr(why, HALF_KEY));
}
