/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/common/files.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <string.h>

#include "tools/paxshmd/config/config.h"

Test(files, a_directory_that_cannot_be_made_is_told_with_its_cause)
{
	char why[CONFIG_WHY] = "";

	cr_assert_lt(files_make_directory("/sys/paxshm/here", 0755, why), 0);
	cr_expect(strstr(why, "/sys/paxshm: "), "%s", why);
	cr_expect_not(strstr(why, strerror(ENOENT)), "%s", why);
}

Test(files, a_directory_in_memory_is_told_from_one_on_disk)
{
	cr_expect(files_are_in_memory("/dev/shm/paxshm/is/not/here"));
	cr_expect_not(files_are_in_memory("/proc/self"));
	cr_expect_not(files_are_in_memory("nothing"));
}
