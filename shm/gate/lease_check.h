/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lease_check: whether this host's lease is valid, and with it the locks that were granted to the host. Reads the
 * header of the tables and clocks; the agent is not asked.
 *
 * The agent writes by lease_publish(). A renewal stores deadline_boot_ns, deadline_ns, clock_gap_ns and glance_s, in
 * this order: a reader that sees the new gap also sees the new deadlines. A new incarnation is stored before its first
 * deadline, after all gates of the last one were closed: a reader that sees a deadline of the new incarnation, and then
 * loads the incarnation, sees the new one.
 *
 * Far from the deadline cheap clocks are enough; near it an exact one decides. While the machine is suspended,
 * CLOCK_REALTIME goes on and CLOCK_MONOTONIC does not: if the gap between them has changed, CLOCK_BOOTTIME decides. No
 * clock shows that a virtual machine was paused: there only tokens protect.
 */
#ifndef PAXSHM_SHM_GATE_LEASE_CHECK_H
#define PAXSHM_SHM_GATE_LEASE_CHECK_H

#include <errno.h>
#include <time.h>

#include "lib/base/base.h"
#include "shm/atom.h"
#include "shm/layout.h"

#define LEASE_GAP_NS 50000000ull    /* The offset between the two clocks may drift this far between renewals. */
#define LEASE_TICKS_NS 100000000ull /* ten ticks of the slowest timer */
#define LEASE_SECOND_NS (NS_PER_S + 2 * LEASE_GAP_NS)

/* `quorum` in the tables. */
enum {
	QUORUM_NONE,
	QUORUM_STANDS,
	QUORUM_LEADERLESS, /* no leader for longer than an election takes: nothing is granted */
};

enum lease_verdict { LEASE_VALID, LEASE_ENDED, LEASE_ASK_BOOT }; /* the exact clock decides */

/* Returns the margin before the deadline within which the exact clock must decide. */
static inline uint64_t lease_margin_ns(uint64_t lease_ns)
{
	return lease_ns / 4 > LEASE_TICKS_NS ? lease_ns / 4 : LEASE_TICKS_NS;
}

/* Judges the lease by the coarse CLOCK_MONOTONIC (`now_ns`) and CLOCK_REALTIME (`real_ns`). */
static inline enum lease_verdict lease_judge(uint64_t deadline_ns, uint64_t gap_ns, uint64_t margin_ns, uint64_t now_ns,
					     uint64_t real_ns)
{
	uint64_t moved = real_ns - now_ns - gap_ns; /* wraps below 0 */

	if (now_ns >= deadline_ns) /* Even the lagging clock is past the deadline, or that is 0: no lease. */
		return LEASE_ENDED;
	if (deadline_ns - now_ns < margin_ns || moved + LEASE_GAP_NS > 2 * LEASE_GAP_NS)
		return LEASE_ASK_BOOT;
	return LEASE_VALID;
}

static inline uint64_t lease_coarse_ns(clockid_t clock)
{
	struct timespec now;

	clock_gettime(clock, &now);
	return (uint64_t)now.tv_sec * NS_PER_S + (uint64_t)now.tv_nsec;
}

/* Returns true if the lease is valid by the exact clock, CLOCK_BOOTTIME. */
bool lease_valid_by_boot(const struct tables *t);

/* CLOCK_REALTIME in whole seconds: takes a third of the time of any other clock. */
static inline uint64_t lease_second(void)
{
	return (uint64_t)time(NULL);
}

/* Whether the deadline is so far away that a clock in seconds is enough. false: lease_judge() decides. */
static inline bool lease_is_far(uint64_t deadline_ns, uint64_t gap_ns, uint64_t margin_ns, uint64_t now_ns,
				uint64_t second_ns)
{
	return deadline_ns > now_ns && deadline_ns - now_ns > margin_ns + LEASE_SECOND_NS &&
	       now_ns + gap_ns + LEASE_GAP_NS - second_ns < LEASE_SECOND_NS; /* wraps below 0 */
}

/* Clocks are read before the tables. If the deadline was renewed in between, the lease was valid all the time; if
 * the gap has changed, the exact clock decides. */
static inline bool lease_valid(const struct tables *t, uint64_t margin_ns)
{
	uint64_t second_ns = lease_second() * NS_PER_S, now_ns = lease_coarse_ns(CLOCK_MONOTONIC_COARSE);
	/* Acquire, the gap first: pairs with the agent's release of it, after the deadlines. */
	uint64_t gap_ns = atom_load_acquire(&t->clock_gap_ns);
	uint64_t deadline_ns = atom_load_acquire(&t->deadline_ns);
	enum lease_verdict verdict;

	if (deadline_ns == NEVER || lease_is_far(deadline_ns, gap_ns, margin_ns, now_ns, second_ns))
		return true;
	verdict = lease_judge(deadline_ns, gap_ns, margin_ns, now_ns, lease_coarse_ns(CLOCK_REALTIME_COARSE));
	return verdict == LEASE_VALID || (verdict == LEASE_ASK_BOOT && lease_valid_by_boot(t));
}

