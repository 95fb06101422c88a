/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxctl/supervise/resident.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

/* tests/cluster/pool/pool_pause_test.sh has a file system that hangs. */
TestSuite(resident, .timeout = 60);

/* Whether all code of this program and its libraries is locked or a private copy, and is not writable. */
static bool code_is_resident(void)
{
	FILE *smaps = fopen("/proc/self/smaps", "re");
	char line[4096];
	bool is_code = false, is_resident = true;
	long size_kb = 0, own_kb = 0;

	cr_assert(smaps);
	while (fgets(line, sizeof(line), smaps))
		if (strchr(line, '-') && strchr(line, '-') < strchr(line, ' '))
			is_code = strchr(line, ' ')[3] == 'x' && strchr(line, '/');
		else if (!strncmp(line, "Size:", strlen("Size:")))
			size_kb = strtol(line + strlen("Size:"), NULL, 10);
		else if (!strncmp(line, "Anonymous:", strlen("Anonymous:")))
			own_kb = strtol(line + strlen("Anonymous:"), NULL, 10);
		else if (is_code && !strncmp(line, "VmFlags:", strlen("VmFlags:")))
			is_resident &= (own_kb == size_kb || strstr(line, " lo ")) && !strstr(line, " wr ");
	fclose(smaps);
	return is_resident;
}

static void expect_residence(void)
{
	cr_assert_not(code_is_resident());
	resident_begin();
	while (!code_is_resident())
		usleep(1000);
}

Test(resident, all_code_stays_in_memory)
{
	expect_residence();
}

Test(resident, a_small_limit_of_locked_memory_does_not_matter)
{
	struct rlimit limit;

	cr_assert_eq(getrlimit(RLIMIT_MEMLOCK, &limit), 0);
	limit.rlim_cur = limit.rlim_max < 65536 ? limit.rlim_max : 65536;
	cr_assert_eq(setrlimit(RLIMIT_MEMLOCK, &limit), 0);
	(void)!seteuid(65534); /* root is exempt from the limit */
	expect_residence();
}
