/* SPDX-License-Identifier: Apache-2.0 */
/*
 * guard: is the parent of a command, passes signals on to it, and ends it by a deadline (supervision.h). It asks for
 * the deadline again when it comes near, because leases are renewed.
 *
 * When the command has ended, process_tree_fate() decides about the processes that it left. If they must end, they get
 * SIGTERM, and SIGKILL after `stop_grace_ms` or at the deadline. Otherwise the guard waits for the command's heirs
 * (child.h), and for up to `linger_ms` for the other processes of its session.
 *
 * guard_end() is the only way to end the command, also for the guard itself; end_reason.h lists the reasons.
 *
 * If the guard is stopped, a timer continues it when the deadline is near. If it hangs, the fence pauses the tree.
 *
 * Used by: paxctl lock and paxctl run.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_SUPERVISE_GUARD_H
#define PAXSHM_TOOLS_PAXCTL_SUPERVISE_GUARD_H

#include <stdint.h>

#include "lib/base/base.h"
#include "lib/base/clock.h"
#include "tools/paxctl/supervise/child.h"
#include "tools/paxctl/supervise/end_reason.h"
#include "tools/paxctl/supervise/foreground.h"
#include "tools/paxctl/supervise/stall.h"

#define GUARD_NO_END UINT64_MAX

struct guard {
	/* Returns the deadline (guard_now_ms(), GUARD_NO_END). Called when it is near, and when `event_fd` is
	 * readable. May change the fields of this group, and call guard_end(). */
	uint64_t (*must_end)(struct guard *g);
	int event_fd;      /* -1: none */
	uint64_t wake_ms;  /* must_end() may set this, to be called again at that time */
	uint64_t grace_ms; /* time from SIGTERM to the deadline */
	bool is_final;     /* the lock is lost: the deadline will not move */

	/* These callbacks report on the remaining processes after a command that is `apart` has ended; they may be
	 * NULL. Both must return by `until_ms`, and are retried soon if they return false. continued() says that the
	 * program goes on and that `pid` now represents it; it is called again when that process ends. ending() says
	 * that the processes are being terminated; `status` is the command's, as of waitpid(). */
	bool (*continued)(struct guard *g, pid_t pid, uint64_t until_ms);
	bool (*ending)(struct guard *g, int status, uint64_t until_ms);
	/* If this is set, the guard looks for launchers twice a second, and calls it whenever `has_srun` changes. */
	void (*srun_changed)(struct guard *g);
	/* Returns whether a descendant (its pid in /proc) only waits for this lock, and so is no heir; may be NULL. */
	bool (*is_waiter)(struct guard *g, pid_t pid);
	/* Is called once, if the command has exited with 0 and the guard waits for what it has left; may be NULL. */
	void (*begins_lingering)(struct guard *g);
	bool has_srun;     /* an srun is alive in the process tree */
	bool had_launcher; /* another launcher was alive a moment ago, or since the command was asked to end */
	uint64_t stop_grace_ms;
	uint64_t launcher_ms;      /* the longest wait for a launcher */
	uint64_t linger_ms;        /* the time in which the job is stopped does not count */
	bool has_lingered;         /* set by guard_wait(): it has waited for processes that the command left */
	bool left_processes;       /* set by guard_wait(): some processes of its session run on without the lock */
	bool returns_early;        /* the foreground process does not wait for the command's heirs */
	bool always_pauses;        /* --pause: pause the tree whenever the deadline is near, without a time limit */
	bool ends_with_foreground; /* when the foreground process is killed the program is killed too */
	bool is_resident;          /* set by guard_wait(): resident_begin() was called */
	struct guard_end {
		enum end_reason reason; /* the one to report */
		unsigned denied;        /* what at least one reason does not allow */
	} end;                          /* set by guard_end() */
	struct stall stall;
};

static inline uint64_t guard_now_ms(void)
{
	return clock_ns(CLOCK_MONOTONIC) / NS_PER_MS;
}

/* Returns the time that is left until `at_ms`, or 0 if that has passed. */
static inline uint64_t guard_ms_until(uint64_t at_ms)
{
	uint64_t now_ms = guard_now_ms();

	return at_ms - MIN(at_ms, now_ms);
}

/* Records a reason to end the command. supervision_look() acts on it as soon as the command is not paused. */
static inline void guard_end(struct guard *g, enum end_reason reason)
{
	g->end.reason = MAX(g->end.reason, reason);
	g->end.denied |= ~end_rules[reason].allows;
}

/* Waits until the program has ended, and returns the command's status as of waitpid(). Passes on the foreground
 * process's signals, and stops and continues the foreground process with the command. The caller has all signals
 * blocked. */
int guard_wait(struct guard *g, struct child *c, struct foreground *f);

/* Changes the name that ps(1) shows for this process, and overwrites its command line up to `last_argument`. That way
 * `pkill paxctl` reaches only foreground processes; if it killed a guard, the command would die too. */
void guard_rename(const char *name, char *last_argument);

#endif
