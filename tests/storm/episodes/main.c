/* SPDX-License-Identifier: Apache-2.0 */
/* episodes SECONDS SEED SOCKET...: runs episodes on the hosts with these sockets, and fails if one stalls. */
#include <inttypes.h>
#include <sys/wait.h>

#include "lib/base/clock.h"
#include "tests/storm/episodes/actor.h"
#include "tests/storm/episodes/judge.h"
#include "tests/storm/episodes/stage.h"

#define EPISODES_MIN 200u /* however slow the machine is */

static void spawn_missing_processes(void)
{
	for (unsigned i = 0; i < ACTORS_MAX; i++) {
		const struct stage_process *p = &stage->processes[i];

		if (p->has_died)
			waitpid(p->pid, NULL, 0);
		else if (p->pid)
			continue;
		actors_spawn(i);
		judge_await_actor();
	}
}

static void run_episode(const struct plan *plan)
{
	spawn_missing_processes();
	stage->plan = *plan;
	for (unsigned i = 0; i < plan->n; i++)
		stage->step[i] = "not begun";
	stage_start_actor(0);
	for (unsigned i = 0; i < plan->n; i++)
		judge_await_actor();
	for (unsigned i = 0; i < plan->n; i++) {
		if (plan->parts[i].end != END_STAYS)
			continue;
		sem_post(&stage->over);
		judge_await_actor();
	}
}

int main(int argc, char **argv)
{
	unsigned n = 0, of[SUBJECTS] = { 0 }, with_threads = 0;

	if (argc < 4 || argc > 3 + (int)STAGE_HOSTS) {
		fputs("usage: episodes SECONDS SEED SOCKET...\n", stderr);
		return 2;
	}
	uint64_t seconds = strtoull(argv[1], NULL, 10), seed = strtoull(argv[2], NULL, 10);

	setvbuf(stdout, NULL, _IOLBF, 0);
	printf("EPISODES_SEED=%" PRIu64 "\n", seed);
	stage_init(argv + 3, (unsigned)argc - 3);
	judge_init();
	uint64_t until_ns = paxshm_deadline_ms(1000 * seconds);

	for (; n < EPISODES_MIN || clock_ns(CLOCK_MONOTONIC) < until_ns; n++) {
		struct plan plan = plan_make(seed, n, stage->hosts);

		run_episode(&plan);
		of[plan.subject]++;
		with_threads += plan_shares_a_session(&plan);
	}
	printf("%u episodes: %u of locks, %u of names, %u of messages; %u with threads of one session\n", n,
	       of[SUBJECT_LOCK], of[SUBJECT_NAME], of[SUBJECT_MESSAGE], with_threads);
	printf("the longest step took %u rounds; %u are a stall\n", judge_most_rounds(), STALL_ROUNDS);
	return 0;
}
