/* SPDX-License-Identifier: Apache-2.0 */
/* repair: kills a process that holds 100,000 locks. It measures the time until a waiter on its host has the last lock,
 * and until it has all of them. It also measures how much that slows acquires which need consensus. */
#include <stdio.h>

#include "bench/harness/case.h"
#include "bench/harness/fill.h"
#include "bench/harness/progress.h"
#include "bench/cases/quorum.h"
#include "bench/harness/sync.h"

#define LOCKS 100000u
#define LIMIT_MS 200.0
#define QUIET_NS (200 * NS_PER_MS)
#define REST_NS (50 * NS_PER_MS) /* the time for the waiter to fall asleep in the wait queue */
#define TIMEOUT_NS (20 * NS_PER_S)

/* The waiter reports its progress to paxbench here. */
struct waiter_shared {
	uint64_t asked_at, last_at, all_at; /* each is 0 until it has happened */
	uint64_t unreported;                /* counts the grants that lacked PAXSHM_OWNER_DIED */
};

static bool take_over(struct worker *w, struct waiter_shared *shared, paxshm_lock_handle *lock)
{
	struct paxshm_acquire how = client_options();
	struct paxshm_grant grant = PAXSHM_INIT(grant);
	int rc = paxshm_lock_acquire(lock, &how, &grant);
	if (rc < 0)
		worker_fail(w, "acquire after the holder's death: %s", paxshm_strerror(rc));
	else
		shared->unreported += !(grant.flags & PAXSHM_OWNER_DIED);
	return rc == 0;
}

/* Acquires the last lock first, then all others, and releases them at the end. */
static void waiter_turn(struct worker *w, const void *with)
{
	const struct fill_keys *keys = with;
	struct waiter_shared *shared = worker_shared(w);
	const struct client *cl = w->own;
	unsigned got = 0;

	if (!cl || cl->n_locks != keys->to)
		return;
	paxshm_lock_handle *last = cl->lock[cl->n_locks - 1];
	store_release(&shared->asked_at, now_ns());
	if (take_over(w, shared, last)) {
		store_release(&shared->last_at, now_ns());
		while (got < cl->n_locks - 1 && take_over(w, shared, cl->lock[got]))
			got++;
		if (got == cl->n_locks - 1)
			store_release(&shared->all_at, now_ns());
		client_release(w, last);
	}
	for (unsigned i = 0; i < got; i++)
		client_release(w, cl->lock[i]);
}

/* ---- the case ---- */

struct scenario {
	/* The waiter acquires each lock once before the holder does, so that its first use is not measured. */
	struct fill_keys holder, waiter;
	struct series *quiet, *busy, *last, *all;
};

static bool wait_for(const uint64_t *word)
{
	uint64_t begun = now_ns();

	while (!load_acquire(word) && now_ns() - begun < TIMEOUT_NS)
		sleep_ns(100 * NS_PER_US);
	return load_acquire(word);
}

/* Kills the holder once the waiter waits for the last lock, and waits until the waiter has acquired all locks. */
static void kill_holder(struct scenario *a, unsigned round, struct worker_group *holder, struct worker_group *waiter)
{
	struct waiter_shared *shared = worker_shared(group_worker(waiter, 0));
	char why[WORKER_WHY];
	uint64_t took = 0;

	group_go(waiter);
	wait_for(&shared->asked_at);
	sleep_ns(REST_NS);
	group_go(&a->busy->group);
	uint64_t killed_at = now_ns();
	group_kill(holder);
	wait_for(&shared->last_at); /* all locks are free once the last is granted: stop timing other acquires */
	int rc = group_halt(&a->busy->group, &took);
	series_take(a->busy, round, rc, took);
	bool all = wait_for(&shared->all_at);
	if (group_finish(waiter, &took) < 0)
		series_fail(a->all, "the process that waited died or hung");
	else if (group_errors(waiter, why))
		series_fail(a->all, why);
	else if (!all)
		series_fail(a->all, "not all locks were granted in time");
	else if (shared->unreported)
		series_fail(a->all, "a grant did not report the death of the last holder");
	else {
		series_record(a->last, round, shared->last_at - killed_at);
		series_record(a->all, round, shared->all_at - killed_at);
	}
}

