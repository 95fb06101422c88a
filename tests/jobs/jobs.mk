# SPDX-License-Identifier: Apache-2.0
#
# Tests of paxctl job that take too long for `make check`, and its benchmark.

.PHONY: jobs-long jobs-schedulers jobs-bench
jobs-long: all ## paxctl job under Slurm with control groups, to the time limit; needs root
	@BUILD=$(BUILD) tests/jobs/long.sh
	@BUILD=$(BUILD) tests/jobs/paths_long.sh
	@BUILD=$(BUILD) tests/jobs/paths_long.sh -c
	@BUILD=$(BUILD) FROM_SOURCE=1 tests/jobs/manual_test.sh

# One scheduler that fails does not keep the others from being tried.
jobs-schedulers: all ## the job tests under Slurm 20.11, 22.05 and 24.11, and Grid Engine; needs root and a Debian mirror
	@export BUILD=$(BUILD); failed=; \
	for run in $(foreach v,20.11 22.05 24.11,slurm-$v:slurm_test.sh slurm-$v:identity_test.sh slurm-$v:long.sh) gridengine:grid_engine.sh; do \
		echo "== $$run"; \
		tests/jobs/with-scheduler $${run%:*} tests/jobs/$${run#*:} || failed="$$failed $$run"; \
	done; \
	[ -z "$$failed" ] || { echo "failed:$$failed"; exit 1; }

jobs-bench: all ## start time, memory and noise of paxctl job, on 3 and on 64 nodes; needs root
	@BUILD=$(BUILD) bench/job 3
	@BUILD=$(BUILD) bench/job 64 3
