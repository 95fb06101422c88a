/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/io/spin.h"

#include "lib/base/base.h"

void spin_worked(struct spin *s, uint64_t now_ns)
{
	s->until_ns = now_ns + SPIN_NS;
}

bool spin_is_quiet(const struct spin *s, uint64_t now_ns)
{
	return now_ns >= s->until_ns + SPIN_QUIET_NS;
}

void spin_woke_program(struct spin *s, uint64_t requests)
{
	s->owes_core = true;
	s->owes_since = requests;
}

static bool wants_to_poll(struct spin *s, uint64_t now_ns, uint64_t requests)
{
	bool owes = s->owes_core && s->owes_since == requests;

	s->owes_core = false;
	if (owes) {
		s->polling = false;
		return false;
	}
	if (s->able && s->credit && now_ns < s->until_ns && now_ns >= s->rest_until_ns) {
		s->polling = true;
		return true;
	}
	if (s->polling && s->credit)
		s->credit--; /* the whole polling period has passed without an event */
	s->polling = false;
	return false;
}

bool spin_polls(struct spin *s, uint64_t now_ns, uint64_t requests)
{
	if (wants_to_poll(s, now_ns, requests) && s->step_aside)
		spin_yielded(s, now_ns, now_ns + s->step_aside()); /* spin_polls() is false if others need the cores */
	return s->polling;
}

void spin_yielded(struct spin *s, uint64_t before_ns, uint64_t now_ns)
{
	uint64_t away_ns = now_ns - before_ns;

	if (away_ns < SPIN_AWAY_NS)
		return;
	s->rest_ns = MIN(MAX(2 * s->rest_ns, SPIN_REST_TIMES * away_ns), SPIN_REST_MAX_NS);
	s->rest_until_ns = now_ns + s->rest_ns;
	s->polling = false;
}

void spin_event(struct spin *s, uint64_t slept_ns)
{
	if (slept_ns < SPIN_NS)
		s->credit = MIN(s->credit + 1, SPIN_CREDIT_MAX);
	if (s->polling)
		s->rest_ns -= s->rest_ns / 16; /* the core does not seem to be needed */
	s->polling = false;
}
