/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxctl/supervise/pause.h"

#include "lib/base/base.h"

bool pause_has_occurred(const struct pause *p, uint64_t now_ms)
{
	return p->due_ms && now_ms > p->due_ms + PAUSE_LATE_MS;
}

void pause_look(struct pause *p, uint64_t now_ms, uint64_t end_ms, bool waits)
{
	bool paused = pause_has_occurred(p, now_ms);

	if (paused)
		p->excused_ms = MAX(p->excused_ms, p->end_ms) + (now_ms - p->due_ms);
	p->waited_ms = waits && !paused ? p->waited_ms + (now_ms - p->look_ms) : 0;
	p->total_ms += waits ? MIN(now_ms - p->look_ms, PAUSE_LOOK_MS + PAUSE_LATE_MS) : 0;
	p->look_ms = now_ms;
	p->end_ms = end_ms;
	p->due_ms = 0;
}

uint64_t pause_plan(struct pause *p, uint64_t at_ms)
{
	if (p->end_ms == UINT64_MAX)
		return at_ms;
	p->due_ms = MAX(p->look_ms, MIN(at_ms, p->look_ms + PAUSE_LOOK_MS));
	return p->due_ms;
}

/* A deadline that has already passed counts as a pause, too. When the whole machine is suspended, the monotonic clock
 * stands still, so no check appears to be late. */
bool pause_excuses(const struct pause *p)
{
	return p->end_ms < p->excused_ms || p->end_ms <= p->look_ms;
}

bool pause_patience_is_over(const struct pause *p)
{
	return p->waited_ms >= PAUSE_PATIENCE_MS;
}
