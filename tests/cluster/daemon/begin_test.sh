#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# The programs work with closed standard descriptors, as cron, daemons and `<&-` leave them, and with an inherited,
# ignored SIGCHLD. Otherwise a file would be opened as descriptor 0, and wait() would find no children.
set -u

. tests/common.sh
in_cluster -n 1

# ---- each program repairs its descriptors and SIGCHLD at its start ----

is_program() { [ "$(readlink "/proc/$1/exe")" = "$BUILD/$2" ]; }
has_descriptors() {
	for fd in 0 1 2; do
		[ "$(readlink "/proc/$1/fd/$fd")" = /dev/null ] || return 1
	done
}
waits_for_children() { # tests bit 16 of the mask of ignored signals, which stands for SIGCHLD (17)
	ignored=$(sed -n 's/^SigIgn:.*\(.....\)$/\1/p' "/proc/$1/status")
	[ -n "$ignored" ] && [ $((0x$ignored >> 16 & 1)) = 0 ]
}

# begins PROGRAM ARGUMENT…: starts it with closed standard descriptors and SIGCHLD ignored. It must repair both.
begins() {
	(trap '' CHLD && exec "$@" <&- >&- 2>&-) &
	pid=$!
	eventually is_program $pid "$1" || fail "$1 does not run"
	eventually has_descriptors $pid || fail "$1 has no standard descriptors: $(ls -l /proc/$pid/fd)"
	eventually waits_for_children $pid || fail "$1 ignores SIGCHLD, as its parent does"
	[ $bad = 0 ] && kill $pid || kill -9 $pid # after a failure use SIGKILL, because the program may hang
	wait $pid
}

begins paxshmd --single --socket "$work/single"
begins paxctl lock key -- sleep 60
begins paxcluster run -n 1 -- sleep 60
begins paxbench local --seconds 60

# ---- the symptoms that users would see ----

ignoring_sigchld() (trap '' CHLD && exec timeout 30 "$@")

said=$(paxctl lock key -- cat <&-) || fail 'a command without standard input'
[ -z "$said" ] || fail "a command without standard input reads \"$said\""
said=$(paxctl lock key -- sh -c 'readlink /proc/$$/fd/0 /proc/$$/fd/2' <&- 2>&-)
[ "$(echo "$said" | sort -u)" = /dev/null ] || fail "a command's closed descriptors are: $said"
(paxctl ls >&-) 2>"$work/said"
rc=$?
[ $rc = 71 ] && grep -q 'cannot write to standard output' "$work/said" || fail "an answer that nobody can read: exit $rc, $(cat "$work/said")"
status 'SIGCHLD ignored: paxctl lock' 3 ignoring_sigchld paxctl lock key -- sh -c 'exit 3'
status 'SIGCHLD ignored: the lock is free again' 0 ignoring_sigchld paxctl lock -n key -- true
status 'SIGCHLD ignored: paxcluster run' 4 ignoring_sigchld paxcluster run -n 1 -- sh -c 'exit 4'

# paxctl works if its process group belongs to another PID namespace, as when nsenter(1) starts it in a container.
if may_unshare 'a process group of another pid namespace' -p --fork --mount-proc; then
	# shellcheck disable=SC2016
	said=$(unshare_as_root -p --fork --kill-child --mount-proc paxcluster run -n 1 -- sh -c 'paxctl lock --socket "$PAXSHM_SOCKET_1" key -- env')
	echo "$said" | grep -q '^PAXSHM_TOKEN=[1-9]' || fail 'in a process group of another pid namespace a command has no token'
fi

(trap '' CHLD && exec paxshmd --single --socket "$work/single" 2>"$work/log") &
keeper=$!
starts() { paxctl status --socket "$work/single" --json | grep -q "\"agent_starts\": $1,"; }
eventually starts 1 || fail 'paxshmd does not serve'
agent=$(paxctl status --socket "$work/single" --json | sed -n 's/.*"agent_pid": \([0-9]*\).*/\1/p')
kill -9 "$agent"
eventually starts 2 || fail "SIGCHLD ignored: the keeper does not start its agent again: $(cat log)"
kill $keeper
wait $keeper || fail 'SIGCHLD ignored: paxshmd does not end cleanly'
exit $bad
