/* SPDX-License-Identifier: Apache-2.0 */
/*
 * task: the default path. Batch jobs with nothing set run `paxctl lock --file`, and take turns with the same jobs under
 * flock(1). A job is a process with Slurm's variables. Its CPU time includes all processes that it causes, such as its
 * agent and the pool's voter. The pool exists, but no job is in it when a round begins.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <math.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "bench/harness/case.h"
#include "bench/harness/process.h"
#include "bench/harness/progress.h"
#include "bench/harness/sandbox.h"
#include "bench/harness/sync.h"
#include "lib/process/find_program.h"

#define SLOW_SYNC_MS 10u
#define AT_ONCE_MAX 8u
#define JOB_LIMIT_S 120u
#define WORDS_MAX 16u

enum { PAXCTL, FLOCK, LOCKERS };

/* The jobs of one round. The counts are multiplied by --seconds. */
struct workload {
	const char *name;
	double jobs;     /* 0: there is one job */
	double commands; /* in the shell loop of each job; 0: the job executes its only command */
	unsigned at_once;
	const char *command[3];
};

struct results {
	struct series cpu, elapsed; /* a sample is the mean of a round's commands */
	uint64_t faults, syncs;
};

/* The sandbox shares this with paxbench. */
struct trial {
	const struct workload *load;
	unsigned jobs, commands, sync_ms;
	char program[LOCKERS][PATH_MAX];
	int delay_error;
	struct results of[LOCKERS];
};

/* ---- one job ---- */

struct job {
	const char *argv[WORDS_MAX];
	char id[32], node[32], task_pid[32], commands[16];
	bool is_batch;
};

static void write_command(struct job *job, const struct trial *t, unsigned locker)
{
	const char **word = job->argv;

	if (t->load->commands > 0) {
		snprintf(job->commands, sizeof(job->commands), "%u", t->commands);
		*word++ = "/bin/sh";
		*word++ = "-ec";
		*word++ = "i=0; while [ $i -lt $0 ]; do \"$@\"; i=$((i + 1)); done";
		*word++ = job->commands;
	}
	*word++ = t->program[locker];
	if (locker == PAXCTL) {
		*word++ = "lock";
		*word++ = "--file";
	}
	*word++ = "results.txt";
	if (locker == PAXCTL)
		*word++ = "--";
	memcpy(word, t->load->command, sizeof(t->load->command));
}

static int become_job(void *argument)
{
	struct job *job = argument;
	const char *variables[] = { "PATH=/usr/bin:/bin",
				    "HOME=" SANDBOX_HOME,
				    "PAXSHM_JOB_TMPDIR=" SANDBOX_TMPDIR,
				    job->is_batch ? job->id : NULL,
				    job->node,
				    job->task_pid,
				    NULL };

	snprintf(job->task_pid, sizeof(job->task_pid), "SLURM_TASK_PID=%d", (int)getpid());
	setsid();
	execve(job->argv[0], (char **)job->argv, (char **)variables);
	return 127;
}

/* The child shares this memory until it executes, because a copy of paxbench would add to the cost of both lockers. */
static pid_t start_job(struct job *job, unsigned node)
{
	alignas(16) static char stack[65536];
	static unsigned id;

	snprintf(job->id, sizeof(job->id), "SLURM_JOB_ID=%u", ++id);
	snprintf(job->node, sizeof(job->node), "SLURMD_NODENAME=node%u", node);
	return clone(become_job, stack + sizeof(stack), CLONE_VM | CLONE_VFORK | SIGCHLD, job);
}

/* ---- one round ---- */

/* Waits for any process of the sandbox. Returns -1 if there is none, or if none has ended within the limit. */
static pid_t reap(int *ret_status)
{
	alarm(JOB_LIMIT_S);
	return wait(ret_status);
}

