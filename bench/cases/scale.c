/* SPDX-License-Identifier: Apache-2.0 */
/* scale: measures how the cost of a lock grows with the number of observers. One program on the last observer acquires
 * and releases new keys. Each larger cluster is measured alternately with the smallest one, which is the baseline. */
#include <errno.h>
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "bench/harness/case.h"
#include "bench/harness/client.h"
#include "bench/harness/process.h"
#include "bench/harness/progress.h"
#include "bench/harness/sync.h"
#include "bench/harness/tcp_sent.h"
#include "lib/base/base.h"
#include "lib/base/print.h"

/* These settings make the tables small, send each release to the cluster at once, and keep all traffic on TCP, where
 * the kernel counts it. The long lease keeps the leader although hundreds of agents compete for its core. */
#define SETTINGS "claims=256 sessions=16 keep_ms=0 rdma=no leader_lease_ms=1000"

#define DRAIN_NS (100 * NS_PER_MS) /* the time for the leader to send the slots that it has batched */
#define REST_LOOK_NS (200 * NS_PER_MS)
#define REST_LOOKS_MAX 150u
#define MB 1e6

static const unsigned sizes[] = { 8, 32, 128, BENCH_OBSERVERS };

enum cost { COST_TIME, COST_MESSAGES, COST_BYTES, COSTS };

/* One cluster, its worker, and the leader's cost of an acquire and release in each round. */
struct side {
	const struct bench_cluster *cluster;
	char name[24];
	struct series *acquires;
	double costs[COSTS][ROUNDS];
};

/* ---- the program ---- */

static void pairs_begin(struct worker *w, const void *with)
{
	const struct bench_cluster *c = with;

	if (client_open_at(w, c, (int)c->n - 1, ROLE_ANY, 1))
		client_pin(w);
}

static bool one_pair(struct worker *w, paxshm_session *s)
{
	char key[KEY_BYTES];
	paxshm_lock_handle *lock;

	client_fresh_key(w, "s", key);
	if (client_ref(w, s, key, &lock) < 0)
		return false;
	uint64_t start_ns = worker_start_ns(w);
	bool ok = client_acquire(w, lock);
	if (ok)
		worker_record(w, start_ns, now_ns());
	ok = ok && client_release(w, lock);
	paxshm_lock_unref(lock);
	return ok;
}

static void pairs_turn(struct worker *w, const void *with)
{
	const struct client *cl = w->own;

	(void)with;
	if (!cl || !cl->home)
		return;
	while (worker_goes_on(w) && one_pair(w, cl->home))
		;
	client_check_agents(w);
}

/* ---- the leader ---- */

struct sample {
	pid_t leader;
	uint64_t ballot, cpu_ns;
	struct tcp_sent sent;
};

/* Samples the leader's counters. It asks an observer which host leads, to spare the leader a session. */
static bool take_sample(struct side *s, const pid_t *voters, struct sample *ret)
{
	const struct bench_cluster *c = s->cluster;
	struct paxshm_status st;
	char why[WORKER_WHY];

	if (!client_status(c->socket[c->n - 1], &st) || !st.leader_id || st.leader_id > c->voters) {
		series_fail(s->acquires, "the cluster has no leader");
		return false;
	}
	*ret = (struct sample){ .leader = voters[st.leader_id - 1], .ballot = st.ballot };
	ret->cpu_ns = process_cpu_ns(ret->leader);
	int rc = tcp_sent_by(&ret->leader, 1, &ret->sent);
	if (rc < 0) {
		snprintf(why, sizeof(why), "the kernel does not report what the leader sends: %s", strerror(-rc));
		series_fail(s->acquires, why);
	}
	return rc == 0;
}

static void find_agents(const struct bench_cluster *c, unsigned n, pid_t *ret)
{
	struct paxshm_status st;

	for (unsigned i = 0; i < n; i++)
		ret[i] = client_status(c->socket[i], &st) ? (pid_t)st.agent_pid : -1;
}

