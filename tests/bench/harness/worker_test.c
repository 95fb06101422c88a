/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include <criterion/criterion.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bench/harness/sync.h"
#include "bench/harness/worker.h"

static void count(struct worker *w, const void *with)
{
	(void)with;
	while (worker_goes_on(w)) {
		w->done++;
		add_acq_rel((uint32_t *)worker_shared(w), 1u);
		sleep_ns(NS_PER_MS);
	}
}

Test(worker, a_group_works_in_turns_and_shares_memory)
{
	struct group_plan plan = { .name = "count", .n = 3, .turn = count, .shared_bytes = 8 };
	struct worker_group group;
	uint64_t took, all = 0;

	cr_assert_eq(group_start(&group, &plan), 0);
	for (unsigned turn = 0; turn < 2; turn++) {
		cr_assert_eq(group_turn(&group, 30 * NS_PER_MS, &took), 0);
		for (unsigned i = 0; i < 3; i++) {
			cr_assert_eq(group_worker(&group, i)->index, i);
			all += group_worker(&group, i)->done;
		}
		cr_assert_eq(*(uint32_t *)worker_shared(group_worker(&group, 0)), all);
	}
	group_stop(&group);
	group_stop(&group);
}

Test(worker, a_turn_may_be_begun_and_ended_apart)
{
	struct group_plan plan = { .name = "count", .n = 2, .turn = count, .shared_bytes = 8 };
	struct worker_group group;
	uint64_t took = 0;

	cr_assert_eq(group_start(&group, &plan), 0);
	group_go(&group);
	sleep_ns(10 * NS_PER_MS);
	cr_assert_eq(group_halt(&group, &took), 0);
	cr_assert_geq(took, 10 * NS_PER_MS);
	cr_assert(group_worker(&group, 0)->done > 0);
	group_stop(&group);
}

static void see_core(struct worker *w, const void *with)
{
	cpu_set_t set;

	(void)with;
	worker_pin(0, 1);
	worker_pin(0, (int)w->index); /* the pin above must not hide the other cores from this one */
	sched_getaffinity(0, sizeof(set), &set);
	w->done = CPU_COUNT(&set);
	for (unsigned i = 0; i < 64; i++)
		w->state[2] |= (uint64_t)CPU_ISSET(i, &set) << i;
}

Test(worker, who_is_pinned_has_one_core_and_the_next_one_another)
{
	struct group_plan plan = { .name = "pinned", .n = 3, .turn = see_core };
	int cores = worker_cores();
	struct worker_group group;
	uint64_t took, seen = 0;

	cr_assert_eq(group_start(&group, &plan), 0);
	group_go(&group);
	cr_assert_eq(group_finish(&group, &took), 0);
	for (unsigned i = 0; i < 3; i++) {
		cr_expect_eq(group_worker(&group, i)->done, 1);
		seen |= group_worker(&group, i)->state[2];
	}
	cr_expect_eq(__builtin_popcountll(seen), MIN(cores, 3));
	group_stop(&group);
}

static void end_soon(struct worker *w, const void *with)
{
	(void)with;
	sleep_ns(5 * NS_PER_MS);
	w->done = 1;
}

Test(worker, a_turn_that_ends_by_itself_is_waited_for)
{
	struct group_plan plan = { .name = "soon", .n = 2, .turn = end_soon };
	struct worker_group group;
	uint64_t took = 0;

	cr_assert_eq(group_start(&group, &plan), 0);
	group_go(&group);
	cr_assert_eq(group_finish(&group, &took), 0);
	cr_assert_geq(took, 5 * NS_PER_MS);
	cr_assert_eq(group_worker(&group, 1)->done, 1);
	group_stop(&group);
}

Test(worker, a_group_that_was_killed_is_gone)
{
	struct group_plan plan = { .name = "count", .n = 2, .turn = count, .shared_bytes = 8 };
	struct worker_group group;
	uint64_t took;

	cr_assert_eq(group_start(&group, &plan), 0);
	pid_t pid = group.pids[0];
	group_go(&group);
	group_kill(&group);
	cr_assert(kill(pid, 0) < 0);
	group_go(&group);
	cr_assert_eq(group_halt(&group, &took), -ECHILD);
	group_stop(&group);
}

