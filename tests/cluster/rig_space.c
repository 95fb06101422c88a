/* SPDX-License-Identifier: Apache-2.0 */
/* The processes of a rig's host, which on a site with spaces has several keepers and agents. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "lib/base/base.h"
#include "tests/cluster/rig.h"

struct process rig_child(struct process keeper, const char *argument)
{
	struct process children[16];
	unsigned n = keeper.pid ? process_children(keeper.pid, children, ARRAY_LEN(children)) : 0;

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

void rig_enter_space(const char *space)
{
	for (unsigned n = 1; n <= rig->n; n++)
		rig_unwatch(n);
	cr_assert_eq(setenv("PAXSHM_SPACE", space, 1), 0);
	memcpy(rig->space, rig_status(1).space, sizeof(rig->space));
	rig_settle(0);
}
