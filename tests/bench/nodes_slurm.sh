#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#
# Tests paxbench nodes on five Slurm nodes: under srun and mpirun, with a job's own agents and in a pool.
# shellcheck disable=SC2317
set -u

. tests/jobs/expect.sh
. tests/bench/nodes_result.sh
under_slurm 'paxbench nodes under Slurm' -n 5
cd "$NODES_HOME" && install -D "$BUILD"/{paxbench,paxctl,paxshmd} -t bin || exit 1

quick='paxbench nodes --seconds 0.2 --json'

# batch OPTIONS LINE: runs a job with this line as its script. The file "out" gets its output.
batch() {
	# shellcheck disable=SC2086
	as-user sbatch --quiet --wait -o printed $1 --wrap "PATH=$NODES_HOME/bin:\$PATH; $2" || fail "exit $?: $2: $(cat printed)"
	cp printed out
}

test_runs_as_the_manual_shows() {
	batch -N5 "$(sed -n 's/\\-/-/g; /^paxctl job/ { p; q }' "$top/docs/paxbench.1")"
	cat out
	prints '^ranks +5 on 5 nodes'
	prints "^tcp +to 10\.78\.0\..*, on the agents' network" # the nodes' names lead to 10.77.0.N
	[ "$(grep -cE '( +[0-9.k]+){3} +[-0-9.k]+$' out)" = 7 ] || fail 'the table does not have seven rows'
}

test_keeps_two_steps_of_a_job_apart() {
	batch '-N3 -n6' "paxctl job -- sh -c 'srun --overlap $quick >first & srun --overlap $quick >second && wait \$!'"
	for step in first second; do
		cp $step out
		result_has 'ranks == 6 and [n["ranks"] for n in nodes] == [2, 2, 2]'
	done
}

test_runs_under_mpirun() {
	has_programs 'paxbench nodes under Open MPI' mpirun.openmpi || return
	batch '-N3 -n6' "paxctl job -- mpirun.openmpi -n 4 --map-by node $quick"
	has_usual_rows
	result_has 'ranks == 4 and len(nodes) == 3'
}

test_runs_in_a_pool() {
	exits 0 as-user env PAXSHM_POOL=mine paxctl job -- true # a batch job refuses to create a pool on a tmpfs
	for launcher in srun 'paxctl job -- srun'; do
		batch -N3 "PAXSHM_POOL=mine $launcher $quick"
		has_usual_rows
		result_has 'leader.endswith("+voter") and leader.split("+")[0] != measured_on'
	done
}

run_cases
