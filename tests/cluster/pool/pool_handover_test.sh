#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tests the hand-over of a pool's voter on loopback. The voter's job goes away in several ways, while a command of
# another job holds a lock and makes no requests. The test needs no namespaces, so `make check` can run it anywhere.
. tests/common.sh
make_work
export PATH="$BUILD:$PATH" PAXSHM_QUIET=1
unset PAXSHM_SOCKET PAXSHM_SPACE PAXSHM_CLUSTER PAXSHM_JOB PAXSHM_JOIN PAXSHM_NO_STARTER SLURM_JOB_ID

# as_job LABEL COMMAND...: runs the command as the job $work/LABEL.
as_job() { (export JOB="$work/$1" && shift && exec paxctl job --interface lo --tmpdir "$work" -- "$@"); }

voters() { find "$PAXSHM_POOL" -name 'roster.*' | wc -l; }
has_more_voters_than() { [ "$(voters)" -gt "$1" ]; }

# shows_roles LABEL: checks that the processes of the voter's job have the titles that docs/dev/design.md lists.
shows_roles() {
	titles=$(job_processes "$work/$1" | xargs -I{} ps -o args= -p {} | sed 's/ *$//')
	for title in ': keeper' ' --agent' ': starter-guard' ': pool-owner' ': voter keeper' ' --agent voter'; do
		[ "$(echo "$titles" | grep -cx "paxshmd$title")" = 1 ] || return 1
	done
	[ "$(echo "$titles" | grep -c 'paxshmd --job')" = 1 ]
}

hand_over() {
	export PAXSHM_POOL="$work/$1.pool"
	hold "$1.voter" as_job "$1" 2>/dev/null sh -c 'paxctl value next 7 && shift && exec "$@"' sh
	hold "$1.idle" as_job "$1.idle" paxctl lock --no-pause key
	[ "$1" != ends ] || until_true 'ps tells the processes of a job apart' shows_roles "$1"
	before=$(voters)
	case $1 in
	ends) let_go "$1.voter" ;;
	is_killed) kill_job "$work/$1" ;;
	is_suspended) signal_job "$work/$1" STOP ;;
	esac
	until_true 'the idle job takes over' has_more_voters_than "$before"
	[ "$(as_job "$1.next" paxctl count next)" = 7 ] || fail 'the counter is lost'
	is_taken "the idle job's lock" as_job "$1.next" paxctl lock -n key
	let_go "$1.idle" || fail 'the idle job has lost its lock'
	kill_job "$work/$1"
}

test_an_idle_job_takes_over_when_the_voters_job_ends() { hand_over ends; }
test_an_idle_job_takes_over_when_the_voters_job_is_killed() { hand_over is_killed; }
test_an_idle_job_takes_over_when_the_voters_job_is_suspended() { hand_over is_suspended; }

cases_at_once=yes cases_folder=$work
run_cases
