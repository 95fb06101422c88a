/* SPDX-License-Identifier: Apache-2.0 */
/* Measures programs that run under names (programs.h). `paxctl run` starts them one after the other. Each program has
 * two paxctl processes: one in the foreground, and its child, the guard. All end with paxbench. */
#define _GNU_SOURCE
#include "bench/cases/programs.h"

#include <fcntl.h>
#include <math.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/wait.h>

#include "bench/harness/client.h"
#include "bench/harness/process.h"
#include "bench/harness/progress.h"
#include "bench/harness/sync.h"
#include "lib/process/fork.h"
#include "lib/process/process_stat.h"

#define PROGRAMS_MAX 1000u
#define PLAIN_EVERY 8u /* one program without a name is started for so many named ones */
#define ROUND 0u       /* all samples are recorded in this round, because there are few */
#define SETTLE_MS 500u
#define SETTLE_EACH_MS 20u /* extra wait per program: the agent rereads new process names for a while */

#define PROGRAM (char *)"sh", (char *)"-c", (char *)"echo; exec sleep 1000000"

struct program {
	pid_t foreground, guard;
};

struct programs {
	const char *socket;
	paxshm_session *session;
	pid_t agent;
	int told[2]; /* a pipe for the output of all programs */
	unsigned n, wanted;
	struct program all[PROGRAMS_MAX];
	struct series *named, *plain;
};

/* ---- starting ---- */

[[noreturn]] static void become(const struct programs *p, char *const argv[])
{
	setsid(); /* Ctrl-C must reach only paxbench */
	fork_set_stdio(FD_NULL, p->told[1], STDERR_FILENO);
	if (*p->socket)
		setenv("PAXSHM_SOCKET", p->socket, 1);
	exec_command("paxbench", argv);
}

/* Starts a program and records the time until it runs. Returns its pid, or 0 with an error in `s`. */
static pid_t start(const struct programs *p, char *const argv[], struct series *s)
{
	struct pollfd told = { .fd = p->told[0], .events = POLLIN };
	uint64_t begun = now_ns();
	pid_t pid = fork_child(SIGKILL);
	char line;

	if (pid == 0)
		become(p, argv);
	if (pid > 0 && poll(&told, 1, CLIENT_TIMEOUT_MS) == 1 && read(told.fd, &line, 1) == 1) {
		series_record(s, ROUND, now_ns() - begun);
		return pid;
	}
	series_fail(s, "a program did not start");
	if (pid > 0) {
		kill(pid, SIGTERM);
		waitpid(pid, NULL, 0);
	}
	return 0;
}

static void start_plain(struct programs *p)
{
	char *const argv[] = { PROGRAM, NULL };
	pid_t pid = start(p, argv, p->plain);

	if (pid) {
		kill(pid, SIGKILL);
		waitpid(pid, NULL, 0);
	}
}

static pid_t guard_of(const struct programs *p, const char *key)
{
	struct paxshm_who who = PAXSHM_INIT(who);
	struct process_stat stat;

	return paxshm_lookup(p->session, key, strlen(key), 0, &who) == 0 && process_stat((pid_t)who.pid, &stat)
		       ? stat.parent
		       : 0;
}

static bool start_named(struct programs *p)
{
	struct program *program = &p->all[p->n];
	char tool[4096], key[KEY_BYTES];
	char *const argv[] = { tool, (char *)"run", key, (char *)"--", PROGRAM, NULL };

	snprintf(tool, sizeof(tool), "%s", process_tool("paxctl"));
	snprintf(key, sizeof(key), KEY_DIRECTORY "programs/%d/%u", (int)getpid(), p->n);
	program->foreground = start(p, argv, p->named);
	if (!program->foreground)
		return false;
	p->n++;
	program->guard = guard_of(p, key);
	if (!program->guard)
		series_fail(p->named, "a program that runs is not found under its name");
	return program->guard;
}

static void start_all(struct programs *p)
{
	progress("names", "starting programs");
	while (p->n < p->wanted && start_named(p))
		if (p->n % PLAIN_EVERY == 1)
			start_plain(p);
}

