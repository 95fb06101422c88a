#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tests an upgrade while jobs of the previous release run in a pool, and that the releases refuse each other. All cases
# run at once; CASE=NAME runs one.
. tests/cluster/rigs/old_release.sh
. tests/cluster/pool/pool.sh

# submit LABEL COMMAND...: starts a task of this release in $pool.
submit() {
	mkdir "$work/$1"
	(label=$1 && shift && task n3 "$pool" "$@" >"$work/$label/log" 2>&1; echo $? >"$work/$label/status") &
}

# The holder's member is stopped while the pool has no voter, so the new jobs would be first.
test_new_jobs_wait_until_an_old_holder_has_finished() {
	of_old create_pool n1 busy --lease 16
	of_old job n1 busy voter
	of_old job n2 busy holder
	of_old inside holder paxctl value v 7
	of_old inside holder paxctl value next 0
	of_old holds holder
	submit task paxctl lock k -- paxctl value v
	submit script paxctl job -- paxctl lock k -- paxctl value v
	submit counter paxctl count next
	for label in task script counter; do await_log $label 'waiting: an earlier release of paxshm has the pool busy'; done
	status 'a lock with a timeout' 75 task n3 busy paxctl lock -w 1 k -- true
	status 'a job with a timeout' 125 task n3 busy paxctl job --timeout 2 -- true
	grep -v waiting: err | grep -q 'an earlier release' || fail "a job with a timeout: $(cat err)"
	member=$(parent_of "$(parent_of "$(of_old agent_of holder)")")
	kill -STOP "$member"
	end_job voter
	sleep 3
	kill -CONT "$member"
	until_true 'the holder takes the voter over' has_voter_on busy n2
	let_go holder || fail 'the old holder has lost its lock'
	end_job holder
	ends counter 0
	for label in task script; do
		ends $label 0
		grep -qx 7 "$work/$label/log" || fail "the value is lost: $(cat "$work/$label/log")"
	done
}

test_the_first_job_does_not_wait_in_a_pool_that_has_long_been_idle() {
	of_old create_pool n1 idle --lease 600
	touch -d '1 hour ago' "$HOME"/.paxshm/idle/data.*/owner
	status 'the first job' 0 task n3 idle timeout $patience paxctl lock k -- true
}

test_an_old_job_is_refused_and_harms_no_holder() {
	job n1 new holds
	holds holds
	of_old refuses 125 'later version' n2 paxctl job --join new -- true
	let_go holds || fail 'the holder has lost its lock'
	rises holds
	end_job holds
	of_old refuses 125 'later version' n2 paxctl job --join new -- true
	of_old refuses 1 'later version' n2 paxctl serve new
	job n2 new later
	rises later
}

# refuse_each_other BUILD BUILD: paxctl links the library statically, so it stands for any program of its release.
refuse_each_other() {
	refuses 69 'same \(version\|release\)' n1 "$1/paxctl" job -- "$2/paxctl" lock k -- true
	refuses 125 'same installation' n1 env PAXSHM_PAXSHMD="$2/paxshmd" "$1/paxctl" job -- true
}

test_a_library_and_an_agent_of_different_releases_refuse_each_other() {
	refuse_each_other "$old/build" "$BUILD"
	refuse_each_other "$BUILD" "$old/build"
}

nodes n1 n2 n3
run_cases
