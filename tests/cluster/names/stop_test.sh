#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# `paxctl stop` also reaches guards whose hosts are away for longer than a lease: host 2 is frozen, and host 3 loses its
# agent state. When they return, only the name that was not stopped runs again.
# shellcheck disable=SC2016,SC2317
set -u

. tests/common.sh
in_cluster -n 1 --observers 2 --config host_lease_ms=2000
unset SLURM_JOB_ID PBS_JOBID LSB_JOBID FLUX_JOB_ID

P=/scratch/projects/climate/run-2041/services/results-database
record='echo >>"${PAXSHM_NAME##*/}.starts"; exec sleep 1000'

# Kill the guards at the end, because after a failed check they would wait for the next agent for ever.
export STARTED_BY=$$
end_guards() { unset STARTED_BY && grep -lsxz "STARTED_BY=$$" /proc/[0-9]*/environ | cut -d / -f 3 | xargs -r kill -KILL 2>/dev/null; }
trap 'end_guards; remove_outputs' EXIT
after_timeout() { exit 1; }

has_starts() { [ "$(wc -l <"$1.starts")" = "$2" ]; }
is_free() { ! paxctl ls | grep -q "/$1\$"; }
if is_built_with jansson; then
	has_waiter() { paxctl lookup --json "$P/$1" | grep -q '"waiting_hosts": 1'; }
else
	has_waiter() { paxctl ls | grep -qE " 1  [a-z]+ .*/$1\$"; }
fi
ensured_has_left() { ! grep -qsxz "MARK=$$" /proc/[0-9]*/environ; }

# guard HOST NAME: starts `paxctl run --restart` in the background. Its exit status goes to the file NAME.HOST.
guard() {
	{
		at "$1" paxctl run --restart "$P/$2" -- sh -c "$record" 2>>guards.err
		echo $? >"$2.$1"
	} &
}

runs() { guard "$1" "$2" && until_true "$2 runs" has_starts "$2" 1; }

stands_by() {
	until_true "host$1 sees $2" at "$1" paxctl alive "$P/$2"
	guard "$1" "$2"
	until_true "a guard waits for $2" has_waiter "$2"
}

signal_host2() {
	for pid in $PAXCLUSTER_PID_2 $(cat "/proc/$PAXCLUSTER_PID_2/task/$PAXCLUSTER_PID_2/children"); do
		kill "-$1" "$pid"
	done
}

# leaves HOST NAME STARTS: the guard must exit as stopped (79), and the program must have had STARTS starts.
leaves() {
	until_true "$2: the guard of host$1 leaves" grep -qx 79 "$2.$1"
	has_starts "$2" "$3" || fail "$2: started again"
}

runs 1 awaited && stands_by 3 awaited
for name in held moved free kept; do runs 2 $name; done
stands_by 1 moved
status 'ensure' 0 at 2 env MARK=$$ paxctl ensure --restart "$P/ensured" -- sh -c "$record"
until_true 'ensured runs' has_starts ensured 1

signal_host2 STOP
paxcluster kill --keeper "$PAXCLUSTER_DIR" 3
paxctl stop "$P/ensured" &
stopper=$!
status 'a stop meets the lost holder' 0 paxctl stop "$P/held"
wait $stopper || fail 'a second stop meets it'
until_true 'the next holder runs' has_starts moved 2
status 'a stop meets the next holder' 0 paxctl stop "$P/moved"
status 'a stop misses a standby' 0 paxctl stop "$P/awaited"

# Start a placeholder program to stop, because the cluster forgets a `paxctl stop` that finds no program.
until_true 'a name is free' is_free free
status 'a stop meets nobody' 1 paxctl stop "$P/free"
status 'a placeholder' 0 paxctl ensure "$P/free" -- sleep 1000
status 'a stop meets the placeholder' 0 paxctl stop "$P/free"

signal_host2 CONT
paxcluster restart "$PAXCLUSTER_DIR" 3 >/dev/null || fail restart
leaves 2 held 1
leaves 2 moved 2
leaves 2 free 1
leaves 3 awaited 1
until_true 'ensured: the guard leaves' ensured_has_left
has_starts ensured 1 || fail 'ensured: started again'
until_true 'the name that was not stopped runs again' has_starts kept 2
status 'a stopped name is started anew' 0 at 2 paxctl run "$P/held" -- true

for name in kept held moved free awaited ensured; do paxctl stop "$P/$name" 2>/dev/null; done
[ $bad != 0 ] || wait
exit $bad
