#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tests that this release opens the pools and the files of `once` that an earlier release has left, after a clean end
# and after a kill. `make check-long` also runs it with the oldest release of each format. CASE=NAME runs one case.
# shellcheck disable=SC2016
. tests/cluster/rigs/old_release.sh
. tests/cluster/pool/pool.sh

# store POOL: a job of the earlier release, with the label POOL, leaves something of each kind in a new pool.
store() {
	of_old create_pool n1 "$1" --lease 4
	of_old job n1 "$1" "$1"
	status 'the earlier release' 0 of_old inside "$1" sh -ec '
		for i in $(seq 50); do paxctl value v$i $i; done
		paxctl value next 40; paxctl count next; paxctl count next
		paxctl lock -j 2 permits -- true; paxctl run name -- true; paxctl once marker -- true
		paxctl lock k -- printenv PAXSHM_TOKEN >k; paxctl lock -s shared -- printenv PAXSHM_TOKEN >shared'
}

# is_whole POOL: a job of this release, with the label POOL.new, finds all that.
is_whole() {
	job n2 "$1" "$1.new"
	status 'this release' 0 inside "$1.new" sh -exc '
		for i in $(seq 50); do [ "$(paxctl value v$i)" = $i ]; done
		[ "$(paxctl count next)" = 42 ]
		paxctl lock -n -j 2 permits -- true; paxctl run name -- true; paxctl once marker -- false
		for key in k shared; do [ "$(paxctl lock $key -- printenv PAXSHM_TOKEN)" -gt "$(cat $key)" ]; done'
}

test_a_pool_whose_job_has_ended() {
	store ended
	end_job ended
	is_whole ended
}

test_a_pool_whose_job_was_killed() {
	store killed
	of_old holds killed held
	kill_job killed
	is_whole killed
	[ "$(inside killed.new paxctl lock -w 60 held -- printenv PAXSHM_OWNER_DIED)" = 1 ] || fail 'the death is lost'
}

test_finished_and_unfinished_work_of_once() {
	[ "$old_release" != 0.4.0 ] || return 0 # its `once` has only a marker
	of_old create_pool n1 once --lease 4
	of_old job n1 once works
	status 'the earlier release' 0 of_old inside works sh -ec '
		paxctl once file -- touch file; paxctl once directory -- sh -c "mkdir directory; touch directory/a"'
	# A link to a directory that the work cannot write has its marker next to it.
	mkdir read-only && touch read-only/a && mount --bind -o ro read-only read-only
	[ "$old_release" = 0.6.0 ] || status 'a link' 0 of_old inside works paxctl once link -- ln -s read-only link
	of_old inside works paxctl once half -- sh -c 'echo half >half; exec sleep 600' 2>/dev/null &
	until_true 'the work begins' test -s half
	kill_job works
	job n2 once continues
	for output in file directory link; do
		[ ! -e $output ] || status "the finished $output" 0 inside continues paxctl once $output -- false
	done
	status 'the unfinished work' 0 inside continues paxctl once half -- sh -c 'echo whole >>half'
	[ "$(cat half)" = whole ] || fail 'unfinished work counts as done'
}

nodes n1 n2
run_cases
