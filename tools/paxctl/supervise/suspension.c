/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxctl/supervise/suspension.h"

#include "lib/base/base.h"

bool suspension_has_occurred(const struct suspension *s, uint64_t now_ms)
{
	return s->due_ms && now_ms > s->due_ms + SUSPENSION_LATE_MS;
}

void suspension_look(struct suspension *s, uint64_t now_ms, uint64_t end_ms, bool waits)
{
	bool was_suspended = suspension_has_occurred(s, now_ms);

	if (was_suspended)
		s->excused_ms = MAX(s->excused_ms, s->end_ms) + (now_ms - s->due_ms);
	if (waits && !was_suspended)
		s->waited_ms += now_ms - s->look_ms;
	else
		s->waited_ms = 0;
	if (waits)
		s->total_ms += MIN(now_ms - s->look_ms, SUSPENSION_LOOK_MS + SUSPENSION_LATE_MS);
	s->look_ms = now_ms;
	s->end_ms = end_ms;
	s->due_ms = 0;
}

uint64_t suspension_plan(struct suspension *s, uint64_t at_ms)
{
	if (s->end_ms == UINT64_MAX)
		return at_ms;
	s->due_ms = MAX(s->look_ms, MIN(at_ms, s->look_ms + SUSPENSION_LOOK_MS));
	return s->due_ms;
}

/* A deadline that has already passed counts as a suspension, too. When the whole machine sleeps, the monotonic clock
 * stands still, so no check appears to be late. */
bool suspension_excuses(const struct suspension *s)
{
	return s->end_ms < s->excused_ms || s->end_ms <= s->look_ms;
}

bool suspension_patience_is_over(const struct suspension *s)
{
	return s->waited_ms >= SUSPENSION_PATIENCE_MS;
}
