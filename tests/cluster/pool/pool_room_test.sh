#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tests the wait and the advice in a pool whose table is full, and the manual's recipe for a larger pool.
# shellcheck disable=SC2046
. tests/cluster/pool/pool.sh

has_advice() { ! inside "$1" paxctl lock -w 1 "$(printf %0250d 0)" -- true 2>"$work/said" && grep -q -e "$2" "$work/said"; }

# fill POOL: the job POOL.filler takes all 16 locks of a new pool, with long keys. The job POOL.next has none.
fill() {
	start_pool n1 "$1" --locks 16 --lease 20
	job n1 "$1" "$1.filler"
	job n1 "$1" "$1.next"
	inside "$1.filler" hold "$1.filler" paxctl lock $(seq -f '--also %0250g' 15) "$(printf %0250d 16)"
}

test_a_lock_waits_for_room_and_says_so() {
	fill full
	inside full.next paxctl lock k -- touch got 2>waits &
	until_true 'it says why it waits' grep -q 'lock table is full; waiting' waits
	let_go full.filler
	until_true 'it gets the lock' [ -e got ]
}

test_a_table_that_a_killed_job_has_filled_needs_no_new_pool() {
	fill filled
	has_advice filled.next 'a new pool' && ! grep -e --force "$work/said" || fail "the advice is: $(cat "$work/said")"
	kill_job filled.filler
	until_true 'the advice is to wait' has_advice filled.next 'wait .* does not answer.* will be released in'
	! grep 'a new pool' "$work/said" || fail 'paxctl lock advises a new pool'
	! inside filled.next paxctl status | grep 'a new pool' || fail 'paxctl status advises a new pool'
	until_true 'there is room again' inside filled.next paxctl lock "$(printf %0250d 0)" -- true
}

test_the_recipe_copies_all_values_or_names_the_others() {
	has_json && has_programs 'the copy of values' jq python3 || return 0
	export PAXSHM_QUIET=1
	finds_python 'the copy of values' || return 0
	task n1 small paxctl job -- sh -ec 'for key in next "a b" -n "back\\slash" "$HOME/größe"; do
			paxctl value -- "$key" "-${#key} \\n"; done
		python3 -c "import paxshm
with paxshm.Lock(\"binary\") as lock: lock.set_value(b\"a\\0b\")"' || fail 'the values are not set'
	cp "$top/docs/examples/copy_values.sh" recipe
	task n1 small sh -c 'cd "$0" && . ./recipe' "$PWD" >copied 2>&1
	[ "$(grep 'not copied' copied)" = 'not copied: binary' ] || fail "the recipe says: $(cat copied)"
	for pool in small larger; do
		task n1 $pool paxctl job -- sh -c 'for key in next "a b" -n "back\\slash" "$HOME/größe"; do
			paxctl value -- "$key"; done' >$pool
	done
	[ "$(wc -l <small)" = 5 ] && cmp small larger || fail "the larger pool has: $(cat larger)"
	lists larger '^locks 65536' || fail "the pool is not larger: $(roster larger | grep -v ^key)"
}

nodes n1
run_cases
