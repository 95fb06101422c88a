#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#
# paxctl job under Slurm with control groups, as sites run it, and the cases that wait long: make jobs-long.
# shellcheck disable=SC2016,SC2317
set -u
cluster=(-c -o JobRequeue=1) old_commit=5bef4d2
. tests/jobs/slurm.sh

# The shortest limit is a minute. Slurm checks it twice a minute, and sends the warning up to a minute early.
ends_at_the_time_limit() {
	submit --time=1 --signal=USR1@10 <<<'paxctl job -- srun checkpoint'
	patience=180 finish >out
	says 'DUE TO TIME LIMIT'
	expect_sum 9
}

starts_anew_after_a_requeue() {
	submit <<<'paxctl job -- sh -c "echo \$PAXSHM_CLUSTER >>clusters; srun count 1; exec paxctl lock k srun hold"'
	await all_run
	scontrol requeue "$id"
	await sh -c "[ \$(squeue -h -j $id -o %T) = PENDING ]"
	after_case
	touch go
	sleep 1 # Slurm refuses a launch in the second in which it revoked the job's credential
	scontrol update JobId="$id" StartTime=now
	status 0 finish
	expect_sum 6
	[ "$(sort -u clusters | wc -l)" = 2 ] || fail "not two clusters: $(cat clusters)"
}

# Slurm's own connections come from the login node, or are opened by node3.
names_a_firewall() {
	command -v nft >/dev/null || { echo 'not tried: paxctl job behind a firewall (nft is missing)' && return; }
	on-node 3 nft -f - <<'END'
table inet wall {
	chain input {
		type filter hook input priority 0
		iifname != lo tcp flags & (syn | ack) == syn tcp dport != { 22, 6818, 7000-7009 } drop
	}
}
END
	refused 'node3.*--ports|--ports.*node3' batch <<<'paxctl job -- true'
	status 0 batch <<<'paxctl job --ports 7000-7009 -- srun count 1'
	on-node 3 nft delete table inet wall
}

names_a_node_that_hangs() {
	local slurmd
	slurmd=$(on-node 3 pgrep -x slurmd)
	on-node 3 kill -STOP "$slurmd"
	refused '^paxctl: no answer from node3 within 8 s' as-user salloc -Q --nodes=3 paxctl job --timeout 8 -- true
	on-node 3 kill -CONT "$slurmd"
}

run_cases runs_programs_of_an_old_release outlasts_warnings_and_scancel outlasts_suspensions \
	removes_the_folder_of_a_killed_job \
	starts_anew_after_a_requeue names_a_firewall names_a_node_that_hangs ends_at_the_time_limit
