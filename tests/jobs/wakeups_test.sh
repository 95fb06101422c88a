#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Counts the wake-ups of an idle job of four nodes on loopback, with and without pidfds, so that a new timer is noticed.
# Each wake-up may delay all ranks of a job: see docs/performance.md, and update it if you raise a limit here.
# shellcheck disable=SC2016,SC2317
set -u
export LC_ALL=C
. tests/jobs/expect.sh
needs 'the wake-ups of a job' python3
in_namespaces 'the wake-ups of a job' --pid --fork --kill-child --mount-proc # so that only this job is counted

PATH=$work:$BUILD:$PATH
cd "$work" || exit 1
leave_job

# This launcher gives each node a directory that stands for its own /tmp.
program launcher <<'END'
node=$(mktemp -d "$work/node.XXXXXX") && shift
mkfifo "$node/in"
exec 3<&0
sed -u "s|^folder /tmp|folder $node|" <&3 >"$node/in" &
exec "$@" <"$node/in" 3<&-
END

# excess CHECKS: prints the processes that exceed their limit of wake-ups per second. Most limits are less than one
# above the usual rate. The agents' limits are for the observer, two followers and the leader. Those of the voters are
# wider, because it depends on the machine how many messages one wake-up finds. Each agent may wake CHECKS more times.
excess() {
	sort -k 3g rates | awk -v checks="$1" 'BEGIN { split("1.9 5 5 10", limits) } {
		limit = /--agent$/ ? limits[++agents] + checks : /keeper$/ ? 2.5 : 0.7
		if ($3 > limit)
			print "more than " limit " per second: " $0
	} END { if (agents != 4) print agents + 0 " agents instead of 4" }'
}

# A timer shows in every measurement. The start of the job and the load of the machine do not, so one measurement within
# the limits is enough.
measure() {
	for _ in $(seq 12); do
		python3 "$top/bench/wakeups.py" 5 >rates || return
		[ -n "$(excess "$1")" ] || return 0
	done
	excess "$1"
	cat rates
	return 1
}
export -f excess measure
export top

# is_quiet CHECKS [FILTER]
is_quiet() {
	exits 0 "${@:2}" paxctl job --interface lo --hosts 'n[1-4]' --launcher 'launcher {host}' -- bash -c "measure $1"
}

test_with_pidfds() {
	if python3 -c 'import ctypes; exit(ctypes.CDLL(None).syscall(434, 1, 0) < 0)'; then # pidfd_open(2)
		is_quiet 0
	else
		not_tried 'a job with pidfds (this kernel has none)'
	fi
}

test_without_pidfds() { is_quiet 1 as-rhel8; }

run_cases
