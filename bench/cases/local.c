/* SPDX-License-Identifier: Apache-2.0 */
/* local: one process acquires and releases an uncontended lock that is delegated to its host. It is measured by handle,
 * with and without a deadline, and by key. All measurements use the same lock, but never at the same time. */
#include "bench/cases/local.h"

#include "bench/harness/case.h"
#include "bench/harness/baseline.h"
#include "bench/harness/client.h"
#include "bench/harness/sync.h"

#define COUNT_KEY KEY_DIRECTORY "local/count"
#define TIMED_KEY KEY_DIRECTORY "local/surface-temperature-daily-means.nc"
static_assert(sizeof(TIMED_KEY) - 1 == 100, "bench/README.md states this length");

#define COUNTED 1000u /* the acquire-release pairs whose system calls are counted */

static void local_begin(struct worker *w, const void *with)
{
	const struct local_with *how = with;

	client_open_lock(w, how->cluster, -1, ROLE_HOME, TIMED_KEY);
}

static void local_turn(struct worker *w, const void *with)
{
	const struct local_with *wanted = with;
	const struct client *cl = w->own;
	paxshm_lock_handle *lock = client_lock(w);

	while (lock && worker_goes_on(w)) {
		struct paxshm_acquire options = client_options();
		const struct paxshm_acquire *how = wanted->deadline ? &options : NULL;
		int wrong = 0;

		uint64_t start = now_ns();
		if (wanted->by_key)
			for (unsigned i = 0; i < BASELINE_PAIRS; i++)
				wrong |= paxshm_lock(cl->home, TIMED_KEY) || paxshm_unlock(cl->home, TIMED_KEY);
		else
			for (unsigned i = 0; i < BASELINE_PAIRS; i++)
				wrong |= paxshm_lock_acquire(lock, how, NULL) | paxshm_lock_release(lock);
		uint64_t end = now_ns();
		if (wrong) { /* the error codes were ORed together, so repeat one pair to get a message */
			if (client_acquire_as(w, lock, &options) && client_release(w, lock))
				worker_fail(w, "an acquire or a release failed, and the next one did not");
			break;
		}
		baseline_record_batch(w, end - start, BASELINE_PAIRS);
	}
	client_check_agents(w);
}

struct group_plan local_plan(const char *name, const struct local_with *with)
{
	return (struct group_plan){
		.name = name, .n = 1, .begin = local_begin, .turn = local_turn, .end = client_end, .with = with
	};
}

/* Opens a session and acquires the lock once, so that the counted acquires are warm. */
static void *open_for_count(const void *with)
{
	const struct bench *b = with;
	struct paxshm_options options = PAXSHM_INIT(options);
	struct paxshm_acquire how = client_options();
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
			_exit(1); /* this makes calls_count() fail */
}

static int run(struct bench *b)
{
	struct group_plan mutex = baseline_mutex();
	const struct local_with with[] = { { .cluster = &b->cluster },
					   { .cluster = &b->cluster, .deadline = true },
					   { .cluster = &b->cluster, .by_key = true } };
	struct group_plan plain = local_plan("pair", &with[0]), timed = local_plan("pair, deadline", &with[1]);
	struct group_plan by_key = local_plan("pair, by key", &with[2]);
	struct series *all[] = { series_new(&mutex), series_new(&plain), series_new(&timed), series_new(&by_key) };

	series_measure(all, ARRAY_LEN(all), b->seconds, "local");
	struct baseline by_mutex = { .name = "robust mutex pair", .part = { all[0] } };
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
