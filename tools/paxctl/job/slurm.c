/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxctl/job/slurm.h"

#include "lib/base/base.h"
#include "lib/job/batch_job.h"

#define NO_STEP UINT16_MAX

/* sbatch or the user may have set these variables for the job's own steps. They are unset, because srun would apply
 * them to the agents' step, too. */
static const char *const step_variables[] = {
	/* These redirect its output, */
	"SLURM_LABELIO SLURM_UNBUFFEREDIO SLURM_STDOUTMODE SLURM_STDERRMODE SRUN_OUTPUT SRUN_ERROR",
	/* place its tasks otherwise, or end it early, */
	"SLURM_DISTRIBUTION SLURM_HOSTFILE SLURM_EXCLUSIVE SLURM_TIMELIMIT",
	/* give it the processors of one task only, */
	"SLURM_EXACT SRUN_CPUS_PER_TASK SLURM_CPUS_PER_TASK SLURM_TRES_PER_TASK SLURM_CPUS_PER_GPU",
	/* or ask for GPUs, which it gets from the job anyway unless it has --gres=none. */
	"SLURM_GPUS SLURM_GPUS_PER_NODE SLURM_GPUS_PER_SOCKET SLURM_GPUS_PER_TASK SLURM_NTASKS_PER_GPU",
	"SLURM_MEM_PER_GPU",
};

static unsigned components(void)
{
	return MIN(MAX(slurm_components(), 1u), SLURM_COMPONENTS_MAX);
}

/* The value that a variable has for a component; "": none. */
static const char *variable_of(unsigned component, const char *name)
{
	char full[64];

	snprintf(full, sizeof(full), "%s_HET_GROUP_%u", name, component);
	const char *value = batch_variable(slurm_components() ? full : name);

	return value ? value : "";
}

bool slurm_read_hosts(struct hosts *h)
{
	bool ok = hosts_parse(h, variable_of(0, "SLURM_JOB_NODELIST"));

	for (unsigned i = 1; ok && i < components(); i++)
		ok = hosts_add(h, variable_of(i, "SLURM_JOB_NODELIST"));
	return ok;
}

unsigned slurm_plan_steps(const struct hosts *h, struct slurm_step ret[SLURM_COMPONENTS_MAX], uint16_t *ret_step_of)
{
	unsigned steps = 0;

	for (unsigned i = 0; i < h->count; i++)
		ret_step_of[i] = NO_STEP;
	for (unsigned component = 0; component < components(); component++) {
		struct hosts nodes;
		bool is_known = hosts_parse(&nodes, variable_of(component, "SLURM_JOB_NODELIST"));
		unsigned taken = 0;

		for (unsigned i = 0; i < h->count; i++) {
			/* A host that is not the job's goes to the last step, whose srun says so. */
			if (ret_step_of[i] == NO_STEP &&
			    (component + 1 == components() || hosts_has(&nodes, h->names[i]))) {
				ret_step_of[i] = (uint16_t)steps;
				taken++;
			}
		}
		if (taken)
			ret[steps++] = (struct slurm_step){ component, .is_partial = !is_known || taken < nodes.count };
	}
	return steps;
}

/* In a heterogeneous job, srun reads each variable under three names. */
static void put_unset(FILE *out, unsigned component)
{
	fputs("for name in", out);
	for (size_t i = 0; i < ARRAY_LEN(step_variables); i++)
		fprintf(out, " %s", step_variables[i]);
	fputs("; do unset $name", out);
	if (slurm_components())
		fprintf(out, " ${name}_HET_GROUP_%u ${name}_PACK_GROUP_%u", component, component);
	fputs("; done; ", out);
}

/* Returns whether the step would ask for more GPUs than its nodes have. A step inherits a GPU count that was requested
 * for the whole job, even if it runs on only some of the nodes. */
static bool would_lack_gpus(const struct slurm_step *step)
{
	return step->is_partial &&
	       (*variable_of(step->component, "SLURM_GPUS") || *variable_of(step->component, "SLURM_NTASKS_PER_GPU"));
}

/* Returns whether the job sets the processors per task, but leaves the number of tasks to Slurm. */
static bool infers_tasks(unsigned component)
{
	return *variable_of(component, "SLURM_CPUS_PER_TASK") && !*variable_of(component, "SLURM_NTASKS") &&
	       !*variable_of(component, "SLURM_NTASKS_PER_NODE");
}

/* Writes shell code that sets "$@" to the options that depend on Slurm's version. They keep the agents' step from
 * blocking the job's own steps.
 *
 * Before 22.05, a step with --overlap still blocks its processors and GPUs for steps without that option. A step with
 * --overcommit and --exact is counted as using no processor.
 *
 * Since 24.05, a step whose number of tasks is inferred waits for nodes that run no other step, unless that other step
 * has --external-launcher. This option makes srun ignore --no-kill and --network, so it is used only for such jobs. */
static void put_version_options(FILE *out, unsigned component)
{
	fprintf(out,
		"case $(srun --version </dev/null) in *' 2'[01].*) set -- --overcommit --exact --gres=none;;"
		" *' 2'[23].*) ;; *) set --%s;; esac; ",
		infers_tasks(component) ? " --external-launcher" : "");
}

void slurm_put_srun(FILE *out, const struct slurm_step *step, unsigned nodes)
{
	put_unset(out, step->component);
	put_version_options(out, step->component);
	/* --no-kill and the next two options let the step survive a lost node. no_vni is there because a node with a
	 * Slingshot network allows only a few steps that use it directly; other networks ignore the option. */
	fprintf(out,
		"exec srun \"$@\" --job-name=paxshm --nodes=%u --ntasks=%u --ntasks-per-node=1 --overlap --mem=0"
		" --mpi=none --network=no_vni --cpu-bind=none --no-kill --kill-on-bad-exit=0 --wait=0 --input=all"
		" --export=ALL",
		nodes, nodes);
	if (slurm_components())
		fprintf(out, " --het-group=%u", step->component);
	if (would_lack_gpus(step))
		fputs(" --gres=none", out);
}
