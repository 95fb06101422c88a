#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# why, ls, top and holder show the job and the rank of a holder, on this host and on another one. Hosts 4 and 5 are
# observers, which reach each other through the leader.
set -u

. tests/common.sh
[ "${1:-}" = inside ] || exec env -i PATH="$PATH" BUILD="$BUILD" "$BUILD/paxcluster" run --observers 2 -- "$0" inside

. tests/cluster/rigs/expect.sh

holders=
trap 'kill $holders 2>/dev/null; wait' EXIT

hold_in_job() { # hold_in_job SOCKET 'VARIABLE=VALUE...' PAXCTL-ARGUMENT...
	socket=$1 variables=$2 count=$((${count:-0} + 1))
	shift 2
	# shellcheck disable=SC2086
	hold $count env PAXSHM_SOCKET="$socket" $variables paxctl "$@"
	holders="$holders $holder"
}

comes_to_show() { until_true "paxctl $2 shows \"$1\"" paxctl_shows "$@" || cat out; }

set -f
step='SLURM_JOB_ID=4711 SLURM_STEP_ID=0'
hold_in_job "$one" "$step SLURM_PROCID=0" lock here
hold_in_job "$two" "$step SLURM_PROCID=5 OMPI_COMM_WORLD_RANK=17" lock there
hold_in_job "$two" 'SLURM_JOB_ID=4714 SLURM_ARRAY_JOB_ID=4712 SLURM_ARRAY_TASK_ID=3 SLURM_PROCID=0' lock slurm-array
hold_in_job "$two" 'PBS_JOBID=88[2].server.example.org' lock pbs-array
hold_in_job "$two" 'LSB_JOBID=99 LSB_JOBINDEX=4' lock lsf-array
hold_in_job "$two" 'PMI_RANK=2' lock no-job
hold_in_job "$two" '' lock plain
hold_in_job "$two" "SLURM_JOB_ID=$(printf '\033')$(printf '%060d' 0)" lock odd
hold_in_job "$two" "$step SLURM_PROCID=6" lock --shared shared
hold_in_job "$two" "$step SLURM_PROCID=7" run service
hold_in_job "$PAXSHM_SOCKET_5" "$step SLURM_PROCID=8" lock far

comes_to_show 'here: held by pid [^;]*; job 4711, rank 0 holder' why here
comes_to_show 'there: held by pid [^;]*; job 4711, rank 17 holder' why there
comes_to_show '; job 4712_3 holder' why slurm-array
comes_to_show '; job 88\[2\] holder' why pbs-array
comes_to_show '; job 99\[4\] holder' why lsf-array
comes_to_show '; rank 2 holder' why no-job
comes_to_show 'plain: held by pid [^;]* holder' why plain
comes_to_show '; job \\x1b0{26} holder' why odd
comes_to_show 'shares host [^;]*; job 4711, rank 6' why shared
comes_to_show 'service: pid [^;]*; job 4711, rank 7' why service
comes_to_show '"job": "4711", "rank": 17' why --json there
comes_to_show '"job": null, "rank": null' why --json plain
comes_to_show '"job": "4711", "rank": 17' holder --json there

comes_to_show ' here holds: pid [0-9]+; job 4711, rank 0' ls
comes_to_show ' there holds: pid [0-9]+; job 4711, rank 17' ls
comes_to_show ' shared shares: [^:]* job 4711, rank 6' ls
comes_to_show ' service holds: pid [0-9]+; job 4711, rank 7' ls
comes_to_show '"key": "there", [^}]*"job": "4711", "rank": 17' ls --json
paxctl_shows ' plain holds' ls && fail 'ls shows a job for a process that has none'

SLURM_JOB_ID=4711 SLURM_STEP_ID=0 SLURM_PROCID=1 paxctl lock there -- true &
holders="$! $holders"
comes_to_show 'waits pid [^;]*; job 4711, rank 1 ' why there
comes_to_show 'JOB RANK KEY .* 4711 17 there' top -d 0.01
comes_to_show '"key": "here", [^}]*"job": "4711", "rank": 0' top --json -d 0.01
PAXSHM_SOCKET=$PAXSHM_SOCKET_4
comes_to_show '; job 4711, rank 8 holder' why far
paxctl_shows 'JOB' top -d 0.01 && fail 'top has a column for jobs where no holder has one'

# ---- the agent of host 2 is restarted, and then stopped ----

PAXSHM_SOCKET=$one
agent_of_two() { paxctl --socket "$two" status --json | sed -n 's/.*"agent_pid": \([0-9]*\).*/\1/p'; }
kill -KILL "$(agent_of_two)"
comes_to_show '; job 4711, rank 17 holder' why there

agent=$(agent_of_two)
kill -STOP "$agent"
comes_to_show ' here holds: pid [0-9]+; job 4711, rank 0' ls
paxctl_shows 'rank 17' ls && fail 'ls shows the answer of a host that cannot have answered'
kill -CONT "$agent"

exit $bad
