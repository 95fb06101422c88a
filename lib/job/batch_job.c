/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/job/batch_job.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/process/process_stat.h"

#define HOST_BYTES 256u
#define ANCESTORS_MAX 64u

const char *batch_variable(const char *name)
{
	const char *value = secure_getenv(name);

	return value && *value ? value : NULL;
}

static int32_t number_from(const char *text)
{
	char *end;

	if (!text || *text < '0' || *text > '9')
		return -1;
	unsigned long long n = strtoull(text, &end, 10);

	return *end || n > INT32_MAX ? -1 : (int32_t)n;
}

int32_t batch_number(const char *name)
{
	return number_from(batch_variable(name));
}

bool batch_warnings_silenced(void)
{
	return batch_variable("PAXSHM_QUIET") && strcmp(batch_variable("PAXSHM_QUIET"), "0") != 0;
}

static FILE *open_in_proc(pid_t pid, const char *name)
{
	char path[64];

	snprintf(path, sizeof(path), "/proc/%d/%s", (int)pid, name);
	return fopen(path, "re");
}

/* Whether the process began with the value that this variable has here; false if that cannot be read. */
static bool began_with(pid_t pid, const char *name)
{
	const char *value = batch_variable(name);
	FILE *environment = value && pid ? open_in_proc(pid, "environ") : NULL;
	size_t cap = 0, len = strlen(name);
	char *entry = NULL;
	bool same = false;

	if (!environment)
		return !value;
	while (!same && getdelim(&entry, &cap, '\0', environment) > 0)
		same = strncmp(entry, name, len) == 0 && entry[len] == '=' && strcmp(entry + len + 1, value) == 0;
	free(entry);
	fclose(environment);
	return same;
}

/* The job's script, or the task of a step, from which this process descends. 0: unknown. */
static pid_t slurm_task(void)
{
	return MAX(batch_number("SLURM_TASK_PID"), 0);
}

static enum batch_system system_around_flux(void)
{
	if (batch_variable("SLURM_JOB_ID") || batch_variable("SLURM_JOB_NODELIST"))
		return BATCH_SLURM;
	if (batch_variable("PBS_JOBID") || batch_variable("PBS_NODEFILE"))
		return BATCH_PBS;
	if (batch_variable("LSB_JOBID") || batch_variable("LSB_MCPU_HOSTS"))
		return BATCH_LSF;
	/* Many scripts have a JOB_ID of their own, and login shells have SGE_ROOT. */
	if (batch_variable("JOB_ID") && (batch_variable("SGE_TASK_ID") || batch_variable("PE_HOSTFILE")))
		return BATCH_GRID_ENGINE;
	return batch_variable("_CONDOR_JOB_AD") || batch_variable("_CONDOR_NPROCS") ? BATCH_CONDOR : BATCH_NONE;
}

enum batch_system batch_system(void)
{
	/* A job of Slurm may also be submitted from inside Flux. */
	if (batch_variable("FLUX_URI") ? !began_with(slurm_task(), "FLUX_URI") : batch_variable("FLUX_JOB_ID") != NULL)
		return BATCH_FLUX;
	return system_around_flux();
}

/* ---- the job ---- */

/* An attribute of HTCondor's job ad, a file of lines "NAME = VALUE"; -1: it has no such number. */
static int32_t condor_attribute(const char *name)
{
	const char *path = batch_variable("_CONDOR_JOB_AD");
	FILE *ad = path ? fopen(path, "re") : NULL;
	char *line = NULL, key[32], value[16];
	size_t cap = 0;
	int32_t n = -1;

	if (!ad)
		return -1;
	while (n < 0 && getline(&line, &cap, ad) > 0)
		if (sscanf(line, "%31s = %15s", key, value) == 2 && strcmp(key, name) == 0)
			n = number_from(value);
	free(line);
	fclose(ad);
	return n;
}

static int32_t component_id(unsigned component)
{
	char name[48];

	snprintf(name, sizeof(name), "SLURM_JOB_ID_HET_GROUP_%u", component);
	return batch_number(name);
}

