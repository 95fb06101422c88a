/* SPDX-License-Identifier: Apache-2.0 */
/* death: measures the time from the kill of an agent until another host sees the link break. The baseline kills a
 * process that has only a TCP connection. Each round has a new cluster, because a keeper tolerates few deaths. */
#include <netinet/in.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include "bench/harness/case.h"
#include "bench/harness/client.h"
#include "bench/harness/progress.h"
#include "bench/harness/sync.h"
#include "lib/process/fork.h"

#define REST_NS (50 * NS_PER_MS) /* a pause that lets all processes fall asleep */
#define LOOK_NS 20000u
#define TIMEOUT_NS (CLIENT_TIMEOUT_MS * NS_PER_MS)

/* ---- timing a kill ---- */

typedef bool has_ended(const void *connection);

/* Raises paxbench above the agents' real-time priority, or undoes that. Otherwise they could delay its polling. */
static bool rank_above_agents(bool above)
{
	return sched_setscheduler(0, above ? SCHED_FIFO : SCHED_OTHER,
				  &(struct sched_param){ .sched_priority = above ? 2 : 0 }) == 0;
}

static void kill_and_watch(pid_t victim, has_ended *ended, const void *connection, struct series *s, unsigned round)
{
	bool above = rank_above_agents(true), seen;
	uint64_t start = now_ns();

	kill(victim, SIGKILL);
	while (!(seen = ended(connection)) && now_ns() < start + NS_PER_S)
		sleep_ns(LOOK_NS);
	if (seen)
		series_record(s, round, now_ns() - start);
	else
		bench_skipped(
			"death", "one kill",
			"no disconnect was seen within a second: perhaps paxbench had no core until the link was back");
	if (above)
		rank_above_agents(false);
}

/* ---- killing an agent ---- */

struct link {
	paxshm_session *from;
	uint32_t to;
};

static bool link_has_ended(const void *connection)
{
	const struct link *l = connection;

	return paxshm_link(l->from, l->to) == 0;
}

static void kill_agent(const struct bench_cluster *c, unsigned victim, struct series *s, unsigned round)
{
	struct paxshm_options options = PAXSHM_INIT(options);
	uint64_t give_up = now_ns() + TIMEOUT_NS;
	struct paxshm_status st;
	struct link l;

	options.socket = c->socket[(victim + 1) % c->voters];
	if (!client_status(c->socket[victim], &st) || paxshm_open(&l.from, &options) < 0) {
		series_fail(s, paxshm_open_reason());
		return;
	}
	l.to = st.host_id;
	do
		sleep_ns(REST_NS);
	while (link_has_ended(&l) && now_ns() < give_up);
	if (link_has_ended(&l) || !bench_cluster_owns(c, victim, (pid_t)st.agent_pid))
		series_fail(s, "the agents that were started are not linked");
	else
		kill_and_watch((pid_t)st.agent_pid, link_has_ended, &l, s, round);
	paxshm_close(l.from);
}

/* ---- the baseline: killing a plain process ---- */

static pid_t start_dialler(int listener)
{
	struct sockaddr_in at = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	socklen_t len = sizeof(at);
	pid_t pid;

	if (bind(listener, (struct sockaddr *)&at, len) || listen(listener, 1) ||
	    getsockname(listener, (struct sockaddr *)&at, &len))
		return -1;
	pid = fork_child(SIGKILL);
	if (pid)
		return pid;
	if (connect(socket(AF_INET, SOCK_STREAM, 0), (struct sockaddr *)&at, len) == 0)
		pause();
	_exit(1);
}

static bool stream_has_ended(const void *connection)
{
	char byte;

	return recv(*(const int *)connection, &byte, 1, MSG_DONTWAIT) == 0;
}

static void kill_process(struct series *s, unsigned round)
{
	int listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0), fd;
	pid_t pid = listener < 0 ? -1 : start_dialler(listener);

	sleep_ns(REST_NS);
	fd = pid < 0 ? -1 : accept(listener, NULL, NULL);
	if (fd >= 0) {
		kill_and_watch(pid, stream_has_ended, &fd, s, round);
		close(fd);
	} else {
		series_fail(s, "no process connected over loopback");
	}
	if (pid > 0) {
		kill(pid, SIGKILL);
		waitpid(pid, NULL, 0);
	}
	if (listener >= 0)
		close(listener);
}

static int run(struct bench *b)
{
	struct series *agent = series_new(NULL), *process = series_new(NULL);
	struct baseline baseline = { .name = "any process killed", .part = { process } };
	int rc = 0;

	for (unsigned r = 0; rc == 0 && r < ROUNDS; r++) {
		progress("death", "killing agents");
		rc = bench_need_fresh(b, "");
		for (unsigned i = 0; rc == 0 && i < b->cluster.voters; i++) {
			kill_agent(&b->cluster, i, agent, r);
			kill_process(process, r);
		}
	}
	if (rc == 0)
		report_latency(&b->report, "death", "noticed", "us", agent, &baseline);
	series_free(agent);
	series_free(process);
	return rc;
}

const struct bench_case case_death = { .name = "death",
				       .what = "an agent is killed: time until another host knows",
				       .limit = "the same for any process with a TCP connection",
				       .kills = true,
				       .needs = true,
				       .run = run };
