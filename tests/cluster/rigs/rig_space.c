/* SPDX-License-Identifier: Apache-2.0 */
/* The rig's functions for spaces. With spaces, a host has several keepers and agents, which these tell apart. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "lib/base/base.h"
#include "tests/cluster/rigs/rig.h"

unsigned rig_children(pid_t parent, struct process *ret, unsigned max)
{
	char path[64], text[1024], *at = text;
	unsigned n = 0;

	snprintf(path, sizeof(path), "/proc/%d/task/%d/children", (int)parent, (int)parent);
	FILE *file = fopen(path, "re");

	if (!file) /* fall back to scanning /proc on a kernel without CONFIG_PROC_CHILDREN */
		return process_children(parent, ret, max);
	text[fread(text, 1, sizeof(text) - 1, file)] = '\0';
	fclose(file);
	/* Parse the pids. A last one without a blank after it was truncated by the buffer, and is ignored. */
	for (long pid; n < max && (pid = strtol(at, &at, 10)) > 0 && *at == ' '; n += ret[n].pid != 0)
		ret[n] = process_of((pid_t)pid);
	return n;
}

struct process rig_child(struct process keeper, const char *argument)
{
	struct process children[16];
	unsigned n = keeper.pid ? rig_children(keeper.pid, children, ARRAY_LEN(children)) : 0;

	for (unsigned i = 0; i < n; i++)
		if (process_has_option(&children[i], argument))
			return children[i];
	return (struct process){ 0 };
}

struct process rig_agent_now(unsigned n)
{
	struct process keeper = rig->host[n].keeper;

	return rig_child(rig->space[0] ? rig_child(keeper, rig->space) : keeper, RIG_AGENT);
}

void rig_space_wait(const char *space)
{
	char line[PAXSHM_NAME_BYTES + 32];

	snprintf(line, sizeof(line), "space=%s event=registered", space);
	for (unsigned n = 1; n <= rig->plan.voters; n++)
		rig_log_wait(n, line);
}

void rig_enter_space(const char *space)
{
	for (unsigned n = 1; n <= rig->n; n++)
		rig_unwatch(n);
	cr_assert_eq(setenv("PAXSHM_SPACE", space, 1), 0);
	memcpy(rig->space, rig_status(1).space, sizeof(rig->space));
	rig_settle(0);
}
