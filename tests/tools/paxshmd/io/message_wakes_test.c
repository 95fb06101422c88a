/* SPDX-License-Identifier: Apache-2.0 */
#include <criterion/criterion.h>

#include "tools/paxshmd/io/message_wakes.h"

static void note(void *woken, uint32_t slot, uint32_t place)
{
	uint32_t *n = woken;

	cr_assert_eq(slot, *n % 4000 + 1, "in the order in which they came");
	cr_assert_eq(place, *n % 65);
	++*n;
}

static void add(struct message_wakes *w, uint32_t i)
{
	cr_assert(message_wakes_add(w, i % 4000 + 1, i % 65));
}

Test(message_wakes, other_events_get_their_turn_between_them)
{
	static struct message_wakes w;
	uint32_t added = 0, woken = 0;

	cr_expect_not(message_wakes_turn(&w, note, &woken));
	cr_expect_eq(woken, 0);
	while (added < 2 * MESSAGE_WAKES_A_TURN + 1)
		add(&w, added++);
	cr_expect(message_wakes_turn(&w, note, &woken));
	cr_expect_eq(woken, MESSAGE_WAKES_A_TURN);
	cr_expect(message_wakes_turn(&w, note, &woken));
	cr_expect_not(message_wakes_turn(&w, note, &woken));
	cr_expect_eq(woken, added);
}

Test(message_wakes, none_is_lost_when_there_is_no_room)
{
	static struct message_wakes w;
	uint32_t added = 0, woken = 0;

	while (added < MESSAGE_WAKES_MAX)
		add(&w, added++);
	cr_expect_not(message_wakes_add(&w, 1, 1));
	message_wakes_turn(&w, note, &woken);
	add(&w, added++);
	while (message_wakes_turn(&w, note, &woken))
		;
	cr_expect_eq(woken, added);
}
