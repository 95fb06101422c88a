/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxctl/job/environment.h"

#include <strings.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/base/print.h"
#include "lib/job/batch_job.h"
#include "lib/job/pool_directory.h"
#include "tools/paxctl/job/query.h"

#define QUERY_MS 5000u

static const char *const exported[] = { "PAXSHM_SOCKET", "PAXSHM_CLUSTER", "PAXSHM_SPACE",
					"PAXSHM_JOB",    "PAXSHM_JOIN",    BATCH_NO_ARRAY };
static const char *const of_filelock[] = { "PYTHONPATH", "PAXSHM_FILELOCK" };
static size_t passed_on; /* how many of `of_filelock` are added to the lists of srun and mpirun */

/* Returns the job's id if only a command of the scheduler can tell it. Returns NULL if the environment has the id, or
 * if there is none. */
static const char *queried_id(void)
{
	const struct scheduler *s = batch_scheduler();
	static char id[QUERY_BYTES];
	static bool asked;

	if (!asked && s->id_query[0] && !batch_variable(s->id_variable) &&
	    (query(s->id_query, QUERY_MS, id) < 0 || strpbrk(id, " \n")))
		*id = '\0';
	asked = true;
	return *id ? id : NULL;
}

static const char *this_job(void)
{
	const char *id = queried_id() ? queried_id() : batch_job_id();

	return id ? id : BATCH_NO_JOB;
}

/* Returns whether this job is no array task, but has inherited the array variables of the task that submitted it.
 * squeue then shows a plain id such as 20, and not one such as 12_3. */
static bool has_inherited_array(void)
{
	const char *id = slurm_variable("SLURM_JOB_ID");
	char name[QUERY_BYTES];

	if (!job_id_is_same(id, batch_job_id()) || !batch_job_in_array() ||
	    job_id_is_same(id, slurm_variable("SLURM_ARRAY_JOB_ID")))
		return false;
	return query((const char *[]){ "squeue", "--noheader", "--format=%i", "--jobs", id, NULL }, QUERY_MS, name) ==
		       0 &&
	       *name && !name[strspn(name, "0123456789+\n")];
}

/* Returns whether `id` is this job. Under a scheduler that borrows the id of the surrounding job, a daemon may be
 * unable to find an id that other processes of the job know. So any id counts that is not certainly another job's. */
static bool is_this_job(const char *id)
{
	return job_id_is_same(id, this_job()) ||
	       (id && !queried_id() && batch_job_id_is_borrowed() && !batch_job_is_other(id));
}

bool environment_is_enclosed(const char *join)
{
	const char *joined = batch_variable("PAXSHM_JOIN");

	return batch_variable("PAXSHM_SOCKET") && is_this_job(batch_variable("PAXSHM_JOB")) &&
	       (!join || (joined && strcmp(joined, join) == 0));
}

void environment_warn_not_alone(const char *node)
{
	static bool warned;

	if (!warned && !batch_warnings_silenced())
		print_error("paxctl: warning: this job has other agents on %s, and this command does not share their "
			    "locks; to share locks, put all lines into one script and run \"paxctl job -- ./SCRIPT\" "
			    "(PAXSHM_QUIET=1 silences this)\n",
			    node);
	warned = true;
}

void environment_clear(void)
{
	for (size_t i = 0; i < ARRAY_LEN(exported); i++)
		unsetenv(exported[i]);
}

void environment_prepare_agents(void)
{
	environment_clear();
	if (queried_id())
		setenv(batch_scheduler()->id_variable, queried_id(), 1);
	if (has_inherited_array())
		setenv(BATCH_NO_ARRAY, this_job(), 1);
}

static bool is_exported(const char *name, size_t len)
{
	for (size_t i = 0; i < ARRAY_LEN(exported); i++)
		if (strlen(exported[i]) == len && memcmp(exported[i], name, len) == 0)
			return true;
	for (size_t i = 0; i < passed_on; i++)
		if (strlen(of_filelock[i]) == len && memcmp(of_filelock[i], name, len) == 0)
			return true;
	return false;
}

/* Sets `variable` to the list `others`, which may be NULL, and the names of those exported variables that are set. */
static void set_list(const char *variable, const char *others, char separator)
{
	char *list = NULL;
	size_t size;
	FILE *out = open_memstream(&list, &size);

	if (!out)
		return;
	for (const char *end; others && *others; others = end + (*end != '\0')) {
		end = strchrnul(others, separator);
		if (!is_exported(others, (size_t)(end - others)))
			fprintf(out, "%.*s%c", (int)(end - others), others, separator);
	}
	for (size_t i = 0; i < ARRAY_LEN(exported); i++)
		if (getenv(exported[i]))
			fprintf(out, "%s%c", exported[i], separator);
	for (size_t i = 0; i < passed_on; i++)
		fprintf(out, "%s%c", of_filelock[i], separator);
	if (fclose(out) == 0 && size) {
		list[size - 1] = '\0';
		setenv(variable, list, 1);
	}
	free(list);
}

/* Adds paxshm's variables to the export list in `variable`. After `sbatch --export=NONE` or `--export=A,B`, srun passes
 * on only the variables in that list. */
static void tell_srun(const char *variable)
{
	const char *list = batch_variable(variable);

	if (!list || strcasecmp(list, "ALL") == 0 || strncasecmp(list, "ALL,", 4) == 0)
		return;
	set_list(variable, strcasecmp(list, "NONE") == 0 || strcasecmp(list, "NIL") == 0 ? NULL : list, ',');
}

/* Adds paxshm's variables to Open MPI's export list. Over ssh, Open MPI passes on only the variables that one of two
 * lists names, and refuses to run if both are set. `mpirun -x` counts as the internal list, and is far more common than
 * the documented one. Open MPI 5 ignores the internal list, but reads that of PMIx, whose default is kept here. */
static void tell_open_mpi(bool may_create)
{
	const char *documented = "OMPI_MCA_mca_base_env_list", *internal = "OMPI_MCA_mca_base_env_list_internal";
	const char *separator = batch_variable("OMPI_MCA_mca_base_env_list_delimiter");
	const char *of_pmix = "PMIX_MCA_pmdl_ompi_include_envars";

	if (may_create || batch_variable(of_pmix))
		set_list(of_pmix, batch_variable(of_pmix) ?: "OMPI_*,OPAL_*", ',');
	if (batch_variable(documented))
		set_list(documented, getenv(documented), *(separator ? separator : ";"));
	else if (may_create || batch_variable(internal))
		set_list(internal, getenv(internal), ';');
}

void environment_pass_on_filelock(void)
{
	passed_on = ARRAY_LEN(of_filelock);
}

void environment_update_lists(void)
{
	tell_srun("SLURM_EXPORT_ENV");
	tell_srun("SRUN_EXPORT_ENV");
	tell_open_mpi(false);
}

void environment_export(const char *socket, const char *cluster, const char *join, bool by_ssh)
{
	if (queried_id()) /* jobs that the command submits must not inherit this id */
		unsetenv(batch_scheduler()->id_variable);
	setenv("PAXSHM_SOCKET", socket, 1);
	setenv("PAXSHM_SPACE", "default", 1); /* a job's only space; a remote shell's profile may set another */
	setenv("PAXSHM_JOB", this_job(), 1);
	if (join)
		setenv("PAXSHM_JOIN", join, 1);
	else
		setenv("PAXSHM_CLUSTER", cluster, 1);
	environment_update_lists();
	if (by_ssh)
		tell_open_mpi(true);
}
