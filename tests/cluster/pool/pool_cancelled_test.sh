#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tests that the lock of a killed `paxctl lock` stays held until all programs of its cancelled job have ended. Most
# cases use a lease that is longer than any of their waits. All cases run at once; CASE=NAME runs one.
. tests/cluster/pool/pool.sh

# begin POOL LEASE: starts the jobs POOL-old and POOL-next. The first has a rank that runs until its file is removed.
# `env -u JOB` marks the processes that outlast the SIGTERM of `cancel`.
begin() {
	start_pool n1 "$1" --lease "$2"
	job n2 "$1" "$1-old"
	job n1 "$1" "$1-next"
	touch "$work/$1.rank"
	inside "$1-old" env -u JOB sh -c 'while [ -e "$0" ]; do sleep 0.1; done' "$work/$1.rank" &
}

# Succeeds if the parent of the job's keeper has no pending signal.
has_taken_signals() { grep -q '^ShdPnd:.0*$' "/proc/$(parent_of "$(parent_of "$(agent_of "$1")")")/status"; }

cancel() {
	signal_job "$1" TERM
	until_true "the agent of $1 has got SIGTERM" has_taken_signals "$1"
}

# Kills the processes that the last call of `hold` has started, as a batch system does.
kill_holder() {
	guard=$(parent_of "$owner")
	kill -s STOP "$holder" "$guard" && kill -s KILL "$holder" "$guard" "$owner"
}

# inherits LABEL KEY: checks that the job gets the lock with the owner-died flag.
inherits() {
	inside "$1" paxctl lock -w 60 "$2" -- sh -c '[ -n "$PAXSHM_OWNER_DIED" ]' || fail "$1 does not inherit $2"
}

test_only_a_killed_guards_lock_outlasts_the_ranks() {
	begin ranks 600
	inside ranks-old hold ranks env -u JOB paxctl lock k
	cancel ranks-old
	kill_holder
	inside ranks-old hold name paxctl run name
	kill_holder
	until_true 'the name of a killed program is free' inside ranks-next paxctl run -n name -- true
	inside ranks-old paxctl lock crashed -- sh -c 'kill -s KILL $$'
	inherits ranks-old crashed
	kill -s KILL "$(agent_of ranks-old)"
	inside ranks-old paxctl lock -w 60 k2 -- true || fail 'no agent has taken over'
	! inside ranks-next paxctl lock -w 2 k -- true || fail 'the lock is free while a rank runs'
	rm "$work/ranks.rank"
	inherits ranks-next k
}

test_a_guard_that_dies_after_its_command_counts_as_killed() {
	begin last 600
	inside last-old hold last env -u JOB paxctl lock k
	cancel last-old
	kill -s KILL "$holder" && wait "$holder"
	kill -s KILL "$owner"
	! inside last-next paxctl lock -w 2 k -- true || fail 'the lock is free while a rank runs'
}

test_the_pool_knows_of_a_death_before_paxctl_exits() {
	begin told 600
	inside told-old hold told paxctl lock k
	agent=$(agent_of told-old)
	keeper=$(parent_of "$agent")
	member=$(parent_of "$keeper")
	let_go told 143
	kill -s STOP "$agent" "$keeper" "$member"
	inherits told-next k
	kill -s CONT "$agent" "$keeper" "$member"
}

test_the_lock_stays_at_most_for_a_lease() {
	begin lease 4
	inside lease-old hold lease env -u JOB paxctl lock --grace 0 k
	cancel lease-old
	kill_holder
	inherits lease-next k
}

test_the_agent_waits_a_second_for_sigterm() {
	begin second 600
	inside second-old hold second paxctl lock k
	killed_ns=$(date +%s%N)
	kill_holder
	inherits second-next k
	[ $(($(date +%s%N) - killed_ns)) -ge 900000000 ] || fail 'the lock was free at once'
}

# The command leaves behind a mock srun, run through a link. It ignores SIGTERM, and runs until its file is removed.
test_a_guard_waits_for_a_launcher_unless_grace_is_given() {
	begin step 600
	cp /bin/sh "$work/srun" && ln -s srun "$work/launch"
	launcher='trap "" TERM; echo $1 >"$0"; while [ -e "$0" ]; do sleep 0.1; done'
	for key in TERM HUP ALRM hurries; do
		inside step-old sh -c 'exec paxctl lock $0 "$1" -- sh -c "\"\$@\" $$; :" sh "$2" -c "$3" "$4"' \
			"$([ "$key" != hurries ] || echo --grace=2)" "$key" "$work/launch" "$launcher" "$work/step.$key" 2>/dev/null &
		until_true 'the launcher runs' test -s "$work/step.$key"
		kill -s "$([ "$key" = hurries ] && echo TERM || echo "$key")" "$(cat "$work/step.$key")"
	done
	inside step-next paxctl lock -w 60 hurries -- true || fail 'the guard waits in spite of --grace'
	for key in TERM HUP ALRM; do
		! inside step-next paxctl lock -w 0.5 $key -- true || fail "SIG$key frees the lock while the launcher runs"
		rm "$work/step.$key"
	done
	for key in TERM HUP ALRM; do
		inside step-next paxctl lock -w 60 $key -- true || fail "after SIG$key, the lock outlasts the launcher"
	done
}

nodes n1 n2
run_cases
