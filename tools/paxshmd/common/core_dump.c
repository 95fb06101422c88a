/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/common/core_dump.h"

#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <unistd.h>

void core_dump_disable(void)
{
	int filter = open("/proc/self/coredump_filter", O_WRONLY | O_CLOEXEC);
	struct rlimit limit;

	/* The kernel ignores the limit when it pipes a dump to a program (core(5)), so the filter is needed, too. A
	 * process that is not dumpable would do for both, but its own user could then neither trace it nor read its
	 * files in /proc. */
	if (filter < 0 || write(filter, "0", 1) != 1)
		(void)prctl(PR_SET_DUMPABLE, 0);
	if (filter >= 0)
		close(filter);
	if (getrlimit(RLIMIT_CORE, &limit) == 0) {
		limit.rlim_cur = 0;
		(void)setrlimit(RLIMIT_CORE, &limit);
	}
}
