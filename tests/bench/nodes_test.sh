#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#
# Tests paxbench in a job on several nodes. nodes_long.sh has the slow cases and the faults. No test checks a speed.
# shellcheck disable=SC2016,SC2317
set -u
. tests/bench/nodes_rig.sh

test_refuses_what_cannot_work() {
	status 64 paxbench nodes
	says 'paxctl job -- srun paxbench nodes'
	status 64 paxbench nodes --ranks 2 --cluster 3
	status 64 paxbench nodes quorum --ranks 2
	status 64 paxbench quorum --flock .
	status 69 env PAXSHM_SOCKET="$work/none" paxbench nodes --ranks 2
	ranks_end 1 job 1 each '1 1' paxbench nodes --ranks 2
	says 'all 2 ranks run on this node'
}

test_measures_between_observers() {
	PAXSHM_JOB_PORTS=61000-61005 ranks_end 0 job 5 each '1 2 3 4 5 5' paxbench nodes --ranks 6 --seconds 0.05 --flock . --save saved
	says '^ranks +6 on 5 nodes; NOT separate machines'
	says '^pair +n. \(observer\) measures, with n. \(observer\)$'
	says '^links +encrypted TCP'
	says '^hand-off between nodes( +[0-9.k]+){4}$'
	! ls .paxbench-* 2>/dev/null || fail "flock's file is left"
	cp saved/paxbench.json out
	has_rows TCP warm lookup new lock flock hand-off all
	result_has '{n["name"]: n["ranks"] for n in nodes} == dict(n1=1, n2=1, n3=1, n4=1, n5=2)' \
		'[n["role"] for n in nodes] == ["observer"] * 2 + ["voter"] * 2 + ["leader"]' 'len(voters) == 3 and leader in voters' \
		'transport == "TCP" and encrypted is True and shared_kernel is True and engine in ("io_uring", "epoll")' \
		'tcp["agents_network"] and tcp["host"] == "10.9.0." + measured_on[1] and 61000 <= tcp["port"] <= 61005' \
		'exclusion_checks > 50'
}

test_runs_the_other_cases_in_a_job() {
	status 0 job 3 on n1 'paxbench throughput --seconds 0.01 --processes 2 && paxbench local --cluster 1 --seconds 0.01'
	says '^hosts +3: n1 \(here, (leader|voter)\), n2( \(leader\))?, n3'
	says '^links +encrypted TCP$'
	says '/ cluster of one +[0-9]'
	says '^hosts +all on this machine$'
	says '^  pair, ns +[0-9]'
	says '^  pair, by key, ns +[0-9]'
	status 0 paxctl job --locks 256 -- paxbench warm --seconds 0.01
	says ' locks, random, ns +[0-9]'
	says ' locks, by key, ns +[0-9]'
}

run_cases
