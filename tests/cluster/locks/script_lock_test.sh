#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# paxctl lock --pid and paxctl unlock, with real agents. CASE=NAME runs one case.
# shellcheck disable=SC2016,SC2317
set -u

. tests/common.sh
in_cluster --config host_lease_ms=2000

# script: starts a process that plays the script which holds the lock, and sets $script to its pid.
script() {
	sleep 600 &
	script=$!
}
end_script() { kill -s KILL "$1" && wait "$1" 2>/dev/null; }
is_free() { at 2 paxctl lock -n "$@" -- true 2>/dev/null; }
sessions() { paxctl status | awk '$1 == "sessions" { print $2 + 0 }'; }
has_at_most_sessions() { [ "$(sessions)" -le "$1" ]; }
watcher_of() { pgrep -f "lock .*--pid $1 " | xargs ps -o pid=,comm= -p | awk '$2 == "name-watcher" { print $1 }'; }

test_it_is_the_same_lock_as_around_a_command() {
	script
	status 'lock' 0 paxctl lock --verbose --pid $script same
	says 'lock' 'got the lock after'
	status 'holder' 0 at 2 paxctl holder same
	says 'holder' " $script "
	status 'why' 0 paxctl why same
	says 'why' "held by pid $script "
	status '-n' 9 at 2 paxctl lock -n -E 9 --pid $$ same
	says '-n' "held by pid $script on host1"
	status '-w' 1 at 2 paxctl lock -w 0.1 --pid $$ same
	status '-E 0' 0 at 2 paxctl lock -n -E 0 --pid $$ same
	is_free same && fail 'a command gets the lock'
	status 'unlock' 0 paxctl unlock --pid $script same
	status 'after the unlock' 0 at 2 paxctl lock -n same -- sh -c '[ -z "${PAXSHM_OWNER_DIED-}" ]'
	end_script $script
}

test_readers_share_it_and_files_have_one_key() {
	script
	status 'a reader' 0 paxctl lock -s --file --pid $script data
	status 'another reader' 0 paxctl lock -n -s --file --pid $$ "$PWD/./data"
	status 'its unlock' 0 paxctl unlock --file --pid $$ data
	is_free --file data && fail 'the unlock has freed the lock of another process'
	status 'the last unlock' 0 paxctl unlock --file --pid $script ./data
	is_free --file data || fail 'the lock is not free'
	end_script $script
}

test_a_second_lock_fails_and_a_spare_unlock_does_nothing() {
	script
	paxctl lock --pid $script twice
	status 'a second lock' 71 paxctl lock --pid $script twice
	says 'a second lock' 'BASHPID'
	status 'the same pid and start time on another host' 1 at 2 paxctl lock -n --pid $script twice
	status 'the unlock of that twin' 0 at 2 paxctl unlock --pid $script twice
	status 'the unlock of another process' 0 paxctl unlock --pid $$ twice
	is_free twice && fail 'the lock is free'
	paxctl unlock --pid $script twice
	status 'a spare unlock' 0 paxctl unlock --pid $script twice
	[ ! -s err ] || fail "a spare unlock says: $(cat err)"
	status 'below a command of that key' 71 paxctl lock twice -- sh -c 'paxctl lock --pid $$ twice; exit'
	end_script $script
}

# One round would not do, because the sessions of earlier cases may still be ending.
test_an_unlock_closes_the_session() {
	script
	before=$(sessions)
	for round in $(seq 10); do
		paxctl lock --pid $script loop && paxctl unlock --pid $script loop || fail "round $round"
	done
	until_true 'the sessions are closed' has_at_most_sessions "$before"
	end_script $script
}

test_a_script_can_capture_the_output() {
	script
	for command in lock register; do
		{ said=$(paxctl $command --pid $script captured 2>&1) && echo "$said" >$command.said; } &
		until_true "$command: the watcher closes both outputs" test -e $command.said
	done
	end_script $script
}

