/* SPDX-License-Identifier: Apache-2.0 */
/*
 * local: one process acquires and releases a lock that is delegated to its host and that nobody else requests. The
 * two series use the same lock in turns: it is free whenever one begins.
 */
#include "bench/cases/local.h"

#include "bench/harness/case.h"
#include "bench/harness/baseline.h"
#include "bench/harness/member.h"
#include "bench/harness/sync.h"

#define COUNT_KEY KEY_DIRECTORY "local/count"

#define COUNTED 1000u /* pairs whose system calls are counted */

static void local_begin(struct worker *w, const void *with)
{
	const struct local_with *how = with;

	member_open_lock(w, how->cluster, -1, PART_HOME, KEY_DIRECTORY "local/one");
}

static void local_turn(struct worker *w, const void *with)
{
	const struct local_with *wanted = with;
	paxshm_lock_handle *lock = member_lock(w);

	while (lock && worker_goes_on(w)) {
		struct paxshm_acquire options = member_options();
		const struct paxshm_acquire *how = wanted->deadline ? &options : NULL;
		int wrong = 0;

		uint64_t start = now_ns();
		for (unsigned i = 0; i < BASELINE_PAIRS; i++)
			wrong |= paxshm_lock_acquire(lock, how, NULL) | paxshm_lock_release(lock);
		uint64_t end = now_ns();
		if (wrong) { /* of many answers: once more, to say which */
			if (member_acquire_as(w, lock, &options) && member_release(w, lock))
				worker_fail(w, "an acquire or a release failed, and the next one did not");
			break;
		}
		baseline_saw_batch(w, end - start, BASELINE_PAIRS);
	}
	member_look(w);
}

struct crew_plan local_plan(const char *name, const struct local_with *with)
{
	return (struct crew_plan){
		.name = name, .n = 1, .begin = local_begin, .turn = local_turn, .end = member_end, .with = with
	};
}

/* ---- system calls ---- */

/* Acquired once: what follows is warm. */
static void *open_for_count(const void *with)
{
	const struct bench *b = with;
	struct paxshm_options options = PAXSHM_INIT(options);
	struct paxshm_acquire how = member_options();
	paxshm_lock_handle *lock;
	paxshm_session *s;

	options.socket = b->cluster.socket[0];
	if (paxshm_open(&s, &options) < 0 || paxshm_lock_ref(s, COUNT_KEY, strlen(COUNT_KEY), &lock) < 0)
		return NULL;
	return paxshm_lock_acquire(lock, &how, NULL) == 0 && paxshm_lock_release(lock) == 0 ? lock : NULL;
}

static void pairs_for_count(void *lock)
{
	for (unsigned i = 0; i < COUNTED; i++)
		if (paxshm_lock_acquire(lock, NULL, NULL) < 0 || paxshm_lock_release(lock) < 0)
			_exit(1); /* the count fails */
}

static int run(struct bench *b)
{
	struct crew_plan mutex = baseline_mutex();
	const struct local_with with[] = { { .cluster = &b->cluster }, { .cluster = &b->cluster, .deadline = true } };
	struct crew_plan plain = local_plan("pair", &with[0]), timed = local_plan("pair, deadline", &with[1]);
	struct series *all[] = { series_new(&mutex), series_new(&plain), series_new(&timed) };

	series_measure(all, ARRAY_LEN(all), b->seconds, "local");
	struct beside by_mutex = { .name = "robust mutex pair", .part = { all[0] } };
	for (unsigned i = 1; i < ARRAY_LEN(all); i++)
		report_latency(&b->report, "local", all[i]->name, "ns", all[i], &by_mutex);
	for (unsigned i = 0; i < ARRAY_LEN(all); i++)
		series_free(all[i]);
	bench_count_calls(b, "local", open_for_count, pairs_for_count, COUNTED);
	return 0;
}

const struct bench_case case_local = { .name = "local",
				       .what = "one process acquires and releases a lock that nobody else requests",
				       .limit = "a robust, process-shared pthread mutex; no system call",
				       .run = run };
