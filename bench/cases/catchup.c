/* SPDX-License-Identifier: Apache-2.0 */
/* catchup: measures how much a host that receives a snapshot slows the others. It kills an observer's agent until the
 * keeper discards the agent state. No session may stay open there, because the observer's next incarnation would
 * wait. */
#include <stdio.h>

#include "bench/harness/case.h"
#include "bench/harness/fill.h"
#include "bench/harness/progress.h"
#include "bench/cases/quorum.h"
#include "bench/harness/sync.h"

#define TURN_NS (100 * NS_PER_MS)
#define TIMEOUT_NS (60 * NS_PER_S)
#define NEAR 256u /* a host that is within so many slots of the leader has caught up */

struct race {
	const struct bench_cluster *cluster;
	int leader, behind; /* indices of hosts */
	struct series *quiet, *busy, *copies;
};

/* Kills the observer's agent until its keeper discards the state. The number of kills is not fixed, because on a busy
 * machine they may come too slowly for the keeper to give up. */
static bool lose_state(struct race *r)
{
	uint64_t begun = now_ns();
	struct paxshm_status st;
	pid_t last = 0;

	for (; now_ns() - begun < TIMEOUT_NS; sleep_ns(NS_PER_MS)) {
		if (!client_status(r->cluster->socket[r->behind], &st) || (pid_t)st.agent_pid == last)
			continue;
		if (last && st.agent_starts == 1)
			return true;
		if (bench_cluster_kill(r->cluster, (unsigned)r->behind, (pid_t)st.agent_pid, false))
			last = (pid_t)st.agent_pid;
	}
	return false;
}

static bool has_caught_up(const struct race *r)
{
	struct paxshm_status leader, behind;

	return client_status(r->cluster->socket[r->leader], &leader) &&
	       client_status(r->cluster->socket[r->behind], &behind) && behind.applied + NEAR >= leader.applied;
}

static void fall_behind(struct race *r, unsigned n)
{
	uint64_t begun;

	if (!lose_state(r)) {
		series_fail(r->busy, "the observer did not lose its state");
		return;
	}
	begun = now_ns();
	while (series_turn(r->busy, n, TURN_NS) && !has_caught_up(r))
		if (now_ns() - begun > TIMEOUT_NS)
			series_fail(r->busy, "the observer did not catch up");
	if (!r->busy->errors)
		series_record(r->copies, 0, now_ns() - begun);
}

static void measure(struct bench *b, struct race *r)
{
	char metric[40];

	for (unsigned n = 0; n < ROUNDS && !r->busy->errors; n++) {
		uint64_t begun = now_ns();

		progress("catchup", "nobody is behind");
		while (now_ns() - begun < (uint64_t)(b->seconds * (double)NS_PER_S / ROUNDS) &&
		       series_turn(r->quiet, n, TURN_NS))
			;
		progress("catchup", "a snapshot is sent");
		fall_behind(r, n);
	}
	progress_end();
	if (r->busy->errors) /* a failed acquire cuts the timing of the snapshot short, so fail that too */
		series_fail(r->copies, r->busy->why);
	struct baseline baseline = { .name = "nobody is behind", .part = { r->quiet } };
	snprintf(metric, sizeof(metric), "%u locks sent", b->keys);
	report_latency(&b->report, "catchup", metric, "us", r->busy, &baseline);
	report_latency(&b->report, "catchup", "caught up", "ms", r->copies, NULL);
}

static void race(struct bench *b)
{
	struct race r = { .cluster = &b->cluster,
			  .leader = client_host(&b->cluster, ROLE_LEADER),
			  .behind = client_host(&b->cluster, ROLE_OBSERVER) };
	struct quorum_with with = { .cluster = &b->cluster, .role = ROLE_LEADER, .host = r.leader };
	struct group_plan plan = quorum_plan("acquire", &with);

	if (r.leader < 0 || r.behind < 0) {
		report_failure(&b->report, "catchup", "acquire", "us", "there is no leader, or no observer");
		return;
	}
	r.quiet = series_new(&plan);
	r.busy = series_new(&plan);
	r.copies = series_new(NULL);
	measure(b, &r);
	series_free(r.quiet);
	series_free(r.busy);
	series_free(r.copies);
}

static int run(struct bench *b)
{
	struct fill fill;
	char settings[64];

	snprintf(settings, sizeof(settings), "locks=%u claims=%u", KEY_LOCKS * (b->keys + b->keys / 32 + 1024),
		 b->keys / b->voters + b->keys / 8 + 1024);
	int rc = bench_need(b, 1, settings);
	if (rc < 0)
		return rc;
	progress("catchup", "taking locks");
	if (fill_start(&fill, &(struct fill_keys){ .cluster = &b->cluster, .to = b->keys, .hosts = b->voters }) == 0)
		race(b);
	else
		report_failure(&b->report, "catchup", "fill", "s", fill.why);
	/* Stop the cluster first, so that the workers that filled its table need not release each lock. */
	bench_cluster_stop(&b->cluster);
	fill_end(&fill);
	return 0;
}

const struct bench_case case_catchup = {
	.name = "catchup",
	.what = "acquire while a host that fell behind receives a snapshot of 250000 locks",
	.limit = "the same while no host is behind",
	.kills = true,
	.needs = true,
	.run = run
};
