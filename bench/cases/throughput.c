/* SPDX-License-Identifier: Apache-2.0 */
/* throughput: measures how many pairs of acquire and release many processes complete per second, spread over the voters
 * or all on the leader's host. The baseline is the same load on a cluster of one, which needs no consensus. */
#include <stdio.h>

#include "bench/cases/throughput.h"
#include "bench/harness/baseline.h"
#include "bench/harness/client.h"
#include "bench/harness/sync.h"
#include "lib/base/print.h"

/* Assigns workers to the voters round-robin. Observers get none. */
static int host_for(const struct crowd *crowd, unsigned index)
{
	unsigned voters[BENCH_HOSTS], n = 0;
	struct paxshm_status st;

	ASSERT(crowd->cluster->n > 0);
	for (unsigned i = 0; i < crowd->cluster->n; i++)
		if (client_status(crowd->cluster->socket[i], &st) && st.role == PAXSHM_ROLE_VOTER)
			voters[n++] = i;
	return (int)(n ? voters[index % n] : index % crowd->cluster->n);
}

static void crowd_begin(struct worker *w, const void *with)
{
	const struct crowd *crowd = with;
	int host = crowd->spread == SPREAD_LEADER ? client_host(crowd->cluster, ROLE_HOME) : host_for(crowd, w->index);
	char key[KEY_BYTES];

	client_fresh_key(w, "throughput", key);
	client_open_lock(w, crowd->cluster, host, ROLE_ANY,
			 crowd->keys == KEYS_HOT ? KEY_DIRECTORY "throughput/hot" : key);
}

static bool pair(struct worker *w, paxshm_lock_handle *lock)
{
	uint64_t start = worker_start_ns(w);

	if (!client_acquire(w, lock) || !client_release(w, lock))
		return false;
	worker_record(w, start, now_ns());
	return true;
}

/* Like pair(), but also checks mutual exclusion, because the speed of a broken lock means nothing. */
static bool hot_pair(struct worker *w, paxshm_lock_handle *lock)
{
	uint32_t *inside = worker_shared(w);
	uint64_t start = worker_start_ns(w);

	if (!client_acquire(w, lock))
		return false;
	uint32_t other = swap_acq_rel(inside, w->index + 1);
	if (other)
		worker_fail(w, "process %u owned the lock at the same time", other - 1);
	store_release(inside, 0u);
	if (!client_release(w, lock))
		return false;
	worker_record(w, start, now_ns());
	return !other;
}

static bool fresh_pair(struct worker *w)
{
	const struct client *cl = w->own;
	paxshm_lock_handle *lock;
	char key[KEY_BYTES];

	client_fresh_key(w, "throughput", key);
	if (client_ref(w, cl->home, key, &lock) < 0)
		return false;
	bool ok = pair(w, lock);
	paxshm_lock_unref(lock);
	return ok;
}

/* Times a batch of acquire-release pairs, as reading the clock costs more than a pair. With --rate it times each. */
static bool own_pairs(struct worker *w, paxshm_lock_handle *lock)
{
	struct paxshm_acquire how = client_options();
	bool ok = true;

	if (w->interval_ns)
		return pair(w, lock);
	uint64_t start = now_ns();
	for (unsigned i = 0; ok && i < BASELINE_PAIRS; i++)
		ok = client_acquire_as(w, lock, &how) && client_release(w, lock);
	if (ok)
		baseline_record_batch(w, now_ns() - start, BASELINE_PAIRS);
	return ok;
}

static void crowd_turn(struct worker *w, const void *with)
{
	const struct crowd *crowd = with;
	paxshm_lock_handle *lock = client_lock(w);
	bool ok = lock;

	while (ok && worker_goes_on(w))
		switch (crowd->keys) {
		case KEYS_FRESH: ok = fresh_pair(w); break;
		case KEYS_OWN: ok = own_pairs(w, lock); break;
		case KEYS_HOT: ok = hot_pair(w, lock); break;
		}
	client_check_agents(w);
}

struct series *crowd_series(const struct bench *b, const struct crowd *crowd, const char *name)
{
	struct group_plan plan = { .name = name,
				   .n = b->processes,
				   .begin = crowd_begin,
				   .turn = crowd_turn,
				   .end = client_end,
				   .with = crowd,
				   .shared_bytes = sizeof(uint32_t),
				   .rate = b->rate };
	return series_new(&plan);
}

/* Measures one load on the cluster, with the same load on a cluster of one as its baseline. */
static void measure(struct bench *b, const struct bench_cluster *one, const char *name, enum spread spread,
		    enum keys keys)
{
	struct crowd ours = { .cluster = &b->cluster, .spread = spread, .keys = keys };
	struct crowd theirs = { .cluster = one, .keys = keys };
	struct series *all[2] = { crowd_series(b, &ours, name), NULL };
	char metric[40];

	if (one->n)
		all[1] = crowd_series(b, &theirs, "cluster of one");
	series_measure(all, all[1] ? 2 : 1, b->seconds, "throughput");
	struct baseline baseline = { .name = "cluster of one", .part = { all[1] } };
	report_rate(&b->report, "throughput", name, all[0], &baseline);
	snprintf(metric, sizeof(metric), "%s, pair", name);
	report_latency(&b->report, "throughput", metric, keys == KEYS_OWN ? "ns" : "us", all[0], &baseline);
	series_free(all[0]);
	series_free(all[1]);
}

static int run(struct bench *b)
{
	struct bench_cluster one = { .hold = -1 };

	if (bench_cluster_start(&one, 1, 0, "", false) < 0)
		print_error("paxbench: throughput: measured without its limit, because paxcluster is missing\n");
	if (!b->voters)
		bench_skipped("throughput", "one host", "needs agents of its own (--cluster)");
	measure(b, &one, "distinct keys", SPREAD_VOTERS, KEYS_FRESH);
	if (b->voters)
		measure(b, &one, "one host", SPREAD_LEADER, KEYS_FRESH);
	measure(b, &one, "own keys, warm", SPREAD_VOTERS, KEYS_OWN);
	measure(b, &one, "hot key", SPREAD_VOTERS, KEYS_HOT);
	if (b->voters)
		measure(b, &one, "hot key, one host", SPREAD_LEADER, KEYS_HOT);
	bench_cluster_stop(&one);
	return 0;
}

const struct bench_case case_throughput = {
	.name = "throughput",
	.what = "many processes acquire and release: distinct keys, own keys, one hot key",
	.limit = "the same processes on a one-host cluster",
	.paced = true,
	.run = run
};