static void measure_round(struct side *s, unsigned round, uint64_t ns)
{
	pid_t voters[BENCH_HOSTS];
	struct sample before, after;

	for (enum cost cost = 0; cost < COSTS; cost++)
		s->costs[cost][round] = NAN;
	find_agents(s->cluster, s->cluster->voters, voters);
	if (!take_sample(s, voters, &before) || !series_turn(s->acquires, round, ns))
		return;
	sleep_ns(DRAIN_NS);
	if (!take_sample(s, voters, &after))
		return;
	if (after.ballot != before.ballot || after.sent.identity != before.sent.identity) {
		series_fail(s->acquires, "the leader or one of its links changed during the measurement");
		return;
	}
	double pairs = (double)s->acquires->round[round].done;
	if (pairs == 0)
		return;
	s->costs[COST_TIME][round] = (double)(after.cpu_ns - before.cpu_ns) / NS_PER_US / pairs;
	s->costs[COST_MESSAGES][round] = (double)(after.sent.segments - before.sent.segments) / pairs;
	s->costs[COST_BYTES][round] = (double)(after.sent.bytes - before.sent.bytes) / pairs;
}

/* ---- one size ---- */

/* Waits until the agents have finished starting: until together they use less than a quarter of a core. */
static void await_rest(const struct bench_cluster *c)
{
	pid_t agents[BENCH_HOSTS];
	uint64_t before_ns = 0;

	find_agents(c, c->n, agents);
	for (unsigned look = 0; look < REST_LOOKS_MAX; look++) {
		uint64_t cpu_ns = 0;

		for (unsigned i = 0; i < c->n; i++)
			cpu_ns += process_cpu_ns(agents[i]);
		if (look && cpu_ns - before_ns < REST_LOOK_NS / 4)
			return;
		before_ns = cpu_ns;
		sleep_ns(REST_LOOK_NS);
	}
}

static void side_begin(struct side *s, const struct bench_cluster *c, uint64_t warm_up_ns)
{
	struct group_plan plan = {
		.name = s->name, .n = 1, .begin = pairs_begin, .turn = pairs_turn, .end = client_end, .with = c
	};
	uint64_t took_ns;

	s->cluster = c;
	snprintf(s->name, sizeof(s->name), "%u observer%s", c->observers, c->observers == 1 ? "" : "s");
	s->acquires = series_new(&plan);
	if (s->acquires->errors)
		return;
	if (group_turn(&s->acquires->group, warm_up_ns, &took_ns) < 0)
		series_fail(s->acquires, "the program died or hung");
	await_rest(c);
}

static void report(struct bench *b, const struct side *s, const struct side *base)
{
	static const struct {
		const char *name, *unit;
	} costs[COSTS] = { { "leader's time", "us" }, { "messages", "a pair" }, { "bytes", "a pair" } };
	struct baseline baseline = { .name = base ? base->name : NULL, .part = { base ? base->acquires : NULL } };
	char metric[40];

	snprintf(metric, sizeof(metric), "%u: acquire", s->cluster->observers);
	report_latency(&b->report, "scale", metric, "us", s->acquires, &baseline);
	for (enum cost cost = 0; cost < COSTS; cost++) {
		struct derived derived = { .value = median(s->costs[cost], ROUNDS),
					   .n = series_done(s->acquires),
					   .limit_name = baseline.name,
					   .limit = base ? median(base->costs[cost], ROUNDS) : NAN,
					   .from = { s->acquires, baseline.part[0] } };

		snprintf(metric, sizeof(metric), "%u: %s", s->cluster->observers, costs[cost].name);
		report_derived(&b->report, "scale", metric, costs[cost].unit, &derived);
	}
}

/* Measures the cluster `c`, with `smallest` as its baseline unless that is NULL. */
static void measure(struct bench *b, const struct bench_cluster *c, const struct bench_cluster *smallest)
{
	uint64_t ns = (uint64_t)(b->seconds * (double)NS_PER_S / ROUNDS);
	struct side side, base = { .acquires = NULL };

	side_begin(&side, c, ns);
	if (smallest)
		side_begin(&base, smallest, ns);
	for (unsigned round = 0; round < ROUNDS; round++) {
		progress("scale", side.name);
		measure_round(&side, round, ns);
		if (smallest)
			measure_round(&base, round, ns);
	}
	report(b, &side, smallest ? &base : NULL);
	series_free(side.acquires);
	series_free(base.acquires);
}

