/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxctl/job/visit.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdarg.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/base/print.h"
#include "lib/job/job_agents.h"
#include "lib/job/job_names.h"
#include "lib/process/fork.h"
#include "tools/paxctl/job/environment.h"
#include "tools/paxctl/job/hosts.h"
#include "tools/paxctl/job/query.h"

#define SQUEUE_MS 60000u
#define RESPELL_MS 5000u
#define ROW "paxshm " /* begins each row that squeue prints for us, among its warnings */
#define TASK_EXITED ": Exited with exit code "
#define ADDED_WORDS 24u /* at most, between srun's fixed options and the command */

struct slurm_job {
	char id[24];   /* the number, also of a task of an array */
	char name[64]; /* 12, 12_3 or 12+1 */
	char state[32], user[64], node[PAXSHM_NAME_BYTES];
	unsigned uid;
};

[[noreturn]] static __attribute__((format(printf, 1, 2))) void refuse(const char *format, ...)
{
	char text[QUERY_BYTES];
	va_list args;

	va_start(args, format);
	vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	print_error("paxctl: %s\n", text);
	exit(EXIT_NO_AGENT);
}

bool visit_is_id(const char *text)
{
	return *text && *text != '-' && !strpbrk(text, ", \t\n");
}

/* ---- what Slurm knows of the job ---- */

/* Removes Slurm's variables, except those needed to reach Slurm. They may describe another job that the caller runs in,
 * or set defaults for squeue and srun. */
static void clear_slurm_variables(void)
{
	static const char *const cleared[] = { "SLURM_", "SLURMD_", "SRUN_", "SQUEUE_" };
	static const char *const kept[] = { "SLURM_CONF=", "SLURM_CONF_SERVER=", "SLURM_JWT=" };
	char **to = environ;

	for (char **at = environ; *at; at++) {
		bool keep = true;

		for (size_t i = 0; i < ARRAY_LEN(cleared); i++)
			keep &= strncmp(*at, cleared[i], strlen(cleared[i])) != 0;
		for (size_t i = 0; i < ARRAY_LEN(kept); i++)
			keep |= strncmp(*at, kept[i], strlen(kept[i])) == 0;
		if (keep)
			*to++ = *at;
	}
	*to = NULL;
}

static const char *last_line(const char *text)
{
	const char *newline = strrchr(text, '\n');

	return newline ? newline + 1 : text;
}

/* Fills *ret from squeue. Returns false if squeue lists no such job. */
static bool ask_for_job(const char *id, struct slurm_job *ret)
{
	static const char format[] = "--format=" ROW "%A %i %T %U %u %B";
	char answer[QUERY_BYTES];
	int rc = query((const char *[]){ "squeue", "--noheader", "--all", "--states=all", format, "--jobs", id, NULL },
		       SQUEUE_MS, answer);

	if (rc == -ENOENT)
		refuse("job %s has no agent on this node, and squeue was not found (other nodes can be reached only "
		       "through Slurm); run this command on a node of the job",
		       id);
	if (rc && !strstr(answer, "Invalid job id"))
		refuse("squeue cannot tell where job %s runs: %s", id, *answer ? last_line(answer) : strerror(-rc));
	const char *row = strstr(answer, ROW);

	return row && sscanf(row, ROW "%23s %63s %31s %u %63s %63s", ret->id, ret->name, ret->state, &ret->uid,
			     ret->user, ret->node) >= 5;
}

