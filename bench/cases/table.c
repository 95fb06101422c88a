/* SPDX-License-Identifier: Apache-2.0 */
/*
 * table: measures the time and memory to acquire many locks, and then as many others. The first ones stay delegated to
 * their host after their release, so each new lock evicts one.
 *
 * The bytes of a lock are the tables' growth per entry, without the room for a short key. For agents that were already
 * running, they are the tables' size per entry. A fill cannot be interrupted, so its baseline is measured before and
 * after it.
 */
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "bench/harness/case.h"
#include "bench/harness/fill.h"
#include "bench/harness/baseline.h"
#include "bench/harness/client.h"
#include "bench/harness/process.h"
#include "bench/harness/progress.h"
#include "bench/harness/sync.h"

#define BYTES_BESIDE_KEY 256.0
#define LIMIT_S 0.5
#define KEY_ROOM 64.0 /* the bytes for a key in each entry: see paxshmd.conf(5) */

/* The baseline's time in each round before the table is filled, followed by each round after that. */
struct around {
	double us[2 * ROUNDS];
};

static void measure_limit(double ret_us[ROUNDS])
{
	struct group_plan plan = baseline_futex(PLACE_DEFAULT);
	struct series *futex = series_new(&plan);

	series_measure(&futex, 1, LIMIT_S, "table");
	for (unsigned r = 0; r < ROUNDS; r++)
		ret_us[r] = series_quantile(futex, r, 0.5) / 1e6;
	series_free(futex);
}

static void report_fill(struct bench *b, struct around *limit, const char *what, uint64_t ns, unsigned keys)
{
	char metric[40];

	measure_limit(limit->us + ROUNDS);
	snprintf(metric, sizeof(metric), "%s, each", what);
	report_value(&b->report, "table", metric, "us", (double)ns / 1e3 / keys, keys, "futex ping-pong",
		     median(limit->us, 2 * ROUNDS));
	report_value(&b->report, "table", what, "s", (double)ns / 1e9, 1, NULL, NAN);
	memmove(limit->us, limit->us + ROUNDS, sizeof(limit->us) / 2); /* reuse as "before" for the next fill */
}

static void report_bytes(struct bench *b, const char *what, double bytes)
{
	if (bytes > 0)
		report_value(&b->report, "table", what, "B", bytes - KEY_ROOM, b->keys, "256 bytes", BYTES_BESIDE_KEY);
}

/* Reports the bytes that the tables need per lock. It subtracts two table sizes, to cancel the fixed room for names and
 * hosts. */
static int measure_bytes(struct bench *b, bool owned, const char *what)
{
	unsigned few = b->keys / 2 + 1, locks[2] = { 0 };
	double bytes[2] = { 0 };
	int rc = bench_need_table(b, few, owned ? KEY_LOCKS * few : 0);

	if (rc == 0)
		bytes[0] = client_bytes(b->cluster.socket[0], CLIENT_TABLES, &locks[0]);
	if (rc == 0)
		rc = bench_need_table(b, b->keys, owned ? KEY_LOCKS * b->keys : 0);
	if (rc < 0)
		return rc;
	bytes[1] = client_bytes(b->cluster.socket[0], CLIENT_TABLES, &locks[1]);
	if (bytes[0] <= 0 || bytes[1] <= bytes[0] || locks[1] <= locks[0])
		return 0;
	double each = (bytes[1] - bytes[0]) / (locks[1] - locks[0]);
	report_bytes(b, what, each);
	if (owned)
		report_value(&b->report, "table", "names and hosts", "MB", (bytes[1] - each * locks[1]) / 1e6, 1, NULL,
			     NAN);
	return 0;
}

static void fill_anew(struct bench *b, struct around *limit)
{
	struct fill fill;

	progress("table", "acquiring as many others");
	if (fill_start(&fill, &(struct fill_keys){ .cluster = &b->cluster, .from = b->keys, .to = 2 * b->keys }) == 0)
		report_fill(b, limit, "fill anew", fill.took_ns, b->keys);
	else
		report_failure(&b->report, "table", "fill anew", "s", fill.why);
	fill_end(&fill);
}

static void fill_twice(struct bench *b, struct around *limit, const struct paxshm_status *st)
{
	struct fill fill;
	double before = process_bytes((pid_t)st->agent_pid, "status", "VmRSS");

	progress("table", "acquiring a lot of locks");
	if (fill_start(&fill, &(struct fill_keys){ .cluster = &b->cluster, .to = b->keys }) < 0) {
		report_failure(&b->report, "table", "fill", "s", fill.why);
		fill_end(&fill);
		return;
	}
	report_fill(b, limit, "fill", fill.took_ns, b->keys);
	double arena = client_bytes_a_lock(b->cluster.socket[0], CLIENT_ARENA),
	       after = process_bytes((pid_t)st->agent_pid, "status", "VmRSS");
	if (arena > 0)
		report_value(&b->report, "table", "gates, each", "B", arena, b->keys, NULL, NAN);
	if (before > 0 && after > before)
		report_value(&b->report, "table", "agent grew, each", "B", (after - before) / b->keys, b->keys, NULL,
			     NAN);
	fill_end(&fill);
	fill_anew(b, limit);
}

static int run(struct bench *b)
{
	struct paxshm_status st;
	int rc = b->voters ? measure_bytes(b, false, "beside key, elsewhere") : bench_need_table(b, b->keys, b->keys);

	if (rc == 0 && b->voters)
		rc = measure_bytes(b, true, "beside key, owned");
	if (rc < 0)
		return rc;
	if (!bench_status(b, &st))
		return -ECONNREFUSED;
	rc = bench_room(b, b->keys, "table", "fill", "s");
	if (rc <= 0)
		return rc;
	if (!b->voters)
		report_bytes(b, "beside key, as found", client_bytes_a_lock(b->cluster.socket[0], CLIENT_TABLES));
	struct around limit;
	measure_limit(limit.us);
	fill_twice(b, &limit, &st);
	return 0;
}

const struct bench_case case_table = {
	.name = "table",
	.what = "250000 locks are acquired, then as many others: bytes and time for each",
	.limit = "256 bytes beside the key; futex ping-pong",
	.alone = true,
	.needs = true,
	.run = run
};
