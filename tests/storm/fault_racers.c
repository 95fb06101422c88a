/* SPDX-License-Identifier: Apache-2.0 */
/* Racers (CREW_RACE) are killed and stopped at whatever instruction they are. All workers must be racers. */
#include <sched.h>

#include "lib/base/base.h"
#include "tests/storm/fault_inside.h"

#define BURST 4 /* so many may die before the first is replaced */
#define CATCH_NS (3 * NS_PER_MS)
#define STOP_MS 20
#define GOING_ON 3 /* grants that prove that a racer goes on: two may have been under way */
#define NOBODY CREW_WORKERS

/* ---- whom ---- */

/* Mostly one that has asked for a lock already: otherwise many would die before they have a session. */
static unsigned some_racer(struct storm *s)
{
	unsigned w = fault_some_program(s), tries = fault_up_to(s, 7) ? 4 * crew_size() : 0;

	for (; tries && crew_state(w).phase == CREW_STARTING; tries--, sched_yield())
		w = fault_some_program(s);
	return w;
}

/* One that enters the phase while we look, or NOBODY. It runs just now, so a kill hits it in motion. */
static unsigned caught_entering(enum crew_phase phase)
{
	bool was[CREW_WORKERS] = { false };

	for (unsigned w = 0; w < crew_size(); w++)
		was[w] = crew_state(w).phase == phase;
	for (uint64_t until = fault_now_ns() + CATCH_NS; fault_now_ns() < until;)
		for (unsigned w = 0; w < crew_size(); w++) {
			bool is = crew_state(w).phase == phase;

			if (is && !was[w])
				return w;
			was[w] = is;
		}
	return NOBODY;
}

static void cling_everywhere(bool on)
{
	for (unsigned n = 1; n <= rig->n; n++)
		crew_cling(n, on);
}

/* A holder of a hot key, or NOBODY. Most would have released it before a signal arrives, so holders cling to their
 * locks until the caller ends that. */
static unsigned caught_holding(struct storm *s)
{
	uint64_t key = fault_up_to(s, CREW_HOT_KEYS - 1);

	cling_everywhere(true);
	for (uint64_t until = fault_now_ns() + CATCH_NS; fault_now_ns() < until;)
		for (unsigned w = 0; w < crew_size(); w++) {
			struct crew_state state = crew_state(w);

			if (state.phase == CREW_HOLDING && state.key == key)
				return w;
		}
	return NOBODY;
}

/* Nanoseconds are as likely as hundreds of microseconds. */
static void wait_a_moment(struct storm *s, unsigned most_bits)
{
	crew_spin_ns(fault_up_to(s, (uint64_t)1 << fault_up_to(s, most_bits)));
}

/* Returns when it is time to strike. Some are hit anywhere, more as they acquire, hold or release. */
static unsigned aim(struct storm *s)
{
	unsigned w = NOBODY;

	switch (fault_up_to(s, 7)) {
	case 0: w = caught_entering(CREW_WAITING); break;
	case 1: w = caught_entering(CREW_RELEASING); break;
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
	crew_reap(w);
	struct crew_state state = crew_state(w);

	s->killed.all++;
	s->killed.in_phase[state.phase]++;
	s->killed.waiting_holders += state.phase == CREW_WAITING && state.nested;
}

/* A racer that is stopped belongs to another blow. */
bool fault_kill_racers(struct storm *s, struct blow *b)
{
	bool doomed[CREW_WORKERS] = { false };

	b->begin_ns = fault_now_ns();
	for (uint64_t n = 1 + (fault_up_to(s, 3) ? 0 : fault_up_to(s, BURST - 1)); n; n--) {
		unsigned w = aim(s);

		if (!doomed[w] && !crew_is_paused(w)) {
			crew_doom(w);
			doomed[w] = true;
			b->workers[b->n_workers++] = w;
		}
		cling_everywhere(false);
	}
	for (unsigned i = 0; i < b->n_workers; i++)
		reap(s, b->workers[i]);
	return b->n_workers > 0;
}

/* ---- stops ---- */

bool fault_stop_racer(struct storm *s, struct blow *b)
{
	unsigned w = fault_up_to(s, 1) ? caught_holding(s) : some_racer(s);

	b->begin_ns = fault_now_ns();
	b->lasts_ms = (unsigned)fault_up_to(s, STOP_MS);
	if (w != NOBODY && crew_pause(w))
		b->workers[b->n_workers++] = w;
	cling_everywhere(false);
	return b->n_workers > 0;
}

/* Only its last turn counts: a lock around that turn is private. */
static bool waits_for(unsigned w, struct crew_state stopped)
{
	struct crew_state state = crew_state(w);

	return state.phase == CREW_WAITING && state.key == stopped.key && stopped.phase != CREW_STARTING &&
	       stopped.phase != CREW_IDLE;
}

/* Whether every other racer has gone on, or waits for the stopped one. Then both kinds are counted. */
static bool others_went_on(struct storm *s, struct crew_state stopped)
{
	unsigned waiting = 0;

	for (unsigned w = 0; w < crew_size(); w++) {
		if (crew_did(w, GOING_ON))
			continue;
		if (!waits_for(w, stopped))
			return false;
		waiting++;
	}
	s->stopped.waited += waiting;
	s->stopped.went_on += crew_size() - 1 - waiting;
	return true;
}

/* Afterwards the stopped racer continues, or is killed where it stands. */
void fault_others_race_on(struct storm *s, struct blow *b)
{
	unsigned w = b->workers[0];
	struct crew_state stopped = crew_state(w);

	crew_mark();
	RIG_WAIT(crew_broken() || crew_full() || others_went_on(s, stopped), "all go on that do not wait for worker %u",
		 w);
	s->stopped.all++;
	s->stopped.holders += stopped.phase == CREW_HOLDING || stopped.nested;
	if (fault_up_to(s, 2)) {
		crew_resume(w);
		return;
	}
	crew_doom(w);
	reap(s, w);
	crew_start(w);
}
