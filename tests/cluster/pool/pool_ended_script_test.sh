#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Without pidfds, the lock of a script that has just ended does not refuse another job on the same node, although that
# job has its own agent. The method is that of tests/cluster/tools/paxctl_free_lock_test.sh.
# shellcheck disable=SC2154,SC2317
[ -n "${WITHOUT_PIDFDS:-}" ] || exec env WITHOUT_PIDFDS=1 "${BUILD:-build}/as-rhel8" "$0"
. tests/cluster/rigs/hosts.sh
. tests/cluster/pool/pool.sh

follows_script() {
	sleep 600 &
	script=$!
	inside first paxctl lock --pid $script k && watcher=$(pgrep -f -- "--pid $script k") || return 1
	kill -s STOP "$watcher" && kill $script
	wait $script
	inside second paxctl lock -n k true &
	sleep 0.15
	kill -s CONT "$watcher"
	wait $!
}

add_host n1 10.9.0.11
serve n1 scripts && says n1.scripts serving
job n1 scripts first
job n1 scripts second
until_true 'the second job gets the lock' follows_script
exit $bad