unsigned batch_job_components(void)
{
	int32_t count = batch_system() == BATCH_SLURM ? batch_number("SLURM_HET_SIZE") : 0;

	/* The components are those of the submitter unless this job is one of them. */
	for (unsigned i = 0; (int32_t)i < count && component_id(i) >= 0; i++)
		if (component_id(i) == batch_number("SLURM_JOB_ID"))
			return (unsigned)count;
	return 0;
}

/* The index in an array whose tasks all have one id; -1: there is none. */
static int32_t shared_id_index(void)
{
	switch (system_around_flux()) {
	case BATCH_LSF: return batch_number("LSB_JOBINDEX") > 0 ? batch_number("LSB_JOBINDEX") : -1;
	case BATCH_GRID_ENGINE: return batch_number("SGE_TASK_ID"); /* else "undefined" */
	case BATCH_CONDOR: return condor_attribute("ProcId");
	default: return -1;
	}
}

static const char *dotted(int32_t job, int32_t index)
{
	static _Thread_local char id[24];

	if (job < 0)
		return NULL;
	snprintf(id, sizeof(id), index < 0 ? "%d" : "%d.%d", (int)job, (int)index);
	return id;
}

/* A batch job of Flux is an instance of Flux that belongs to the user, and each `flux run` in it is a job with a new
 * FLUX_JOB_ID. That variable names a batch job only in the site's instance. */
static const char *flux_id(void)
{
	const char *uri = batch_variable("FLUX_URI"), *scheme = "local://";
	struct stat broker;

	if (batch_variable("FLUX_ENCLOSING_ID")) /* since 0.71, in an instance that Flux itself has started */
		return batch_variable("FLUX_ENCLOSING_ID");
	bool of_site = !uri || (strncmp(uri, scheme, strlen(scheme)) == 0 && stat(uri + strlen(scheme), &broker) == 0 &&
				broker.st_uid != geteuid());

	return of_site ? batch_variable("FLUX_JOB_ID") : NULL;
}

/* The system that knows the job's id. An instance of Flux without an id is part of the job in which it runs. */
static enum batch_system system_of_id(void)
{
	return batch_system() == BATCH_FLUX && flux_id() ? BATCH_FLUX : system_around_flux();
}

const char *batch_job_id(void)
{
	switch (system_of_id()) {
	case BATCH_FLUX: return flux_id();
	case BATCH_SLURM: return batch_variable(batch_job_components() ? "SLURM_JOB_ID_HET_GROUP_0" : "SLURM_JOB_ID");
	case BATCH_PBS: return batch_variable("PBS_JOBID");
	case BATCH_LSF: return batch_variable("LSB_JOBID");
	case BATCH_GRID_ENGINE: return dotted(batch_number("JOB_ID"), shared_id_index());
	case BATCH_CONDOR: return dotted(condor_attribute("ClusterId"), shared_id_index());
	default: return NULL;
	}
}

void job_id_in_cluster(const char *id, char ret[BATCH_ID_MAX + 1])
{
	static const char allowed[] = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ.-";
	size_t len = strnlen(id, BATCH_ID_MAX);

	for (size_t i = 0; i < len; i++)
		ret[i] = (char)(strchr(allowed, id[i]) ? id[i] : '_');
	ret[len] = '\0';
}

static bool is_same_id(const char *a, const char *b)
{
	char short_a[BATCH_ID_MAX + 1], short_b[BATCH_ID_MAX + 1];

	job_id_in_cluster(a, short_a);
	job_id_in_cluster(b ? b : "", short_b);
	return strcmp(short_a, short_b) == 0;
}

/* Release 0.2.0 knew fewer ids, and its paxctl job may have started this process.
 * Compatibility: the case of 0.2.0 ends with 0.4.0. */
bool batch_job_is_other(const char *id)
{
	bool none = strcmp(id, BATCH_NO_JOB) == 0;

	if (!batch_job_id() || is_same_id(id, batch_job_id()))
		return false;
	switch (batch_system()) {
	case BATCH_FLUX: /* the ids of other systems begin with a digit, and this Flux may run in that job */
		return flux_id() && !none && (*id < '0' || *id > '9') && !is_same_id(id, batch_variable("FLUX_JOB_ID"));
	case BATCH_SLURM: return !is_same_id(id, batch_variable("SLURM_JOB_ID")); /* a component's own */
	case BATCH_GRID_ENGINE:
	case BATCH_CONDOR: return !none;
	default: return true;
	}
}

