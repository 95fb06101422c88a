/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that all guests learn each new host name, and that the number of messages does not grow quadratically. */
#include "tools/paxshmd/io/peers/new_names.h"

#include <criterion/criterion.h>

/* Returns how many messages are sent if one guest joins each millisecond. A batch costs one message for each guest. */
static unsigned messages_for(uint16_t guests)
{
	struct new_names names = { 0 };
	unsigned messages = 0, sent = 0;
	uint16_t joined = 0;

	for (uint64_t now_ns = NS_PER_MS; joined < guests || new_names_due_at(&names) != NEVER; now_ns += NS_PER_MS) {
		if (joined < guests)
			new_names_add(&names, ++joined);
		if (now_ns < new_names_due_at(&names))
			continue;
		messages += joined;
		sent += names.n;
		new_names_sent(&names, joined, now_ns);
	}
	cr_assert_eq(sent, guests);
	return messages;
}

Test(new_names, ten_times_the_guests_take_about_ten_times_the_messages)
{
	unsigned few = messages_for(100), many = messages_for(1000);

	cr_assert_leq(many, 15 * few, "%u and %u", few, many);
}

Test(new_names, a_guest_that_links_again_and_again_is_listed_once)
{
	struct new_names names = { 0 };

	for (unsigned i = 0; i < 2 * HOSTS_MAX; i++)
		new_names_add(&names, 7);
	cr_assert_eq(names.n, 1);
}
