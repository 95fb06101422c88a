/* SPDX-License-Identifier: Apache-2.0 */
/* crowd: measures acquires that need consensus, while far more processes than cores contend for other locks. It shows
 * how long the agents wait for a core. The measured process raises its priority if it may, to exclude its own wait. */
#include <stdio.h>

#include "bench/harness/case.h"
#include "bench/harness/client.h"
#include "bench/harness/progress.h"
#include "bench/cases/quorum.h"
#include "bench/harness/sync.h"

#define CROWD 200u
#define LOCKS 4u
#define LIMIT_MS 500

struct scene {
	struct quorum_with with;
	struct series *quiet, *full;
};

static void crowd_begin(struct worker *w, const void *with)
{
	const struct bench_cluster *c = with;
	char key[KEY_BYTES];

	snprintf(key, sizeof(key), KEY_DIRECTORY "crowd/%u", w->index % LOCKS);
	client_open_lock(w, c, 0, ROLE_ANY, key);
}

static void crowd_turn(struct worker *w, const void *with)
{
	paxshm_lock_handle *lock = client_lock(w);
	bool ok = lock;

	(void)with;
	while (ok && worker_goes_on(w)) {
		ok = client_acquire(w, lock) && client_release(w, lock);
		w->done += ok;
	}
}

static void turn_beside(struct worker_group *crowd, struct series *s, unsigned round, uint64_t ns)
{
	char why[WORKER_WHY];
	uint64_t took = 0;

	group_go(crowd);
	series_turn(s, round, ns);
	if (group_halt(crowd, &took) < 0)
		series_fail(s, "a background process died or hung");
	else if (group_errors(crowd, why))
		series_fail(s, why);
}

static void measure(struct scene *scene, struct worker_group *crowd, double seconds)
{
	uint64_t ns = (uint64_t)(seconds * (double)NS_PER_S / ROUNDS);

	for (unsigned r = 0; r < ROUNDS && !scene->full->errors; r++) {
		progress("crowd", "one program, and nobody else");
		series_turn(scene->quiet, r, ns);
		progress("crowd", "one program beside many");
		turn_beside(crowd, scene->full, r, ns);
	}
	progress_end();
}

static void report(struct bench *b, const struct scene *scene)
{
	struct baseline quiet = { .name = "nobody else runs", .part = { scene->quiet } };
	struct derived slowest = {
		.n = series_done(scene->full), .limit_name = "500 ms", .limit = LIMIT_MS, .from = { scene->full }
	};
	char metric[40];

	for (unsigned r = 0; r < ROUNDS; r++)
		slowest.value = MAX(slowest.value, series_quantile(scene->full, r, 1) / ps_in("ms"));
	snprintf(metric, sizeof(metric), "beside %u programs", CROWD);
	report_latency(&b->report, "crowd", metric, "us", scene->full, &quiet);
	report_derived(&b->report, "crowd", "the slowest", "ms", &slowest);
}

static int run(struct bench *b)
{
	struct scene scene = { .with = { .cluster = &b->cluster, .role = ROLE_ANY, .first = true } };
	struct group_plan many = { .name = "crowd",
				   .n = CROWD,
				   .begin = crowd_begin,
				   .turn = crowd_turn,
				   .end = client_end,
				   .with = &b->cluster };
	struct group_plan asks = quorum_plan("acquire", &scene.with);
	struct worker_group crowd = { .shared = NULL };

	progress("crowd", "starting its programs");
	scene.quiet = series_new(&asks);
	scene.full = series_new(&asks);
	if (group_start(&crowd, &many) < 0)
		series_fail(scene.full, "its processes did not start");
	else
		measure(&scene, &crowd, b->seconds);
	report(b, &scene);
	group_stop(&crowd);
	series_free(scene.quiet);
	series_free(scene.full);
	return 0;
}

const struct bench_case case_crowd = { .name = "crowd",
				       .what = "acquire while 200 programs take turns on other locks",
				       .limit = "the same while nobody else runs; 500 ms for the slowest",
				       .run = run };
