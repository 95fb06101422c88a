#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tests that jobs of the previous release and of this one share a pool, and take the voter over from each other.
# `make check-long` also runs this with 0.4.0 and 0.5.0, whose jobs can still join.
. tests/cluster/rigs/old_release.sh
. tests/cluster/pool/pool.sh

# job_of RELEASE HOST LABEL: starts a job of that release ("new" or "old") that holds a lock.
job_of() { if [ "$1" = old ]; then of_old job_of new "$2" "$3"; else job "$2" both "$3" && holds "$3" "key.$3"; fi; }

nodes n1 n2

job_of old n1 0
inside 0 paxctl value next 0
turn=0 last=0 cases_at_once=
for next in 'new n2 end' 'old n1 end' 'new n2 kill' 'old n1 kill'; do
	# shellcheck disable=SC2086
	set -- $next
	test_case=$next before=$turn turn=$((turn + 1))
	job_of "$1" "$2" $turn
	rises $turn
	let_go $before || fail 'a job has lost its lock'
	if [ "$3" = end ]; then end_job $before; else kill_job $before; fi
	[ "$(inside $turn paxctl count -w 60 next)" = $before ] || fail 'the counter is lost'
	has_voter_on both "$2" || fail "the roster: $(roster both)"
done
let_go $turn || fail 'the last job has lost its lock'
end_job $turn
exit $bad
