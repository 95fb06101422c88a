/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that the ticket lock and the array lock exclude, lose no wake-up, and grant in order. */
#include <criterion/criterion.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>

#include "bench/harness/ticket.h"

#define PROCESSES 4u
#define GRANTS 2000u

struct shared {
	struct ticket ticket;
	uint32_t inside, last; /* only the holder writes these */
	uint64_t grants, overlaps, backwards;
};

static struct shared *shared_new(void)
{
	struct shared *s = mmap(NULL, sizeof(*s), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);

	cr_assert(s != MAP_FAILED);
	return s;
}

static void work(struct shared *s, uint32_t places, uint64_t hold_ns)
{
	for (unsigned i = 0; i < GRANTS; i++) {
		uint32_t number = ticket_lock(&s->ticket, places);

		s->overlaps += s->inside++ != 0;
		s->backwards += s->grants++ > 0 && number != s->last + 1;
		s->last = number;
		if (hold_ns && i % 100 == 0)
			sleep_ns(hold_ns);
		s->inside--;
		ticket_unlock(&s->ticket, places, number);
	}
}

static void crowd(uint32_t places, uint64_t hold_ns)
{
	struct shared *s = shared_new();
	int status;

	for (unsigned i = 0; i < PROCESSES; i++)
		if (fork() == 0) {
			work(s, places, hold_ns);
			_exit(0);
		}
	for (unsigned i = 0; i < PROCESSES; i++) {
		cr_assert(wait(&status) > 0);
		cr_assert_eq(status, 0);
	}
	cr_assert_eq(s->grants, PROCESSES * GRANTS);
	cr_assert_eq(s->overlaps, 0);
	cr_assert_eq(s->backwards, 0);
	munmap(s, sizeof(*s));
}

Test(ticket, one_at_a_time_in_the_order_of_their_numbers)
{
	crowd(TICKET_ONE, 0);
}
Test(ticket, the_same_with_a_place_for_each)
{
	crowd(TICKET_PLACES, 0);
}
Test(ticket, who_sleeps_is_woken)
{
	crowd(TICKET_ONE, NS_PER_MS);
}
Test(ticket, who_sleeps_at_his_own_place_is_woken)
{
	crowd(TICKET_PLACES, NS_PER_MS);
}

Test(ticket, numbers_may_go_round)
{
	const uint32_t places = TICKET_PLACES;
	struct shared *s = shared_new();

	for (unsigned i = 0; i < 3 * places; i++) {
		uint32_t number = ticket_lock(&s->ticket, places);
		cr_assert_eq(number, i);
		ticket_unlock(&s->ticket, places, number);
	}
	munmap(s, sizeof(*s));
}
