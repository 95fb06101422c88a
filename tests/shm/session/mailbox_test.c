/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that messages arrive whole and in order, that a full mailbox refuses more, and that no user can fill it
 * alone. */
#include "shm/session/mailbox.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "lib/base/base.h"

static struct mailbox *mailbox_new(void)
{
	struct mailbox *m = aligned_alloc(64, sizeof(*m));

	memset(m, 0, sizeof(*m));
	return m;
}

/* Puts a message whose bytes are derived from `number`. Returns its position, or -errno. */
static int put(struct mailbox *m, uint32_t number, uint32_t len, uint32_t uid)
{
	static struct stored_message l;
	int at = mailbox_find_room(m, len, uid);

	if (at < 0)
		return at;
	l.len = len;
	l.uid = uid;
	l.call = number;
	memset(l.bytes, (int)(number % 251), len);
	mailbox_put(m, (uint32_t)at, &l);
	return at;
}

static void take(struct mailbox *m, uint32_t number, uint32_t len)
{
	static struct stored_message l;

	cr_assert(mailbox_take(m, &l));
	cr_assert_eq(l.call, number);
	cr_assert_eq(l.len, len);
	for (uint32_t i = 0; i < len; i++)
		cr_assert_eq(l.bytes[i], number % 251);
}

Test(mailbox, an_empty_mailbox_begins_anew_in_the_same_bytes)
{
	struct mailbox *m = mailbox_new();

	for (uint32_t i = 0; i < 3 * MAILBOX_SLOTS; i++) {
		cr_assert_eq(put(m, i, 64, 1), 0);
		take(m, i, 64);
	}
	cr_assert_not(mailbox_take(m, &(struct stored_message){ 0 }));
	free(m);
}

Test(mailbox, letters_of_every_length_come_out_in_order)
{
	struct mailbox *m = mailbox_new();
	uint64_t random = 42;
	uint32_t in = 0, out = 0, full = 0, lens[MAILBOX_SLOTS];

	while (out < 20000) {
		uint32_t len = (uint32_t)(random_next(&random) % (MESSAGE_BYTES + 1));

		if (random_next(&random) % 5 < 3 && put(m, in, len, in % 3) >= 0)
			lens[in++ % MAILBOX_SLOTS] = len;
		else if (in != out && ++full) {
			take(m, out, lens[out % MAILBOX_SLOTS]);
			out++;
		}
	}
	cr_assert_gt(full, 0);
	free(m);
}

Test(mailbox, the_longest_letters_of_one_user_wait_and_one_more_is_refused)
{
	struct mailbox *m = mailbox_new();

	for (uint32_t i = 0; i < MAILBOX_EACH_USER; i++)
		cr_assert_geq(put(m, i, MESSAGE_BYTES, 1), 0, "message %u", i);
	cr_assert_eq(put(m, 0, 1, 1), -EAGAIN);
	take(m, 0, MESSAGE_BYTES);
	cr_assert_geq(put(m, MAILBOX_EACH_USER, 1, 1), 0);
	free(m);
}

Test(mailbox, users_who_send_all_they_may_leave_room_for_another)
{
	struct mailbox *m = mailbox_new();

	for (uint32_t uid = 1; uid <= 6; uid++)
		while (put(m, 0, 8, uid) >= 0)
			;
	cr_assert_geq(put(m, 0, 8, 7), 0);
	free(m);
}

/* A program can overwrite its mailbox's counters, which the agent reads. Random values must do no harm. */
Test(mailbox, nonsense_in_a_mailbox_makes_it_full_at_worst)
{
	struct mailbox *m = mailbox_new();

	put(m, 1, 8, 1);
	for (uint64_t random = 1, i = 0; i < 100000; i++) {
		m->put = (uint32_t)random_next(&random) >> random_next(&random) % 32;
		m->taken = m->put - (uint32_t)(random_next(&random) % (2 * MAILBOX_SLOTS));
		m->end = (uint32_t)random_next(&random) >> random_next(&random) % 32;
		m->slots[m->taken % MAILBOX_SLOTS].at = (uint32_t)random_next(&random) >> random_next(&random) % 32;
		int at = mailbox_find_room(m, MESSAGE_BYTES, 1);

		cr_assert(at == -EAGAIN || (at >= 0 && at % 8 == 0 &&
					    (uint32_t)at + sizeof(struct stored_message) <= MAILBOX_BYTES),
			  "at %d", at);
	}
	free(m);
}

Test(mailbox, a_call_names_host_session_place_and_number)
{
	uint64_t call = message_call(HOSTS_MAX - 1, SESSIONS_MAX, MESSAGE_CALLS - 1, MESSAGE_NUMBERS - 1);

	cr_assert_eq(message_call_host(call), HOSTS_MAX - 1);
	cr_assert_eq(message_call_session(call), SESSIONS_MAX);
	cr_assert_eq(message_call_place(call), MESSAGE_CALLS - 1);
	cr_assert_eq(message_call_number(call), MESSAGE_NUMBERS - 1);
	cr_assert_eq(message_state(message_word(MESSAGE_NUMBERS - 1, MESSAGE_DELIVERED)), MESSAGE_DELIVERED);
}

Test(mailbox, a_bell_wakes_only_who_sleeps)
{
	struct message_bell bell = { 0 };

	cr_assert_not(message_bell_ring(&bell));
	bell.sleepers = 2;
	cr_assert(message_bell_ring(&bell));
	cr_assert_eq(bell.rung, 2);
}
