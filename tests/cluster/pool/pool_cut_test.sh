#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Jobs that reach the pool's directory, but not its voter, keep their locks, permits and names. Each case has a pool and
# a node of its own, and all cases run at once. CASE=NAME runs one. The suite `pool_cut_off` simulates longer outages
# and changes of the voter.
# shellcheck disable=SC2016,SC2154,SC2317
. tests/cluster/rigs/hosts.sh
. tests/cluster/pool/pool.sh
unset PAXSHM_QUIET

# begin POOL NODE: starts a pool, the job "POOL" on that node, and the job "POOL.other" on the voter's node.
begin() {
	pool=$1 node=$2
	serve login "$pool" --lease 6
	await_log "login.$pool" serving
	job "$node" "$pool" "$pool"
	job login "$pool" "$pool.other"
}

cut_off() { on "$node" ip route add blackhole 10.9.0.10; }
mend() { on "$node" ip route del blackhole 10.9.0.10; }
signs() { ls "$HOME/.paxshm/$pool"/data.*/alive.*; }
has_no_signs() { ! signs; }
is_free() { inside "$pool.other" paxctl lock -n "$@" -- true 2>/dev/null; }

# Waits until the lease of the cut-off job has surely ended: twice it kills a holder, and waits until its lock is free.
outlast_lease() {
	for round in 1 2; do
		job login "$pool" "$pool.clock$round"
		inside "$pool.clock$round" hold "$pool.clock" env JOB="$pool.clock$round" paxctl lock clock
		signal_job "$pool.clock$round" STOP
		signal_job "$pool.clock$round" KILL
		inside "$pool.other" paxctl lock -w 60 clock -- true 2>/dev/null || fail 'a killed job keeps its lock'
	done
}

# keeps POOL NODE 'HOLDER OPTIONS' 'WAITER OPTIONS': a holder that is cut off must keep its lock beyond its lease.
# shellcheck disable=SC2086
keeps() {
	begin "$1" "$2"
	inside "$pool" hold "$pool" paxctl lock $3 k 2>"$work/$pool.said"
	cut_off
	inside "$pool.other" paxctl lock $4 k -- touch "$work/$pool.got" 2>"$work/$pool.waiter" &
	waiter=$!
	outlast_lease
	[ ! -e "$work/$pool.got" ] || fail 'another job has got the lock'
	until_true 'the waiter is told' grep -q "on $node seems alive but cut off" "$work/$pool.waiter"
	grep -q 'event=guest.cut-off' "$HOME/.paxshm/$pool/log.voter" || fail 'the voter has logged nothing'
	mend
	let_go "$pool" || fail "the holder has failed: $(cat "$work/$pool.said")"
	wait $waiter || fail 'the waiter has failed'
	until_true 'the signs of life are removed' has_no_signs
}

a_holder_keeps_its_lock() { keeps exclusive n1 '' ''; }
a_reader_keeps_its_lock() { keeps shared n2 -s ''; }
a_holder_keeps_its_permit() { keeps permit n3 '-j 1' '-j 1'; }

# The lock is taken during the cut, so the table of the node that runs `paxctl value` lacks it.
a_value_inside_its_lock_is_refused_on_a_node_that_lags() {
	begin lags n8
	ip link set n8 nomaster
	inside lags.other paxctl lock k -- paxctl --socket "$(cat "$work/lags/socket")" value -w "$patience" k &
	until_true 'the lease ends' inside lags sh -c 'paxctl status | grep -q "^lease *ENDED"'
	ip link set n8 master bridge
	wait $!
	[ $? = 64 ] || fail 'paxctl value has waited for the lock around it'
}

a_program_keeps_its_name() {
	begin name n4
	sleep 600 &
	inside name paxctl register --pid $! service || fail 'the name is not registered'
	cut_off
	outlast_lease
	inside name.other paxctl lookup service >/dev/null || fail 'the name is free'
}

a_lock_is_freed_when_its_command_is_killed_during_the_cut() {
	begin killed n5
	inside killed hold killed paxctl lock k 2>/dev/null
	cut_off
	until_true 'the job shows that it lives' signs
	kill -KILL "$owner"
	until_true 'the lock is free' is_free k
	until_true 'the signs of life are removed' has_no_signs
}

# unlocks POOL NODE COMMAND…: COMMAND holds the lock until it reads a line, which is sent after its lease has ended.
unlocks() {
	begin "$1" "$2"
	shift 2
	mkfifo "$work/$pool.line"
	inside "$pool" "$@" <>"$work/$pool.line" >"$work/$pool.said" 2>&1 &
	program=$!
	until_true 'the program holds the lock' is_held "$pool" k
	cut_off
	until_true 'the lease ends' inside "$pool" sh -c 'paxctl status | grep -q "^lease *ENDED"'
	echo >"$work/$pool.line"
	outlast_lease
	mend
	wait $program || fail "the unlock has failed: $(cat "$work/$pool.said")"
}

an_unlock_in_c_outlasts_the_cut() {
	${CC:-cc} -I. -x c -o "$work/unlocker" - -x none "$BUILD/libpaxshm.a" -pthread <<-'END' || fail 'it does not compile'
		#include <stdio.h>
		#include "lib/paxshm.h"
		int main(void)
		{
			paxshm_session *s;

			return paxshm_open(&s, NULL) || paxshm_lock(s, "k") || getchar() < 0 || paxshm_unlock(s, "k");
		}
	END
	unlocks c n6 "$work/unlocker"
}

an_unlock_in_python_outlasts_the_cut() {
	export PYTHONPATH="$BUILD/python" PYTHONDONTWRITEBYTECODE=1
	python3 -c 'import paxshm' 2>/dev/null || { not_tried 'an unlock in Python (make python)' && return; }
	unlocks python n7 python3 -c 'import paxshm
with paxshm.Lock("k"): input()'
}

a_new_voter_removes_old_signs() {
	pool=old
	serve login old
	await_log login.old serving
	stop login.old
	for data in "$HOME"/.paxshm/old/data.*; do touch "$data/alive.7.1.1" "$data/alive.notes"; done
	task n1 old paxctl lock k -- true
	[ "$(signs)" = "$data/alive.notes" ] || fail "the directory has: $(signs)"
}

add_host login 10.9.0.10
for n in 1 2 3 4 5 6 7 8; do add_host "n$n" "10.9.0.1$n"; done

set -- a_holder_keeps_its_lock a_reader_keeps_its_lock a_holder_keeps_its_permit a_program_keeps_its_name \
	a_lock_is_freed_when_its_command_is_killed_during_the_cut an_unlock_in_c_outlasts_the_cut \
	an_unlock_in_python_outlasts_the_cut a_new_voter_removes_old_signs \
	a_value_inside_its_lock_is_refused_on_a_node_that_lags
check_cases "$@"
run_cases "$@"
exit $bad
