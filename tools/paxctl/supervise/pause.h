/* SPDX-License-Identifier: Apache-2.0 */
/*
 * pause: distinguishes why a lease is running out: the job was suspended, or the host is cut off.
 *
 * A process cannot see that it was frozen or stopped, only that it runs late. So it checks the clock twice a second;
 * each check is a *look*. After a pause, the remaining lease is shorter by the length of the pause until the next
 * renewal, and the pause *excuses* that. The caller then pauses (stops) its command instead of terminating it, because
 * the host may well have kept its locks.
 *
 * Used by: guard.c, watcher.c and exec_proxy.c. All times are those of guard_now_ms().
 */
#ifndef PAXSHM_TOOLS_PAXCTL_SUPERVISE_PAUSE_H
#define PAXSHM_TOOLS_PAXCTL_SUPERVISE_PAUSE_H

#include <stdbool.h>
#include <stdint.h>

#define PAUSE_LOOK_MS 500u
#define PAUSE_LATE_MS 250u /* a look that is later than this follows a pause */
/* Interval while a command is paused; short, because a scheduler continues the job's processes one by one. */
#define PAUSED_LOOK_MS 20u
#define PAUSE_PATIENCE_MS 20000u /* a host whose lease is not renewed so long after a pause counts as cut off */

struct pause {
	uint64_t look_ms, end_ms; /* the last look, and the deadline that it found */
	uint64_t due_ms;          /* the next look; 0: none is planned */
	uint64_t excused_ms;      /* a deadline before this time is explained by a pause */
	uint64_t waited_ms;       /* time spent waiting for a renewal since the last pause */
	uint64_t total_ms;        /* like `waited_ms`, but only the caller resets it */
};

/* Records a look at `now_ms` that found the deadline `end_ms` (UINT64_MAX: none). If `waits` is true, the time since
 * the last look counts against PAUSE_PATIENCE_MS; otherwise that count restarts. */
void pause_look(struct pause *p, uint64_t now_ms, uint64_t end_ms, bool waits);
/* Returns when to look again: at `at_ms`, or earlier. */
uint64_t pause_plan(struct pause *p, uint64_t at_ms);

/* Whether this process was paused since the last look. */
bool pause_has_occurred(const struct pause *p, uint64_t now_ms);
/* Returns whether a pause explains why the deadline of the last look is near. The caller then pauses the command. */
bool pause_excuses(const struct pause *p);
bool pause_patience_is_over(const struct pause *p);

#endif