static void end_all(struct programs *p)
{
	progress("names", "terminating programs");
	for (unsigned i = 0; i < p->n; i++)
		kill(p->all[i].foreground, SIGTERM); /* the pid is valid until it is reaped */
	for (unsigned i = 0; i < p->n; i++)
		waitpid(p->all[i].foreground, NULL, 0);
}

/* ---- memory and processor time ---- */

static double memory(const struct programs *p)
{
	double bytes = 0;

	for (unsigned i = 0; i < p->n; i++)
		bytes += process_bytes(p->all[i].foreground, "smaps_rollup", "Pss") +
			 process_bytes(p->all[i].guard, "smaps_rollup", "Pss");
	return bytes / p->n;
}

static uint64_t guards_ns(const struct programs *p)
{
	uint64_t ns = 0;

	for (unsigned i = 0; i < p->n; i++)
		ns += process_cpu_ns(p->all[i].foreground) + process_cpu_ns(p->all[i].guard);
	return ns;
}

/* The processor time that the agent and the guards use while idle, in microseconds per second. */
struct idle {
	double agent, guards;
};

static struct idle idle(const struct programs *p, double seconds)
{
	double agent[ROUNDS], guards[ROUNDS];

	progress("names", "nothing happens");
	sleep_ns((SETTLE_MS + p->n * SETTLE_EACH_MS) * NS_PER_MS);
	for (unsigned r = 0; r < ROUNDS; r++) {
		uint64_t begun = now_ns(), agent_ns = process_cpu_ns(p->agent), all_ns = guards_ns(p);

		sleep_ns((uint64_t)(seconds * (double)NS_PER_S / ROUNDS));
		double us_a_second = 1e6 / (double)(now_ns() - begun);
		agent[r] = (double)(process_cpu_ns(p->agent) - agent_ns) * us_a_second;
		guards[r] = (double)(guards_ns(p) - all_ns) * us_a_second;
	}
	return (struct idle){ median(agent, ROUNDS), median(guards, ROUNDS) };
}

/* ---- the measurement ---- */

static void measure(struct bench *b, struct programs *p)
{
	struct baseline plain = { .name = "without a name", .part = { p->plain } };
	char metric[40];

	double agent_bytes = process_bytes(p->agent, "status", "VmRSS");
	struct idle before = idle(p, b->seconds);
	start_all(p);
	snprintf(metric, sizeof(metric), "%u programs, start", p->wanted);
	report_latency(&b->report, "names", metric, "ms", p->named, &plain);
	if (p->named->errors)
		return;
	struct idle after = idle(p, b->seconds);
	report_value(&b->report, "names", "minder + guard, each", "KiB", memory(p) / 1024, p->n, NULL, NAN);
	report_value(&b->report, "names", "agent grew, each", "KiB",
		     (process_bytes(p->agent, "status", "VmRSS") - agent_bytes) / 1024 / p->n, p->n, NULL, NAN);
	report_value(&b->report, "names", "agent while idle", "us/s", after.agent, ROUNDS, "without programs",
		     before.agent);
	report_value(&b->report, "names", "guards while idle", "us/s", after.guards, ROUNDS, NULL, NAN);
}

int programs_measure(struct bench *b)
{
	static struct programs p;
	struct paxshm_options options = PAXSHM_INIT(options);
	struct paxshm_status st;

	if (!bench_status(b, &st))
		return -ECONNREFUSED;
	p = (struct programs){ .socket = b->cluster.socket[0],
			       .agent = (pid_t)st.agent_pid,
			       .wanted = MIN(PROGRAMS_MAX, b->keys) };
	options.socket = p.socket;
	if (paxshm_open(&p.session, &options) < 0)
		return -ECONNREFUSED;
	p.named = series_new(NULL);
	p.plain = series_new(NULL);
	if (pipe2(p.told, O_CLOEXEC) < 0) {
		series_fail(p.named, "no pipe");
	} else {
		measure(b, &p);
		end_all(&p);
		close(p.told[0]);
		close(p.told[1]);
	}
	series_free(p.named);
	series_free(p.plain);
	paxshm_close(p.session);
	return 0;
}
