/* SPDX-License-Identifier: Apache-2.0 */
/* Tests how older libraries offer a gate to the next session. The recipient owns it only once it has accepted. */
#include "shm/gate/gate_offer.h"

#include <criterion/criterion.h>

#include "tests/shm/gate_space.h"
#include "tests/shm/old_program.h"

static struct gate_space *space;
static struct gate_view view;

static void setup(void)
{
	space = gate_space_new();
	view = gate_space_view(space);
}

TestSuite(gate_offer, .init = setup);

static uint64_t word(void)
{
	return space->gates[1].word;
}
static uint64_t read_word(void)
{
	return old_read(&view, 1);
}
static enum gate_state state_of(unsigned record)
{
	return gate_record_state(space->records[record].state);
}

/* Makes session 1 acquire the gate, as acquisition number 11, and offer it to session 2. */
static void is_offered(void)
{
	uint32_t count;
	bool died;

	cr_assert(gate_take(&space->gates[1], 1, &count, &died));
	cr_assert(old_offer(&view, &space->gates[1], 1, count, 0, 2));
	cr_assert_eq(old_heir(word()), 2);
}

static struct gate_place takes_it(void)
{
	struct gate_place p = gate_space_place(2);

	cr_assert(old_expect(&view, &p, 11));
	cr_assert_eq(old_expect_look(&view, &p), GATE_MINE);
	cr_assert_eq(p.count, 12);
	cr_assert(p.stands);
	return p;
}

static void arrives(struct gate_place *p, enum gate_next expected)
{
	enum gate_next next;

	do
		next = gate_arrive(&view, p, 1);
	while (next == GATE_AGAIN);
	cr_assert_eq(next, expected);
}

Test(gate_offer, two_hand_it_to_each_other)
{
	is_offered();
	struct gate_place p = takes_it(), back = gate_space_place(1);

	cr_assert(old_expect(&view, &back, 12));
	cr_assert_eq(old_expect_look(&view, &back), GATE_SPIN);
	cr_assert(old_offer(&view, &space->gates[1], 2, p.count, 2, 1));
	cr_assert_eq(old_expect_look(&view, &back), GATE_MINE);
	cr_assert_eq(back.count, 13);
	cr_assert_not(old_offer(&view, &space->gates[1], 2, p.count, 2, 1), "it has ended");
	cr_assert_not(old_offer(&view, &space->gates[1], 1, back.count, 1, 0), "nobody's record");
}

/* The recipient expects the offer at a wrong acquisition count. It must correct that count, and get the gate. */
Test(gate_offer, at_whatever_count_it_is_expected)
{
	static const uint32_t guesses[] = { 9, 10, 12, 13, UINT32_MAX };

	for (unsigned i = 0; i < ARRAY_LEN(guesses); i++) {
		struct gate_place p = gate_space_place(2);

		space->gates[1].word = gate_word(10, 0, 0, 0);
		is_offered();
		cr_assert(old_expect(&view, &p, guesses[i]));
		cr_assert_eq(old_expect_look(&view, &p), GATE_AGAIN);
		cr_assert_eq(old_expect_look(&view, &p), GATE_MINE);
		cr_assert_eq(gate_owner(read_word()), 2, "others see that it is there");
	}
}

Test(gate_offer, a_newcomer_gets_an_offer_that_nobody_took)
{
	struct gate_place third = gate_space_place(3);

	is_offered();
	cr_assert_eq(gate_owner(read_word()), 0);
	arrives(&third, GATE_MINE);
	cr_assert_eq(word(), gate_word(13, 0, 3, 0));
	cr_assert_not(third.died);
}

Test(gate_offer, a_newcomer_waits_if_the_offer_was_taken)
{
	struct gate_place third = gate_space_place(3);

	is_offered();
	struct gate_place p = takes_it();
	arrives(&third, GATE_WAITS);
	cr_assert_eq(word(), gate_word(12, 3, 2, GATE_WATCHED));
	cr_assert_eq(state_of(2), GATE_RECORD_CHOSEN);
	cr_assert_not(old_offer(&view, &space->gates[1], 2, p.count, 2, 1));
	cr_assert(gate_hand(&view, &space->gates[1], 2, p.count));
	cr_assert(old_expect_over(&view, 2));
	cr_assert_eq(state_of(2), GATE_RECORD_FREE);
	cr_assert_eq(gate_look(&view, &third, false), GATE_MINE);
}

/* Another process has frozen the offer before it was accepted, and stopped there. The recipient resolves it. */
Test(gate_offer, the_recipient_resolves_an_offer_that_another_process_froze)
{
	struct gate_place p = gate_space_place(2);

	is_offered();
	space->gates[1].word |= GATE_WATCHED;
	cr_assert(old_expect(&view, &p, 11));
	cr_assert_eq(old_expect_look(&view, &p), GATE_DONE);
	cr_assert_eq(old_expect_end(&view, &p), GATE_MINE);
	cr_assert_not(p.stands);
	cr_assert(gate_free(&space->gates[1], 2, p.count));
}

Test(gate_offer, a_recipient_at_another_gate_does_not_take_the_offer)
{
	struct gate_place p = { .gate = 2, .slot = 2, .record = 2 };

	is_offered();
	cr_assert(old_expect(&view, &p, 11));
	cr_assert_eq(gate_owner(read_word()), 0);
	cr_assert_eq(gate_owner(gate_load_word(&view, 1)), 0);
	cr_assert_eq(old_expect_look(&view, &p), GATE_DONE, "the agent has that one");
	cr_assert_eq(old_expect_end(&view, &p), GATE_ARRIVE);
}

Test(gate_offer, the_agent_closes_it_when_nobody_is_there)
{
	is_offered();
	enum gate_next next;
	while ((next = gate_close(&view, 1)) == GATE_AGAIN)
		;
	cr_assert_eq(next, GATE_DONE);

	space->gates[1].word = gate_word(10, 0, 0, 0);
	is_offered();
	takes_it();
	while ((next = gate_close(&view, 1)) == GATE_AGAIN)
		;
	cr_assert_eq(next, GATE_WAITS);
	cr_assert_eq(word(), gate_word(12, 0, 2, GATE_CLOSING));
}

/* Cleans up after the death of session 2. Returns whether the next owner will be told of a death. */
static bool death_is_told(void)
{
	uint32_t gate, at = 1, swept = 0;

	while (gate_retire_record(&view, 2, 2, &gate) != GATE_DONE)
		;
	while (at <= view.n_gates)
		swept += gate_sweep(&view, 2, GATE_DIED, &at, 1);
	cr_assert_eq(swept != 0, gate_owner(word()) == GATE_AGENT);
	return gate_flags(word()) & GATE_DIED;
}

Test(gate_offer, a_death_is_told_when_it_had_been_taken)
{
	is_offered();
	takes_it();
	cr_assert(death_is_told());
}

Test(gate_offer, a_death_is_not_told_when_it_had_not)
{
	is_offered();
	cr_assert_not(death_is_told());
	cr_assert_eq(word(), gate_word(12, 0, 0, 0));
}

Test(gate_offer, nonsense_is_nobodys)
{
	struct gate_place third = gate_space_place(3);

	space->gates[1].word = gate_word(7, 0xffff, 2, GATE_OFFERED);
	cr_assert_eq(gate_owner(read_word()), 0);
	arrives(&third, GATE_MINE);
}
