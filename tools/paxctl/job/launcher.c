/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxctl/job/launcher.h"

#include <errno.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/base/print.h"
#include "lib/job/batch_job.h"
#include "lib/process/find_program.h"
#include "lib/process/fork.h"

#define PLAIN_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-/"

/* ---- programs ---- */

/* Stores an absolute path, which is also valid in the working directory of another node. Returns 0 or -errno. */
static int find_absolute(const char *file, char ret[PATH_MAX])
{
	char found[PATH_MAX];
	int rc = find_command(file, found);

	return rc == 0 && !realpath(found, ret) ? -errno : rc;
}

bool launcher_find_agent(char ret[PATH_MAX])
{
	char room[PATH_MAX];
	const char *agent = find_own_program("paxshmd", NULL, room);
	int rc = find_absolute(agent, ret);

	if (rc == 0)
		return true;
	if (strcmp(agent, "paxshmd") == 0)
		print_error("paxctl: paxshmd is neither in paxctl's directory nor in PATH; install both together\n");
	else
		exec_refuse("paxctl", agent, rc);
	return false;
}

/* ---- nodes ---- */

/* Returns this job's scheduler, or NULL if there is none, if it lists no nodes, or if it says that the job has only
 * one. */
static const struct scheduler *job_scheduler(void)
{
	const struct scheduler *s = batch_scheduler();

	return batch_variable(s->launcher.nodes) && batch_number(s->launcher.node_count) != 1 ? s : NULL;
}

static bool read_printed_hosts(struct hosts *h, const char *command)
{
	FILE *output = popen(command, "re");
	char *line = NULL;
	size_t cap = 0;
	bool ok = hosts_parse(h, output && getline(&line, &cap, output) > 0 ? line : "");

	free(line);
	if (output)
		pclose(output);
	return ok;
}

static bool read_job_hosts(struct hosts *h, const struct scheduler *s)
{
	bool ok;

	if (!s) {
		print_error("paxctl: this is not a parallel job of a batch system that paxctl-job(1) lists; name the "
			    "nodes with --hosts\n");
		return false;
	}
	const struct scheduler_launcher *from = &s->launcher;

	if (from->kind == LAUNCHER_SRUN)
		ok = slurm_read_hosts(h);
	else if (from->nodes_command)
		ok = read_printed_hosts(h, from->nodes_command);
	else
		ok = from->nodes_in_file ? hosts_read(h, getenv(from->nodes)) : hosts_parse(h, getenv(from->nodes));
	if (!ok)
		print_error("paxctl: %s: %s\n", from->nodes_command ? from->nodes_command : from->nodes, h->error);
	return ok;
}

static bool is_this_host(const char *host)
{
	char name[HOST_NAME_MAX + 1] = "", node[HOST_NAME_MAX + 1];

	gethostname(name, sizeof(name) - 1);
	batch_node_name(node, sizeof(node));
	return host_is(host, name) || host_is(host, "localhost") || host_is(host, node);
}

static void name_this_host(struct hosts *h)
{
	char node[HOST_NAME_MAX + 1];

	batch_node_name(node, sizeof(node));
	if (!hosts_parse(h, node) || h->count != 1)
		hosts_parse(h, "localhost");
}

/* ---- the choice ---- */

static const char *default_choice(bool has_hosts)
{
	const struct scheduler *s = job_scheduler();

	if (has_hosts)
		return !s || s->launcher.kind == LAUNCHER_BY_RANKS ? "ssh" : s->launcher.name;
	/* A single task, such as one of a task farm, needs no agents on the other nodes of its job. */
	return !s || batch_task().variable ? "local" : s->launcher.name;
}

static void choose_kind(struct launcher *l, const char *choice)
{
	for (const struct scheduler *s = schedulers; s->is_present; s++)
		if (s->launcher.name && strcmp(choice, s->launcher.name) == 0)
			l->scheduler = s;
	l->command = l->scheduler ? l->scheduler->launcher.command : choice;
	if (l->scheduler)
		l->kind = l->scheduler->launcher.kind;
	else if (strcmp(choice, "local") == 0)
		l->kind = LAUNCHER_LOCAL;
	else
		l->kind = strcmp(choice, "ssh") == 0 ? LAUNCHER_SSH : LAUNCHER_COMMAND;
}