static void fail(struct worker *w, const void *with)
{
	(void)with;
	worker_fail(w, "first of %d", 2);
	worker_fail(w, "second");
}

Test(worker, errors_are_counted_and_the_first_is_told)
{
	struct group_plan plan = { .name = "fail", .n = 2, .turn = fail };
	char why[WORKER_WHY] = "";
	struct worker_group group;
	uint64_t took;

	cr_assert_eq(group_start(&group, &plan), 0);
	cr_assert_eq(group_errors(&group, why), 0);
	cr_assert_eq(group_turn(&group, NS_PER_MS, &took), 0);
	cr_assert_eq(group_errors(&group, why), 4);
	cr_assert_str_eq(why, "first of 2");
	group_stop(&group);
}

static void die(struct worker *w, const void *with)
{
	(void)with;
	if (w->index == 1)
		_exit(3);
}

Test(worker, a_group_of_which_one_died_is_gone)
{
	struct group_plan plan = { .name = "die", .n = 2, .turn = die };
	struct worker_group group;
	uint64_t took;

	cr_assert_eq(group_start(&group, &plan), 0);
	cr_assert_eq(group_turn(&group, NS_PER_MS, &took), -ECHILD);
	cr_assert_eq(group_turn(&group, NS_PER_MS, &took), -ECHILD);
	cr_assert_eq(group_errors(&group, NULL), 0);
	group_stop(&group);
}

/* ---- open loop ---- */

/* Stalls for 200 ms in the first operation, and takes no time in the others. One operation is due each millisecond, so
 * each that was due during the stall starts late. */
static void stall_once(struct worker *w, const void *with)
{
	(void)with;
	while (worker_goes_on(w)) {
		uint64_t start = worker_start_ns(w);
		if (!w->done)
			sleep_ns(200 * NS_PER_MS);
		uint64_t end = now_ns();
		worker_record(w, start, end);
		w->state[0] += end - start > 5 * NS_PER_MS;
	}
}

Test(worker, an_open_loop_counts_the_wait_of_all_behind_a_slow_one_also_after_the_turns_end)
{
	struct group_plan plan = { .name = "stall", .n = 1, .turn = stall_once, .rate = 1000 };
	struct worker_group group;
	uint64_t took;

	cr_assert_eq(group_start(&group, &plan), 0);
	cr_assert_eq(group_turn(&group, 20 * NS_PER_MS, &took), 0);
	cr_assert_geq(group_worker(&group, 0)->state[0], 190);
	cr_assert_geq(histogram_quantile(&group_worker(&group, 0)->seen, 0.5), 50 * NS_PER_MS * PS_PER_NS);
	cr_assert_eq(group_errors(&group, NULL), 0);
	group_stop(&group);
}

static void tick(struct worker *w, const void *with)
{
	(void)with;
	while (worker_goes_on(w)) {
		uint64_t start = worker_start_ns(w);
		worker_record(w, start, now_ns());
	}
}

Test(worker, the_schedule_of_an_open_loop_goes_on_from_turn_to_turn)
{
	struct group_plan plan = { .name = "tick", .n = 2, .turn = tick, .rate = 40 };
	uint64_t took, all_ns = 0, done = 0;
	struct worker_group group;

	cr_assert_eq(group_start(&group, &plan), 0);
	for (unsigned turn = 0; turn < 20; turn++) {
		cr_assert_eq(group_turn(&group, 10 * NS_PER_MS, &took), 0);
		all_ns += took;
		for (unsigned i = 0; i < plan.n; i++)
			done += group_worker(&group, i)->done;
	}
	cr_assert(done > 2 && done <= 2 + all_ns / (25 * NS_PER_MS), "%lu in %lu ns", (unsigned long)done,
		  (unsigned long)all_ns);
	group_stop(&group);
}

Test(worker, a_closed_loop_starts_when_it_is_asked)
{
	struct worker w = { .index = 0 };
	uint64_t before = now_ns(), start = worker_start_ns(&w);

	cr_assert(start >= before && start <= now_ns());
}
