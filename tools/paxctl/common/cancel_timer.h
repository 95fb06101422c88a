/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cancel_timer: a deadline for calls of the library that take none. From that time on they return -ECANCELED. It uses
 * SIGALRM, so a process can have one at a time.
 *
 * Used by: locked_command.c and value.c.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_COMMON_CANCEL_TIMER_H
#define PAXSHM_TOOLS_PAXCTL_COMMON_CANCEL_TIMER_H

#include <signal.h>

#include "lib/paxshm.h"

struct cancel_timer { /* what cancel_timer_stop() restores */
	struct sigaction action;
	sigset_t mask;
};

/* Makes calls on `s` return -ECANCELED from `deadline_ns` on, a time as from paxshm_deadline_ms(); 0 means never. */
void cancel_timer_start(struct cancel_timer *t, paxshm_session *s, uint64_t deadline_ns);
void cancel_timer_stop(const struct cancel_timer *t);

#endif
