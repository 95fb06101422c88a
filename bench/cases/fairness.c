/* SPDX-License-Identifier: Apache-2.0 */
/* fairness: counts how often other processes get a lock between a process's request and its grant. The README states
 * an estimate, which has two parts. Each other waiting host may pass the lock among its own processes handover_max
 * times, before it yields to the host that has waited longest. Then earlier waiters on the process's own host go
 * first. */
#include <math.h>
#include <stdio.h>

#include "bench/harness/case.h"
#include "bench/harness/client.h"
#include "bench/harness/sync.h"

#define HANDOVER_MAX 64u /* the agents' default for handover_max */

struct fairness_shared {
	alignas(64) uint64_t turns; /* counts the grants; only the holder writes it */
	uint32_t inside;            /* 1 + the holder's index */
	uint32_t here;              /* counts the arrivals at the barrier in assemble() */
};

static void fairness_begin(struct worker *w, const void *with)
{
	const struct bench_cluster *c = with;

	client_open_lock(w, c, (int)(w->index % c->n), ROLE_ANY, KEY_DIRECTORY "fairness/hot");
}

static bool wait_once(struct worker *w, paxshm_lock_handle *lock, struct fairness_shared *shared)
{
	uint64_t before = load_acquire(&shared->turns);

	if (!client_acquire(w, lock))
		return false;
	uint32_t other = swap_acq_rel(&shared->inside, w->index + 1);
	if (other)
		worker_fail(w, "process %u owned the lock at the same time", other - 1);
	histogram_add(&w->seen, shared->turns - before);
	store_release(&shared->turns, shared->turns + 1);
	store_release(&shared->inside, 0u);
	w->done++;
	return client_release(w, lock) && !other;
}

/* Waits until all workers have arrived. A worker that began alone would get thousands of uncontended grants. */
static void assemble(struct worker *w, struct fairness_shared *shared)
{
	uint32_t here = add_acq_rel(&shared->here, 1u), all = (here / w->n + 1) * w->n;

	while ((int32_t)(load_acquire(&shared->here) - all) < 0 && worker_goes_on(w))
		sleep_ns(100 * NS_PER_US);
}

static void fairness_turn(struct worker *w, const void *with)
{
	paxshm_lock_handle *lock = client_lock(w);
	bool ok = lock;

	(void)with;
	assemble(w, worker_shared(w));
	while (ok && worker_goes_on(w))
		ok = wait_once(w, lock, worker_shared(w));
	client_check_agents(w);
}

static unsigned bound(unsigned processes, unsigned hosts)
{
	unsigned waiting = MIN(processes, hosts), here = (processes + hosts - 1) / hosts, line = here - 1;
	unsigned passes = 1 + line / (HANDOVER_MAX + 1);

	return (HANDOVER_MAX + 1) * waiting * passes + line;
}

static int run(struct bench *b)
{
	struct group_plan plan = { .name = "waits",
				   .n = b->processes,
				   .begin = fairness_begin,
				   .turn = fairness_turn,
				   .end = client_end,
				   .with = &b->cluster,
				   .shared_bytes = sizeof(struct fairness_shared) };
	struct series *s = series_new(&plan);
	char metric[40], limit[48];
	unsigned most = bound(b->processes, b->cluster.n);
	uint64_t n = 0, above = 0;

	series_measure(&s, 1, b->seconds, "fairness");
	for (unsigned r = 0; r < ROUNDS; r++) {
		n += s->round[r].seen.n;
		for (unsigned bucket = histogram_bucket(most) + 1; bucket < HISTOGRAM_BUCKETS; bucket++)
			above += s->round[r].seen.count[bucket];
	}
	snprintf(metric, sizeof(metric), "%u on %u host%s", b->processes, b->cluster.n, b->cluster.n == 1 ? "" : "s");
	snprintf(limit, sizeof(limit), "%u x hosts + line", HANDOVER_MAX + 1);
	report_latency(&b->report, "fairness", metric, "turns", s, NULL);
	struct derived longest = {
		.value = series_median(s, 0.999), .n = n, .limit_name = limit, .limit = most, .from = { s }
	};
	struct derived beyond = { .value = n ? (double)above / (double)n * 1e6 : NAN, .n = n, .from = { s } };
	report_derived(&b->report, "fairness", "most turns, p99.9", "turns", &longest);
	report_derived(&b->report, "fairness", "above the bound", "in 1M", &beyond);
	report_rate(&b->report, "fairness", "turns", s, NULL);
	series_free(s);
	return 0;
}

const struct bench_case case_fairness = {
	.name = "fairness",
	.what = "waiters on all hosts: how many others get the lock between request and grant",
	.limit = "the bound: (handover_max + 1) x hosts + the local queue",
	.run = run
};
