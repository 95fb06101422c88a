#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#
# Tests paxbench nodes in a pool, at a site, with many ranks, and with faults. No test checks a speed.
# shellcheck disable=SC2016,SC2317
set -u
. tests/bench/nodes_rig.sh

quick='nodes --seconds 0.05 --json'

has_no_figures() { ! grep -E 'warm lock' out || fail 'a failed run has printed figures'; }

test_measures_in_a_pool() {
	PAXSHM_POOL=$PWD/pool ranks_end 0 each '1 2 3' paxbench "$quick" --ranks 3 --flock "$work/local"
	has_usual_rows
	result_has 'voters == [leader] and leader.split("+")[0] not in (measured_on, partner)' \
		'not flock["measured"] and "same directory" in flock["error"]'
}

# pbsdsh gives its tasks the job's id, but none of the script's variables.
test_measures_without_the_variables_of_the_script() {
	local pbs=(PBS_JOBID=7.head PBS_ENVIRONMENT=PBS_BATCH "TMPDIR=$work/local")
	local -x "${pbs[@]}"
	ranks_end 0 on_nodes 2 each '1 2' env -i "${pbs[@]}" "$BUILD/paxbench" "$quick" --ranks 2
	has_usual_rows
}

# A user cannot inspect a site's agents. Here a PID namespace hides them.
test_calls_unknown_what_a_site_hides() {
	program rank <<-END
		export PAXSHM_SOCKET=\$(printenv PAXSHM_SOCKET_\$(hostname | tr -d n))
		exec unshare -pf --mount-proc paxbench $quick --ranks 2
	END
	ranks_end 0 paxcluster run --config heartbeat_ms=200 --config leader_lease_ms=2000 -- each '1 2' ./rank
	has_usual_rows
	result_has 'engine == "unknown" and tcp["agents_network"] is None and tcp["host"] == measured_on'
}

test_follows_the_agents_to_another_network_with_ipv6() {
	ip link add six up type bridge
	for n in 1 2; do
		ip link add six$n master six up type veth peer name ib0 netns n$n && ip -n n$n link set ib0 up
		ip -n n$n address add fd09::$n/64 dev ib0 nodad || { not_tried 'paxbench nodes by IPv6 (it is off)' && return; }
	done
	PAXSHM_JOB_INTERFACE=ib0 ranks_end 0 on_nodes 2 each '1 2' paxbench "$quick" --ranks 2
	has_usual_rows
	result_has 'tcp["host"] == "fd09::" + measured_on[1]'
	for n in 1 2; do ip link delete six$n; done
}

test_loses_only_one_row_to_a_firewall() {
	has_programs 'paxbench nodes behind a firewall' nft || return
	for n in 1 2; do
		ip netns exec n$n nft 'add table inet wall; add chain inet wall in { type filter hook input priority 0; };
			add rule inet wall in tcp flags == syn tcp dport != 61000-61005 drop'
	done
	PAXSHM_JOB_PORTS=61000-61005 ranks_end 0 on_nodes 2 each '1 2' env -u PAXSHM_JOB_PORTS paxbench "$quick" --ranks 2
	has_rows warm lookup new lock hand-off all
	result_has 'not tcp["measured"] and "timed out" in tcp["error"] and rows["new"]["ratio"] is None'
	PAXSHM_JOB_PORTS=61000-61005 ranks_end 0 on_nodes 2 each '1 2' paxbench "$quick" --ranks 2
	has_usual_rows
	for n in 1 2; do ip netns exec n$n nft delete table inet wall; done
}

test_ends_with_128_ranks() {
	ranks_end 0 on_nodes 4 each "$(printf '1 2 3 4 %.0s' {1..32})" paxbench nodes --json --ranks 128
	has_usual_rows
	result_has 'ranks == 128 and [n["ranks"] for n in nodes] == [32] * 4'
}

broken() { BROKEN=$1 ranks_end "$2" on_nodes 2 each '1 2' "$BUILD/paxbench-broken" "$quick" --ranks 2 --flock .; }

test_notices_locks_that_do_not_exclude() {
	for fault in 'keys:at the same time' 'tokens:higher fencing token' 'handoff:before this one released it'; do
		broken "${fault%:*}" 1
		prints "EXCLUSION FAILED: .*${fault#*:}"
		has_no_figures
	done
	broken flock 0
	has_usual_rows
	result_has '"does NOT exclude" in flock["error"]'
}

test_names_a_killed_rank() {
	for n in 1 2 3; do
		BROKEN=n$n ranks_end '1 137' on_nodes 3 each '1 2 3' "$BUILD/paxbench-broken" "$quick" --ranks 3
		prints "^paxbench: n.: .*(on |pid:)n$n"
		has_no_figures
	done
}

test_counts_the_ranks_that_have_arrived() {
	ranks_end 1 on_nodes 2 each '1 2' paxbench "$quick" --ranks 3
	prints 'only 2 of 3 ranks arrived'
	has_no_figures
}

# The file for flock shows that the run has begun.
test_starts_again_when_the_voter_of_a_pool_moves() {
	local -x PAXSHM_POOL=$PWD/pool
	echo 'touch votes; until ls .paxbench-* >/dev/null 2>&1 || [ -s statuses ]; do sleep 0.02; done' | program voter
	on n4 paxctl job -- ./voter &
	await test -e votes
	ranks_end 0 each '1 2 3 3' paxbench nodes --json --ranks 4 --flock .
	wait $!
	prints 'voter has moved'
	result_has 'leader != "n4+voter" and len(rows) == 8'
	! ls .paxbench-* 2>/dev/null || fail "flock's file is left"
}

test_succeeds_if_the_voter_moves_after_the_last_row() {
	local -x PAXSHM_POOL=$PWD/pool
	echo 'touch votes; until [ -e ends ] || [ -s statuses ]; do sleep 0.02; done' | program voter
	on n4 'paxctl job -- ./voter; paxctl lock k -- true; touch moved' &
	await test -e votes
	BROKEN=end ranks_end 0 each '1 2 3' "$BUILD/paxbench-broken" "$quick" --ranks 3
	wait $!
	has_usual_rows
}

test_runs_all_other_cases_in_a_job() {
	exits 0 on_nodes 3 on n1 paxbench all --seconds 0.01 --processes 2
	PAXSHM_POOL=$PWD/pool exits 0 on_nodes 1 on n1 paxbench quorum names --cluster 3 --seconds 0.01 --keys 10
	prints '^  observer, us +[0-9]'
}

run_cases
