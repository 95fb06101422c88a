#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Runs the episodes of README.md on three kinds of cluster, one after another. CASE=NAME selects one.
# shellcheck disable=SC2016,SC2154,SC2317
. tests/cluster/pool/pool.sh

seconds=${EPISODES_SECONDS:-4} seed=${EPISODES_SEED:-$(date +%s)}
export PAXSHM_NO_STARTER=1

# on_cluster OPTION...: the leases are long, so that load causes no election and suspends no host.
on_cluster() {
	TMPDIR=$work paxcluster run "$@" --config leader_lease_ms=5000 --config host_lease_ms=120000 --config locks=65536 -- \
		sh -c 'exec episodes "$@" "$PAXCLUSTER_DIR"/*/agent.sock' sh "$seconds" "$seed" || fail "exit status $?"
}

test_voters() { on_cluster --voters 3; }

test_observers() { on_cluster --voters 1 --observers 4 --config relay_group=2; }

test_pool() {
	mount -t tmpfs -o mode=700 home "$HOME" # syncs of the journal to a disk would take most of the time
	add_host login 10.0.0.10
	start_pool login episodes
	for n in 1 2 3; do
		add_host "node$n" "10.0.0.$n"
		job "node$n" episodes "job$n"
		set -- "$@" "$(cat "$work/job$n/socket")"
	done
	episodes "$seconds" "$seed" "$@" || fail "exit status $?"
}

ip link set lo up
cases_at_once=
run_cases
