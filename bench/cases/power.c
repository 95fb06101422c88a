/* SPDX-License-Identifier: Apache-2.0 */
/* power: kills all hosts at once and restarts them. It measures the time from the return of a majority until the first
 * grant. No lock may be granted before the old leases have ended, so the baseline is their remainder plus two seconds.
 * Each round has a new cluster. */
#define _GNU_SOURCE
#include <libgen.h>
#include <stdio.h>
#include <sys/wait.h>

#include "bench/harness/case.h"
#include "bench/harness/client.h"
#include "bench/harness/process.h"
#include "bench/harness/progress.h"
#include "bench/harness/sync.h"
#include "lib/process/spawn.h"

#define TIMES 3u
#define HOST_LEASE_MS 1000u
#define LEADER_LEASE_MS 200u
#define MORE_MS 2000u /* the time that recovery may take beyond the leases */
#define TIMEOUT_MS 60000u
#define ROUND 0u /* all samples are recorded in this round, because there are few */

static bool cut(const struct bench_cluster *c)
{
	struct paxshm_status st;
	bool all = true;

	for (unsigned i = 0; i < c->n; i++)
		all &= client_status(c->socket[i], &st) && bench_cluster_kill(c, i, (pid_t)st.agent_pid, true);
	return all;
}

/* Starts `paxcluster restart`, which exits once the host's agent answers. */
static pid_t start_host(const struct bench_cluster *c, unsigned i)
{
	char path[BENCH_SOCKET], number[12];

	snprintf(path, sizeof(path), "%s", c->socket[i]); /* the path is DIR/N/agent.sock */
	snprintf(number, sizeof(number), "%u", i + 1);
	const char *const argv[] = { "paxcluster", "restart", dirname(dirname(path)), number, NULL };

	return spawn(&(struct spawn){ .file = process_tool("paxcluster"), .argv = argv, .out = FD_NULL });
}

/* Restarts all hosts. Returns the time at which a majority was running, or 0 if a host did not start. */
static uint64_t power_on(const struct bench_cluster *c)
{
	pid_t starts[BENCH_HOSTS];
	uint64_t majority_ns = 0;
	bool all = true;
	int status;

	for (unsigned i = 0; i < c->n; i++)
		all &= (starts[i] = start_host(c, i)) > 0;
	for (unsigned i = 0; i < c->n; i++) {
		all &= starts[i] > 0 && waitpid(starts[i], &status, 0) == starts[i] && status == 0;
		if (i == c->n / 2)
			majority_ns = now_ns();
	}
	return all ? majority_ns : 0;
}

static int first_lock(const char *socket)
{
	struct paxshm_options options = PAXSHM_INIT(options);
	struct paxshm_acquire how = PAXSHM_INIT(how);
	paxshm_lock_handle *lock;
	paxshm_session *s;

	options.socket = socket;
	how.deadline_ns = paxshm_deadline_ms(TIMEOUT_MS);
	int rc = paxshm_open(&s, &options);
	if (rc < 0)
		return rc;
	rc = paxshm_lock_ref(s, KEY_DIRECTORY "power", strlen(KEY_DIRECTORY "power"), &lock);
	if (rc == 0)
		rc = paxshm_lock_acquire(lock, &how, NULL);
	paxshm_close(s);
	return rc;
}

static void one_round(const struct bench_cluster *c, struct series *locks, struct series *limit)
{
	uint64_t leases_ns = now_ns() + (HOST_LEASE_MS + LEADER_LEASE_MS) * NS_PER_MS,
		 back_ns = cut(c) ? power_on(c) : 0;

	if (!back_ns) {
		series_fail(locks, "the hosts could not be killed and started again");
		return;
	}
	int rc = first_lock(c->socket[0]);
	if (rc < 0) {
		series_fail(locks, paxshm_strerror(rc));
		return;
	}
	series_record(locks, ROUND, now_ns() - back_ns);
	series_record(limit, ROUND, MAX(leases_ns, back_ns) - back_ns + MORE_MS * NS_PER_MS);
}

static int run(struct bench *b)
{
	struct series *locks = series_new(NULL), *limit = series_new(NULL);
	char settings[64];
	int rc = 0;

	snprintf(settings, sizeof(settings), "host_lease_ms=%u leader_lease_ms=%u", HOST_LEASE_MS, LEADER_LEASE_MS);
	for (unsigned r = 0; rc == 0 && r < TIMES; r++) {
		progress("power", "all hosts lose their power");
		rc = bench_need_fresh(b, settings);
		if (rc == 0)
			one_round(&b->cluster, locks, limit);
	}
	struct baseline baseline = { .name = "old leases + 2 s", .part = { limit } };
	if (rc == 0)
		report_latency(&b->report, "power", "back to first lock", "ms", locks, &baseline);
	bench_cluster_stop(&b->cluster); /* no other case can use it: the keepers have new pids */
	series_free(locks);
	series_free(limit);
	return rc;
}

const struct bench_case case_power = { .name = "power",
				       .what = "all hosts lose their power and come back: time until the first lock",
				       .limit = "the remainder of the previous leases, and 2 s",
				       .kills = true,
				       .needs = true,
				       .run = run };
