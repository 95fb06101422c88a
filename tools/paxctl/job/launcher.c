/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxctl/job/launcher.h"

#include <libgen.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/base/print.h"
#include "tools/paxctl/job/environment.h"
#include "tools/paxctl/supervise/child.h"

#define PLACEHOLDER "{host}"
#define PLAIN_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-/"

static const struct preset {
	const char *name, *program;
	bool per_host;
} presets[LAUNCHER_COMMAND] = {
	[LAUNCHER_LOCAL] = { "local", "paxshmd", true },
	[LAUNCHER_SLURM] = { "slurm", "srun", false },
	[LAUNCHER_SSH] = { "ssh", "ssh", true },
	[LAUNCHER_PBS] = { "pbs", "ssh", true }, /* pbsdsh gives its tasks no input, so the key would need a file */
	[LAUNCHER_LSF] = { "lsf", "blaunch", true },
	[LAUNCHER_FLUX] = { "flux", "flux", false },
};

/* ---- programs ---- */

static bool find_in(const char *folder, size_t len, const char *program, char ret[PATH_MAX])
{
	char path[PATH_MAX];

	if (snprintf(path, sizeof(path), "%.*s/%s", (int)len, folder, program) >= PATH_MAX || child_check(path) < 0)
		return false;
	return realpath(path, ret);
}

static bool find_in_path(const char *program, char ret[PATH_MAX])
{
	for (const char *at = getenv("PATH"); at && *at; at += strspn(at, ":")) {
		size_t len = strcspn(at, ":");

		if (len && find_in(at, len, program, ret))
			return true;
		at += len;
	}
	return false;
}

/* The agent of paxctl's own installation comes first: an older one in PATH may not know --job. */
bool launcher_find_agent(char ret[PATH_MAX])
{
	char self[PATH_MAX];

	if (realpath("/proc/self/exe", self)) {
		const char *folder = dirname(self);

		if (find_in(folder, strlen(folder), "paxshmd", ret) ||
		    find_in(folder, strlen(folder), "../sbin/paxshmd", ret))
			return true;
	}
	if (find_in_path("paxshmd", ret))
		return true;
	print_error("paxctl: paxshmd is neither beside paxctl nor in PATH; install both together\n");
	return false;
}

/* ---- nodes ---- */

/* The innermost batch system; LAUNCHER_LOCAL: none. */
static enum launcher_kind batch_system(void)
{
	if (environment_get("FLUX_URI"))
		return LAUNCHER_FLUX;
	if (environment_get("SLURM_JOB_NODELIST"))
		return LAUNCHER_SLURM;
	if (environment_get("PBS_NODEFILE"))
		return LAUNCHER_PBS;
	return environment_get("LSB_MCPU_HOSTS") ? LAUNCHER_LSF : LAUNCHER_LOCAL;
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
	const char *source;
	bool ok;

	switch (system) {
	case LAUNCHER_SLURM: ok = hosts_parse(h, getenv(source = "SLURM_JOB_NODELIST")); break;
	case LAUNCHER_PBS: ok = hosts_read(h, getenv(source = "PBS_NODEFILE")); break;
	case LAUNCHER_LSF: ok = hosts_parse(h, getenv(source = "LSB_MCPU_HOSTS")); break;
	case LAUNCHER_FLUX:
		source = "flux getattr hostlist";
		ok = read_flux_hosts(h);
		break;
	default:
		print_error("paxctl: this is no job of Slurm, PBS, LSF or Flux; name the nodes with --hosts\n");
		return false;
	}
	if (!ok)
		print_error("paxctl: %s: %s\n", source, h->error);
	return ok;
}

static bool is_this_host(const char *host)
{
	const char *node = environment_get("SLURMD_NODENAME");
	char name[HOST_NAME_MAX + 1] = "";

	gethostname(name, sizeof(name) - 1);
	return host_is(host, name) || host_is(host, "localhost") || (node && host_is(host, node));
}

static void name_this_host(struct hosts *h)
{
	const char *node = environment_get("SLURMD_NODENAME");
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
	enum launcher_kind system = batch_system();

	if (has_hosts)
		return system == LAUNCHER_LOCAL || system == LAUNCHER_FLUX ? LAUNCHER_SSH : system;
	/* A single task, such as one of a task farm, needs no agents on the other nodes of its job. */
	return environment_task_variable() ? LAUNCHER_LOCAL : system;
}

