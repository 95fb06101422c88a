#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tests that paxctl's supervisors need no file system to stop a command, and that they leak nothing that they open in
# advance. The supervisors are the guard, its foreground process, the watcher and the proxy of exec. Each case has a
# pool with one job. All cases run at once; CASE=NAME runs one.
. tests/cluster/pool/pool.sh
needs 'the system calls of supervisors' strace
strace -o /dev/null true 2>/dev/null || skip 'the system calls of supervisors (strace does not work)'

# begin POOL: creates the pool and one job, whose agent the rest of the case uses. It also copies a locale for the case.
begin() {
	create_pool n1 "$1" --lease 4 && job n1 "$1" "$1" && enter "$1"
	locale=$work/$pool/own.utf8
	cp -rL /usr/lib/locale/C.utf8 "$locale" 2>/dev/null || mkdir "$locale"
}

# in_locale COMMAND…: replaces a background shell by the command, which gets the case's locale.
in_locale() { exec env LOCPATH="$work/$pool" LC_ALL=own.utf8 "$@"; }

# The command writes its pid and that of its child to a file. It uses no locale.
echo 'LC_ALL=C sleep 600 & echo $$ $! >"$1.new"; LC_ALL=C mv "$1.new" "$1"; wait' >"$work/command"

# await_command: sets $command and $child when the command runs. It must have no descriptor of a directory.
await_command() {
	until_true 'the command runs' [ -s "$work/$pool/pids" ]
	read -r command child <"$work/$pool/pids"
	for fd in "/proc/$command/fd/"*; do
		[ ! -d "$fd" ] || fail "the command has inherited $(readlink "$fd")"
	done
}

# trace PID: records the lookups and the signals of the supervisor's main thread. It also empties the locale's file, so
# that the supervisor dies of SIGBUS if it reads that mapping.
trace() {
	grep -q "$locale/LC_CTYPE" "/proc/$1/maps" || not_tried "the locale of the $pool (C.utf8 is not installed)"
	strace -o "$work/$pool/trace" -e 'trace=%file,kill,?pidfd_send_signal' -p "$1" 2>"$work/$pool/strace" &
	tracer=$!
	until_true 'strace attaches' grep -q attached "$work/$pool/strace"
	: >"$locale/LC_CTYPE"
}

# check_trace SIGNAL: the supervisor must send the signal, and must have used only paths below its own descriptors.
check_trace() {
	until_true "the $pool sends $1 or dies" grep -qE "^[a-z_]*\(.*$1|SIGBUS" "$work/$pool/trace"
	kill "$tracer" 2>/dev/null
	wait "$tracer" 2>/dev/null
	! grep -m 3 -E '^[^"]*"/|AT_FDCWD' "$work/$pool/trace" || fail "the $pool looks up a path"
	! grep -m 1 SIGBUS "$work/$pool/trace" || fail "the $pool reads its locale"
	[ "$bad" = 0 ] || exit 1
}

test_the_guard_pauses_its_command() {
	begin guard
	in_locale paxctl lock k -- sh "$work/command" "$work/$pool/pids" &
	await_command
	trace "$(parent_of "$command")"
	stall STOP
	until_true 'the lease ends' has_no_lease
	check_trace SIGSTOP
	until_true "the command's child is paused" is_stopped "$child"
}

test_the_guard_pauses_what_its_command_has_left() {
	begin heir
	sed 's/; wait$//' "$work/command" >"$work/$pool/command"
	(in_locale paxctl lock k -- sh "$work/$pool/command" "$work/$pool/pids") || fail 'the command has failed'
	read -r command child <"$work/$pool/pids"
	trace "$(parent_of "$child")"
	stall STOP
	until_true 'the lease ends' has_no_lease
	check_trace SIGSTOP
	until_true "the command's child is paused" is_stopped "$child"
}

test_the_foreground_process_kills_what_its_guard_has_left() {
	begin foreground
	in_locale paxctl lock k -- sh "$work/command" "$work/$pool/pids" &
	foreground=$!
	await_command
	trace "$foreground"
	kill -KILL "$(parent_of "$command")"
	check_trace "$child, SIGKILL"
	until_true "the command's child is killed" has_ended "$child"
}

test_the_watcher_terminates_its_program() {
	begin watcher
	sleep 600 &
	program=$!
	(in_locale paxctl register --kill --pid "$program" k) || fail 'no name'
	watcher=$(pgrep -x name-watcher)
	trace "$watcher"
	stall STOP
	until_true 'the lease ends' has_no_lease
	check_trace SIGTERM
	until_true 'the program ends' has_ended "$program"
}

# A stopped caller does not renew its command's deadline.
test_the_proxy_pauses_its_command() {
	export PAXSHM_NO_STARTER=1
	begin proxy
	in_locale paxctl starter &
	until_true 'the starter runs' paxctl alive "paxshm.starter/0/$(own_host)"
	paxctl lock k -- paxctl exec --host "$(own_host)" sh "$work/command" "$work/$pool/pids" &
	caller=$!
	await_command
	trace "$(parent_of "$command")"
	kill -STOP "$(pgrep -P "$(pgrep -P "$caller")")"
	check_trace SIGSTOP
	until_true "the command's child is paused" is_stopped "$child"
}

has_started() { [ "$(wc -l <"$work/$pool/starts")" -ge "$1" ]; }

# After `stop --next`, the guard acquires its name again and restarts the program without a delay.
test_a_hundred_restarts_leak_no_descriptor() {
	begin restarts
	paxctl run --restart server -- sh -c 'echo $PPID >>"$0"; exec sleep 600' "$work/$pool/starts" &
	for start in $(seq 101); do
		until_true "the program starts $start times" has_started "$start"
		guard=$(tail -n 1 "$work/$pool/starts")
		[ "$start" != 2 ] || before=$(descriptors "$guard")
		[ "$start" = 101 ] || paxctl stop --next server >/dev/null || fail 'paxctl stop has failed'
	done
	[ "$(sort -u "$work/$pool/starts" | wc -l)" = 1 ] || fail 'the program has had several guards'
	eventually has_at_most_descriptors "$guard" "$before" || fail "the guard had $before descriptors, and has $(descriptors "$guard")"
}

nodes n1
run_cases