bool batch_job_in_array(void)
{
	const char *id = batch_job_id();

	switch (id ? system_of_id() : BATCH_NONE) {
	case BATCH_FLUX: return batch_variable("FLUX_JOB_CC") && !batch_variable("FLUX_ENCLOSING_ID");
	case BATCH_SLURM:
		return batch_number("SLURM_ARRAY_JOB_ID") >= 0 && batch_number("SLURM_ARRAY_TASK_ID") >= 0 &&
		       !is_same_id(id, batch_variable(BATCH_NO_ARRAY));
	case BATCH_PBS: return strchr(id, '[');
	case BATCH_CONDOR: return shared_id_index() > 0 || condor_attribute("TotalSubmitProcs") > 1;
	default: return shared_id_index() >= 0;
	}
}

void batch_job_name(char *ret, size_t size)
{
	enum batch_system system = system_of_id();
	bool in_array = batch_job_in_array();
	const char *id = batch_job_id();

	if (!id)
		*ret = '\0';
	else if (system == BATCH_SLURM && in_array)
		snprintf(ret, size, "%d_%d", (int)batch_number("SLURM_ARRAY_JOB_ID"),
			 (int)batch_number("SLURM_ARRAY_TASK_ID"));
	else if (system == BATCH_LSF && in_array)
		snprintf(ret, size, "%.12s[%d]", id, (int)shared_id_index());
	else /* PBS appends the name of its server */
		snprintf(ret, size, "%.*s", (int)(system == BATCH_PBS ? strcspn(id, ".") : size - 1), id);
}

enum batch_bond batch_bond(void)
{
	if (batch_variable("PBS_JOBID")) /* also below a Flux that runs in that job */
		return BATCH_BY_SESSION;
	return batch_system() == BATCH_GRID_ENGINE ? BATCH_BY_GROUP : BATCH_BY_DESCENT;
}

void batch_detach(void)
{
	switch (batch_bond()) {
	case BATCH_BY_DESCENT: setsid(); break;
	case BATCH_BY_SESSION: setpgid(0, 0); break;
	case BATCH_BY_GROUP: break;
	}
}

/* ---- the task ---- */

/* The ancestor that the scheduler has started on this node: the job's script, or a task of a step. 0: unknown. */
static pid_t first_process(void)
{
	static const char *const daemons[] = { "pbs_mom",        "sbatchd",     "sge_shepherd",
					       "condor_starter", "flux-broker", "flux-shell" };
	struct process_stat st;
	pid_t pid = getpid();

	if (batch_system() == BATCH_SLURM)
		return slurm_task();
	if (batch_system() == BATCH_NONE || !process_stat(pid, &st))
		return 0;
	for (unsigned depth = 0; depth < ANCESTORS_MAX; depth++) {
		pid_t parent = st.parent;

		if (!process_stat(parent, &st))
			break;
		for (size_t i = 0; i < ARRAY_LEN(daemons); i++)
			if (strncmp(st.name, daemons[i], strlen(daemons[i])) == 0)
				return pid;
		pid = parent;
	}
	return 0;
}

/* Innermost first: Open MPI's mpirun may run in a task of Flux. */
static const struct mpi_launcher {
	const char *rank, *count, *local_count;
	const char *launch; /* differs between two launches that agree in the other variables */
} mpi_launchers[] = {
	{ "OMPI_COMM_WORLD_RANK", "OMPI_COMM_WORLD_SIZE", "OMPI_COMM_WORLD_LOCAL_SIZE", "PMIX_NAMESPACE" },
	{ "PMI_RANK", "PMI_SIZE", "MPI_LOCALNRANKS", "PMI_FD" },
	{ "PALS_RANKID", "", "", "PALS_APID" },
	{ "PMIX_RANK", "", "", "PMIX_NAMESPACE" },
};

/* Variables that the first process had already are the submitter's, or repeat what the scheduler says itself. */
static bool has_started_us(const struct mpi_launcher *l)
{
	if (!batch_variable(l->rank) && !batch_variable(l->count))
		return false;
	pid_t first = first_process();

	return !began_with(first, l->rank) || !began_with(first, l->count) || !began_with(first, l->launch);
}

