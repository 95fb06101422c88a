/* SPDX-License-Identifier: Apache-2.0 */
/* Faults that kill or stop racers at any instruction. Racers (WORKLOAD_RACE) are workers that never pause. */
#include <sched.h>

#include "lib/base/base.h"
#include "tests/storm/fault_internal.h"

#define BURST 4 /* the most workers that are killed before the first is replaced */
#define CATCH_NS (3 * NS_PER_MS)
#define STOP_MS 20
#define GOING_ON 3 /* a worker has made progress after so many grants; two may have begun before the fault */
#define NOBODY WORKLOAD_WORKERS

/* ---- choosing victims ---- */

/* Returns a random worker, preferably one that has asked for a lock. Otherwise many would die without a session. */
static unsigned some_racer(struct storm *s)
{
	unsigned w = fault_some_program(s), tries = fault_up_to(s, 7) ? 4 * workload_size() : 0;

	for (; tries && workload_state(w).phase == WORKLOAD_STARTING; tries--, sched_yield())
		w = fault_some_program(s);
	return w;
}

/* Polls for a worker that just enters `phase`, or returns NOBODY. A kill then hits that worker in mid-call. */
static unsigned caught_entering(enum workload_phase phase)
{
	bool was[WORKLOAD_WORKERS] = { false };

	for (unsigned w = 0; w < workload_size(); w++)
		was[w] = workload_state(w).phase == phase;
	for (uint64_t until = fault_now_ns() + CATCH_NS; fault_now_ns() < until;)
		for (unsigned w = 0; w < workload_size(); w++) {
			bool is = workload_state(w).phase == phase;

			if (is && !was[w])
				return w;
			was[w] = is;
		}
	return NOBODY;
}

static void keep_locks_everywhere(bool on)
{
	for (unsigned n = 1; n <= rig->n; n++)
		workload_keep_locks(n, on);
}

/* Returns a worker that holds a contended key, or NOBODY. It switches workload_keep_locks() on, because most holders
 * would release before a signal arrives. The caller must switch that off again. */
static unsigned caught_holding(struct storm *s)
{
	uint64_t key = fault_up_to(s, WORKLOAD_HOT_KEYS - 1);

	keep_locks_everywhere(true);
	for (uint64_t until = fault_now_ns() + CATCH_NS; fault_now_ns() < until;)
		for (unsigned w = 0; w < workload_size(); w++) {
			struct workload_state state = workload_state(w);

			if (state.phase == WORKLOAD_HOLDING && state.key == key)
				return w;
		}
	return NOBODY;
}

/* Spins for a random time on a logarithmic scale: nanoseconds are as likely as hundreds of microseconds. */
static void wait_a_moment(struct storm *s, unsigned most_bits)
{
	workload_spin_ns(fault_up_to(s, (uint64_t)1 << fault_up_to(s, most_bits)));
}

/* Chooses a victim, and returns at the moment to kill it: mostly while it acquires, holds or releases. */
static unsigned aim(struct storm *s)
{
	unsigned w = NOBODY;

	switch (fault_up_to(s, 7)) {
	case 0: w = caught_entering(WORKLOAD_WAITING); break;
	case 1: w = caught_entering(WORKLOAD_RELEASING); break;
	case 2:
	case 3:
	case 4: w = caught_holding(s); break;
	default: break;
	}
	if (w != NOBODY) {
		wait_a_moment(s, 13);
		return w;
	}
	w = some_racer(s);
	wait_a_moment(s, 20);
	return w;
}

/* ---- kills ---- */

static void reap(struct storm *s, unsigned w)
{
	workload_reap(w);
	struct workload_state state = workload_state(w);

	s->killed.all++;
	s->killed.in_phase[state.phase]++;
	s->killed.waiting_holders += state.phase == WORKLOAD_WAITING && state.nested;
}

/* Kills up to BURST workers. It skips a worker that another fault has stopped. */
bool fault_kill_racers(struct storm *s, struct injection *inj)
{
	bool killed[WORKLOAD_WORKERS] = { false };

	inj->begin_ns = fault_now_ns();
	for (uint64_t n = 1 + (fault_up_to(s, 3) ? 0 : fault_up_to(s, BURST - 1)); n; n--) {
		unsigned w = aim(s);

		if (!killed[w] && !workload_is_paused(w)) {
			workload_send_kill(w);
			killed[w] = true;
			inj->workers[inj->n_workers++] = w;
		}
		keep_locks_everywhere(false);
	}
	for (unsigned i = 0; i < inj->n_workers; i++)
		reap(s, inj->workers[i]);
	return inj->n_workers > 0;
}

/* ---- stops ---- */

bool fault_stop_racer(struct storm *s, struct injection *inj)
{
	unsigned w = fault_up_to(s, 1) ? caught_holding(s) : some_racer(s);

	inj->begin_ns = fault_now_ns();
	inj->lasts_ms = (unsigned)fault_up_to(s, STOP_MS);
	if (w != NOBODY && workload_pause(w))
		inj->workers[inj->n_workers++] = w;
	keep_locks_everywhere(false);
	return inj->n_workers > 0;
}

/* Returns whether worker w waits for the lock that the stopped worker is acquiring, holding or releasing. */
static bool waits_for(unsigned w, struct workload_state stopped)
{
	struct workload_state state = workload_state(w);

	return state.phase == WORKLOAD_WAITING && state.key == stopped.key && stopped.phase != WORKLOAD_STARTING &&
	       stopped.phase != WORKLOAD_IDLE;
}

/* Returns whether every other worker has made progress or waits for the stopped one. If so, it counts both groups. */
static bool others_went_on(struct storm *s, struct workload_state stopped)
{
	unsigned waiting = 0;

	for (unsigned w = 0; w < workload_size(); w++) {
		if (workload_did(w, GOING_ON))
			continue;
		if (!waits_for(w, stopped))
			return false;
		waiting++;
	}
	s->stopped.waited += waiting;
	s->stopped.went_on += workload_size() - 1 - waiting;
	return true;
}

/* Expects the other workers to make progress, and then resumes the stopped worker or kills it. */
void fault_others_race_on(struct storm *s, struct injection *inj)
{
	unsigned w = inj->workers[0];
	struct workload_state stopped = workload_state(w);

	workload_mark();
	RIG_WAIT(workload_violation() || workload_full() || others_went_on(s, stopped),
		 "all go on that do not wait for worker %u", w);
	s->stopped.all++;
	s->stopped.holders += stopped.phase == WORKLOAD_HOLDING || stopped.nested;
	if (fault_up_to(s, 2)) {
		workload_resume(w);
		return;
	}
	workload_send_kill(w);
	reap(s, w);
	workload_start(w);
}
