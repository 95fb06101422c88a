#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#
# paxctl job under Slurm with control groups, as sites run it, and what takes minutes: make jobs-long.
# shellcheck disable=SC2016,SC2317
set -u
cluster=(-c) old_commit=5bef4d2
. tests/jobs/slurm.sh

# The shortest limit is a minute. Slurm checks it twice a minute, and sends the warning up to a minute early.
ends_at_the_time_limit() {
	submit --time=1 --signal=USR1@10 <<<'paxctl job -- srun checkpoint'
	patience=180 finish >out
	says 'DUE TO TIME LIMIT'
	expect_sum 9
}

names_a_node_that_hangs() {
	local slurmd
	slurmd=$(on-node 3 pgrep -x slurmd)
	on-node 3 kill -STOP "$slurmd"
	refused '^paxctl: no answer from node3 within 8 s' as-user salloc -Q --nodes=3 paxctl job --timeout 8 -- true
	on-node 3 kill -CONT "$slurmd"
}

run_cases runs_programs_of_an_old_release outlasts_warnings_and_scancel removes_the_folder_of_a_killed_job \
	names_a_node_that_hangs ends_at_the_time_limit
