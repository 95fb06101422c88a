/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/common/launchers.h"

#include <fnmatch.h>
#include <stdlib.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/base/clock.h"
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

/* Returns whether the process is alive, and its name or that of its program matches the pattern. */
static bool runs(pid_t pid, const char *pattern, struct process_stat *ret)
{
	char exe[PATH_MAX];

	if (!process_stat_alive(pid, ret))
		return false;
	if (fnmatch(pattern, ret->name, FNM_EXTMATCH) == 0)
		return true;
	return fnmatch(pattern, basename(launcher_program(pid, exe)), FNM_EXTMATCH) == 0;
}

bool launcher_is(pid_t pid)
{
	return runs(pid, LAUNCHERS, &(struct process_stat){ 0 });
}

void launchers_note(pid_t pid, void *launchers)
{
	struct launchers *l = launchers;
	struct process_stat st;

	if (!runs(pid, LAUNCHERS, &st))
		return;
	uint64_t start_ms = st.start * 1000 / (uint64_t)sysconf(_SC_CLK_TCK);
	uint64_t now_ms = clock_ns(CLOCK_BOOTTIME) / NS_PER_MS;

	l->has_any = true;
	l->age_ms = MAX(l->age_ms, now_ms - MIN(now_ms, start_ms));
	if (runs(pid, "srun?(.*)", &st))
		l->has_srun = true;
	else /* Under Slurm, the ranks of mpirun are its descendants, or those of a launcher that it has started. */
		l->has_other |= !getenv("SLURM_JOB_ID") || !runs(pid, MPI_LAUNCHERS, &st);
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
