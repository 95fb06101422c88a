#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# paxctl gets a free lock although its timeout is short, or although the end of the last holder is still unnoticed.
# paxctl allows only a moment for both, which a loaded machine can miss. So each attempt is repeated until it succeeds;
# stopped processes ensure that it fails every time without the code under test. CASE=NAME runs one case.
# shellcheck disable=SC2016,SC2086,SC2317
set -u

. tests/common.sh
# The filter hides pidfds from the agents and from paxctl. With this leader lease, an agent needs longer than the last
# try to find that it is cut off.
[ "$first_argument" = inside ] ||
	exec "$BUILD/as-rhel8" "$BUILD/paxcluster" run --config leader_lease_ms=400 -- "$0" inside
. tests/cluster/rigs/expect.sh

keys=0
new_key() { keys=$((keys + 1)) key=key$keys; }
after_timeout() { cat err; }

# while_stopped PIDS ARGUMENT...: runs paxctl, and continues the stopped PIDS a moment after its start.
while_stopped() {
	stopped=$1
	shift
	paxctl "$@" 2>err &
	sleep 0.15
	kill -s CONT $stopped
	wait $!
}

other_agents=$(pgrep -x -P "$PAXCLUSTER_PID_2,$PAXCLUSTER_PID_3" paxshmd)

# On a follower, `lock -j` would spend the stop in asking the leader for the limits of others, before its wait begins.
slowly() { paxctl leader move host1 && kill -s STOP $other_agents && while_stopped "$other_agents" "$@"; }

# gets_new 'BEFORE' 'AFTER': runs paxctl with these arguments around a new key.
gets_new() { new_key && slowly $1 -w 0.02 $key $2; }
gets_idle() { new_key && at 2 paxctl lock $key true && slowly lock -w 0.02 $key true; }
writes_value() { new_key && paxctl value $key 1 && slowly value -w 0.02 $key 2; }

test_a_short_timeout_gets_a_free_lock() {
	for command in lock 'lock -s' 'lock -j 2' 'lock --also other' once run value; do
		until_true "$command" gets_new "$command" true
	done
	for command in lock register; do
		until_true "$command --pid" gets_new "$command --pid $$" ''
	done
	until_true 'a lock that is idle on another host' gets_idle
	until_true 'the write of a value' writes_value
}

# is_refused_within SECONDS STATUS PATTERN ARGUMENT...
is_refused_within() {
	seconds=$1 expected=$2 pattern=$3
	shift 3
	timeout $seconds paxctl "$@" 2>err
	[ $? = $expected ] && grep -q "$pattern" err
}

test_the_last_try_does_not_wait_for_a_holder() {
	hold busy paxctl lock busy
	for socket in "$one" "$two"; do
		until_true 'the holder is reported' \
			is_refused_within 1 1 "timed out: held by pid $owner" --socket "$socket" lock -w 0.02 busy true
	done
	let_go busy
}

# Sets $script to a process for which `paxctl COMMAND` holds a new key, and $watcher to its watcher.
script_holds() {
	new_key
	sleep 600 &
	script=$!
	paxctl $1 --pid $script $key && watcher=$(pgrep -f -- "--pid $script $key")
}

shows_watcher() { paxctl holder $key | grep -q " $watcher "; }

# follows_script 'COMMAND' 'BEFORE' 'AFTER' [CONDITION]: asks for the key of a script that has just ended.
follows_script() {
	script_holds "$1" && kill -s STOP $watcher && kill $script || return 1
	wait $script
	(eventually ${4:-true})
	while_stopped $watcher $2 $key $3
}

test_an_ended_script_does_not_refuse_its_successor() {
	for command in 'lock -n' 'lock -w 0.02' 'lock -n -w 0.02' 'lock -n --also first'; do
		until_true "$command" follows_script lock "$command" true
	done
	until_true 'after a reader' follows_script 'lock -s' 'lock -n' true
	until_true 'lock --pid' follows_script lock "lock -n --pid $$" ''
	until_true 'register' follows_script register "register --pid $$" ''
	until_true 'run' follows_script register 'run -n' true
	until_true 'only the agent has noticed the end' follows_script lock 'lock -n' true shows_watcher
}

test_only_an_ended_holder_of_this_node_is_awaited_and_not_for_long() {
	script_holds lock
	until_true 'a live holder' is_refused_within 0.3 1 "held by pid $script" lock -n $key true
	kill -s STOP $watcher && kill $script
	until_true 'another node' is_refused_within 0.3 1 'held by' --socket "$two" lock -n $key true
	status 'a watcher that stays stopped' 1 timeout $patience paxctl lock -n $key true
	kill -s CONT $watcher
}

without_majority() {
	new_key && paxctl lock $key true && kill -s STOP $other_agents || return 1
	"$@"
	result=$?
	kill -s CONT $other_agents
	return $result
}

doubt='timed out: no quorum, or the cluster is slow$'
is_cut_off() { ! paxctl status; }

# Once the agent knows that it is cut off, paxctl says so, and omits the last try.
doubts_and_then_knows() {
	is_refused_within $patience 75 "$doubt" lock -w 0.02 -E 0 unknown true && (eventually is_cut_off) &&
		is_refused_within 1 75 'timed out: no quorum: this host' lock -w 0.02 unknown true
}

test_a_silent_cluster_may_be_slow() {
	until_true 'register' without_majority is_refused_within $patience 1 "$doubt" register -w 0.1 --pid $$ unknown
	until_true 'lock' without_majority doubts_and_then_knows
}

refusals() { paxctl metrics | grep '^paxshm_refusals_total'; }

# is_not_tried PATTERN ARGUMENT...
is_not_tried() { before=$(refusals) && is_refused_within $patience 1 "$@" && [ "$(refusals)" = "$before" ]; }

test_a_local_holder_needs_no_last_try() {
	hold permit paxctl lock -j 1 permit
	until_true 'a permit' is_not_tried 'permits are held' lock -j 1 -w 0.02 permit true
	let_go permit
}

test_a_remote_holder_needs_no_last_try_by_a_writer() {
	hold remote paxctl --socket "$two" lock remote
	for command in lock 'lock --also first' value; do
		until_true "$command" is_not_tried "timed out: held by pid $owner" $command -w 0.1 remote true
	done
	let_go remote
}

# The subshell protects the variables of the caller's until_true.
joins_holder() {
	new_key
	(
		hold $key paxctl --socket "$two" $1 $key
		trap 'let_go $key' EXIT
		paxctl holder $key && slowly $1 -w 0.02 $key true
	)
}

test_a_remote_holder_does_not_refuse_those_who_may_share() {
	for command in 'lock -s' 'lock -j 2'; do
		until_true "$command" joins_holder "$command"
	done
}

# The cluster falls silent during the wait for "zz", so that the last try fails at the permit, which comes first.
names_the_held_key() {
	new_key && paxctl lock $key true || return 1
	paxctl lock -w 0.3 -j 1 $key --also zz true 2>err &
	sleep 0.2
	kill -s STOP $other_agents
	wait $!
	kill -s CONT $other_agents
	grep -q 'zz: timed out' err
}

test_a_failed_last_try_reports_the_key_that_timed_out() {
	hold zz paxctl --socket "$two" lock zz
	until_true 'the message' names_the_held_key
	let_go zz
}

run_cases
