/* SPDX-License-Identifier: Apache-2.0 */
/*
 * job_check: notices an agent that would not exclude the processes of a batch job from each other.
 *
 * Agents that were started for another job are refused. Any other agent may be what the user wants, and was accepted by
 * earlier releases, so it gets a warning.
 */
#define _GNU_SOURCE
#include <stdarg.h>

#include "lib/base/job_names.h"
#include "lib/base/print.h"
#include "lib/core/session.h"
#include "lib/session/open.h"
#include "shm/table/table.h"

/* ---- the agents of another job ---- */

/* Whether this process belongs to a job other than `id`, which is written as in a cluster name. A rank that ssh started
 * has no id, and Flux gives each step an id of its own: neither can tell. */
static bool is_other_job(const char *id)
{
	char own[JOB_ID_MAX + 1];

	if (!batch_job_id() || batch_job_id() == getenv("FLUX_JOB_ID"))
		return false;
	job_id_in_cluster(batch_job_id(), own);
	return strcmp(own, id) != 0;
}

/* An administrator may look at any agent by naming its socket. */
static bool may_visit(const struct open_how *how)
{
	return how->flags & PAXSHM_LOOK && !how->socket_inherited;
}

static int refuse_other_job(const char *id)
{
	bool none = strcmp(id, "none") == 0;

	return open_refuse(-EINVAL,
			   "this program runs in job %.40s, but its agent belongs to %s%s: start it with \"paxctl job "
			   "-- COMMAND\" inside its own job, and with --join to share locks between jobs",
			   batch_job_id(), none ? "a \"paxctl job\" outside any job" : "job ", none ? "" : id);
}

/* sbatch passes the environment on, so a job that is submitted from inside `paxctl job` inherits its socket. */
int job_check_environment(const struct open_how *how)
{
	const char *job = secure_getenv("PAXSHM_JOB");
	char id[JOB_ID_MAX + 1];

	if (!job || !*job || !how->socket_inherited || !strstr(how->socket, "/" JOB_FOLDER_PREFIX))
		return 0;
	job_id_in_cluster(job, id);
	return is_other_job(id) ? refuse_other_job(id) : 0;
}

int job_check_cluster(const struct open_how *how, const paxshm_session *s)
{
	char id[JOB_ID_MAX + 1];

	if (may_visit(how) || !job_cluster_parse(s->cluster, id) || !*id)
		return 0;
	return is_other_job(id) ? refuse_other_job(id) : 0;
}

/* ---- warnings ---- */

/* One line for each process, in one write, because the ranks of a job share standard error. */
static __attribute__((format(printf, 1, 2))) void warn_once(const char *format, ...)
{
	static uint32_t warned;
	const char *quiet = secure_getenv("PAXSHM_QUIET");
	char text[400];
	va_list args;

	if ((quiet && *quiet && strcmp(quiet, "0") != 0) || atom_exchange_seq_cst(&warned, 1u))
		return;
	va_start(args, format);
	vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	print_error("paxshm: warning: %s: use \"paxctl job -- COMMAND\" (PAXSHM_QUIET=1 silences this)\n", text);
}

static bool cluster_has_one_host(const struct tables *t)
{
	for (uint32_t id = 1; id < t->n_hosts; id++)
		if (id != t->self && atom_load_relaxed(&tables_host(t, id)->role))
			return false;
	return true;
}

void job_warn_of_one_host(const struct open_how *how, const paxshm_session *s)
{
	char id[JOB_ID_MAX + 1];

	/* A job's own agent is alone only if the user asked for one node; other nodes then find none, and say so. */
	if (how->flags & PAXSHM_LOOK || job_cluster_parse(s->cluster, id) || !cluster_has_one_host(s->tables) ||
	    !batch_job_has_several_nodes())
		return;
	warn_once(
		"this job has several nodes, but the cluster \"%s\" has only the host %s, so its locks do not exclude "
		"processes on other nodes",
		s->cluster, s->host_name);
}

void job_warn_of_other_job(const struct open_how *how, const paxshm_session *s)
{
	struct job_label theirs = s->rings->agent_job, ours;

	theirs.id[sizeof(theirs.id) - 1] = '\0';
	batch_job_name(ours.id, sizeof(ours.id));
	if (how->socket || how->flags & PAXSHM_LOOK || !*theirs.id || !*ours.id || getenv("FLUX_JOB_ID") ||
	    strcmp(theirs.id, ours.id) == 0)
		return;
	warn_once("this program runs in job %s, but job %s started the agent at %s, so other nodes of this job may use "
		  "other locks",
		  ours.id, theirs.id, s->socket_path);
}

void job_warn_of_flock_alone(void)
{
	if (batch_job_has_several_nodes())
		warn_once("this job has several nodes but no agent, so FileLock has only flock(2), which on some file "
			  "systems does not exclude other nodes");
}