static void find_job(const char *id, struct slurm_job *job)
{
	char first[sizeof(job->name) + 2];

	if (!ask_for_job(id, job))
		refuse("Slurm knows no job %s: it has ended, or the id is wrong (see squeue)", id);
	if (strchr(job->name, '+')) { /* the agents of a heterogeneous job have the id of its first component */
		snprintf(first, sizeof(first), "%.*s+0", (int)strcspn(job->name, "+"), job->name);
		ask_for_job(first, job);
	}
	if (job->uid != geteuid())
		refuse("job %s belongs to %s, and only that user can reach its agents", id, job->user);
	if (strchr(job->name, '_') && !strchr(id, '_') && strtoul(job->name, NULL, 10) == strtoul(id, NULL, 10))
		refuse("job %s is an array, and each of its tasks has agents of its own; write --job %s_INDEX", id, id);
	if (strcmp(job->state, "PENDING") == 0 || strcmp(job->state, "CONFIGURING") == 0)
		refuse("job %s has not started yet (%s), so it has no agents", id, job->state);
	if (strcmp(job->state, "SUSPENDED") == 0 || strcmp(job->state, "STOPPED") == 0)
		refuse("job %s is suspended, and so are its agents; ask again when it runs", id);
	if (strcmp(job->state, "RUNNING") != 0)
		refuse("job %s has ended (%s), and its agents with it", id, job->state);
}

/* Chooses a node that has an agent: the first node of the agents' step if squeue lists one. Otherwise the node of the
 * job's script stays chosen. */
static void choose_node(struct slurm_job *job)
{
	static const char format[] = "--format=%j %N";
	static struct hosts hosts;
	const char *id = strchr(job->name, '_') ? job->name : job->id; /* one array task shares the array's number */
	char answer[QUERY_BYTES], *next = answer;

	query((const char *[]){ "squeue", "--noheader", "--all", "--steps", format, "--jobs", id, NULL }, SQUEUE_MS,
	      answer);
	for (const char *row; (row = strsep(&next, "\n"));)
		if (strncmp(row, ROW, strlen(ROW)) == 0 && hosts_parse(&hosts, row + strlen(ROW)))
			memcpy(job->node, hosts.names[0], sizeof(job->node));
}

/* ---- the step ---- */

static void add_option(const char ***at, const char *option, const char *value)
{
	if (value) {
		*(*at)++ = option;
		*(*at)++ = value;
	}
}

/* Executes srun to run paxctl in a new step of the job. The step reserves no resources, and the loss of its node does
 * not end the job. It runs in /, because the node may lack the caller's directory. */
[[noreturn]] static void become_srun(const struct visit *visit, const struct slurm_job *job, char **command,
				     const struct common *common)
{
	static const char *const srun[] = { "srun",         "--job-name=paxctl", "--nodes=1",   "--ntasks=1",
					    "--overlap",    "--mem=0",           "--gres=none", "--mpi=none",
					    "--export=ALL", "--chdir=/",         "--no-kill",   "--network=no_vni",
					    "--quiet",      "--immediate=30" };
	bool terminal = visit->fills_screen && isatty(STDIN_FILENO) && isatty(STDOUT_FILENO);
	char self[PATH_MAX], directory[PATH_MAX];
	size_t words = 0;

	while (command[words])
		words++;
	const char **argv = calloc(ARRAY_LEN(srun) + ADDED_WORDS + words + 1, sizeof(*argv)), **at = argv;

	if (!argv || !realpath("/proc/self/exe", self) || !getcwd(directory, sizeof(directory)))
		refuse("cannot start a step in job %s: %m", visit->id);
	at = mempcpy(at, srun, sizeof(srun));
	*at++ = terminal ? "--pty" : "--input=none";
	add_option(&at, "--jobid", job->id);
	add_option(&at, "--het-group", strchr(job->name, '+') ? "0" : NULL);
	add_option(&at, "--nodelist", job->node);
	*at++ = self;
	add_option(&at, "--" VISIT_ARRIVED, directory);
	add_option(&at, "--job", job->id);
	add_option(&at, "--socket", common->socket);
	add_option(&at, "--cluster", common->cluster);
	add_option(&at, "--space", common->space);
	if (common->json)
		*at++ = "--json";
	memcpy(at, command, words * sizeof(*command));
	refuse("cannot run srun: %s", strerror(-exec_program(*argv, argv)));
}

