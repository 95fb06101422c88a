/* SPDX-License-Identifier: Apache-2.0 */
/* takeover: kills the host that runs a program under `paxctl ensure --restart`, and measures the time until a standby
 * runs it on another host. The baseline is the host's lease plus one second. Each round has a new cluster. */
#define _GNU_SOURCE
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "bench/harness/case.h"
#include "bench/harness/client.h"
#include "bench/harness/process.h"
#include "bench/harness/progress.h"
#include "bench/harness/sync.h"
#include "lib/convention/starter_name.h"
#include "lib/process/spawn.h"

#define TIMES 3u             /* the number of kills of a follower, and also of the leader */
#define HOSTS 3u             /* the number of hosts that get a starter */
#define HOST_LEASE_MS 10000u /* the default of host_lease_ms */
#define MORE_MS 1000u        /* the time that a takeover may take beyond the lease */
#define TIMEOUT_MS 60000u
#define ROUND 0u /* all samples are recorded in this round, because there are few */
#define KEY KEY_DIRECTORY "takeover"

/* Starts `paxctl starter`. If the keeper already runs a starter, the new one waits behind it. */
static pid_t spawn_starter(const char *socket)
{
	const char *const argv[] = { "paxctl", "--socket", socket, "starter", NULL };

	return spawn(&(struct spawn){ .file = process_tool("paxctl"), .argv = argv, .err = FD_NULL });
}

static int await_name(paxshm_session *s, const char *key, uint64_t newer)
{
	struct paxshm_name_info found = PAXSHM_INIT(found);
	struct paxshm_find how = PAXSHM_INIT(how);

	how.newer = newer;
	how.deadline_ns = paxshm_deadline_ms(TIMEOUT_MS);
	return paxshm_find(s, key, strlen(key), &how, &found);
}

/* Starts the program on `host`, and waits until it has standbys on two other hosts. */
static int start_program(paxshm_session *s, const char *host, struct paxshm_who *ret)
{
	static char *const argv[] = { (char *)"sleep", (char *)"600", NULL };
	const struct paxshm_child child = {
		.size = sizeof(child), .restart = PAXSHM_PERMANENT, .argv = argv, .placement = host
	};
	uint64_t deadline_ns = paxshm_deadline_ms(TIMEOUT_MS);
	char starter[STARTER_NAME_BYTES];
	struct paxshm_name name;
	int rc = await_name(s, starter_name(geteuid(), host, starter), 0);

	if (rc == 0)
		rc = paxshm_name_init(&name, KEY, strlen(KEY), &child);
	if (rc == 0)
		rc = paxshm_ensure(s, &name, deadline_ns, ret);
	while (rc == 0 && paxshm_name_waiters(s, KEY, strlen(KEY), NULL, 0) < 2) {
		usleep(1000);
		rc = now_ns() > deadline_ns ? -ETIMEDOUT : 0;
	}
	return rc;
}

static int lose_host(const struct bench_cluster *c, unsigned lost, struct series *times)
{
	struct paxshm_options options = PAXSHM_INIT(options);
	struct paxshm_who first = PAXSHM_INIT(first);
	struct paxshm_status st;
	paxshm_session *s;

	options.socket = c->socket[(lost + 1) % HOSTS];
	int rc = client_status(c->socket[lost], &st) ? paxshm_open(&s, &options) : -ENOTCONN;
	if (rc < 0)
		return rc;
	rc = start_program(s, st.host, &first);
	uint64_t begin_ns = now_ns();

	if (rc == 0)
		rc = bench_cluster_kill(c, lost, (pid_t)st.agent_pid, true) ? await_name(s, KEY, first.token) : -ESRCH;
	if (rc == 0)
		series_record(times, ROUND, now_ns() - begin_ns);
	(void)!paxshm_stop(s, KEY, strlen(KEY), 0, paxshm_deadline_ms(TIMEOUT_MS));
	paxshm_close(s);
	return rc;
}

static void one_round(const struct bench_cluster *c, bool of_leader, struct series *times)
{
	struct paxshm_status st;
	pid_t starters[HOSTS];
	int rc = -ESRCH;

	for (unsigned i = 0; i < HOSTS; i++)
		starters[i] = spawn_starter(c->socket[i]);
	for (unsigned i = 0; i < HOSTS; i++)
		if (client_status(c->socket[i], &st) && (st.host_id == st.leader_id) == of_leader) {
			rc = lose_host(c, i, times);
			break;
		}
	if (rc < 0)
		series_fail(times, paxshm_strerror(rc));
	for (unsigned i = 0; i < HOSTS; i++)
		if (starters[i] > 0 && kill(starters[i], SIGTERM) == 0)
			waitpid(starters[i], NULL, 0);
}

static int measure(struct bench *b, bool of_leader)
{
	struct series *times = series_new(NULL), *limit = series_new(NULL);
	char settings[64];
	int rc = 0;

	snprintf(settings, sizeof(settings), "host_lease_ms=%u", HOST_LEASE_MS);
	series_record(limit, ROUND, (HOST_LEASE_MS + MORE_MS) * NS_PER_MS);
	for (unsigned r = 0; rc == 0 && r < TIMES; r++) {
		progress("takeover", "the host of a permanent name is killed");
		rc = bench_need_fresh(b, settings);
		if (rc == 0)
			one_round(&b->cluster, of_leader, times);
	}
	struct baseline baseline = { .name = "host lease + 1 s", .part = { limit } };
	if (rc == 0)
		report_latency(&b->report, "takeover", of_leader ? "leader lost" : "follower lost", "ms", times,
			       &baseline);
	bench_cluster_stop(&b->cluster);
	series_free(times);
	series_free(limit);
	return rc;
}

static int run(struct bench *b)
{
	setenv("PAXSHM_PAXCTL", process_tool("paxctl"), 0);
	int rc = measure(b, false);

	return rc ? rc : measure(b, true);
}

const struct bench_case case_takeover = { .name = "takeover",
					  .what = "the host of a permanent name is lost: time until it runs again",
					  .limit = "the host's lease, and 1 s",
					  .kills = true,
					  .apart = true,
					  .needs = true,
					  .run = run };
