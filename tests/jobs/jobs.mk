# SPDX-License-Identifier: Apache-2.0
#
# Tests of paxctl job that take too long for `make check-ci`, and its benchmark.

JOBS_UNDER_SLURM := $(addprefix jobs-under-slurm-,20.11 22.05 24.11 26.05)
# These cases of slurm_test.sh depend on how Slurm tracks the processes of a job.
BY_TREE := outlasts_warnings_and_scancel removes_the_folder_of_a_killed_job frees_the_locks_of_jobs_that_have_ended

.PHONY: jobs-cancel jobs-calls jobs-scripts jobs-workflows jobs-programs check-file-systems pool-storm jobs-long jobs-schedulers $(JOBS_UNDER_SLURM) jobs-under-gridengine jobs-bench
jobs-long: all ## special: paxctl job under Slurm with control groups; needs root
	@BUILD=$(BUILD) tests/jobs/long.sh
	@BUILD=$(BUILD) TRACKING=-t CASE="$(BY_TREE)" tests/jobs/slurm_test.sh
	@BUILD=$(BUILD) TRACKING=-t CASE=leaves_nothing_after_a_crash_or_an_abort tests/jobs/mpi_test.sh
	@BUILD=$(BUILD) tests/jobs/paths_long.sh -t
	@BUILD=$(BUILD) tests/jobs/paths_long.sh -c
	@BUILD=$(BUILD) FROM_SOURCE=1 tests/jobs/manual_test.sh

# Each scheduler has nodes of its own, so they can run side by side: make -j4 -k -O jobs-schedulers.
jobs-schedulers: $(JOBS_UNDER_SLURM) jobs-under-gridengine ## special: the job tests under four versions of Slurm, and Grid Engine; needs root and a Debian mirror

$(JOBS_UNDER_SLURM): jobs-under-%: all
	@echo '== $*'
	@BUILD=$(BUILD) tests/jobs/with-scheduler $* tests/jobs/slurm_test.sh
	@BUILD=$(BUILD) tests/jobs/with-scheduler $* tests/jobs/identity_test.sh
	@BUILD=$(BUILD) tests/jobs/with-scheduler $* tests/jobs/long.sh

jobs-under-gridengine: all
	@echo '== gridengine'
	@BUILD=$(BUILD) tests/jobs/with-scheduler gridengine tests/jobs/grid_engine.sh

jobs-workflows: all ## special: a pool from Apptainer, Snakemake and cwltool under Slurm; needs root, these programs and bindfs
	@BUILD=$(BUILD) tests/jobs/workflows.sh

jobs-programs: all python ## special: the recipes for Optuna, conda, micromamba and Snakemake, and PyTorch's DataLoader; needs these programs
	@BUILD=$(BUILD) tests/jobs/programs.sh

jobs-calls: all python ## special: calls by name in a job and in an array: the SQLite recipe, and killed servers and voters; needs root
	@BUILD=$(BUILD) tests/jobs/calls_long.sh

jobs-scripts: all python ## special: the recipes for a lock in a shell, R and Julia script, in a pool under Slurm; needs root, R and Julia
	@BUILD=$(BUILD) tests/jobs/scripts_long.sh

jobs-cancel: all ## special: a cancelled job keeps its lock until its ranks have ended, with srun, make and mpirun; needs root
	@BUILD=$(BUILD) tests/jobs/cancel_long.sh

pool-storm: all python ## special: an array of 200 tasks in a pool, with faults, also on mounts that cache, stall and fill up; holders that are cut off; a slow file server; needs root
	@BUILD=$(BUILD) tests/jobs/pool_storm.sh
	@BUILD=$(BUILD) MOUNTS=bindfs tests/jobs/pool_storm.sh
	@BUILD=$(BUILD) tests/jobs/pool_burst.sh
	@BUILD=$(BUILD) tests/jobs/pool_cuts.sh
	@BUILD=$(BUILD) tests/jobs/pool_crowd.sh
	@BUILD=$(BUILD) tests/cluster/pool/pool_cut_long.sh

check-file-systems: all ## special: paxctl check under Slurm, on FUSE and GlusterFS; needs root
	@BUILD=$(BUILD) tests/jobs/check_long.sh

jobs-bench: all ## measure: start time, memory and noise of paxctl job; needs root
	@BUILD=$(BUILD) bench/job 3
	@BUILD=$(BUILD) bench/job 64 3
	@BUILD=$(BUILD) bench/pool
