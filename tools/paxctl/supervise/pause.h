/* SPDX-License-Identifier: Apache-2.0 */
/*
 * pause: tells a lease that runs out because the job was suspended from one that runs out because the host is cut off.
 *
 * A process cannot see that it is frozen or stopped, only that it runs late. So it looks at the clock twice a second.
 * After a pause the lease is short by the length of that pause until it is renewed, and for so long the pause excuses
 * it. The caller then holds its command still and does not end it: the host may well have kept its locks.
 *
 * Used by: guard.c, watcher.c and exec_proxy.c. All times are those of guard_now_ms().
 */
#ifndef PAXSHM_TOOLS_PAXCTL_SUPERVISE_PAUSE_H
#define PAXSHM_TOOLS_PAXCTL_SUPERVISE_PAUSE_H

#include <stdbool.h>
#include <stdint.h>

#define PAUSE_LOOK_MS 500u
#define PAUSE_LATE_MS 250u       /* a look that is later than this follows a pause */
#define PAUSE_HOLD_LOOK_MS 20u   /* while a command is held: a scheduler continues its processes one by one */
#define PAUSE_PATIENCE_MS 20000u /* a host whose lease is not renewed so long after a pause counts as cut off */

struct pause {
	uint64_t look_ms, end_ms; /* the last look, and the deadline that it found */
	uint64_t due_ms;          /* the next look; 0: none is planned */
	uint64_t excused_ms;      /* earlier deadlines are short because of a pause */
	uint64_t waited_ms;       /* for the lease, without pauses */
	uint64_t total_ms;        /* the same, but a pause does not restart it: the caller does */
};

/* Notes a look at `now_ms` that found the deadline `end_ms` (UINT64_MAX: none). `waits`: the time since the last look
 * counts against PAUSE_PATIENCE_MS; otherwise that time begins anew. */
void pause_look(struct pause *p, uint64_t now_ms, uint64_t end_ms, bool waits);
/* Returns when to look again: at `at_ms`, or earlier. */
uint64_t pause_plan(struct pause *p, uint64_t at_ms);

/* Whether this process was paused since the last look. */
bool pause_has_occurred(const struct pause *p, uint64_t now_ms);
/* Whether the command is to be held, if the deadline of the last look is near. */
bool pause_excuses(const struct pause *p);
bool pause_patience_is_over(const struct pause *p);

#endif