/* 0; -ENETUNREACH: the lease was not renewed; -ESTALE: `incarnation` of the host has ended. */
static inline int lease_check(const struct tables *t, uint64_t incarnation, uint64_t margin_ns)
{
	bool valid = lease_valid(t, margin_ns);

	/* The incarnation is read last, to prove that the deadline belonged to it. */
	if (atom_load_acquire(&t->incarnation) != incarnation)
		return -ESTALE;
	return valid ? 0 : -ENETUNREACH;
}

/* When the tables will be older than a host lease, and so too old to answer from. CLOCK_MONOTONIC. */
static inline uint64_t lease_old_ns(const struct tables *t)
{
	return atom_load_acquire(&t->fresh_as_of_ns) + atom_load_relaxed(&t->host_lease_ns);
}

/* Call after each change of the lease, of the quorum, or of fresh_as_of_ns. */
static inline void lease_publish_fresh(struct tables *t)
{
	/*
	 * While the clocks agree, CLOCK_MONOTONIC is at most the start of the current second - clock_gap_ns +
	 * LEASE_SECOND_NS.
	 */
	uint64_t old_ns = lease_old_ns(t) + t->clock_gap_ns;
	uint64_t fresh_s = old_ns > LEASE_SECOND_NS ? (old_ns - LEASE_SECOND_NS) / NS_PER_S : 0;

	atom_store_release(&t->fresh_s, t->quorum ? MIN(t->glance_s, fresh_s) : 0);
}

/* Writes the lease into the tables. Deadlines: 0: no lease; NEVER: it does not end. */
static inline void lease_publish(struct tables *t, uint64_t deadline_ns, uint64_t deadline_boot_ns, uint64_t gap_ns)
{
	/* glance_s uses the same margin as lease_is_far(). */
	uint64_t far_ns = lease_margin_ns(t->host_lease_ns) + LEASE_SECOND_NS, end_ns = deadline_ns + gap_ns;
	uint64_t glance_s = deadline_ns && end_ns > far_ns ? (end_ns - far_ns + NS_PER_S - 1) / NS_PER_S : 0;

	atom_store_release(&t->deadline_boot_ns, deadline_boot_ns);
	atom_store_release(&t->deadline_ns, deadline_ns);
	atom_store_release(&t->clock_gap_ns, gap_ns);
	atom_store_release(&t->glance_s, deadline_ns == NEVER ? NEVER : glance_s);
	lease_publish_fresh(t);
}

/* For a release: reads no clock but `second`, which is lease_second(). false: lease_check() decides. If
 * CLOCK_REALTIME was set back since the last renewal, an ended lease may pass. */
static inline bool lease_valid_by_second(const struct tables *t, uint64_t incarnation, uint64_t second)
{
	if (unlikely(second >= atom_load_acquire(&t->glance_s)))
		return false;
	/* The incarnation is read last, to prove that the lease belonged to it. */
	return atom_load_acquire(&t->incarnation) == incarnation;
}

/*
 * Works like lease_check(). If the clocks agree with the published gap and the deadline is far, it also stores the
 * current second in *agreed, for lease_valid_at_once().
 */
int lease_check_clocks(const struct tables *t, uint64_t incarnation, uint64_t margin_ns, uint64_t *agreed);

/* For an acquire: as lease_valid_by_second(), but all clocks are read once in each second. false:
 * lease_check_clocks() decides. `second` was read after the acquisition; *agreed: atomic, 0 at first, one for each
 * session. A clock that was set back can hide the end of the lease only while it shows the agreed second again: for
 * less than a second. Tokens protect against that, as they do when a process is stopped right after any check.
 * lease_check(), and so paxshm_lock_check(), always reads both clocks. */
static inline bool lease_valid_at_once(const struct tables *t, uint64_t incarnation, uint64_t second,
				       const uint64_t *agreed)
{
	if (unlikely(second != atom_load_relaxed(agreed)))
		return false;
	return lease_valid_by_second(t, incarnation, second);
}

/*
 * Converts a second of CLOCK_REALTIME to CLOCK_MONOTONIC, for display. The result is never late, and up to a second
 * early if no agent is running.
 */
static inline uint64_t lease_about_ns(const struct tables *t, uint64_t second)
{
	uint64_t by_second_ns = second * NS_PER_S - atom_load_relaxed(&t->clock_gap_ns),
		 by_agent_ns = atom_load_relaxed(&t->clock_ns);

	return MAX(by_second_ns, by_agent_ns);
}

#endif
