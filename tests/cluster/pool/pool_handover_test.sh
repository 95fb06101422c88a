#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tests the hand-over of a pool's voter on loopback. The voter's job goes away in several ways, while a command of
# another job holds a lock and makes no requests. The test needs no namespaces, so `make check` can run it anywhere.
# shellcheck disable=SC2016
. tests/common.sh
make_work
export PATH="$BUILD:$PATH" PAXSHM_QUIET=1
unset PAXSHM_SOCKET PAXSHM_SPACE PAXSHM_CLUSTER PAXSHM_JOB PAXSHM_JOIN PAXSHM_NO_STARTER SLURM_JOB_ID

# job LABEL COMMAND...: runs the command as a job whose processes can be found by the label.
job() {
	label=$1
	shift
	POOL_TEST_JOB=$work/$label paxctl job --interface lo --tmpdir "$work" -- "$@"
}

processes() { grep -lsxzF "POOL_TEST_JOB=$work/$1" /proc/[0-9]*/environ | cut -d/ -f3; }

# signal_job LABEL SIGNAL: sends the signal to all processes of the job, as a scheduler does.
signal_job() { processes "$1" | xargs kill -s "$2" 2>/dev/null; }

voters() { find "$PAXSHM_POOL" -name 'roster.*' | wc -l; }
has_more_voters_than() { [ "$(voters)" -gt "$1" ]; }

# shows_roles LABEL: checks that the processes of the voter's job have the titles that docs/dev/design.md lists.
shows_roles() {
	titles=$(processes "$1" | xargs -I{} ps -o args= -p {} | sed 's/ *$//')
	for title in ': keeper' ' --agent' ': starter-guard' ': pool-owner' ': voter keeper' ' --agent voter'; do
		[ "$(echo "$titles" | grep -cx "paxshmd$title")" = 1 ] || return 1
	done
	[ "$(echo "$titles" | grep -c 'paxshmd --job')" = 1 ]
}

hand_over() {
	test_case=$1
	export PAXSHM_POOL="$work/$1.pool"
	hold "$1.voter" job "$1" 2>/dev/null sh -c 'paxctl value next 7 && shift && exec "$@"' sh
	hold "$1.idle" job "$1.idle" paxctl lock --no-pause key
	[ "$1" != ends ] || until_true 'ps tells the processes of a job apart' shows_roles "$1"
	before=$(voters)
	case $1 in
	ends) let_go "$1.voter" ;;
	is_killed) signal_job "$1" KILL ;;
	is_suspended) signal_job "$1" STOP ;;
	esac
	until_true 'the idle job takes over' has_more_voters_than "$before"
	[ "$(job "$1.next" paxctl count next)" = 7 ] || fail 'the counter is lost'
	is_taken "the idle job's lock" job "$1.next" paxctl lock -n key
	let_go "$1.idle" || fail 'the idle job has lost its lock'
	signal_job "$1" KILL
	return $bad
}

for way in ends is_killed is_suspended; do
	hand_over $way &
	all="${all:-} $!"
done
for one in $all; do wait "$one" || bad=1; done
exit $bad
