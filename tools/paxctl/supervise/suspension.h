/* SPDX-License-Identifier: Apache-2.0 */
/*
 * suspension: distinguishes why a lease is running out: the job was suspended, or the host is cut off.
 *
 * A process cannot see that it was frozen or stopped, only that it runs late. So it checks the clock twice a second;
 * each check is a *look*. After a suspension, the remaining lease is shorter by the length of the suspension until the
 * next renewal, and the suspension *excuses* that. The caller then pauses (stops) its command instead of terminating
 * it, because the host may well have kept its locks.
 *
 * Used by: supervision.c. All times are those of guard_now_ms().
 */
#ifndef PAXSHM_TOOLS_PAXCTL_SUPERVISE_SUSPENSION_H
#define PAXSHM_TOOLS_PAXCTL_SUPERVISE_SUSPENSION_H

#include <stdint.h>

#define SUSPENSION_LOOK_MS 500u
#define SUSPENSION_LATE_MS 250u /* a look that is later than this follows a suspension */
/* Interval while a command is paused; short, because a scheduler continues the job's processes one by one. */
#define PAUSED_LOOK_MS 20u
#define SUSPENSION_PATIENCE_MS \
	20000u /* a host whose lease is not renewed so long after a suspension counts as cut off */

struct suspension {
	uint64_t look_ms, end_ms; /* the last look, and the deadline that it found */
	uint64_t due_ms;          /* the next look; 0: none is planned */
	uint64_t excused_ms;      /* a deadline before this time is explained by a suspension */
	uint64_t waited_ms;       /* time spent waiting for a renewal since the last suspension */
	uint64_t total_ms;        /* like `waited_ms`, but only the caller resets it */
};

/* Records a look at `now_ms` that found the deadline `end_ms` (UINT64_MAX: none). If `waits` is true, the time since
 * the last look counts against SUSPENSION_PATIENCE_MS; otherwise that count restarts. */
void suspension_look(struct suspension *s, uint64_t now_ms, uint64_t end_ms, bool waits);
/* Returns when to look again: at `at_ms`, or earlier. */
uint64_t suspension_plan(struct suspension *s, uint64_t at_ms);

/* Whether this process was suspended since the last look. */
bool suspension_has_occurred(const struct suspension *s, uint64_t now_ms);
/* Returns whether a suspension explains why the deadline of the last look is near. */
bool suspension_excuses(const struct suspension *s);
bool suspension_patience_is_over(const struct suspension *s);

#endif
