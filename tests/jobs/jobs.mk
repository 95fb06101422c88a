# SPDX-License-Identifier: Apache-2.0
#
# Tests of paxctl job that take too long for `make check`, and its benchmark.

.PHONY: jobs-long jobs-bench
jobs-long: all ## paxctl job under Slurm with control groups, to the time limit; needs root
	@BUILD=$(BUILD) tests/jobs/long.sh
	@BUILD=$(BUILD) tests/jobs/paths_long.sh
	@BUILD=$(BUILD) tests/jobs/paths_long.sh -c
	@BUILD=$(BUILD) FROM_SOURCE=1 tests/jobs/manual_test.sh

jobs-bench: all ## start time, memory and noise of paxctl job, on 3 and on 64 nodes; needs root
	@BUILD=$(BUILD) bench/job 3
	@BUILD=$(BUILD) bench/job 64 3
