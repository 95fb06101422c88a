#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Jobs that reach the pool's directory, but not its voter, keep their locks, permits and names. Each case has a pool and
# a node of its own, and all cases run at once. CASE=NAME runs one. The suite `pool_cut_off` simulates longer outages
# and changes of the voter.
. tests/cluster/pool/pool.sh
unset PAXSHM_QUIET

# begin POOL NODE: starts a pool, the job "POOL" on that node, and the job "POOL.other" on the voter's node.
begin() {
	pool=$1 node=$2
	start_pool login "$pool" --lease 6
	job "$node" "$pool" "$pool"
	job login "$pool" "$pool.other"
}

cut_off() { on "$node" ip route add blackhole 10.9.0.10; }
mend() { on "$node" ip route del blackhole 10.9.0.10; }
is_free() { inside "$pool.other" paxctl lock -n "$@" -- true 2>/dev/null; }

# Waits until the lease of the cut-off job has surely ended: twice it kills a holder, and waits until its lock is free.
outlast_lease() { outlast_leases 2 login "$pool.other"; }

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
	voter_logged "$pool" 'event=guest.cut-off' || fail 'the voter has logged nothing'
	mend
	let_go "$pool" || fail "the holder has failed: $(cat "$work/$pool.said")"
	wait $waiter || fail 'the waiter has failed'
	until_true 'the signs of life are removed' has_no_signs
}

test_a_holder_keeps_its_lock() { keeps exclusive n1 '' ''; }
test_a_reader_keeps_its_lock() { keeps shared n2 -s ''; }
test_a_holder_keeps_its_permit() { keeps permit n3 '-j 1' '-j 1'; }

# The lock is taken during the cut, so the table of the node that runs `paxctl value` lacks it.
test_a_value_inside_its_lock_is_refused_on_a_node_that_lags() {
	begin lags n8
	ip link set n8 nomaster
	inside lags.other paxctl lock k -- paxctl --socket "$(cat "$work/lags/socket")" value -w "$patience" k &
	until_true 'the lease ends' inside lags has_no_lease
	ip link set n8 master bridge
	wait $!
	[ $? = 64 ] || fail 'paxctl value has waited for the lock around it'
}

test_a_program_keeps_its_name() {
	begin name n4
	sleep 600 &
	inside name paxctl register --pid $! service || fail 'the name is not registered'
	cut_off
	outlast_lease
	inside name.other paxctl lookup service >/dev/null || fail 'the name is free'
}

test_a_lock_is_freed_when_its_command_is_killed_during_the_cut() {
	begin killed n5
	holds killed 2>/dev/null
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
	until_true 'the lease ends' inside "$pool" has_no_lease
	echo >"$work/$pool.line"
	outlast_lease
	mend
	wait $program || fail "the unlock has failed: $(cat "$work/$pool.said")"
}

test_an_unlock_in_c_outlasts_the_cut() {
	${CC:-cc} -I"$top" -x c -o "$work/unlocker" - -x none "$BUILD/libpaxshm.a" -pthread <<-'END' || fail 'it does not compile'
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

test_an_unlock_in_python_outlasts_the_cut() {
	finds_python 'an unlock in Python' || return 0
	unlocks python n7 python3 -c 'import paxshm
with paxshm.Lock("k"): input()'
}

# The fence leaves it alone, because its signs of life come in time.
test_a_program_goes_on_working_inside_its_lock() {
	finds_python 'a holder in Python' || return 0
	begin works m2
	inside works python3 -c "import os, paxshm
with paxshm.Lock('k'): os.system('while touch $work/works.data; do sleep 0.05; done')" &
	until_true 'the program works' [ -e "$work/works.data" ]
	cut_off
	outlast_lease
	rm "$work/works.data"
	until_true 'the program still works' [ -e "$work/works.data" ]
	kill_job works
}

# awaits_two POOL NODE PYTHON: the program waits for "a" and "k". It must not keep "a" while it is cut off.
awaits_two() {
	finds_python 'a wait for two locks' || return 0
	begin "$1" "$2"
	holds "$pool.other"
	inside "$pool" python3 -c "import asyncio, paxshm; both = paxshm.MultiLock(['a', 'k']); $3" 2>"$work/$pool.said" &
	program=$!
	until_true 'the program waits for the second lock' has_waiting_hosts "$pool.other" 1
	cut_off
	until_true 'the first lock is free' is_free a
	mend
	let_go "$pool.other"
	wait $program || fail "the program has failed: $(cat "$work/$pool.said")"
}

test_a_thread_that_awaits_two_locks_keeps_neither() { awaits_two thread n9 'both.__enter__()'; }
test_a_task_that_awaits_two_locks_keeps_neither() {
	awaits_two task m1 'asyncio.new_event_loop().run_until_complete(both.__aenter__())'
}

test_a_new_voter_removes_old_signs() {
	create_pool login old
	for data in "$HOME"/.paxshm/old/data.*; do touch "$data/alive.7.1.1" "$data/alive.notes"; done
	task n1 old paxctl lock k -- true
	[ "$(signs)" = "$data/alive.notes" ] || fail "the directory has: $(signs)"
}

nodes login=10 n1 n2 n3 n4 n5 n6 n7 n8 n9 m1=21 m2=22
run_cases