/* Copies srun's standard error, except its line about a non-zero exit status, which is a normal result of the command.
 * Returns whether that line appeared. */
static bool forward_errors(int fd)
{
	FILE *errors = fdopen(fd, "r");
	bool task_exited = false;
	char *line = NULL;
	size_t cap = 0;

	while (errors && getline(&line, &cap, errors) > 0) {
		if (strncmp(line, "srun: ", strlen("srun: ")) == 0 && strstr(line, TASK_EXITED))
			task_exited = true;
		else
			print_error("%.*s\n", (int)strcspn(line, "\r\n"), line);
	}
	free(line);
	if (errors)
		fclose(errors);
	return task_exited;
}

[[noreturn]] static void run_step(const struct visit *visit, const struct slurm_job *job, char **command,
				  const struct common *common)
{
	int ends[2], status = 0;

	signal(SIGCHLD, SIG_DFL);
	pid_t pid = pipe2(ends, O_CLOEXEC) < 0 ? -errno : fork_child(SIGTERM); /* srun then cancels its step */

	if (pid < 0)
		refuse("cannot run srun: %s", strerror(-pid));
	if (pid == 0) {
		dup2(ends[1], STDERR_FILENO);
		become_srun(visit, job, command, common);
	}
	close(ends[1]);
	bool task_exited = forward_errors(ends[0]);

	waitpid(pid, &status, 0);
	if (status && !task_exited)
		refuse("srun could not run paxctl on %s in job %s", job->node, visit->id);
	exit(WEXITSTATUS(status));
}

/* ---- on a node of the job ---- */

/* Finds the job's agents on this node. If none has this id, it asks the schedulers for their spelling of it and tries
 * again, because a scheduler may accept several spellings. */
static struct job_agents find_agents(const char *prefix, const char *id)
{
	struct job_agents agents = job_agents_find(prefix, id);

	for (const struct scheduler *s = schedulers; s->is_present && !agents.sets; s++) {
		const char *argv[ARRAY_LEN(s->respell_query) + 1] = { NULL };
		char spelling[QUERY_BYTES];
		size_t words = 0;

		for (; s->respell_query[words]; words++)
			argv[words] = s->respell_query[words];
		argv[words] = id;
		if (words && query(argv, RESPELL_MS, spelling) == 0)
			agents = job_agents_find(prefix, spelling);
	}
	return agents;
}

/* Sets the socket of the job's agent in `common`, unless the user gave one. Returns false if the job has no agent on
 * this node. */
static bool choose_agent(const struct visit *visit, struct common *common)
{
	static struct job_agents agents;

	agents = find_agents(JOB_LABEL_OWN, visit->id);
	if (!agents.sets)
		agents = find_agents(JOB_LABEL_SHARED, visit->id);
	if (agents.sets > 1 && !common->socket)
		refuse("job %s has several sets of agents, which share no locks; choose one with --socket before the "
		       "command: %s or %s",
		       visit->id, agents.sockets[0], agents.sockets[1]);
	if (!common->socket && agents.sets)
		common->socket = agents.sockets[0];
	return agents.sets;
}

void visit_job(const struct visit *visit, char **argv, struct common *common)
{
	char node[HOST_NAME_MAX + 1] = "", name[PAXSHM_JOB_BYTES];
	struct slurm_job job = { 0 };

	environment_clear();
	if (choose_agent(visit, common))
		return;
	if (common->directory) { /* this process already runs in the step of run_step() */
		gethostname(node, sizeof(node) - 1);
		batch_job_name(name, sizeof(name));
		refuse("job %s has no agent of its own on %s: no \"paxctl job\" or paxshm_mpi_open() runs there now; "
		       "to ask your pool, leave out --job",
		       name, node);
	}
	clear_slurm_variables();
	find_job(visit->id, &job);
	choose_node(&job);
	run_step(visit, &job, argv, common);
}