/* Runs the jobs, each on the first free node. Returns false if one has failed. */
static bool run_jobs(struct job *job, unsigned jobs, unsigned at_once)
{
	pid_t on_node[AT_ONCE_MAX] = { 0 };
	unsigned started = 0, ended = 0;

	while (ended < jobs) {
		int status;

		for (unsigned node = 0; node < at_once && started < jobs; node++)
			if (!on_node[node]) {
				if ((on_node[node] = start_job(job, node)) < 0)
					return false;
				started++;
			}
		pid_t pid = reap(&status);

		for (unsigned node = 0; node < at_once; node++)
			if (on_node[node] == pid) {
				if (status)
					return false;
				on_node[node] = 0;
				ended++;
			}
		if (pid < 0)
			return false;
	}
	return true;
}

/* Waits for the processes that jobs have left behind, whose CPU time is known only then. */
static bool await_the_rest(void)
{
	while (reap(&(int){ 0 }) > 0)
		;
	return errno == ECHILD;
}

static uint64_t cpu_ns_of(const struct rusage *u)
{
	return (uint64_t)(u->ru_utime.tv_sec + u->ru_stime.tv_sec) * NS_PER_S +
	       (uint64_t)(u->ru_utime.tv_usec + u->ru_stime.tv_usec) * NS_PER_US;
}

static bool measure_round(struct trial *t, unsigned locker, unsigned round)
{
	struct results *r = &t->of[locker];
	struct job job = { .is_batch = true };
	unsigned commands = t->jobs * t->commands, syncs = sandbox_syncs();
	struct rusage before, after;

	write_command(&job, t, locker);
	getrusage(RUSAGE_CHILDREN, &before);
	uint64_t begun_ns = now_ns();
	bool has_run = run_jobs(&job, t->jobs, t->load->at_once);
	uint64_t elapsed_ns = now_ns() - begun_ns;

	if (!has_run || !await_the_rest()) {
		series_fail(&r->cpu, "a job has failed or hangs");
		series_fail(&r->elapsed, r->cpu.why);
		return false;
	}
	getrusage(RUSAGE_CHILDREN, &after);
	series_record(&r->cpu, round, (cpu_ns_of(&after) - cpu_ns_of(&before)) / commands);
	series_record(&r->elapsed, round, elapsed_ns / commands);
	r->faults += (uint64_t)(after.ru_minflt - before.ru_minflt);
	r->syncs += sandbox_syncs() - syncs;
	return true;
}

/* ---- in the sandbox ---- */

static void interrupt_wait(int)
{
}

/* A batch job refuses to create a pool in memory, so a command outside any job does that. */
static bool prepare(const struct trial *t)
{
	struct job creator = { .argv = { t->program[PAXCTL], "lock", "--file", "results.txt", "--", "true" } };

	sigaction(SIGALRM, &(struct sigaction){ .sa_handler = interrupt_wait }, NULL);
	return process_write_file("append", "#!/bin/sh\necho \"$SLURM_JOB_ID\" >>\"$1\"\n") &&
	       chmod("append", 0755) == 0 && process_write_file("results.txt", "") && run_jobs(&creator, 1, 1) &&
	       await_the_rest();
}

static void measure(void *trial)
{
	struct trial *t = trial;

	if (!prepare(t)) {
		series_fail(&t->of[PAXCTL].cpu, "paxctl has not created a pool");
		return;
	}
	if (t->sync_ms && (t->delay_error = sandbox_delay_syncs(t->sync_ms)))
		return;
	for (unsigned round = 0; round < ROUNDS; round++)
		if (!measure_round(t, PAXCTL, round) || !measure_round(t, FLOCK, round))
			return;
}

/* ---- in paxbench ---- */

