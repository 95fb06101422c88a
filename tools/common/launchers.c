/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/common/launchers.h"

#include <fnmatch.h>

#include "lib/base/base.h"
#include "lib/process/children.h"
#include "lib/process/process_stat.h"

const char *launcher_program(pid_t pid, char ret[PATH_MAX])
{
	char path[32];

	snprintf(path, sizeof(path), "/proc/%d/exe", (int)pid);
	ssize_t len = small_file_readlink(path, ret, PATH_MAX - 1);

	ret[MAX(len, 0)] = '\0';
	return ret;
}

bool launcher_is(pid_t pid)
{
	struct process_stat st;
	char exe[PATH_MAX];

	return process_stat_alive(pid, &st) &&
	       (!fnmatch(LAUNCHERS, st.name, FNM_EXTMATCH) ||
		!fnmatch(LAUNCHERS, basename(launcher_program(pid, exe)), FNM_EXTMATCH));
}

static void search(pid_t pid, void *has_found)
{
	*(bool *)has_found |= launcher_is_below(pid);
}

bool launcher_is_below(pid_t pid)
{
	bool has_found = launcher_is(pid);

	children_visit(pid, search, &has_found);
	return has_found;
}
