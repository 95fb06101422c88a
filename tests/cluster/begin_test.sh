#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Our programs do not mind who started them: cron, daemons and `<&-` leave standard descriptors closed, and exec passes on that
# a parent ignores SIGCHLD. Either went wrong far away from here: files on descriptor 0, children that nobody could wait for.
set -u

BUILD=$(realpath "${BUILD:-build}")
if [ "${1:-}" != inside ]; then
	exec "$BUILD/paxcluster" run -n 1 -- "$0" inside
fi

PATH=$BUILD:$PATH
work=$PAXCLUSTER_DIR/test
mkdir "$work" && cd "$work" || exit 1
export PAXSHM_SOCKET="$PAXSHM_SOCKET_1"
bad=0

fail() {
	echo "FAILED: $*"
	bad=1
}

# until_true COMMAND…: waits for a condition, at most twenty seconds.
until_true() {
	n=0
	until "$@" >/dev/null 2>&1; do
		n=$((n + 1))
		[ $n -le 1000 ] || return 1
		sleep 0.02
	done
}

# ---- what a program makes of it, before anything else ----

is_program() { [ "$(readlink "/proc/$1/exe")" = "$BUILD/$2" ]; }
has_descriptors() {
	for fd in 0 1 2; do
		[ "$(readlink "/proc/$1/fd/$fd")" = /dev/null ] || return 1
	done
}
waits_for_children() { # bit 16 of the ignored signals is SIGCHLD, 17
	ignored=$(sed -n 's/^SigIgn:.*\(.....\)$/\1/p' "/proc/$1/status")
	[ -n "$ignored" ] && [ $((0x$ignored >> 16 & 1)) = 0 ]
}

# begins PROGRAM ARGUMENT…: which runs until it is told to end.
begins() {
	(trap '' CHLD && exec "$@" <&- >&- 2>&-) &
	pid=$!
	until_true is_program $pid "$1" || fail "$1 does not run"
	until_true has_descriptors $pid || fail "$1 has no standard descriptors: $(ls -l /proc/$pid/fd)"
	until_true waits_for_children $pid || fail "$1 ignores SIGCHLD, as its parent does"
	[ $bad = 0 ] && kill $pid || kill -9 $pid # one that ignores SIGCHLD may never end
	wait $pid
}

begins paxshmd --single --socket "$work/single"
begins paxctl lock key -- sleep 60
begins paxcluster run -n 1 -- sleep 60
begins paxbench local --seconds 60

# ---- what people saw ----

# status WHAT EXPECTED COMMAND…: with SIGCHLD ignored, and within a time that only a program that hangs needs.
status() {
	what=$1 expected=$2
	shift 2
	(trap '' CHLD && exec timeout 30 "$@")
	rc=$?
	[ $rc = "$expected" ] || fail "$what: exit $rc, not $expected"
}

said=$(paxctl lock key -- cat <&-) || fail 'a command without standard input'
[ -z "$said" ] || fail "a command without standard input reads \"$said\""
said=$(paxctl lock key -- sh -c 'readlink /proc/$$/fd/0 /proc/$$/fd/2' <&- 2>&-)
[ "$(echo "$said" | sort -u)" = /dev/null ] || fail "a command's closed descriptors are: $said"
(paxctl ls >&-) 2>"$work/said"
rc=$?
[ $rc = 71 ] && grep -q 'cannot write to standard output' "$work/said" || fail "an answer that nobody can read: exit $rc, $(cat "$work/said")"
status 'SIGCHLD ignored: paxctl lock' 3 paxctl lock key -- sh -c 'exit 3'
status 'SIGCHLD ignored: the lock is free again' 0 paxctl lock -n key -- true
status 'SIGCHLD ignored: paxcluster run' 4 paxcluster run -n 1 -- sh -c 'exit 4'

# As nsenter(1) starts it in a container: its process group has no number there.
[ "$(id -u)" = 0 ] && own= || own=-r
if unshare $own -p --fork --mount-proc true 2>/dev/null; then
	# shellcheck disable=SC2016
	said=$(unshare $own -p --fork --kill-child --mount-proc paxcluster run -n 1 -- sh -c 'paxctl lock --socket "$PAXSHM_SOCKET_1" key -- env')
	echo "$said" | grep -q '^PAXSHM_TOKEN=[1-9]' || fail 'in a process group of another pid namespace a command has no token'
else
	echo 'not tried: a process group of another pid namespace (unshare -p is not allowed here)'
fi

(trap '' CHLD && exec paxshmd --single --socket "$work/single" 2>"$work/log") &
keeper=$!
starts() { paxctl status --socket "$work/single" --json | grep -q "\"agent_starts\": $1,"; }
until_true starts 1 || fail 'paxshmd does not serve'
agent=$(paxctl status --socket "$work/single" --json | sed -n 's/.*"agent_pid": \([0-9]*\).*/\1/p')
kill -9 "$agent"
until_true starts 2 || fail "SIGCHLD ignored: the keeper does not start its agent again: $(cat log)"
kill $keeper
wait $keeper || fail 'SIGCHLD ignored: paxshmd does not end cleanly'
exit $bad
