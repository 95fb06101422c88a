#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#
# Tests paxbench in a job on several nodes. nodes_long.sh has the slow cases and the faults. No test checks a speed.
# shellcheck disable=SC2016,SC2317
set -u
. tests/bench/nodes_rig.sh

test_refuses_what_cannot_work() {
	exits 64 paxbench nodes
	prints 'paxctl job -- srun paxbench nodes'
	exits 64 paxbench nodes --ranks 2 --cluster 3
	exits 64 paxbench nodes quorum --ranks 2
	exits 64 paxbench quorum --flock .
	exits 69 env PAXSHM_SOCKET="$work/none" paxbench nodes --ranks 2
	exits 69 paxbench nodes --ranks 2 # it must not use the default pool
	exits 69 paxbench local
	ranks_end 1 on_nodes 1 each '1 1' paxbench nodes --ranks 2
	prints 'all 2 ranks run on this node'
}

test_measures_between_observers() {
	PAXSHM_JOB_PORTS=61000-61005 ranks_end 0 on_nodes 5 each '1 2 3 4 5 5' paxbench nodes --ranks 6 --seconds 0.05 --flock . --save saved
	prints '^ranks +6 on 5 nodes; NOT separate machines'
	prints '^pair +n. \(observer\) measures, with n. \(observer\)$'
	prints '^links +encrypted TCP'
	prints '^hand-off between nodes( +[0-9.k]+){4}$'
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
	exits 0 on_nodes 3 on n1 'paxbench throughput --seconds 0.01 --processes 2 && paxbench local --cluster 1 --seconds 0.01'
	prints '^hosts +3: n1 \(here, (leader|voter)\), n2( \(leader\))?, n3'
	prints '^links +encrypted TCP$'
	prints '/ cluster of one +[0-9]'
	prints '^hosts +all on this machine$'
	prints '^  pair, ns +[0-9]'
	prints '^  pair, by key, ns +[0-9]'
	exits 0 paxctl job --locks 256 -- paxbench warm --seconds 0.01
	prints ' locks, random, ns +[0-9]'
	prints ' locks, by key, ns +[0-9]'
}

run_cases
