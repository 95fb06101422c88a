/* SPDX-License-Identifier: Apache-2.0 */
/* supply: who would be killed for the memory that he takes is told before, and told which limit it is. */
#include "tools/paxshmd/keeper/segments.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <string.h>
#include <unistd.h>

static char why[CONFIG_WHY];

Test(segments, what_does_not_fit_into_the_group_names_its_limit)
{
	const struct cgroup_memory m = { .left = 300 * 1000 * 1000,
					 .limit = 512 * 1000 * 1000,
					 .file = "/sys/fs/cgroup/job/memory.max" };

	cr_assert_eq(segments_fits(&m, m.left + 1, why), -ENOMEM);
	cr_assert(strstr(why, "shared memory needs 301 MB, but only 300 MB are left of the 512 MB that "
			      "/sys/fs/cgroup/job/memory.max allows: raise "
			      "that limit"),
		  "%s", why);
	cr_assert(strstr(why, "or lower locks, claims or sessions"), "%s", why);
	cr_assert_eq(segments_fits(&m, m.left, why), 0);
}

Test(segments, without_a_limit_everything_fits)
{
	const struct cgroup_memory m = { .left = UINT64_MAX };

	cr_assert_eq(segments_fits(&m, UINT64_MAX / 2, why), 0);
}

Test(segments, makes_the_segments_of_a_host)
{
	static struct config config;
	int segment[AGENT_SEGMENTS] = { -1, -1, -1 };

	config_single(&config);
	config.locks = config.claims = 64;
	config.sessions = 4;
	cr_assert_eq(segments_create(&config, segment, why), 0, "%s", why);
	for (unsigned i = 0; i < AGENT_SEGMENTS; i++)
		cr_assert_gt(lseek(segment[i], 0, SEEK_END), 0);
}
