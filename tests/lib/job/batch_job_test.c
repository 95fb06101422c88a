/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/job/batch_job.h"

#include <criterion/criterion.h>
#include <spawn.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/base/base.h"

#define STEP "SLURM_JOB_ID=7 SLURM_STEP_ID=0 SLURM_PROCID=1 SLURM_STEP_NUM_TASKS=3 "
#define OMPI "OMPI_COMM_WORLD_RANK=2 OMPI_COMM_WORLD_SIZE=4 OMPI_COMM_WORLD_LOCAL_SIZE=2 PMIX_RANK=2 "
#define COMPONENTS "SLURM_HET_SIZE=2 SLURM_JOB_ID_HET_GROUP_0=7 SLURM_JOB_ID_HET_GROUP_1=8 "
#define ARRAY "SLURM_JOB_ID=9 SLURM_ARRAY_JOB_ID=7 SLURM_ARRAY_TASK_ID=0 "

TestSuite(batch_job, .timeout = 60);

/* Sets the environment variables in `text`, which has the form "NAME=VALUE NAME=VALUE ...". */
static void add_variables(const char *text)
{
	char copy[512], *rest = copy;

	snprintf(copy, sizeof(copy), "%s", text);
	for (char *word; (word = strsep(&rest, " "));) {
		const char *name = strsep(&word, "=");

		if (word)
			setenv(name, word, 1);
	}
}

static void set_variables(const char *text)
{
	clearenv();
	add_variables(text);
}

/* Describes the batch job that the library detects, as "ID NAME [array] [nodes]". */
static const char *job(void)
{
	static char text[128];
	char name[32];

	batch_job_name(name, sizeof(name));
	bool array = batch_job_in_array(), nodes = batch_job_has_several_nodes();
	const char *id = batch_job_id();

	snprintf(text, sizeof(text), "%s %s%s%s", id ? id : "-", *name ? name : "-", array ? " array" : "",
		 nodes ? " nodes" : "");
	return text;
}

Test(batch_job, each_system_names_its_job)
{
	static const struct {
		const char *variables, *job, *launcher;
	} rows[] = {
		{ "", "- -", "" },
		{ "JOB_ID=7 SGE_ROOT=/opt/sge SLURM_JOB_ID=", "- -", "" },
		{ "SLURM_JOB_ID=7 SLURM_JOB_NUM_NODES=2 PBS_JOBID=7.wrapper", "7 7 nodes", "slurm" },
		{ ARRAY, "9 7_0 array", "slurm" },
		{ ARRAY "PAXSHM_NO_ARRAY=9", "9 9", "slurm" },
		{ ARRAY "PAXSHM_NO_ARRAY=5", "9 7_0 array", "slurm" },
		{ COMPONENTS "SLURM_JOB_ID=8", "7 7 nodes", "slurm" },
		{ COMPONENTS "SLURM_JOB_ID=20", "20 20", "slurm" },
		{ "PBS_JOBID=7.server", "7.server 7", "pbs" },
		{ "PBS_JOBID=7[3].server", "7[3].server 7[3] array", "pbs" },
		{ "LSB_JOBID=7 LSB_JOBINDEX=0", "7 7", "lsf" },
		{ "LSB_JOBID=7 LSB_JOBINDEX=3", "7 7[3] array", "lsf" },
		{ "JOB_ID=7 SGE_TASK_ID=undefined NHOSTS=2", "7 7 nodes", "sge" },
		{ "JOB_ID=7 SGE_TASK_ID=3 NHOSTS=1", "7.3 7.3 array", "sge" },
		{ "_CONDOR_NPROCS=2", "- - nodes", "" },
		{ "FLUX_URI=local:///none FLUX_ENCLOSING_ID=fA", "fA fA", "flux" },
		{ "FLUX_URI=local:///none FLUX_ENCLOSING_ID=fA FLUX_JOB_ID=fB FLUX_JOB_CC=1", "fA fA", "flux" },
		{ "FLUX_URI=local:///none FLUX_JOB_ID=fB FLUX_JOB_NNODES=2", "- - nodes", "flux" },
		{ "FLUX_URI=local:///none FLUX_JOB_ID=fB SLURM_JOB_ID=7", "7 7", "flux" },
	};

	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		set_variables(rows[i].variables);
		cr_expect_str_eq(job(), rows[i].job, "%s: %s", rows[i].variables, job());
		const char *launcher = batch_scheduler()->launcher.name;

		cr_expect_str_eq(launcher ? launcher : "", rows[i].launcher, "%s", rows[i].variables);
	}
}

