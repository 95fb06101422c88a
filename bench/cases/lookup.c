/* SPDX-License-Identifier: Apache-2.0 */
/* lookup: measures paxshm_holder(), which reads a lock's holder from this host's shared memory. The baseline is two
 * dependent loads: one for the position of the entry, and one for the entry. */
#include <stdio.h>
#include <string.h>

#include "bench/harness/case.h"
#include "bench/harness/fill.h"
#include "bench/harness/baseline.h"
#include "bench/harness/client.h"
#include "bench/harness/progress.h"
#include "bench/harness/sync.h"

#define MIDDLE_KEY 4u /* the number of a key that has about the mean length */
#define COUNTED 1000u /* lookups whose system calls are counted */

struct lookup_with {
	const struct bench_cluster *cluster;
	unsigned keys;
	bool random;
};

struct batch {
	char key[BASELINE_BATCH][KEY_BYTES];
	size_t len[BASELINE_BATCH];
};

static void lookup_begin(struct worker *w, const void *with)
{
	const struct lookup_with *l = with;

	client_open(w, l->cluster, 0);
	w->state[0] = 1; /* seeds the random choice of keys */
}

static bool look_batch(struct worker *w, paxshm_session *s, const struct batch *batch)
{
	struct paxshm_who who = PAXSHM_INIT(who);
	int rc = 0;

	uint64_t start = now_ns();
	for (unsigned i = 0; i < BASELINE_BATCH && rc == 0; i++)
		rc = paxshm_holder(s, batch->key[i], batch->len[i], 0, &who);
	uint64_t end = now_ns();
	if (rc < 0) {
		worker_fail(w, "holder: %s", paxshm_strerror(rc));
		return false;
	}
	baseline_record_batch(w, end - start, BASELINE_BATCH);
	return true;
}

static void lookup_turn(struct worker *w, const void *with)
{
	const struct lookup_with *l = with;
	paxshm_session *s = client_find(w, ROLE_ANY);
	struct batch batch;
	unsigned hot = MIN(MIDDLE_KEY, l->keys - 1);
	bool ok = s;

	while (ok && worker_goes_on(w)) {
		for (unsigned i = 0; i < BASELINE_BATCH; i++)
			batch.len[i] = fill_key(batch.key[i],
						l->random ? (unsigned)(random_next(&w->state[0]) % l->keys) : hot);
		ok = look_batch(w, s, &batch);
	}
	client_check_agents(w);
}

static void measure(struct bench *b, unsigned keys, bool random, double bytes_a_lock, const char *name)
{
	struct lookup_with with = { .cluster = &b->cluster, .keys = keys, .random = random };
	size_t bytes = random ? (size_t)(bytes_a_lock * keys) : 0;
	struct group_plan loads = baseline_loads(&bytes);
	struct group_plan plan = {
		.name = name, .n = 1, .begin = lookup_begin, .turn = lookup_turn, .end = client_end, .with = &with
	};
	struct series *all[2] = { series_new(&loads), series_new(&plan) };

	series_measure(all, 2, b->seconds, "lookup");
	struct baseline baseline = { .name = "2 dependent loads", .part = { all[0] } };
	report_latency(&b->report, "lookup", name, "ns", all[1], &baseline);
	series_free(all[0]);
	series_free(all[1]);
}

static void *open_for_count(const void *with)
{
	const struct bench *b = with;
	struct paxshm_options options = PAXSHM_INIT(options);
	struct paxshm_who who = PAXSHM_INIT(who);
	char key[KEY_BYTES];
	size_t len = fill_key(key, 0);
	paxshm_session *s;

	options.socket = b->cluster.socket[0];
	return paxshm_open(&s, &options) == 0 && paxshm_holder(s, key, len, 0, &who) == 0 ? s : NULL;
}

static void look_for_count(void *session)
{
	struct paxshm_who who = PAXSHM_INIT(who);
	char key[KEY_BYTES];
	size_t len = fill_key(key, 0);

	for (unsigned i = 0; i < COUNTED; i++)
		(void)paxshm_holder(session, key, len, 0, &who);
}

static int look_among(struct bench *b, unsigned keys, double bytes_a_lock)
{
	struct fill fill;
	char hot[40], random[40];
	int rc = bench_need_table(b, keys, keys);

	if (rc < 0)
		return rc;
	snprintf(hot, sizeof(hot), keys == 1 ? "1 key" : "%u keys, hot", keys);
	snprintf(random, sizeof(random), "%u keys, random", keys);
	if (bench_room(b, keys, "lookup", keys == 1 ? hot : random, "ns") <= 0)
		return 0;
	progress("lookup", "acquiring the locks");
	if (fill_start(&fill, &(struct fill_keys){ .cluster = &b->cluster, .to = keys }) < 0) {
		report_failure(&b->report, "lookup", keys == 1 ? hot : random, "ns", fill.why);
	} else {
		if (keys == 1)
			bench_count_calls(b, "lookup", open_for_count, look_for_count, COUNTED);
		measure(b, keys, false, bytes_a_lock, hot);
		if (keys > 1)
			measure(b, keys, true, bytes_a_lock, random);
	}
	fill_end(&fill);
	return 0;
}

/* Measures lookups among 1, 1,000 and --keys locks. With --cluster, each run gets a lock table of that size. The bytes
 * per lock are taken from the largest table, in which the fixed overhead is negligible. */
static int run(struct bench *b)
{
	unsigned sizes[] = { 1, MIN(1000u, b->keys), b->keys };
	int rc = bench_need_table(b, b->keys, b->keys);
	double bytes = rc < 0 ? 0 : client_bytes_a_lock(b->cluster.socket[0], CLIENT_TABLES);

	for (size_t i = 0; rc == 0 && i < ARRAY_LEN(sizes); i++)
		if (i == 0 || sizes[i] > sizes[i - 1])
			rc = look_among(b, sizes[i], bytes);
	return rc;
}

const struct bench_case case_lookup = {
	.name = "lookup",
	.what = "look up the holder among 1, 1000 and 250000 locks: always the same key, random keys",
	.limit = "two dependent random memory loads",
	.alone = true,
	.needs = true,
	.run = run
};