static void report_trial(struct bench *b, const struct trial *t)
{
	const struct results *ours = &t->of[PAXCTL], *flock = &t->of[FLOCK];
	const struct baseline cpu = { .name = "flock", .part = { &flock->cpu } };
	const struct baseline elapsed = { .name = "flock", .part = { &flock->elapsed } };
	const char *name = t->load->name;
	uint64_t n = (uint64_t)ROUNDS * t->jobs * t->commands;

	if (t->sync_ms) {
		report_latency(&b->report, name, "slow syncs: CPU time", "ms", &ours->cpu, &cpu);
		report_latency(&b->report, name, "slow syncs: elapsed", "ms", &ours->elapsed, &elapsed);
		report_value(&b->report, name, "slow syncs: syncs", "calls", (double)ours->syncs / (double)n, n, NULL,
			     NAN);
		return;
	}
	report_latency(&b->report, name, "CPU time", "ms", &ours->cpu, &cpu);
	report_latency(&b->report, name, "elapsed", "ms", &ours->elapsed, &elapsed);
	report_value(&b->report, name, "page faults", "faults", (double)ours->faults / (double)n, n, "flock",
		     (double)flock->faults / (double)n);
}

/* Returns false if flock(1) or paxctl is missing. The paths are absolute, because the jobs run in another directory. */
static bool find_programs(struct trial *t)
{
	char found[PATH_MAX];

	return find_command(process_tool("paxctl"), found) == 0 && realpath(found, t->program[PAXCTL]) &&
	       find_command("flock", found) == 0 && realpath(found, t->program[FLOCK]);
}

static void run_trial(struct bench *b, const struct workload *load, unsigned sync_ms)
{
	struct trial *t = mmap(NULL, sizeof(*t), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	const char *part = sync_ms ? "slow syncs" : "fast syncs";

	if (t == MAP_FAILED) {
		report_failure(&b->report, load->name, part, "ms", "no memory");
		return;
	}
	t->load = load;
	t->jobs = (unsigned)fmax(load->jobs * b->seconds, 1);
	t->commands = (unsigned)fmax(load->commands * b->seconds, 1);
	t->sync_ms = sync_ms;
	progress(load->name, part);
	if (!find_programs(t))
		report_failure(&b->report, load->name, part, "ms", "it needs paxctl and flock");
	else if (sandbox_run(measure, t))
		bench_skipped(load->name, part, "it needs user namespaces, with a /proc of their own");
	else if (t->delay_error)
		bench_skipped(load->name, part, "it needs Linux 5.0, also when paxbench is built");
	else
		report_trial(b, t);
	munmap(t, sizeof(*t));
}

static int run_workload(struct bench *b, const struct workload *load)
{
	run_trial(b, load, 0);
	run_trial(b, load, SLOW_SYNC_MS);
	return 0;
}

static int run_task(struct bench *b)
{
	return run_workload(b, &(struct workload){ .name = "task", .jobs = 5, .at_once = 1, .command = { "true" } });
}

static int run_loop(struct bench *b)
{
	return run_workload(b,
			    &(struct workload){ .name = "loop", .commands = 100, .at_once = 1, .command = { "true" } });
}

static int run_array(struct bench *b)
{
	return run_workload(b, &(struct workload){ .name = "array",
						   .jobs = 100,
						   .at_once = AT_ONCE_MAX,
						   .command = { "./append", "results.txt" } });
}

const struct bench_case case_task = { .name = "task",
				      .what = "a lone batch job locks a file, with nothing set; not part of \"all\"",
				      .limit = "the same job with flock(1)",
				      .bare = true,
				      .needs = true,
				      .apart = true,
				      .run = run_task };

const struct bench_case case_loop = { .name = "loop",
				      .what = "a job's shell loop locks a file again and again; not part of \"all\"",
				      .limit = "the same loop with flock(1)",
				      .bare = true,
				      .needs = true,
				      .apart = true,
				      .run = run_loop };

const struct bench_case case_array = { .name = "array",
				       .what = "an array's tasks append to a file, 8 at a time; not part of \"all\"",
				       .limit = "the same array with flock(1)",
				       .bare = true,
				       .needs = true,
				       .apart = true,
				       .run = run_array };
