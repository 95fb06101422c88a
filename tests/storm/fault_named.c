/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/storm/fault_internal.h"
#include "tests/storm/permanent.h"

/* Kills a named program, its guard, or the guard and its parent. In each case the program must end soon. */
bool fault_kill_named(struct storm *s, struct injection *inj)
{
	struct process program;
	unsigned name = (unsigned)fault_up_to(s, NAMED_PERMANENT - 1), how = (unsigned)fault_up_to(s, 2);

	fault_now_begins(s, inj);
	inj->lasts_ms = 0;
	if (!named_kill(name, how, &program))
		return false;
	fault_to_stop(inj, program);
	return true;
}

void fault_restart_names(struct storm *s, struct injection *inj)
{
	(void)s, (void)inj;
	named_restart_exited();
	permanent_restart_starters();
}
