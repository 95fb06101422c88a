#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Tests the descendants of a holder: which of them keep the lock after the command has exited, and that they share a
# reader's lock although a writer waits. CASE=NAME runs one case.
# shellcheck disable=SC2016,SC2317
set -u

. tests/common.sh
in_cluster

# This line leaves a process that writes `result` when `go` exists.
writer='(until [ -e go ]; do sleep 0.02; done; echo written >result) >/dev/null 2>&1 &'

# next_holder KEY: prints what the next holder finds.
next_holder() { at 2 paxctl lock -w "$patience" "$1" -- sh -c 'echo "$(cat result) died=$PAXSHM_OWNER_DIED"'; }

test_paxctl_returns_and_a_background_process_keeps_the_lock() {
	[ "$(paxctl lock -F kept -c "exec 3>&-; $writer exit 3" 2>&1 3>&1; echo $?)" = 3 ] || fail 'the status is not that of the command'
	status 'a try' 1 at 2 paxctl lock -n kept -- true
	touch go
	[ "$(next_holder kept)" = 'written died=' ] || fail 'the next holder came early, or was told of a death'
}

test_a_cancel_after_the_return_is_a_death() {
	paxctl lock cancelled -c 'sleep 600 & echo $PPID $! >pids'
	xargs kill <pids
	touch result
	[ "$(next_holder cancelled)" = ' died=1' ] || fail 'the next holder is not told'
}

# is_free_after OPTION LINE: the process that LINE leaves does not keep the lock.
is_free_after() {
	status "$2" 0 paxctl lock "$1" free -- bash -c "$2"' & echo $! >pid'
	status "the lock after $2" 0 at 2 paxctl lock -w "$patience" free -- true
	kill "$(cat pid)" || fail "$2 has not survived"
}

test_other_processes_do_not_keep_the_lock() {
	is_free_after -o 'sleep 600'
	is_free_after -x 'setsid sleep 600'
	is_free_after -x 'exec 50<&-; sleep 600'
}

test_a_background_paxctl_gets_the_same_lock_afterwards() {
	paxctl lock again -c "paxctl lock -w $patience again -- touch plain &"
	paxctl lock --file again -c "paxctl lock -w $patience --file again -- touch file &"
	until_true 'both commands have run' test -e plain -a -e file
}

# waits_for_writer ARGUMENT...: paxctl still runs when its command has exited, and succeeds after the writer.
waits_for_writer() {
	paxctl "$@" -c "$writer echo \$\$ >pid" &
	until_true 'the command has begun' test -s pid
	until_true 'the command has exited' has_ended "$(cat pid)"
	sleep 0.3
	! has_ended $! || fail 'paxctl has not waited'
	touch go
	wait $! || fail 'paxctl has failed'
}

test_once_waits() { waits_for_writer once result; }
test_then_shared_waits() { waits_for_writer lock --then-shared 'test -s result' converted; }
test_a_job_waits() { waits_for_writer job --private -- paxctl lock last; }

# overtakes HOST KEY...: a reader below a reader passes the writer of HOST, and an unrelated one does not.
overtakes() {
	host=$1
	shift
	paxctl lock -s "$@" -- sh -c 'touch began; until [ -e go ]; do sleep 0.02; done; paxctl lock -s -n "$@" -- true' sh "$@" &
	reader=$!
	until_true 'the reader runs' test -e began
	at "$host" paxctl lock "$@" -- true &
	until_true 'the writer keeps other readers out' sh -c '! paxctl lock -s -n "$@" -- true 2>/dev/null' sh "$@"
	touch go
	wait "$reader" || fail 'the nested reader was refused'
	wait $! || fail 'the writer has failed'
}

test_a_nested_reader_overtakes_a_writer_of_its_host() { overtakes 1 shared; }
test_a_nested_reader_of_a_file_overtakes_another_host() { overtakes 2 --file data; }

run_cases