static const struct mpi_launcher *mpi_launcher(void)
{
	for (size_t i = 0; i < ARRAY_LEN(mpi_launchers); i++)
		if (has_started_us(&mpi_launchers[i]))
			return &mpi_launchers[i];
	return NULL;
}

/* Whether one of the first two words of a process's command line has this text. */
static bool is_called(pid_t pid, const char *text)
{
	FILE *file = open_in_proc(pid, "cmdline");
	char *word = NULL;
	size_t cap = 0;
	bool found = false;

	if (!file)
		return false;
	for (unsigned i = 0; i < 2 && !found && getdelim(&word, &cap, '\0', file) > 0; i++)
		found = strstr(word, text);
	free(word);
	fclose(file);
	return found;
}

/* The script of a job that was submitted by a task has the variables of that task's step. Only names tell the
 * difference: the script's, until it calls exec, and its parent's, unless /proc hides the processes of root. */
static bool in_slurm_script(void)
{
	struct process_stat st = { 0 };

	return is_called(slurm_task(), "/slurm_script") ||
	       (process_stat(slurm_task(), &st) && is_called(st.parent, ".batch]"));
}

static struct batch_task task_from(const char *rank, const char *count)
{
	return (struct batch_task){ batch_number(rank), batch_number(count), batch_variable(count) ? count : NULL };
}

/* `srun -N3 --pty bash` has three tasks, but only one shell. Steps that this shell starts inherit the variable, but
 * have no terminal. */
static bool in_interactive_step(void)
{
	int terminal = batch_variable("SLURM_PTY_PORT") ? open("/dev/tty", O_RDONLY | O_CLOEXEC) : -1;

	if (terminal >= 0)
		close(terminal);
	return terminal >= 0;
}

struct batch_task batch_task(void)
{
	const struct mpi_launcher *l = mpi_launcher();

	/* MPI comes first: below mpirun, the scheduler's numbers are those of MPI's daemons. */
	if (l)
		return task_from(l->rank, l->count);
	if (batch_system() == BATCH_FLUX)
		return task_from("FLUX_TASK_RANK", "FLUX_JOB_SIZE");
	if (batch_system() == BATCH_CONDOR)
		return task_from("_CONDOR_PROCNO", "_CONDOR_NPROCS");
	if ((batch_variable("SLURM_STEP_ID") || batch_variable("SLURM_STEP_NUM_TASKS")) && !in_slurm_script() &&
	    !in_interactive_step())
		return task_from("SLURM_PROCID", "SLURM_STEP_NUM_TASKS");
	return (struct batch_task){ .rank = -1, .count = -1 };
}

/* ---- the nodes ---- */

/* PBS lists a node once for each of its processors. */
static bool file_has_several_hosts(const char *path)
{
	FILE *file = path ? fopen(path, "re") : NULL;
	char first[HOST_BYTES], next[HOST_BYTES];
	bool several = false;

	if (!file)
		return false;
	if (fscanf(file, "%255s", first) == 1)
		while (!several && fscanf(file, "%255s", next) == 1)
			several = strcmp(first, next) != 0;
	fclose(file);
	return several;
}

/* LSF writes "HOST COUNT HOST COUNT ...". */
static bool list_has_several_hosts(const char *list)
{
	char first[HOST_BYTES], next[HOST_BYTES];

	return list && sscanf(list, "%255s %*s %255s", first, next) == 2 && strcmp(first, next) != 0;
}

bool batch_job_has_several_nodes(void)
{
	const struct mpi_launcher *l = mpi_launcher();

	if (l && batch_number(l->local_count) > 0 && batch_number(l->count) > batch_number(l->local_count))
		return true;
	switch (batch_system()) {
	case BATCH_PBS: return file_has_several_hosts(batch_variable("PBS_NODEFILE"));
	case BATCH_LSF: return list_has_several_hosts(batch_variable("LSB_MCPU_HOSTS"));
	case BATCH_GRID_ENGINE: return batch_number("NHOSTS") > 1;
	case BATCH_CONDOR: return batch_number("_CONDOR_NPROCS") > 1;
	default:
		return batch_number("FLUX_JOB_NNODES") > 1 || batch_number("SLURM_JOB_NUM_NODES") > 1 ||
		       batch_job_components() > 1;
	}
}