static void one_round(struct scenario *a, unsigned round)
{
	struct group_plan holds = {
		.name = "holder", .n = 1, .begin = fill_begin, .end = fill_close, .with = &a->holder
	};
	struct group_plan waits = { .name = "waiter",
				    .n = 1,
				    .begin = fill_begin,
				    .turn = waiter_turn,
				    .end = fill_close,
				    .with = &a->waiter,
				    .shared_bytes = sizeof(struct waiter_shared) };
	struct worker_group holder = { .shared = NULL }, waiter = { .shared = NULL };
	char why[WORKER_WHY];

	progress("repair", "acquiring the locks of the process to be killed");
	if (group_start(&waiter, &waits) < 0 || group_start(&holder, &holds) < 0)
		series_fail(a->all, "its processes did not start");
	else if (group_errors(&holder, why) || group_errors(&waiter, why))
		series_fail(a->all, why);
	if (!a->all->errors) {
		progress("repair", "nobody dies");
		series_turn(a->quiet, round, QUIET_NS);
		progress("repair", "a process is killed");
		kill_holder(a, round, &holder, &waiter);
	}
	group_stop(&holder);
	group_stop(&waiter);
}

static void report(struct bench *b, const struct scenario *a)
{
	struct baseline quiet = { .name = "nobody dies", .part = { a->quiet } };
	char metric[40];

	if (a->all->errors) {
		report_failure(&b->report, "repair", "all locks", "ms", a->all->why);
		return;
	}
	snprintf(metric, sizeof(metric), "last of %u", a->waiter.to);
	report_value(&b->report, "repair", metric, "ms", series_median(a->last, 0.5) / ps_in("ms"), ROUNDS, "200 ms",
		     LIMIT_MS);
	snprintf(metric, sizeof(metric), "all %u", a->waiter.to);
	report_value(&b->report, "repair", metric, "ms", series_median(a->all, 0.5) / ps_in("ms"), ROUNDS, "200 ms",
		     LIMIT_MS);
	report_latency(&b->report, "repair", "quorum meanwhile", "us", a->busy, &quiet);
}

static int run(struct bench *b)
{
	unsigned keys = MIN(b->keys, LOCKS);
	char settings[64];

	snprintf(settings, sizeof(settings), "locks=%u claims=%u", KEY_LOCKS * (keys + keys / 4 + 16384),
		 2 * keys + 16384);
	int rc = bench_need(b, 0, settings);
	if (rc == 0)
		rc = bench_room(b, keys, "repair", "all locks", "ms");
	if (rc <= 0)
		return rc;
	int host = client_host(&b->cluster, ROLE_HOME); /* prefer the leader, which has the most work */
	if (host < 0) {
		report_failure(&b->report, "repair", "all locks", "ms", "no agent answers");
		return 0;
	}
	struct fill_keys locks = { .cluster = &b->cluster, .to = keys, .host = (unsigned)host };
	struct quorum_with with = { .cluster = &b->cluster, .role = ROLE_ANY, .host = host };
	struct group_plan plan = quorum_plan("acquire", &with);
	struct scenario a = { .holder = locks,
			      .waiter = locks,
			      .quiet = series_new(&plan),
			      .busy = series_new(&plan),
			      .last = series_new(NULL),
			      .all = series_new(NULL) };

	a.waiter.release = true;
	for (unsigned r = 0; r < ROUNDS && !a.all->errors; r++)
		one_round(&a, r);
	progress_end();
	report(b, &a);
	series_free(a.quiet);
	series_free(a.busy);
	series_free(a.last);
	series_free(a.all);
	return 0;
}

const struct bench_case case_repair = {
	.name = "repair",
	.what = "a process with 100000 locks is killed: time until another one has had them all",
	.limit = "200 ms; for acquires of other programs, the same without that death",
	.needs = true,
	.run = run
};
