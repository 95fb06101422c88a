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

#define PLACEHOLDER "{host}"
#define PLAIN_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-/"

static const struct preset {
	const char *name, *program;
	bool per_host;
	enum batch_system system;
	const char *variable; /* that leads to the nodes of a job of that system */
} presets[LAUNCHER_COMMAND] = {
	[LAUNCHER_LOCAL] = { "local", "paxshmd", true, BATCH_NONE, NULL },
	[LAUNCHER_SLURM] = { "slurm", "srun", false, BATCH_SLURM, "SLURM_JOB_NODELIST" },
	[LAUNCHER_SSH] = { "ssh", "ssh", true, BATCH_NONE, NULL },
	/* pbsdsh gives its tasks no input, so the key would need a file. */
	[LAUNCHER_PBS] = { "pbs", "ssh", true, BATCH_PBS, "PBS_NODEFILE" },
	[LAUNCHER_LSF] = { "lsf", "blaunch", true, BATCH_LSF, "LSB_MCPU_HOSTS" },
	[LAUNCHER_FLUX] = { "flux", "flux", false, BATCH_FLUX, "FLUX_URI" },
	[LAUNCHER_GRID_ENGINE] = { "sge", "qrsh", true, BATCH_GRID_ENGINE, "PE_HOSTFILE" },
};

/* ---- programs ---- */

/* Stores an absolute path, which also holds in the working directory of another node. Returns 0 or -errno. */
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
		print_error("paxctl: paxshmd is neither beside paxctl nor in PATH; install both together\n");
	else
		exec_refuse("paxctl", agent, rc);
	return false;
}

/* ---- nodes ---- */

/* The launcher of this job's batch system; LAUNCHER_LOCAL: there is none, or it names no nodes. */
static enum launcher_kind job_kind(void)
{
	enum batch_system system = batch_system();

	/* A serial job of Grid Engine may have inherited the host file of the job that submitted it. */
	if (system == BATCH_GRID_ENGINE && batch_number("NHOSTS") == 1)
		return LAUNCHER_LOCAL;
	for (enum launcher_kind kind = 0; kind < LAUNCHER_COMMAND; kind++)
		if (presets[kind].variable && presets[kind].system == system && batch_variable(presets[kind].variable))
			return kind;
	return LAUNCHER_LOCAL;
}

static bool read_flux_hosts(struct hosts *h)
{
	FILE *flux = popen("flux getattr hostlist", "re");
	char *line = NULL;
	size_t cap = 0;
	bool ok = hosts_parse(h, flux && getline(&line, &cap, flux) > 0 ? line : "");

	free(line);
	if (flux)
		pclose(flux);
	return ok;
}

static bool read_job_hosts(struct hosts *h, enum launcher_kind system)
{
	const char *source = presets[system].variable;
	bool ok;

	switch (system) {
	case LAUNCHER_SLURM: ok = slurm_read_hosts(h); break;
	case LAUNCHER_PBS:
	case LAUNCHER_GRID_ENGINE: ok = hosts_read(h, getenv(source)); break;
	case LAUNCHER_LSF: ok = hosts_parse(h, getenv(source)); break;
	case LAUNCHER_FLUX:
		source = "flux getattr hostlist";
		ok = read_flux_hosts(h);
		break;
	default:
		print_error("paxctl: this is no parallel job of Slurm, PBS, LSF, Flux or Grid Engine; name the nodes "
			    "with --hosts\n");
		return false;
	}
	if (!ok)
		print_error("paxctl: %s: %s\n", source, h->error);
	return ok;
}

static bool is_this_host(const char *host)
{
	const char *node = batch_variable("SLURMD_NODENAME");
	char name[HOST_NAME_MAX + 1] = "";

	gethostname(name, sizeof(name) - 1);
	return host_is(host, name) || host_is(host, "localhost") || (node && host_is(host, node));
}

