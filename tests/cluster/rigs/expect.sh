# SPDX-License-Identifier: Apache-2.0
#
# The fixture of scripts that run under paxcluster: a work directory, the sockets of two hosts, and checks of a
# command's exit status and output. The test ends with `exit $bad` or with run_cases.
# shellcheck shell=sh disable=SC2034

. tests/common.sh
PATH=$BUILD:$PATH
work=$PAXCLUSTER_DIR/test
mkdir "$work" && cd "$work" || exit 1
one=$PAXSHM_SOCKET_1 two=${PAXSHM_SOCKET_2-}
export PAXSHM_SOCKET="$one"
after_case() { PAXSHM_SOCKET=$one; } # each case begins on host 1

# says WHAT PATTERN: the output of the last `status` command must match the pattern.
says() {
	grep -qE -- "$2" out err || fail "$1: does not say \"$2\": $(cat out err)"
}

# lacks WHAT PATTERN: the output of the last `status` command must not match the pattern.
lacks() { ! grep -qE -- "$2" out err || fail "$1: says \"$2\": $(cat out err)"; }

# paxctl_shows PATTERN ARGUMENT…: succeeds if paxctl's output, joined into one line in the file out, matches.
paxctl_shows() { (shift && paxctl "$@") 2>&1 | tr -s ' \n' ' ' >out && grep -qE -- "$1" out; }

# field NAME <JSON: prints the value of the first field with that name.
field() { sed -n "s/.*\"$1\": *\"\{0,1\}\([^\",}]*\).*/\1/p" | head -n 1; }

host_of() { paxctl lookup "$1" | awk 'NR == 2 { print $1 }'; } # host_of NAME
is_on() { [ "$(host_of "$1")" = "$2" ]; }                       # is_on NAME HOST
a_process_waits() { paxctl why "$@" | grep -q '^  waits  *pid'; }
no_process_waits() { ! a_process_waits "$@"; }

# at NUMBER COMMAND…: runs the command on the host with that number.
at() { (eval "PAXSHM_SOCKET=\$PAXSHM_SOCKET_$1" && shift && exec "$@"); }

via() { # via SOCKET COMMAND…
	PAXSHM_SOCKET=$1
	export PAXSHM_SOCKET
	shift
	"$@"
}

# pause STOP stops hosts 2 and 3, so that host 1 has no quorum. pause CONT resumes them.
pause() { # each agent gets the signal before its keeper
	for n in 2 3; do
		eval "keeper=\$PAXCLUSTER_PID_$n"
		for pid in $(cat /proc/[0-9]*/stat 2>/dev/null | sed 's/(.*)/-/' | awk -v p="$keeper" '$4 == p { print $1 }') "$keeper"; do
			kill "-$1" "$pid"
		done
	done
}

. "$top/tests/cluster/rigs/barrier.sh"
