/* SPDX-License-Identifier: Apache-2.0 */
/*
 * repair: a process that holds 100000 locks is killed. How long until a waiter on its host has the last of them,
 * and all of them; and what acquires that need the cluster cost meanwhile.
 */
#include <stdio.h>

#include "bench/harness/case.h"
#include "bench/harness/fill.h"
#include "bench/harness/progress.h"
#include "bench/cases/quorum.h"
#include "bench/harness/sync.h"

#define LOCKS 100000u
#define LIMIT_MS 200.0
#define QUIET_NS (200 * NS_PER_MS)
#define REST_NS (50 * NS_PER_MS) /* until the heir sleeps in the wait queue */
#define TIMEOUT_NS (20 * NS_PER_S)

/* Between paxbench and the heir. */
struct heir_shared {
	uint64_t asked_at, last_at, all_at; /* 0: not yet */
	uint64_t untold;                    /* grants that did not say that the owner died */
};

static bool inherit(struct worker *w, struct heir_shared *shared, paxshm_lock_handle *lock)
{
	struct paxshm_acquire how = member_options();
	struct paxshm_grant grant = PAXSHM_INIT(grant);
	int rc = paxshm_lock_acquire(lock, &how, &grant);
	if (rc < 0)
		worker_fail(w, "acquire after the holder's death: %s", paxshm_strerror(rc));
	else
		shared->untold += !(grant.flags & PAXSHM_OWNER_DIED);
	return rc == 0;
}

/* Acquires the last lock first, then all others, and releases them at the end. */
static void heir_turn(struct worker *w, const void *with)
{
	const struct fill_keys *keys = with;
	struct heir_shared *shared = worker_shared(w);
	const struct member *m = w->own;
	unsigned got = 0;

	if (!m || m->n_locks != keys->to)
		return;
	paxshm_lock_handle *last = m->lock[m->n_locks - 1];
	store_release(&shared->asked_at, now_ns());
	if (inherit(w, shared, last)) {
		store_release(&shared->last_at, now_ns());
		while (got < m->n_locks - 1 && inherit(w, shared, m->lock[got]))
			got++;
		if (got == m->n_locks - 1)
			store_release(&shared->all_at, now_ns());
		member_release(w, last);
	}
	for (unsigned i = 0; i < got; i++)
		member_release(w, m->lock[i]);
}

/* ---- the case ---- */

struct accident {
	/* the heir acquires each lock once before the holder does: its first use of a lock is not measured */
	struct fill_keys holder, heir;
	struct series *quiet, *busy, *last, *all;
};

static bool wait_for(const uint64_t *word)
{
	uint64_t begun = now_ns();

	while (!load_acquire(word) && now_ns() - begun < TIMEOUT_NS)
		sleep_ns(100 * NS_PER_US);
	return load_acquire(word);
}

/* Kills the holder once the heir waits for its last lock, and waits until the heir has had all of them. */
static void kill_holder(struct accident *a, unsigned round, struct crew *holder, struct crew *heir)
{
	struct heir_shared *shared = worker_shared(crew_worker(heir, 0));
	char why[WORKER_WHY];
	uint64_t took = 0;

	crew_go(heir);
	wait_for(&shared->asked_at);
	sleep_ns(REST_NS);
	crew_go(&a->busy->crew);
	uint64_t killed_at = now_ns();
	crew_kill(holder);
	wait_for(&shared->last_at); /* then all locks are free, and the heir acquires the others without the agent */
	int rc = crew_halt(&a->busy->crew, &took);
	series_take(a->busy, round, rc, took);
	bool all = wait_for(&shared->all_at);
	if (crew_finish(heir, &took) < 0)
		series_fail(a->all, "the process that waited died or hung");
	else if (crew_errors(heir, why))
		series_fail(a->all, why);
	else if (!all)
		series_fail(a->all, "not all locks were granted in time");
	else if (shared->untold)
		series_fail(a->all, "a grant did not report the death of the last holder");
	else {
		series_saw(a->last, round, shared->last_at - killed_at);
		series_saw(a->all, round, shared->all_at - killed_at);
	}
}

static void accident(struct accident *a, unsigned round)
{
	struct crew_plan holds = {
		.name = "holder", .n = 1, .begin = fill_begin, .end = fill_close, .with = &a->holder
	};
	struct crew_plan inherits = { .name = "heir",
				      .n = 1,
				      .begin = fill_begin,
				      .turn = heir_turn,
				      .end = fill_close,
				      .with = &a->heir,
				      .shared_bytes = sizeof(struct heir_shared) };
	struct crew holder = { .shared = NULL }, heir = { .shared = NULL };
	char why[WORKER_WHY];

	progress("repair", "acquiring the locks of the process to be killed");
	if (crew_start(&heir, &inherits) < 0 || crew_start(&holder, &holds) < 0)
		series_fail(a->all, "its processes did not start");
	else if (crew_errors(&holder, why) || crew_errors(&heir, why))
		series_fail(a->all, why);
	if (!a->all->errors) {
		progress("repair", "nobody dies");
		series_turn(a->quiet, round, QUIET_NS);
		progress("repair", "a process is killed");
		kill_holder(a, round, &holder, &heir);
	}
	crew_stop(&holder);
	crew_stop(&heir);
}

static void report(struct bench *b, const struct accident *a)
{
	struct beside quiet = { .name = "nobody dies", .part = { a->quiet } };
	char metric[40];

	if (a->all->errors) {
		report_failure(&b->report, "repair", "all locks", "ms", a->all->why);
		return;
	}
	snprintf(metric, sizeof(metric), "last of %u", a->heir.to);
	report_value(&b->report, "repair", metric, "ms", series_median(a->last, 0.5) / ps_in("ms"), ROUNDS, "200 ms",
		     LIMIT_MS);
	snprintf(metric, sizeof(metric), "all %u", a->heir.to);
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
	int host = member_host(&b->cluster, PART_HOME); /* the leader has most to do */
	if (host < 0) {
		report_failure(&b->report, "repair", "all locks", "ms", "no agent answers");
		return 0;
	}
	struct fill_keys locks = { .cluster = &b->cluster, .to = keys, .host = (unsigned)host };
	struct quorum_with with = { .cluster = &b->cluster, .part = PART_ANY, .host = host };
	struct crew_plan plan = quorum_plan("acquire", &with);
	struct accident a = { .holder = locks,
			      .heir = locks,
			      .quiet = series_new(&plan),
			      .busy = series_new(&plan),
			      .last = series_new(NULL),
			      .all = series_new(NULL) };

	a.heir.release = true;
	for (unsigned r = 0; r < ROUNDS && !a.all->errors; r++)
		accident(&a, r);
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