test_the_lock_ends_with_the_process() {
	script
	paxctl lock --pid $script mortal
	end_script $script
	status 'the next holder' 0 at 2 paxctl lock -w 60 --pid $$ mortal
	says 'the next holder' 'the last holder ended without unlocking'
	at 2 paxctl unlock --pid $$ mortal
}

test_a_script_that_dies_or_gives_up_while_it_waits_gets_no_lock() {
	paxctl lock --pid $$ wanted
	for victim in script paxctl; do
		script
		paxctl lock --pid $script wanted 2>/dev/null &
		waiter=$!
		until_true 'the script waits' a_process_waits wanted
		if [ $victim = script ]; then end_script $script; else kill -s KILL $waiter; fi
		wait $waiter && fail 'paxctl has succeeded'
		until_true 'the request is gone' no_process_waits wanted
	done
	paxctl unlock --pid $$ wanted
	status 'the next holder' 0 at 2 paxctl lock -n wanted -- sh -c '[ -z "${PAXSHM_OWNER_DIED-}" ]'
	end_script $script
}

test_the_watcher_survives_sigterm_and_its_death_keeps_the_lock() {
	script
	paxctl lock --pid $script orphan
	kill -s TERM "$(watcher_of $script)"
	status 'an unlock after SIGTERM' 0 paxctl unlock --pid $script orphan
	is_free orphan || fail 'the lock is not free'
	for mode in -x -s; do
		paxctl lock $mode --pid $script "orphan$mode"
		watcher=$(watcher_of $script)
		kill -s KILL "$watcher"
		until_true 'the watcher has ended' has_ended "$watcher"
		status "$mode: unlock" 71 paxctl unlock --pid $script "orphan$mode"
		status "$mode: lock" 71 paxctl lock --pid $script "orphan$mode"
		is_free "orphan$mode" && fail 'the lock is free while its process runs'
	done
	end_script $script
	until_true 'the lock ends with the process' is_free orphan-x
}

test_bad_options_are_refused() {
	status 'a command' 64 paxctl lock --pid $$ k -- true
	status 'a semaphore' 64 paxctl lock -j 2 --pid $$ k
	for option in -F --also=other --then-shared=true --grace=1 --pause --no-pause; do
		status "$option" 64 paxctl lock "$option" --pid $$ k
		says "$option" '--pid takes one key and no command'
	done
	status '--kill alone' 64 paxctl lock --kill k -- true
	for command in lock register; do
		status "$command for its own pid" 64 sh -c 'exec paxctl "$0" --pid $$ k' $command
		says "$command for its own pid" 'names paxctl itself'
	done
	status 'an unlock as the last command' 0 sh -c 'paxctl lock --pid $$ k && exec paxctl unlock --pid $$ k'
	status 'after that unlock' 0 paxctl lock -n k -- sh -c '[ -z "${PAXSHM_OWNER_DIED-}" ]'
	status 'no pid' 64 paxctl unlock k
	status 'no such process' 1 paxctl lock --pid 2147483647 k
}

test_a_lost_lock_is_not_taken_again_and_kill_ends_its_process() {
	script && survivor=$script
	script
	at 3 paxctl lock --pid $survivor lost
	at 3 paxctl lock --kill --pid $script fatal
	paxcluster restart "$PAXCLUSTER_DIR" 3 >/dev/null
	status 'the next holder of --kill' 0 paxctl lock -w 60 fatal -- true
	has_ended $script || fail 'the process has outlived its lock'
	until_true 'the lock is free' is_free lost
	until_true 'the host is back' at 3 paxctl lock -n other -- true
	status 'a second lock' 71 at 3 paxctl lock --pid $survivor lost
	is_free lost || fail 'the lock was taken again'
	status 'unlock' 70 at 3 paxctl unlock --pid $survivor lost
	status 'a spare unlock' 0 at 3 paxctl unlock --pid $survivor lost
	end_script $survivor
}

run_cases
