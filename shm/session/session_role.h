/* SPDX-License-Identifier: Apache-2.0 */
/*
 * session_role: what each session of a host is for, and whether it has lost a lock. Pure.
 *
 * A session declares its role in session_rings.role (paxshm_declare() in lib/private.h), where a new agent finds it. The
 * agent copies it to the segment of roles before it takes the session's next request. No session maps that segment, so
 * none can have another one's process signalled. Its readers are the fence, and the keeper's parent in a job or a pool.
 *
 * A row is valid while the slot's struct session_row shows a process. Read that one first.
 */
#ifndef PAXSHM_SHM_SESSION_SESSION_ROLE_H
#define PAXSHM_SHM_SESSION_SESSION_ROLE_H

#include "lib/base/base.h"
#include "shm/atom.h"
#include "shm/layout.h"

/* The flags of a role. A program that uses the library has none, unless it keeps running. */
#define SESSION_GUARDS_LOCK 1u     /* the opener is the guard of paxctl lock; the session adopts its command */
#define SESSION_GUARDS_NAME 2u     /* the same for paxctl run and paxctl ensure, also while it is a standby */
#define SESSION_WATCHES 4u         /* the opener holds a lock or a name for the process that it has adopted */
#define SESSION_KEEPS_RUNNING 8u   /* PAXSHM_KEEP_RUNNING: the fence leaves the program alone */
#define SESSION_ENDS_WITH_JOB 16u  /* the job's end may terminate the adopted process */
#define SESSION_HAS_SRUN 32u       /* the command has started ranks that may outlive this host's processes */
#define SESSION_HAS_RESIGNED 64u   /* the guard exits by itself, so its locks may end at once */
#define SESSION_IS_ENSURED 128u    /* the name's guard runs in the background, for paxctl ensure */
#define SESSION_IS_BY_STARTER 256u /* a starter has run that paxctl ensure */
#define SESSION_AWAITS_TASKS 512u  /* a launcher has been ended, and its tasks may still run */

enum session_holds { HOLDS_NOTHING, HOLDS_NAMES, HOLDS_LOCK };

struct session_role { /* only the agent writes it; all fields are atomic */
	uint32_t flags;
	uint32_t opener; /* pid */
	uint64_t opened; /* in clock ticks since boot, like a process's start time; 0: not known */
	/* What the session had when its host last lost all locks, and the pid that it showed then. The agent sets both
	 * before it clears tables.incarnation, and `lost_pid` last. */
	uint32_t lost, lost_pid; /* enum session_holds; 0: it has lost nothing */
};

#define SESSION_TICK_NS (10 * NS_PER_MS) /* USER_HZ is 100 on all supported machines */

struct session_roles { /* all zero at first; it has no header, because only one build uses it at a time */
	/* The keeper's parent writes these two, which are atomic. */
	uint64_t signed_until_ns; /* CLOCK_BOOTTIME: signs of life keep this host's locks at least so long */
	uint64_t is_cancelled;    /* the job has got SIGTERM */
	struct session_role of[SESSIONS_MAX + 1]; /* by slot */
};

static inline uint32_t session_role_flags(const struct session_roles *roles, uint32_t slot)
{
	return atom_load_acquire(&roles->of[slot].flags);
}

/* Returns the time (CLOCK_BOOTTIME) before which no other host can get a lock of this one. */
static inline uint64_t session_roles_safe_until_ns(const struct session_roles *roles, const struct tables *t)
{
	uint64_t lease_ns = atom_load_acquire(&t->deadline_boot_ns),
		 signed_ns = atom_load_acquire(&roles->signed_until_ns);

	return MAX(lease_ns, signed_ns);
}

/*
 * Stores in ret[slot] what each session has now, as an enum session_holds. Only the agent has `rings`, by slot; with
 * them, a grant that its session has not read yet does not count. Other callers pass NULL.
 */
void session_roles_find_holders(struct arena *arena, const struct tables *t, struct session_rings *const *rings,
				uint8_t ret[SESSIONS_MAX + 1]);

#endif
