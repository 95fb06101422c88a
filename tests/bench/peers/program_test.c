/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that each workload takes the keys and lock modes that its name promises. */
#include <criterion/criterion.h>

#include "bench/peers/work.h"

#define CHOICES 100000u

static struct exclusion sections[PROGRAM_KEYS];
static struct program program;
static struct worker worker;

static bool grant(struct worker *w, const struct lock *lock)
{
	(void)w, (void)lock;
	return true;
}

/* Simulates another program that releases the lock while this one waits. */
static bool grant_after_another(struct worker *w, const struct lock *lock)
{
	uint64_t asked_ns = now_ns();

	while (now_ns() == asked_ns)
		;
	sections[lock->number] = (struct exclusion){ .last = w->index + 2, .released_ns = now_ns() };
	return true;
}

static void begin(unsigned work, unsigned host)
{
	static const struct lock_calls calls = { .acquire = grant, .release = grant };

	program = (struct program){
		.pattern = &works[work].pattern, .calls = &calls, .sections = sections, .host = host
	};
	program_init(&program, &worker);
}

/* A program's new keys are generated in ascending order, so checking that order proves that none repeats. */
Test(program, no_fresh_key_comes_twice)
{
	struct lock last = { 0 };

	begin(WORK_COLD, 0);
	for (unsigned i = 0; i < 2000; i++) {
		const struct lock *lock = program_choose(&program);

		cr_assert_eq(strlen(lock->key), 100);
		cr_assert_gt(strcmp(lock->key, last.key), 0);
		last = *lock;
	}
}

Test(program, a_thousand_keys_differ_and_have_100_bytes)
{
	begin(WORK_KEYS, 0);
	for (unsigned i = 0; i < 1000; i++) {
		cr_assert_eq(strlen(program.locks[i].key), 100);
		cr_assert(i == 0 || strcmp(program.locks[i].key, program.locks[i - 1].key) > 0);
	}
}

Test(program, nine_tenths_of_the_acquires_are_of_the_own_share_and_every_key_is_used)
{
	for (unsigned host = 0; host < PEER_HOSTS; host++) {
		unsigned of_share[PEER_HOSTS] = { 0 }, unused = 1000;
		bool used[1000] = { false };

		begin(WORK_KEYS, host);
		for (unsigned i = 0; i < CHOICES; i++) {
			unsigned number = program_choose(&program)->number;

			cr_assert_lt(number, 1000);
			of_share[number % PEER_HOSTS]++;
			unused -= !used[number];
			used[number] = true;
		}
		cr_assert_eq(unused, 0);
		for (unsigned share = 0; share < PEER_HOSTS; share++)
			cr_assert_float_eq((double)of_share[share] / CHOICES, share == host ? 0.9 : 0.05, 0.005);
	}
}

static double shared_part(unsigned work)
{
	unsigned shared = 0;

	begin(work, 0);
	for (unsigned i = 0; i < CHOICES; i++)
		shared += program_choose(&program)->shared;
	return (double)shared / CHOICES;
}

Test(program, readers_come_as_often_as_the_work_says)
{
	cr_assert_float_eq(shared_part(WORK_CATALOGUE), 0.99, 0.002);
	cr_assert_float_eq(shared_part(WORK_SHARED), 1, 1e-9);
	cr_assert_float_eq(shared_part(WORK_RANKS), 0, 1e-9);
}

Test(program, a_hand_off_counts_only_if_the_program_has_waited_for_another)
{
	begin(WORK_HANDOFF, 0);
	sections[0] = (struct exclusion){ .last = 2, .released_ns = 1 };
	cr_assert_eq(program_step(&program, &worker), STEP_DONE); /* no hand-off: the lock was free */
	cr_assert_eq(program_step(&program, &worker), STEP_DONE); /* no hand-off: the same holder */
	cr_assert_eq(worker.seen.n, 0);

	program.calls = &(struct lock_calls){ .acquire = grant_after_another, .release = grant };
	cr_assert_eq(program_step(&program, &worker), STEP_DONE);
	cr_assert_eq(worker.seen.n, 1);
}

Test(program, only_readers_may_meet)
{
	for (unsigned inside_writes = 0; inside_writes < 2; inside_writes++)
		for (unsigned arrival_writes = 0; arrival_writes < 2; arrival_writes++) {
			begin(arrival_writes ? WORK_RANKS : WORK_CATALOGUE, 0);
			sections[0].inside = inside_writes ? EXCLUSION_WRITER : EXCLUSION_READER;
			cr_assert_eq(program_step(&program, &worker),
				     inside_writes || arrival_writes ? STEP_OVERLAP : STEP_DONE);
			cr_assert_eq(program.locks[0].shared, !arrival_writes);
		}
}

static struct lock acquired[32];
static unsigned n_acquired;

static bool note_and_grant(struct worker *w, const struct lock *lock)
{
	(void)w;
	acquired[n_acquired++ % ARRAY_LEN(acquired)] = *lock;
	return true;
}

Test(program, a_moved_lock_is_timed_once_after_one_use_on_another_host)
{
	static const struct lock_calls calls = { .acquire = note_and_grant, .release = grant };
	static struct program programs[PEER_HOSTS];
	static struct baton batons[PEER_HOSTS];

	for (unsigned host = 0; host < PEER_HOSTS; host++) {
		begin(WORK_MOVED, host);
		programs[host] = program;
		programs[host].calls = &calls;
		programs[host].batons = batons;
	}
	cr_assert_eq(program_step(&programs[1], &worker), STEP_DONE);
	cr_assert_eq(n_acquired, 0, "a program has run without its baton");
	for (unsigned step = 0; step < 10; step++) {
		cr_assert_eq(program_step(&programs[step % PEER_HOSTS], &worker), STEP_DONE);
		cr_assert_eq(n_acquired, 2 * step + 1);
		cr_assert_eq(worker.done, step);
	}
	for (unsigned i = 0; i < n_acquired; i++)
		for (unsigned j = 0; j < i; j++)
			cr_assert_eq(strcmp(acquired[i].key, acquired[j].key) == 0, i / 2 == j / 2);
}