static bool choose_hosts(struct launcher *l, const char *choice)
{
	const struct scheduler *s = job_scheduler();

	/* Outside a job, a launcher such as srun would submit a job of its own. */
	if (l->scheduler && l->kind != LAUNCHER_SSH && l->scheduler != s) {
		print_error("paxctl: --launcher %s works only inside a job of that system; submit one first\n", choice);
		return false;
	}
	if (l->hosts.count && (l->kind == LAUNCHER_LOCAL || l->kind == LAUNCHER_BY_RANKS)) {
		print_error("paxctl: --launcher %s chooses the nodes itself; leave out --hosts\n", choice);
		return false;
	}
	if (l->kind == LAUNCHER_LOCAL)
		name_this_host(&l->hosts);
	return l->hosts.count || read_job_hosts(&l->hosts, s);
}

static bool is_in_path(const char *program)
{
	if (find_command(program, NULL) == 0)
		return true;
	print_error("paxctl: %s is not in PATH; add its directory to PATH, or choose another --launcher\n", program);
	return false;
}

static bool choose_program(struct launcher *l)
{
	if (l->kind == LAUNCHER_COMMAND) {
		l->name = "the launcher";
		l->per_host = strstr(l->command, LAUNCHER_HOST);
		return true;
	}
	/* The only node need not be this one: salloc runs its command on the login node. */
	if (l->kind == LAUNCHER_LOCAL || (l->hosts.count == 1 && is_this_host(l->hosts.names[0]))) {
		l->kind = LAUNCHER_LOCAL;
		l->name = "paxshmd";
		l->per_host = true;
		return true;
	}
	const char *const *programs = l->scheduler ? l->scheduler->launcher.programs : (const char *[]){ "ssh", NULL };

	l->name = programs[0];
	l->per_host = l->kind == LAUNCHER_SSH || l->kind == LAUNCHER_EACH_HOST;
	while (*programs && is_in_path(*programs))
		programs++;
	return !*programs;
}

static void plan_launches(struct launcher *l)
{
	if (l->kind == LAUNCHER_SRUN) {
		l->launches = slurm_plan_steps(&l->hosts, l->steps, l->launch_of);
		return;
	}
	l->launches = l->per_host ? l->hosts.count : 1;
	for (unsigned i = 0; i < l->hosts.count; i++)
		l->launch_of[i] = l->per_host ? (uint16_t)i : 0;
}

/* Warns if an agent takes the job's only slot on another node. This scheduler runs one task per slot and counts the
 * agent as a task, so mpirun could start nothing there. */
static void warn_of_last_slot(const struct launcher *l)
{
	const struct hosts *h = &l->hosts;
	const char *path = batch_variable(l->scheduler->launcher.nodes);
	FILE *file = path ? fopen(path, "re") : NULL;
	char host[256], slots[16];

	if (!file)
		return;
	while (fscanf(file, "%255s %15s%*[^\n]", host, slots) == 2) {
		if (strcmp(slots, "1") != 0 || !hosts_has(h, host) || is_this_host(host))
			continue;
		print_error("paxctl: the agent takes the job's only slot on %s, so mpirun and %s can start nothing "
			    "there; ask for two slots on each node, or use --launcher ssh\n",
			    host, l->name);
		break;
	}
	fclose(file);
}

bool launcher_init(struct launcher *l, const char *choice)
{
	if (!choice)
		choice = default_choice(l->hosts.count);
	choose_kind(l, choice);
	if (!choose_hosts(l, choice) || !launcher_find_agent(l->agent) || !choose_program(l))
		return false;
	plan_launches(l);
	if (l->scheduler && l->scheduler->launcher.takes_slot)
		warn_of_last_slot(l);
	return true;
}

/* ---- commands ---- */

/* Writes `word`, quoted so that it survives `shells` (1 or 2) rounds of shell parsing. */
static void put_quoted(FILE *out, const char *word, unsigned shells)
{
	const char *edge = shells == 1 ? "'" : "\\''", *other_edge = shells == 1 ? "'" : "'\\'";
	const char *apostrophe = shells == 1 ? "'\\''" : "'\\''\\'\\'''\\''";

	if (!word[strspn(word, PLAIN_CHARACTERS)]) {
		fputs(word, out);
		return;
	}
	fputs(edge, out);
	for (; *word; word++)
		*word == '\'' ? fputs(apostrophe, out) : fputc(*word, out);
	fputs(other_edge, out);
}

static void put_word(FILE *out, const char *word, unsigned shells)
{
	fputc(' ', out);
	put_quoted(out, word, shells);
}

static void put_agent(FILE *out, const struct launcher *l, const char *host, unsigned shells)
{
	put_word(out, l->agent, shells);
	fputs(" --job", out);
	if (host)
		fprintf(out, " --host %s", host);
}

