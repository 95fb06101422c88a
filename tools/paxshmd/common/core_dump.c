/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/common/core_dump.h"

#include <fcntl.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <unistd.h>

#include "lib/base/small_file.h"

#define FILTER "/proc/self/coredump_filter"

static struct {
	bool is_saved;
	struct rlimit limit;
	char filter[16]; /* the kernel shows it in hexadecimal, but needs "0x" to read it so */
} before = { .filter = "0x" };

static void save(void)
{
	before.is_saved = getrlimit(RLIMIT_CORE, &before.limit) == 0;
	small_file_read(FILTER, before.filter + strlen("0x"), sizeof(before.filter) - strlen("0x"));
}

static bool set_filter(const char *mask)
{
	int fd = open(FILTER, O_WRONLY | O_CLOEXEC);
	bool is_set = fd >= 0 && write(fd, mask, strlen(mask)) > 0;

	if (fd >= 0)
		close(fd);
	return is_set;
}

void core_dump_disable(void)
{
	if (!before.is_saved)
		save();
	/* The kernel ignores the limit when it pipes a dump to a program (core(5)), so the filter is needed, too.
	 * PR_SET_DUMPABLE would cover both cases, but is only the fallback, because the user could then neither trace
	 * the process nor read its files in /proc. */
	if (!set_filter("0"))
		(void)prctl(PR_SET_DUMPABLE, 0);
	if (before.is_saved)
		(void)setrlimit(RLIMIT_CORE, &(struct rlimit){ .rlim_max = before.limit.rlim_max });
}

void core_dump_restore(void)
{
	if (!before.is_saved)
		return;
	(void)set_filter(before.filter);
	(void)setrlimit(RLIMIT_CORE, &before.limit);
}
