#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Checks that only lib/process forks, spawns and executes. The library must not fork at all, because other threads of
# its program may hold any mutex.
set -u

# The exceptions: FILE:CALL, and why lib/process does not serve there.
excepted=$(sed 's/ .*//' <<'END'
tools/paxshmd/keeper/agent_process.c:execv  a damaged paxshmd must fail, and execvp() would give it to a shell
tools/paxctl/job/launcher.c:popen           reads one line of any length from a fixed command
bench/harness/plot.c:popen                  writes a stream to gnuplot
bench/peers/picture.c:popen                 the same
bench/cases/task.c:clone                    a job needs its own pid in a variable, and a fork would add to what is measured
bench/cases/task.c:execve                   the same
END
)

# calls NAMES FOLDER...: prints FILE:CALL for each call outside comments and strings.
calls() {
	names=$1 && shift
	find "$@" -name '*.[ch]' ! -path 'lib/process/*' -exec awk -v names="$names" '
		/^[ \t]*\/?\*([ \t]|$)/ { next }
		{ gsub(/"([^"\\]|\\.)*"|\/\*.*\*\/|\/\*.*/, "") }
		match(" " $0, "[^A-Za-z0-9_.>](" names ")[(]") { print FILENAME ":" substr($0, RSTART, RLENGTH - 2) }' {} +
}

found=$(calls 'v?fork|_Fork|forkpty|clone|daemon|posix_spawnp?|exec[lv]p?e?|fexecve|execveat|popen|system' lib shm net tools bench)
faults=$(
	echo "$found" | grep -vxF "$excepted" | sed '/^$/d; s/:\(.*\)/: \1() belongs in lib\/process: use fork.h or spawn.h/'
	calls 'fork_child|fork_with_socket' lib shm | sed 's/:\(.*\)/: the library must not call \1(): use spawn.h/'
	for call in $excepted; do
		echo "$found" | grep -qxF "$call" || echo "$0: $call is not there any more: take it off the list"
	done
)
[ -z "$faults" ] || { echo "$faults" && exit 1; }