static bool choose_hosts(struct launcher *l)
{
	enum launcher_kind system = batch_system();
	bool needs_own_job = l->kind == LAUNCHER_SLURM || l->kind == LAUNCHER_LSF || l->kind == LAUNCHER_FLUX;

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

bool launcher_init(struct launcher *l, const char *choice)
{
	l->kind = choice ? named_kind(choice) : default_kind(l->hosts.count);
	if (!choose_hosts(l))
		return false;
	if (!launcher_find_agent(l->agent))
		return false;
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
	if (l->kind == LAUNCHER_LOCAL || child_check(l->name) == 0)
		return true;
	print_error("paxctl: %s is not in PATH; add its folder to PATH, or choose another --launcher\n", l->name);
	return false;
}

/* ---- commands ---- */

/* Writes a space and `word`, quoted for so many shells that read it one after the other: 1 or 2. */
static void put_word(FILE *out, const char *word, unsigned shells)
{
	const char *edge = shells == 1 ? "'" : "\\''", *other_edge = shells == 1 ? "'" : "'\\'";
	const char *apostrophe = shells == 1 ? "'\\''" : "'\\''\\'\\'''\\''";

	if (!word[strspn(word, PLAIN_CHARACTERS)]) {
		fprintf(out, " %s", word);
		return;
	}
	fprintf(out, " %s", edge);
	for (; *word; word++)
		*word == '\'' ? fputs(apostrophe, out) : fputc(*word, out);
	fputs(other_edge, out);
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

/* The step shares all that the job has, and outlasts a lost node. Settings that the user made in the environment for
 * the job's own steps would redirect its output or place its tasks otherwise. */
static void put_srun(FILE *out, const struct hosts *h)
{
	fputs("unset SLURM_LABELIO SLURM_UNBUFFEREDIO SLURM_STDOUTMODE SLURM_STDERRMODE SRUN_OUTPUT SRUN_ERROR"
	      " SLURM_DISTRIBUTION SLURM_HOSTFILE SLURM_NTASKS_PER_GPU SRUN_CPUS_PER_TASK; ",
	      out);
	fprintf(out,
		"exec srun --job-name=paxshm --nodes=%u --ntasks=%u --ntasks-per-node=1 --overlap --mem=0 --mpi=none"
		" --cpu-bind=none --no-kill --kill-on-bad-exit=0 --wait=0 --input=all --export=ALL --nodelist=",
		h->count, h->count);
	for (unsigned i = 0; i < h->count; i++)
		fprintf(out, "%s%s", i ? "," : "", h->names[i]);
}

/* Without a terminal, which would echo the key, and without questions, which nobody could answer. */
static void put_ssh(FILE *out, const struct launcher *l, const char *host)
{
	const char *job = environment_get("PBS_JOBID");
	char attach[PATH_MAX];

	fprintf(out, "exec ssh -T -x -o BatchMode=yes %s", host);
	if (l->kind == LAUNCHER_PBS && job && find_in_path("pbs_attach", attach)) {
		put_word(out, attach, 2);
		fputs(" -j", out);
		put_word(out, job, 2);
	}
}

static void put_own_command(FILE *out, const char *command, const char *host)
{
	for (const char *at; (at = strstr(command, PLACEHOLDER)); command = at + strlen(PLACEHOLDER))
		fprintf(out, "%.*s%s", (int)(at - command), command, host);
	fputs(command, out);
}

char *launcher_command(const struct launcher *l, const char *host)
{
	bool is_here = l->kind != LAUNCHER_COMMAND && host && is_this_host(host);
	char *command = NULL;
	size_t len;
	FILE *out = open_memstream(&command, &len);

	if (!out)
		return NULL;
	/* A launcher that passes the environment on would give every agent the name of this node. */
	fputs("unset SLURMD_NODENAME; ", out);
	switch (is_here ? LAUNCHER_LOCAL : l->kind) {
	case LAUNCHER_LOCAL:
		fputs("exec", out);
		put_agent(out, l, host, 1);
		break;
	case LAUNCHER_SLURM:
		put_srun(out, &l->hosts);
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
		fputs("exec flux exec --rank=all", out);
		put_checked_agent(out, l);
		break;
	case LAUNCHER_COMMAND:
		put_own_command(out, l->command, host);
		put_agent(out, l, host, 1);
		break;
	}
	fclose(out);
	return command;
}
