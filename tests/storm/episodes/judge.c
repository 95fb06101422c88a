/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/storm/episodes/judge.h"

#include <errno.h>
#include <glob.h>

#include "lib/base/clock.h"
#include "lib/process/process_stat.h"
#include "tests/storm/episodes/stage.h"

#define ROUND_PAUSE_NS (10 * NS_PER_MS)

static paxshm_session *sessions[STAGE_HOSTS];
static unsigned most_rounds;

static void pass_lock_round(void)
{
	static unsigned number;
	struct paxshm_acquire how = PAXSHM_INIT(how);
	char key[32];

	snprintf(key, sizeof(key), "round-%u", number++);
	how.deadline_ns = paxshm_deadline_ms(STAGE_TIMEOUT_MS);
	for (unsigned host = 0; host < stage->hosts; host++) {
		int rc = paxshm_lock_with(sessions[host], key, &how, NULL) ?: paxshm_unlock(sessions[host], key);

		if (rc)
			stage_fail("the lock %s on host %u: %s", key, host + 1, paxshm_strerror(rc));
	}
}

void judge_init(void)
{
	for (unsigned host = 0; host < stage->hosts; host++) {
		struct paxshm_status status = PAXSHM_INIT(status);

		sessions[host] = stage_open(host);
		while (paxshm_status(sessions[host], 0, &status) == -EAGAIN)
			;
		ASSERT(status.agent_pid && !status.foreign_pids);
		stage_pin((pid_t)status.agent_pid, stage->agents_core);
	}
	pass_lock_round();
}

static bool thread_sleeps(const char *stat_path)
{
	struct process_stat thread;

	return process_stat_read(stat_path, &thread) == 0 && (thread.state == 'S' || thread.state == 'Z');
}

static bool all_actors_sleep(void)
{
	bool all = true;

	for (unsigned i = 0; all && i < ACTORS_MAX; i++) {
		char pattern[64];
		glob_t threads;

		snprintf(pattern, sizeof(pattern), "/proc/%d/task/*/stat", stage->processes[i].pid);
		all = glob(pattern, 0, NULL, &threads) == 0;
		for (size_t k = 0; all && k < threads.gl_pathc; k++)
			all = thread_sleeps(threads.gl_pathv[k]);
		globfree(&threads);
	}
	return all;
}

static bool is_done_soon(void)
{
	struct timespec until = timespec_of(clock_ns(CLOCK_REALTIME) + ROUND_PAUSE_NS);

	return sem_timedwait(&stage->done, &until) == 0;
}

void judge_await_actor(void)
{
	uint64_t deadline_ns = paxshm_deadline_ms(STAGE_TIMEOUT_MS);
	unsigned steps = stage->steps, rounds = 0;

	while (!is_done_soon()) {
		if (stage->has_failed)
			exit(1);
		if (clock_ns(CLOCK_MONOTONIC) > deadline_ns)
			stage_fail("it does not end");
		pass_lock_round();
		rounds += all_actors_sleep();
		if (steps != stage->steps) {
			steps = stage->steps;
			rounds = 0;
		}
		if (rounds == STALL_ROUNDS)
			stage_fail("it has stalled, while %u other locks went round all hosts", rounds);
		most_rounds = MAX(most_rounds, rounds);
	}
}

unsigned judge_most_rounds(void)
{
	return most_rounds;
}
