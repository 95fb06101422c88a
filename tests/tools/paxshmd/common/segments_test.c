/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the creation of shared segments. A size above the cgroup's limit is refused, with the name of that limit. */
#include "tools/paxshmd/common/segments.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "lib/base/undo.h"

static char why[CONFIG_WHY];

Test(segments, what_does_not_fit_into_the_group_names_its_limit)
{
	const struct cgroup_memory m = { .left = 300 * 1000 * 1000,
					 .limit = 512 * 1000 * 1000,
					 .file = "/sys/fs/cgroup/job/memory.max" };

	cr_assert_eq(segments_fits("site", &m, m.left + 1, why), -ENOMEM);
	cr_assert(strstr(why, "shared memory needs 301 MB, but only 300 MB are left of the 512 MB that "
			      "/sys/fs/cgroup/job/memory.max allows: raise "
			      "that limit"),
		  "%s", why);
	cr_assert(strstr(why, "or lower locks, claims or sessions"), "%s", why);
	cr_assert_eq(segments_fits("site", &m, m.left, why), 0);
}

Test(segments, a_full_group_is_no_reason_to_replace_a_pool)
{
	cr_assert_eq(segments_fits("serve-mine-0123abcd", &(struct cgroup_memory){ 0 }, 1, why), -ENOMEM);
	cr_assert(strstr(why, "use less memory") && !strstr(why, "--force"), "%s", why);
}

Test(segments, without_a_limit_everything_fits)
{
	const struct cgroup_memory m = { .left = UINT64_MAX };

	cr_assert_eq(segments_fits("site", &m, UINT64_MAX / 2, why), 0);
}

Test(segments, makes_the_segments_of_a_host)
{
	static struct config config;
	int segment[AGENT_SEGMENTS] = { -1, -1, -1, -1 };

	config_single(&config);
	config.locks = config.claims = 64;
	config.sessions = 4;
	cr_assert_eq(segments_create(&config, segment, why), 0, "%s", why);
	for (unsigned i = 0; i < AGENT_SEGMENTS; i++)
		cr_assert_gt(lseek(segment[i], 0, SEEK_END), 0);
}

Test(segments, the_largest_size_is_within_what_an_agent_asserts_and_the_next_is_refused)
{
	static struct config config;
	int segment[AGENT_SEGMENTS] = { -1, -1, -1, -1 };

	config_job(&config);
	config.locks = config_locks_max(config_size(&config));
	struct agent_limits limits = config_limits(&config);

	cr_assert_leq(agent_private_size(&limits), UNDO_AREA_MAX);
	cr_assert_leq(agent_tables_size(&limits), UNDO_AREA_MAX);
	const uint32_t too_many[] = { config.locks + 1, 110000000, TABLE_ROWS_MAX, UINT32_MAX };

	for (unsigned i = 0; i < ARRAY_LEN(too_many); i++) {
		config.locks = too_many[i];
		cr_assert_eq(segments_check(&config, why), -ERANGE, "%u", config.locks);
		cr_assert_eq(segments_create(&config, segment, why), -ERANGE, "%u", config.locks);
	}
}

Test(segments, a_size_that_the_machine_cannot_fill_is_refused)
{
	static struct config config;

	config_job(&config);
	config.locks = config_locks_max(config_size(&config));
	struct agent_limits limits = config_limits(&config);

	if ((uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE) >
	    agent_private_size(&limits) + agent_tables_size(&limits))
		cr_skip_test("this machine has room for the largest space");
	cr_assert_eq(segments_check(&config, why), -ENOMEM);
}
