#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# What paxctl does while a pool renews no lease. Each case has a pool with one job, and all cases run at once. CASE=NAME
# runs one.
# shellcheck disable=SC2016,SC2154,SC2317
. tests/cluster/hosts.sh
. tests/cluster/pool.sh

# begin POOL: the job of that pool, in which the rest of the case runs.
begin() {
	pool=$1
	serve n1 "$pool" --lease 4
	says "n1.$pool" serving
	stop "n1.$pool"
	job n1 "$pool" "$pool"
	PAXSHM_SOCKET=$(cat "$work/$pool/socket")
	export PAXSHM_SOCKET
}

# stall STOP|CONT: the processes that use the directory stand still, as in a file system that hangs.
stall() { kill -s "$1" "$(ps -o ppid= -p "$(owner_pid "$pool")" | xargs)" "$(owner_pid "$pool")"; }

# start LABEL PAXCTL ARGUMENT…: as hold, with the messages in $work/LABEL.said.
start() { hold "$@" 2>"$work/$1.said"; }
has_said() { grep -q -- "$2" "$work/$1.said"; }
# SIGSTOP stays pending for a shell that waits in vfork(2).
is_stopped() { grep -qE '^(State:.T|ShdPnd:.*[4-7c-f]....$)' "/proc/$(cat "$work/hold.$1.owner")/status"; }
is_paused() { has_said "$1" 'paused for up to 5 minutes' && is_stopped "$1"; }
has_no_lease() { paxctl status | grep -q '^lease *ENDED'; }
fail_voter() { echo 'the disk is full' | tr '\n' '\0' >"${PAXSHM_SOCKET%/*}/voter-failure"; }

# exits LABEL STATUS [PATTERN]
exits() {
	wait "$(cat "$work/hold.$1.holder")" 2>/dev/null
	status=$?
	[ $status = "$2" ] && has_said "$1" "${3:-}" || fail "$1 exits with $status: $(cat "$work/$1.said")"
}

every_form_of_lock_outlasts_a_stall() {
	begin outlasts
	start plain paxctl lock plain
	start permit paxctl lock -j 2 permit
	start files paxctl lock --file "$work/a" --also "$work/b"
	start once paxctl once "$work/done"
	start nested paxctl lock outer -- paxctl lock inner
	start early paxctl lock early
	start shares paxctl lock shares --then-shared "touch $work/shared"
	paxctl lock plain -- true &
	waiter=$!
	stall STOP
	let_go early 3
	[ $? = 3 ] || fail "a command that ends in a stall has another status: $(cat "$work/early.said")"
	echo 0 >"$work/hold.shares.status"
	for label in plain permit files once nested; do until_true "$label is paused" is_paused $label; done
	until_true 'the lease ends' has_no_lease
	stall CONT
	for label in plain permit files once nested shares; do let_go $label || fail "$label: $(cat "$work/$label.said")"; done
	[ "$(wc -l <"$work/plain.said")" = 1 ] || fail "the pause is not told in one line: $(cat "$work/plain.said")"
	[ -e "$work/done" ] && [ -e "$work/shared" ] || fail 'the step after a command is missing'
	wait $waiter || fail 'the waiter has failed'
}

some_commands_are_terminated() {
	begin ends
	ln -s "$(command -v timeout)" "$work/srun"
	start launcher paxctl lock launcher -- sh -c 'shift; "$0" 600 "$@"' "$work/srun"
	start unwilling paxctl lock --no-pause unwilling
	start name paxctl run name
	start cancelled paxctl lock cancelled
	start finished paxctl lock finished
	mkfifo "$work/full" && exec 3<>"$work/full" && dd if=/dev/zero of="$work/full" oflag=nonblock 2>/dev/null
	hold mute paxctl lock mute 2>&3 # its line about the pause blocks
	mute=$holder
	start warned paxctl lock warned -- sh -c 'shift; trap "echo warned >&2" TERM; "$@" & while :; do wait; done' sh
	kill "$holder"
	until_true 'the command gets SIGTERM' has_said warned warned
	stall STOP
	exits launcher 70 'would not stop what srun has launched'
	exits unwilling 70
	exits name 70
	exits warned 70
	for label in cancelled finished; do until_true "$label is paused" is_paused $label; done
	until_true 'the lease ends' has_no_lease
	kill "$(cat "$work/hold.cancelled.holder")"
	exits cancelled 143
	until_true 'mute is paused' is_stopped mute
	kill "$mute"
	until_true 'paxctl ends although its output is blocked' sh -c "! grep '^State:.[^Z]' /proc/$mute/status"
	kill -KILL "$(cat "$work/hold.finished.owner")"
	exits finished 137
}

a_failure_of_the_voter_is_told_instead_of_a_pause() {
	begin fails
	start default paxctl lock default
	start never paxctl lock --no-pause never
	start service paxctl run service
	start always paxctl lock --pause always
	stall STOP
	fail_voter
	for label in default never service; do exits $label 70 'cannot run .* voter: the disk is full'; done
	until_true 'paxctl status has the reason' sh -c 'paxctl status | grep "^cause.*the disk is full"'
	stall CONT
	let_go always || fail "--pause does not wait: $(cat "$work/always.said")"
}

a_failure_of_the_voter_ends_a_pause() {
	begin later
	start later paxctl once "$work/never"
	stall STOP
	until_true 'the command is paused' is_paused later
	until_true 'the lease ends' has_no_lease
	fail_voter
	exits later 70 'the disk is full'
}

add_host n1 10.9.0.11

set -- every_form_of_lock_outlasts_a_stall some_commands_are_terminated \
	a_failure_of_the_voter_is_told_instead_of_a_pause a_failure_of_the_voter_ends_a_pause
check_cases "$@"
run_cases "$@"
exit $bad
