#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Tests that the news of a crash reaches the next command that runs, past each paxctl that gets the lock but runs
# nothing under it, or fails; and what counts as a crash. CASE=NAME runs one case.
# shellcheck disable=SC2016,SC2317
set -u

. tests/common.sh
in_cluster

news() { at 2 paxctl lock -w "$patience" "$@" -- sh -c 'echo "died=$PAXSHM_OWNER_DIED"'; }
is_told() { [ "$(news "$@")" = died=1 ] || fail "the next holder of $* is not told of the crash"; }

# waits KEY ARGUMENT…: starts `paxctl ARGUMENT…`, which waits for KEY, and sets $waiter.
waits() {
	key=$1
	shift
	paxctl "$@" 2>/dev/null &
	waiter=$!
	until_true 'paxctl waits' a_process_waits "$key"
}

# crash KEY: kills the command of `hold`, and waits until the waiter has had its turn.
crash() {
	kill -s KILL "$owner"
	wait "$holder" 2>/dev/null
	until_true 'the waiter has had its turn' no_process_waits "$1"
}

end_waiter() { kill -s KILL "$waiter" && wait "$waiter" 2>/dev/null; }

test_a_stopped_waiter_passes_it_on() {
	hold k paxctl lock k
	waits k lock k -- touch ran
	kill -s STOP $waiter
	crash k
	is_told k
	[ "$(news k)" = died= ] || fail 'the crash is reported after its repair'
	end_waiter
}

test_a_stopped_once_passes_it_on() {
	hold k paxctl lock --file piece
	waits "$PWD/piece" once piece -- touch ran
	kill -s STOP $waiter
	crash "$PWD/piece"
	is_told --file piece
	end_waiter
}

test_a_command_that_is_not_found_passes_on_only_that_news() {
	{ paxctl lock absent -- sh -c 'kill -s KILL $$'; } 2>/dev/null
	status 'lock' 127 paxctl lock absent --also other -- ./absent
	is_told absent
	[ "$(news other)" = died= ] || fail 'a lock without a crash reports one'
}

test_a_watcher_whose_process_has_ended_passes_it_on() {
	sleep 600 &
	script=$!
	hold k paxctl lock watched
	waits watched lock --pid $script watched
	watcher=$(pgrep -P $waiter)
	kill -s STOP "$watcher" $waiter
	kill $script && wait $script 2>/dev/null
	crash watched
	kill -s CONT "$watcher"
	until_true 'the watcher ends' has_ended "$watcher"
	kill -s CONT $waiter
	is_told watched
}

test_only_a_command_that_succeeds_clears_it() {
	status 'a crash in a script' 139 paxctl lock failing -- sh -c 'exit 139'
	status 'a refusal' 1 paxctl lock failing -- false
	status 'a write of the value' 0 paxctl value failing 1
	is_told failing
	for code in 1 128 141 255; do
		status 'a failure' $code paxctl lock failing -- sh -c "exit $code"
		[ "$(news failing)" = died= ] || fail "status $code counts as a death"
	done
}

test_a_failure_after_sigterm_is_a_death() {
	for code in 0 1; do
		paxctl lock cancelled -- sh -c "trap 'exit $code' TERM; touch began.$code; sleep 600 & wait" &
		until_true 'the command runs' test -e began.$code
		kill $! && wait $!
		[ "$(news cancelled)" = "died=${code#0}" ] || fail "the wrong news after status $code"
	done
}

after_case() { [ ! -e ran ] || fail 'a stopped paxctl has run its command'; }

run_cases