static void name_this_host(struct hosts *h)
{
	const char *node = batch_variable("SLURMD_NODENAME");
	char name[HOST_NAME_MAX + 1] = "";

	gethostname(name, sizeof(name) - 1);
	if (!hosts_parse(h, node ? node : name) || h->count != 1)
		hosts_parse(h, "localhost");
}

/* ---- the choice ---- */

static enum launcher_kind named_kind(const char *choice)
{
	enum launcher_kind kind = 0;

	while (kind < LAUNCHER_COMMAND && strcmp(choice, presets[kind].name) != 0)
		kind++;
	return kind;
}

static enum launcher_kind default_kind(bool has_hosts)
{
	enum launcher_kind system = job_kind();

	if (has_hosts)
		return system == LAUNCHER_LOCAL || system == LAUNCHER_FLUX ? LAUNCHER_SSH : system;
	/* A single task, such as one of a task farm, needs no agents on the other nodes of its job. */
	return batch_task().variable ? LAUNCHER_LOCAL : system;
}

static bool choose_hosts(struct launcher *l)
{
	enum launcher_kind system = job_kind();
	bool needs_own_job = l->kind != LAUNCHER_COMMAND && l->kind != LAUNCHER_PBS && presets[l->kind].variable;

	/* srun would submit a job of its own. */
	if (needs_own_job && l->kind != system) {
		print_error("paxctl: --launcher %s works only inside a job of that system; submit one first\n",
			    presets[l->kind].name);
		return false;
	}
	if (l->hosts.count && (l->kind == LAUNCHER_LOCAL || l->kind == LAUNCHER_FLUX)) {
		print_error("paxctl: --launcher %s chooses the nodes itself; leave out --hosts\n",
			    presets[l->kind].name);
		return false;
	}
	if (l->kind == LAUNCHER_LOCAL)
		name_this_host(&l->hosts);
	return l->hosts.count || read_job_hosts(&l->hosts, system);
}

static bool is_in_path(const char *program)
{
	if (find_command(program, NULL) == 0)
		return true;
	print_error("paxctl: %s is not in PATH; add its folder to PATH, or choose another --launcher\n", program);
	return false;
}

static bool choose_program(struct launcher *l, const char *choice)
{
	if (choice && l->kind == LAUNCHER_COMMAND) {
		l->command = choice;
		l->name = "the launcher";
		l->per_host = strstr(choice, PLACEHOLDER);
		return true;
	}
	/* The only node need not be this one: salloc runs its command on the login node. */
	if (l->hosts.count == 1 && is_this_host(l->hosts.names[0]))
		l->kind = LAUNCHER_LOCAL;
	l->name = presets[l->kind].program;
	l->per_host = presets[l->kind].per_host;
	if (l->kind == LAUNCHER_FLUX && !(is_in_path("bash") && is_in_path("stdbuf")))
		return false;
	return l->kind == LAUNCHER_LOCAL || is_in_path(l->name);
}

static void plan_launches(struct launcher *l)
{
	if (l->kind == LAUNCHER_SLURM) {
		l->launches = slurm_plan_steps(&l->hosts, l->steps, l->launch_of);
		return;
	}
	l->launches = l->per_host ? l->hosts.count : 1;
	for (unsigned i = 0; i < l->hosts.count; i++)
		l->launch_of[i] = l->per_host ? (uint16_t)i : 0;
}

/* Grid Engine runs one task in each slot, and an agent is a task. mpirun needs one more on each other node. */
static void warn_of_last_slot(const struct hosts *h)
{
	const char *path = batch_variable("PE_HOSTFILE");
	FILE *file = path ? fopen(path, "re") : NULL;
	char host[256], slots[16];

	if (!file)
		return;
	while (fscanf(file, "%255s %15s%*[^\n]", host, slots) == 2) {
		if (strcmp(slots, "1") != 0 || !hosts_has(h, host) || is_this_host(host))
			continue;
		print_error("paxctl: the agent takes the job's only slot on %s, so mpirun and qrsh can start nothing "
			    "there; ask for two slots on each node, or use --launcher ssh\n",
			    host);
		break;
	}
	fclose(file);
}

