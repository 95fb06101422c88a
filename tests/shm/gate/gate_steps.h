/* SPDX-License-Identifier: Apache-2.0 */
/* gate_steps: the fixture of the gate's suites, and the steps that their sessions make at gate 1. */
#ifndef PAXSHM_TESTS_SHM_GATE_GATE_STEPS_H
#define PAXSHM_TESTS_SHM_GATE_GATE_STEPS_H

#include <criterion/criterion.h>

#include "tests/shm/gate_space.h"

static struct gate_space *space;
static struct gate_view view;

static inline void setup(void)
{
	space = gate_space_new();
	view = gate_space_view(space);
}

static inline uint64_t word(void)
{
	return space->gates[1].word;
}

static inline enum gate_state state_of(unsigned record)
{
	return gate_record_state(space->records[record].state);
}

static inline uint32_t gen_of(unsigned record)
{
	return (uint32_t)(space->records[record].state >> 36);
}

/* Session `slot` arrives at the gate, which has an owner, and sleeps in its queue. */
static inline struct gate_place comes(uint32_t slot)
{
	struct gate_place p = gate_space_place(slot);

	cr_assert_eq(gate_arrive(&view, &p, 100 + slot), GATE_WAITS);
	cr_assert_eq(gate_look(&view, &p, false), GATE_SPIN);
	cr_assert_eq(gate_look(&view, &p, true), GATE_SLEEP);
	cr_assert_eq(p.value, space->records[slot].bell);
	return p;
}

/* Makes session `slot`, which made acquisition number `count`, hand the gate to session `to`. */
static inline void hands(uint32_t slot, uint32_t count, uint32_t to)
{
	struct gate_pass pass = gate_space_pass(slot, count);
	uint32_t bell = space->records[to].bell;

	cr_assert_eq(gate_release(&view, &pass, 0), GATE_WAKE);
	cr_assert_eq(pass.record, to);
	cr_assert_eq(space->records[to].bell, bell + 1);
	cr_assert_eq(gate_owner(word()), slot); /* the releaser owns the gate until it has woken the waiter */
	cr_assert_eq(gate_release(&view, &pass, 0), GATE_DONE);
	cr_assert_eq(gate_owner(word()), to);
	cr_assert_eq(gate_count(word()), count + 1);
}

static inline void is_mine(struct gate_place *p, uint32_t count)
{
	uint32_t gen = gen_of(p->record);

	cr_assert_eq(gate_look(&view, p, true), GATE_MINE);
	cr_assert_eq(p->count, count);
	cr_assert_eq(state_of(p->record), GATE_RECORD_FREE);
	cr_assert_eq(gen_of(p->record), gen + 1);
}

static inline uint32_t take(uint32_t slot)
{
	uint32_t count = 0;
	bool died;

	cr_assert(gate_take(&space->gates[1], slot, &count, &died));
	return count;
}

#endif
