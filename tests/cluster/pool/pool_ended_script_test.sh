#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Without pidfds, the lock of a script that has just ended does not refuse another job on the same node, although that
# job has its own agent. The method is that of tests/cluster/tools/paxctl_free_lock_test.sh. A live holder in another
# container looks the same, but costs only one try, because each try is a write to the pool's journal.
[ -n "${WITHOUT_PIDFDS:-}" ] || exec env WITHOUT_PIDFDS=1 "${BUILD:-build}/as-rhel8" "$0"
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

refusals() { inside second paxctl metrics | awk '/^paxshm_refusals_total/ { print $2 }'; }

# tries_once KEY HOLDER TRY: the holder runs in a PID namespace, with a pid that this one does not have.
tries_once() {
	mkdir "$work/$1"
	# shellcheck disable=SC2086
	hold "$1" task n1 scripts env PAXSHM_JOB_TMPDIR="$work/$1" unshare -pf --mount-proc setsid -w \
		sh -c 'echo 30000 >/proc/sys/kernel/ns_last_pid; paxctl "$@"; exit' sh $2 "$1" 2>/dev/null
	before=$(refusals)
	inside second sh -c "paxctl $3 $1 -- true" 2>/dev/null
	[ $? = 1 ] || fail "$3 is not refused"
	[ "$(refusals)" = $((before + 1)) ] || fail "$3 beside $2: $(($(refusals) - before)) tries"
	let_go "$1"
}

nodes n1
start_pool n1 scripts
job n1 scripts first
job n1 scripts second
until_true 'the second job gets the lock' follows_script
tries_once exclusive lock 'lock -n'
tries_once shared 'lock -s' 'lock -n'
tries_once reader lock 'lock -s -n'
tries_once permit 'lock -j 1' 'lock -j 1 -n'
tries_once name run 'run -n'
exit $bad