bool launcher_init(struct launcher *l, const char *choice)
{
	l->kind = choice ? named_kind(choice) : default_kind(l->hosts.count);
	if (!choose_hosts(l) || !launcher_find_agent(l->agent) || !choose_program(l, choice))
		return false;
	plan_launches(l);
	if (l->kind == LAUNCHER_GRID_ENGINE)
		warn_of_last_slot(&l->hosts);
	return true;
}

/* ---- commands ---- */

/* Writes `word`, quoted for so many shells that read it one after the other: 1 or 2. */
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

/* srun and flux keep running when one task cannot be executed, so such a node must report that itself. And srun holds
 * back the input of all tasks while one node hangs, so the others must be heard before they have their settings. The
 * shell does not stay as the agent's parent: the batch system's signals would end it, and with it the task. */
static void put_checked_agent(FILE *out, const struct launcher *l)
{
	fputs(" /bin/sh -c 'node=${SLURMD_NODENAME:-$(uname -n)}; echo " JOB_CHANNEL_PREFIX LAUNCHER_ARRIVED " $node;"
	      " \"$0\" --version >/dev/null && exec \"$0\" --job;"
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
	/* srun exports its --network, which an srun in a program of the starter must not obey. */
	fputs(" /usr/bin/env -u SLURM_NETWORK", out);
}

/* flux exec makes its input non-blocking. That must not be the socket of its output, or it drops the lines that do not
 * fit. And it never flushes its output. It passes its variables on, so those of stdbuf are taken back. */
static void put_flux(FILE *out)
{
	fputs("exec bash --norc -c 'exec \"$@\" < <(exec cat)' bash stdbuf -oL flux exec --rank=all"
	      " env -u _STDBUF_O -u LD_PRELOAD ${LD_PRELOAD+\"LD_PRELOAD=$LD_PRELOAD\"}",
	      out);
}

/* Without a terminal, which would echo the key, and without questions, which nobody could answer. */
static void put_ssh(FILE *out, const struct launcher *l, const char *host)
{
	const char *job = batch_variable("PBS_JOBID");
	char attach[PATH_MAX];

	fprintf(out, "exec ssh -T -x -o BatchMode=yes %s", host);
	if (l->kind == LAUNCHER_PBS && job && find_absolute("pbs_attach", attach) == 0) {
		put_word(out, attach, 2);
		fputs(" -j", out);
		put_word(out, job, 2);
		fputs(" env PBS_JOBID=", out); /* so the agent stays in the attached session: see batch_bond() */
		put_quoted(out, job, 2);
	}
}

static void put_own_command(FILE *out, const char *command, const char *host)
{
	for (const char *at; (at = strstr(command, PLACEHOLDER)); command = at + strlen(PLACEHOLDER))
		fprintf(out, "%.*s%s", (int)(at - command), command, host);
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
	case LAUNCHER_SLURM:
		put_srun(out, l, launch);
		put_checked_agent(out, l);
		break;
	case LAUNCHER_SSH:
	case LAUNCHER_PBS:
		put_ssh(out, l, host);
		put_agent(out, l, host, 2);
		break;
	case LAUNCHER_LSF:
		fprintf(out, "exec blaunch %s -no-shell", host);
		put_agent(out, l, host, 1);
		break;
	case LAUNCHER_FLUX:
		put_flux(out);
		put_checked_agent(out, l);
		break;
	case LAUNCHER_GRID_ENGINE:
		fprintf(out, "exec qrsh -inherit -V -noshell %s", host);
		put_agent(out, l, host, 1);
		break;
	case LAUNCHER_COMMAND:
		put_own_command(out, l->command, host);
		put_agent(out, l, host, 1);
		break;
	}
	fclose(out);
	return command;
}