/* Creates a file in memory, puts its path into the environment variable, and returns its descriptor. */
static int name_file(const char *variable, const char *scheme)
{
	int file = memfd_create(variable, 0);
	char path[64];

	snprintf(path, sizeof(path), "%s/proc/self/fd/%d", scheme, file);
	setenv(variable, path, 1);
	return file;
}

Test(batch_job, htcondor_names_its_job_in_a_file)
{
	clearenv();
	int ad = name_file("_CONDOR_JOB_AD", "");

	dprintf(ad, "AutoClusterId = 5\nClusterId = 7\nCmd = \"/bin/true\"\nProcId = 0\n");
	cr_assert_str_eq(job(), "7.0 7.0");
	dprintf(ad, "TotalSubmitProcs = 10\n");
	cr_assert_str_eq(job(), "7.0 7.0 array");
}

Test(batch_job, a_job_of_flux_is_a_batch_job_only_in_the_instance_of_a_site)
{
	set_variables("FLUX_JOB_ID=fB FLUX_JOB_CC=1");
	int broker = name_file("FLUX_URI", "local://");
	struct stat root;

	cr_assert_str_eq(job(), "- -");
	if (fchown(broker, 1, 1) < 0) {
		if (stat("/", &root) == 0 && root.st_uid == geteuid())
			cr_skip_test("no file of another user in this user namespace");
		setenv("FLUX_URI", "local:///", 1);
	}
	cr_assert_str_eq(job(), "fB fB array");
}

Test(batch_job, only_a_certain_id_makes_another_job)
{
	static const struct {
		const char *variables, *id;
		bool is_other;
	} rows[] = {
		{ "", "7", false },
		{ "SLURM_JOB_ID=7", "7", false },
		{ "SLURM_JOB_ID=7", "71", true },
		{ "SLURM_JOB_ID=7", "none", true },
		{ COMPONENTS "SLURM_JOB_ID=8", "7", false },
		{ COMPONENTS "SLURM_JOB_ID=20", "7", true },
		{ "PBS_JOBID=7[3].server", "7_3_.server", false },
		{ "PBS_JOBID=7[3].server", "7[4].server", true },
		{ "JOB_ID=7 SGE_TASK_ID=3", "7.4", true },
		{ "JOB_ID=7 SGE_TASK_ID=3", "none", true },
		{ "FLUX_URI=x FLUX_ENCLOSING_ID=ƒA FLUX_JOB_ID=ƒB", "__A", false },
		{ "FLUX_URI=x FLUX_ENCLOSING_ID=ƒA FLUX_JOB_ID=ƒB", "ƒB", false },
		{ "FLUX_URI=x FLUX_ENCLOSING_ID=ƒA FLUX_JOB_ID=ƒB", "ƒC", true },
		{ "FLUX_URI=x FLUX_ENCLOSING_ID=ƒA", "none", false },
		{ "FLUX_URI=x FLUX_ENCLOSING_ID=ƒA", "7", false },
		{ "FLUX_URI=x FLUX_JOB_ID=ƒB SLURM_JOB_ID=7", "ƒA", false },
		{ "FLUX_URI=x FLUX_ENCLOSING_ID=ƒA", "fA", false },
		{ "FLUX_URI=x FLUX_ENCLOSING_ID=fA", "__A", false },
		{ "FLUX_URI=x FLUX_ENCLOSING_ID=fA", "__B", true },
		{ "FLUX_URI=x SLURM_JOB_ID=7", "none", false },
		{ "FLUX_URI=x SLURM_JOB_ID=7", "8", true },
		{ "SLURM_JOB_ID=7", "f7", true },
	};

	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		set_variables(rows[i].variables);
		cr_expect_eq(batch_job_is_other(rows[i].id), rows[i].is_other, "%s: %s", rows[i].variables, rows[i].id);
	}
}

Test(batch_job, only_its_own_tasks_get_the_name_that_slurm_has_for_a_node)
{
	static const char *const others[] = { "FLUX_URI=x", "PMI_RANK=1" };
	char name[128], host[128];

	cr_assert_eq(gethostname(host, sizeof(host)), 0);
	for (size_t i = 0; i < ARRAY_LEN(others); i++) {
		set_variables(STEP "SLURMD_NODENAME=first");
		batch_node_name(name, sizeof(name));
		cr_expect_str_eq(name, "first");
		add_variables(others[i]);
		batch_node_name(name, sizeof(name));
		cr_expect_str_eq(name, host, "%s", others[i]);
	}
}