/* Writes the agent's command for a launcher of many hosts, inside a small shell script. The script first announces its
 * node, because srun withholds the input of all tasks while one node hangs, and paxctl must be able to name that node.
 * It also reports if paxshmd cannot be executed, because the launcher would just keep running. The shell execs the
 * agent: if it stayed as the parent, the batch system's signals would kill it, and with it the task. */
static void write_agent_wrapper(FILE *out, const struct launcher *l)
{
	fputs(" /bin/sh -c 'node=${SLURMD_NODENAME:-$(uname -n)}; echo " JOB_CHANNEL_PREFIX LAUNCHER_ARRIVED " $node;"
	      " \"$0\" --version >/dev/null && exec \"$0\" --job --host \"$node\";"
	      " echo \"" JOB_CHANNEL_PREFIX "failed $node cannot run $0; " LAUNCHER_INSTALL "\"'",
	      out);
	put_word(out, l->agent, 1);
}

static void put_srun(FILE *out, const struct launcher *l, unsigned launch)
{
	const char *before = " --nodelist=";
	unsigned nodes = 0;

	for (unsigned i = 0; i < l->hosts.count; i++)
		nodes += l->launch_of[i] == launch;
	slurm_put_srun(out, &l->steps[launch], nodes);
	for (unsigned i = 0; i < l->hosts.count; i++) {
		if (l->launch_of[i] == launch) {
			fprintf(out, "%s%s", before, l->hosts.names[i]);
			before = ",";
		}
	}
	/* srun exports --network as SLURM_NETWORK. It is removed, so that it does not affect an srun in a program that
	 * the starter runs. */
	fputs(" /usr/bin/env -u SLURM_NETWORK", out);
}

/* Writes the ssh command. It uses no terminal, which would echo the job's key, and no prompts, which nobody could
 * answer. */
static void put_ssh(FILE *out, const struct launcher *l, const char *host)
{
	const struct scheduler *s = l->scheduler;
	const char *job = s && s->launcher.attach ? batch_variable(s->id_variable) : NULL;
	char attach[PATH_MAX];

	fprintf(out, "exec ssh -T -x -o BatchMode=yes %s", host);
	if (job && find_absolute(s->launcher.attach, attach) == 0) {
		put_word(out, attach, 2);
		fputs(" -j", out);
		put_word(out, job, 2);
		fprintf(out, " env %s=", s->id_variable); /* so the agent stays attached: see batch_bond() */
		put_quoted(out, job, 2);
	}
}

/* Writes the launcher's command with its placeholders filled in. `host` is NULL if the command runs once for all
 * hosts. */
static void put_command(FILE *out, const struct launcher *l, const char *host)
{
	const char *command = l->command, *placeholder = l->kind == LAUNCHER_BY_RANKS ? LAUNCHER_RANKS : LAUNCHER_HOST;

	for (const char *at; (at = strstr(command, placeholder)); command = at + strlen(placeholder)) {
		fprintf(out, "%.*s%s", (int)(at - command), command, host ? host : "");
		for (unsigned i = 0; !host && i < l->hosts.count; i++)
			fprintf(out, "%s%u", i ? "," : "", l->hosts.ranks[i]);
	}
	fputs(command, out);
}

bool launcher_is_direct(const struct launcher *l, unsigned launch)
{
	return l->kind == LAUNCHER_LOCAL ||
	       (l->kind != LAUNCHER_COMMAND && l->per_host && is_this_host(l->hosts.names[launch]));
}

char *launcher_command(const struct launcher *l, unsigned launch)
{
	const char *host = l->per_host ? l->hosts.names[launch] : NULL;
	char *command = NULL;
	size_t len;
	FILE *out = open_memstream(&command, &len);

	if (!out)
		return NULL;
	/* A launcher that passes the environment on would give every agent the name of this node. */
	fputs("unset SLURMD_NODENAME; ", out);
	switch (launcher_is_direct(l, launch) ? LAUNCHER_LOCAL : l->kind) {
	case LAUNCHER_LOCAL:
		fputs("exec", out);
		put_agent(out, l, host, 1);
		break;
	case LAUNCHER_SRUN:
		put_srun(out, l, launch);
		write_agent_wrapper(out, l);
		break;
	case LAUNCHER_SSH:
		put_ssh(out, l, host);
		put_agent(out, l, host, 2);
		break;
	case LAUNCHER_BY_RANKS:
		put_command(out, l, host);
		write_agent_wrapper(out, l);
		break;
	case LAUNCHER_EACH_HOST:
	case LAUNCHER_COMMAND:
		put_command(out, l, host);
		put_agent(out, l, host, 1);
		break;
	}
	fclose(out);
	return command;
}
