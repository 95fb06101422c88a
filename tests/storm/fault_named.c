/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/storm/fault_inside.h"
#include "tests/storm/permanent.h"

/* Whoever is killed, the program must be gone soon. */
bool fault_kill_named(struct storm *s, struct blow *b)
{
	struct process program;
	unsigned name = (unsigned)fault_up_to(s, NAMED_PERMANENT - 1), how = (unsigned)fault_up_to(s, 2);

	fault_now_begins(s, b);
	b->lasts_ms = 0;
	if (!named_kill(name, how, &program))
		return false;
	fault_to_stop(b, program);
	return true;
}

void fault_tend_names(struct storm *s, struct blow *b)
{
	(void)s, (void)b;
	named_tend();
	permanent_tend();
}
