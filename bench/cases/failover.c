/* SPDX-License-Identifier: Apache-2.0 */
/* failover: measures the time from the kill of the leader until another host is granted a lock. If only the agent is
 * killed, its keeper restarts it with the same state. Killing both looks like the loss of the host. Each round has a
 * new cluster. */
#define _GNU_SOURCE
#include <stdio.h>

#include "bench/harness/case.h"
#include "bench/harness/client.h"
#include "bench/harness/progress.h"
#include "bench/harness/sync.h"
#include "lib/process/spawn.h"

#define SETTLE_MS 10000u /* the time for a cluster to elect a leader and grant a lock */
#define ELECTION_MS 200u
#define ROUND 0u /* all samples are recorded in this round, because there are few */

static int acquire(paxshm_session *s)
{
	static unsigned long long n;
	struct paxshm_acquire how = PAXSHM_INIT(how);
	paxshm_lock_handle *lock;
	char key[KEY_BYTES];

	snprintf(key, sizeof(key), KEY_DIRECTORY "failover/%d/%llu", (int)getpid(), n++);
	how.deadline_ns = paxshm_deadline_ms(SETTLE_MS);
	int rc = paxshm_lock_ref(s, key, strlen(key), &lock);
	if (rc == 0)
		rc = paxshm_lock_acquire(lock, &how, NULL);
	if (rc == 0)
		rc = paxshm_lock_release(lock);
	if (rc == 0)
		paxshm_lock_unref(lock);
	return rc;
}

/* Waits until all hosts name the same leader. Returns its index and sets *ret_agent, or returns -1. */
static int settled(const struct bench_cluster *c, pid_t *ret_agent)
{
	uint64_t give_up = now_ns() + SETTLE_MS * NS_PER_MS;
	struct paxshm_status st;

	for (; now_ns() < give_up; sleep_ns(20 * NS_PER_MS)) {
		unsigned agree = 0, leader = 0;
		int at = -1;
		for (unsigned i = 0; i < c->n; i++) {
			if (!client_status(c->socket[i], &st) || !st.leader_id)
				break;
			agree += i == 0 || st.leader_id == leader;
			leader = st.leader_id;
			if (st.leader_id == st.host_id) {
				at = (int)i;
				*ret_agent = (pid_t)st.agent_pid;
			}
		}
		if (agree == c->n && at >= 0)
			return at;
	}
	return -1;
}

static void kill_leader(const struct bench_cluster *c, struct series *s, bool keeper_too)
{
	struct paxshm_options options = PAXSHM_INIT(options);
	paxshm_session *asks;
	pid_t agent = 0;
	int leader = settled(c, &agent);

	if (leader < 0) {
		series_fail(s, "the agents did not elect a leader");
		return;
	}
	options.socket = c->socket[(leader + 1) % (int)c->voters];
	if (paxshm_open(&asks, &options) < 0) {
		series_fail(s, paxshm_open_reason());
		return;
	}
	int rc = acquire(asks);
	uint64_t start = now_ns();
	if (rc == 0 && !bench_cluster_kill(c, (unsigned)leader, agent, keeper_too))
		series_fail(s, "the leader could not be killed");
	else if (rc < 0 || (rc = acquire(asks)) < 0)
		series_fail(s, paxshm_strerror(rc));
	else
		series_record(s, ROUND, now_ns() - start);
	paxshm_close(asks);
}

/* Times the start and exit of a trivial program, as the baseline. */
static void start_program(struct series *s)
{
	uint64_t start = now_ns();
	pid_t pid = spawn(&(struct spawn){ .argv = (const char *[]){ "true", NULL } });

	if (pid > 0 && wait_for_child(pid) >= 0)
		series_record(s, ROUND, now_ns() - start);
}

static int run(struct bench *b)
{
	char settings[48];
	struct series *agent = series_new(NULL), *host = series_new(NULL), *program = series_new(NULL),
		      *election = series_new(NULL);
	int rc = 0;

	snprintf(settings, sizeof(settings), "leader_lease_ms=%u", ELECTION_MS);
	for (unsigned r = 0; rc == 0 && r < ROUNDS; r++) {
		progress("failover", "killing leaders");
		rc = bench_need_fresh(b, settings);
		if (rc == 0) {
			start_program(program);
			kill_leader(&b->cluster, agent, false);
			kill_leader(&b->cluster, host, true);
		}
	}
	if (rc == 0) {
		series_record(election, ROUND, ELECTION_MS * NS_PER_MS);
		struct baseline start = { .name = "a program's start", .part = { program } };
		struct baseline silence = { .name = "leader_lease_ms", .part = { election } };
		report_latency(&b->report, "failover", "agent killed", "ms", agent, &start);
		report_latency(&b->report, "failover", "host lost", "ms", host, &silence);
	}
	bench_cluster_stop(&b->cluster); /* the cluster has lost a host, so no other case can use it */
	series_free(agent);
	series_free(host);
	series_free(program);
	series_free(election);
	return rc;
}

const struct bench_case case_failover = { .name = "failover",
					  .what = "the leader is killed: time until the next grant",
					  .limit = "the start of a program; leader_lease_ms of the agents",
					  .kills = true,
					  .needs = true,
					  .run = run };