/* ---- memory ---- */

static void add_if_segment(void *context, const struct stat *file)
{
	if (S_ISREG(file->st_mode) && file->st_nlink == 0)
		*(double *)context += (double)file->st_size;
}

/* Returns the memory of one keeper and agent: their private pages and the full size of the shared segments. Returns 0
 * after printing an error. */
static double measure_one_agent(const char *settings)
{
	struct bench_cluster one = { .hold = -1 };
	double bytes = 0;
	pid_t agent;

	if (bench_cluster_start(&one, 1, 0, settings, true) < 0)
		return 0;
	find_agents(&one, 1, &agent);
	if (process_each_file(one.keeper[0], add_if_segment, &bytes) < 0 || bytes == 0) {
		print_error("paxbench: scale: /proc does not show how much memory an agent takes\n");
	} else {
		bytes += process_bytes(one.keeper[0], "status", "RssAnon") + process_bytes(agent, "status", "RssAnon");
		bytes += process_bytes(agent, "status", "VmPTE");
	}
	bench_cluster_stop(&one);
	return bytes;
}

/* Returns whether the agents fit into half of the free memory. If not, it reports a failed row. */
static bool has_memory(struct bench *b, unsigned observers, double agent_bytes)
{
	double needed = (b->voters + observers) * agent_bytes, free_bytes = process_free_bytes();
	char metric[40], why[WORKER_WHY];

	if (needed <= free_bytes / 2)
		return true;
	snprintf(metric, sizeof(metric), "%u: acquire", observers);
	snprintf(why, sizeof(why),
		 "%u agents need %.0f MB, more than half of the %.0f MB that are free; lower --observers",
		 b->voters + observers, needed / MB, free_bytes / MB);
	report_failure(&b->report, "scale", metric, "us", why);
	return false;
}

/* ---- the case ---- */

static int measure_beside_smallest(struct bench *b, unsigned observers, const char *settings)
{
	struct bench_cluster large = { .hold = -1 };

	progress("scale", "agents start");
	int rc = bench_cluster_start(&large, b->voters, observers, settings, true);
	if (rc < 0)
		return rc;
	measure(b, &large, &b->cluster);
	bench_cluster_stop(&large);
	return 0;
}

static int run(struct bench *b)
{
	unsigned observers = MIN(sizes[0], b->observers);
	char settings[sizeof(b->cluster.settings)];

	if (!b->voters) {
		bench_skipped("scale", "all of it", "it needs agents of its own (--cluster 3)");
		return 0;
	}
	bench_cluster_stop(&b->cluster);
	snprintf(settings, sizeof(settings), SETTINGS "%s%s", b->loop ? " loop=" : "", b->loop ? b->loop : "");
	double agent_bytes = measure_one_agent(settings);
	if (agent_bytes == 0)
		return -ENODATA;
	if (!has_memory(b, observers, agent_bytes))
		return 0;
	int rc = bench_need(b, observers, SETTINGS);
	if (rc < 0)
		return rc;
	report_value(&b->report, "scale", "memory of an agent", "MB", agent_bytes / MB, 1, NULL, NAN);
	measure(b, &b->cluster, NULL);
	for (size_t i = 1; i < ARRAY_LEN(sizes) && observers < b->observers && rc == 0; i++) {
		observers = MIN(sizes[i], b->observers);
		if (!has_memory(b, observers, agent_bytes))
			break;
		rc = measure_beside_smallest(b, observers, settings);
	}
	return rc;
}

const struct bench_case case_scale = {
	.name = "scale",
	.what = "acquire, and the leader's cost of a pair, with 8 to 250 observers",
	.limit = "the same with 8 observers",
	.needs = true,
	.run = run,
};