/* Each row of schedulers[], also a future one, must have the fields that paxctl job relies on. */
Test(batch_job, each_row_of_the_table_is_complete)
{
	for (const struct scheduler *s = schedulers; s->is_present; s++) {
		const struct scheduler_launcher *l = &s->launcher;
		const char *command = l->command ? l->command : "";

		cr_expect(s->id || s->id_variable);
		cr_expect(s->id_variable || !(s->id_query[0] || l->attach));
		cr_expect(!s->id_query[ARRAY_LEN(s->id_query) - 1] && !s->daemons[ARRAY_LEN(s->daemons) - 1]);
		cr_expect(!s->respell_query[ARRAY_LEN(s->respell_query) - 1] &&
			  !l->programs[ARRAY_LEN(l->programs) - 1]);
		cr_expect(l->name ? l->kind != LAUNCHER_LOCAL && l->programs[0] && l->nodes : !l->nodes);
		cr_expect(!l->copied_job || s->count_variable);
		cr_expect_eq(strstr(command, LAUNCHER_HOST) != NULL, l->kind == LAUNCHER_EACH_HOST);
		cr_expect_eq(strstr(command, LAUNCHER_RANKS) != NULL, l->kind == LAUNCHER_BY_RANKS);
	}
}

/* Starts a stand-in for a Slurm job's first process, in the present environment. It exits when *ret_input is closed. */
static pid_t start_first_process(const char *name, int *ret_input)
{
	posix_spawn_file_actions_t files;
	char text[16];
	int ends[2];
	pid_t pid;

	cr_assert_eq(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends), 0);
	posix_spawn_file_actions_init(&files);
	posix_spawn_file_actions_adddup2(&files, ends[1], STDIN_FILENO);
	posix_spawn_file_actions_adddup2(&files, ends[1], STDOUT_FILENO);
	cr_assert_eq(posix_spawn(&pid, "/bin/sh", &files, NULL,
				 (char *[]){ (char *)name, "-c", "echo; read -r line", NULL }, environ),
		     0);
	posix_spawn_file_actions_destroy(&files);
	close(ends[1]);
	cr_assert_eq(read(ends[0], text, 1), 1);
	snprintf(text, sizeof(text), "%d", (int)pid);
	setenv("SLURM_TASK_PID", text, 1);
	*ret_input = ends[0];
	return pid;
}

Test(batch_job, only_a_launcher_of_this_job_makes_a_task)
{
	static const char script[] = "/var/spool/slurmd/job00007/slurm_script", task[] = "sh";
	static const struct {
		const char *first, *began_with, *added;
		int32_t rank, count;
	} rows[] = {
		{ script, "SLURM_JOB_ID=7 SLURM_PROCID=0", "", -1, -1 },
		{ script, STEP "PMI_RANK=1 PMI_SIZE=3", "", -1, -1 },
		{ script, STEP OMPI "PMIX_NAMESPACE=a", "", -1, -1 },
		{ script, STEP OMPI "PMIX_NAMESPACE=a", "PMIX_NAMESPACE=b", 2, 4 },
		{ script, STEP OMPI, "PMI_RANK=5 PMI_SIZE=6", 5, 6 },
		{ script, STEP "FLUX_URI=x FLUX_TASK_RANK=5 FLUX_JOB_SIZE=6", "", -1, -1 },
		{ task, STEP, "", 1, 3 },
		{ task, STEP "SLURM_STEP_ID=4294967290", "", -1, -1 },
		{ task, STEP "SLURM_STEP_ID=-6", "", -1, -1 },
		{ task, STEP "SLURM_STEP_ID=-5", "", -1, -1 }, /* The script has called exec. */
		{ task, "SLURM_JOB_ID=7 SLURM_PROCID=0 SLURM_STEP_ID=-5", "", -1, -1 },
		{ task, STEP "SLURM_STEP_ID=-5", OMPI, 2, 4 },
		{ task, STEP "SLURM_STEP_ID=5", "", 1, 3 },
		{ task, STEP OMPI "PALS_RANKID=2", "", 1, 3 },
		{ task, STEP, OMPI, 2, 4 },
		{ task, STEP, "FLUX_URI=x", -1, -1 },
		{ task, STEP "FLUX_URI=x", "FLUX_URI=y FLUX_TASK_RANK=5 FLUX_JOB_SIZE=6", 5, 6 },
	};

	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		int fd;

		set_variables(rows[i].began_with);
		pid_t first = start_first_process(rows[i].first, &fd);

		add_variables(rows[i].added);
		struct batch_task t = batch_task();

		cr_expect(t.rank == rows[i].rank && t.count == rows[i].count, "row %zu: %d of %d", i, t.rank, t.count);
		cr_expect_eq(batch_job_has_several_nodes(), t.count == 4, "row %zu", i);
		close(fd);
		waitpid(first, NULL, 0);
	}
}
