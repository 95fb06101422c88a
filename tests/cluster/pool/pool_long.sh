#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# The slow tests of pools, such as more jobs than host ids. CASE=NAME runs one case; JOINS and AT_ONCE
# set the number of jobs.
. tests/cluster/pool/pool.sh

JOINS=${JOINS:-1200} AT_ONCE=${AT_ONCE:-100} VANISH_AT_ONCE=30

voter_agent() { pgrep -P "$(pgrep -x -P "$(owner_pid "$1")" paxshmd)"; }
# Prints the allocated memory. The resident size is no measure: it grows as the agent touches its fixed tables.
memory_kb() { awk '$1 == "VmData:" { print $2 }' "/proc/$1/status"; }
logged() { cat "$HOME"/.paxshm/many/log.* | wc -l; }
id_of_server() { sed -n 's/.*guest.linked host=\([0-9]*\) name=h1+serve.*/\1/p' "$HOME/.paxshm/$1/log.voter" | tail -n 1; }
has_logged_server() { [ "$(grep -c 'guest.linked .*name=h1+serve' "$HOME/.paxshm/$1/log.voter")" -ge "$2" ]; }

# count JOBS AT_ONCE: each job adds one to $work/sum, which would lose additions without the lock.
count() {
	seq "$1" | on n1 xargs -P "$2" -I{} paxctl job --join many -- paxctl lock sum -- \
		sh -c 'n=$(cat "$0"); echo $((n + 1)) >"$0"' "$work/sum" || fail "a job has failed"
}

test_ids_are_used_again() {
	start_pool h1 many
	job n1 many watcher
	agent=$(voter_agent many)
	before=$(descriptors "$agent")
	echo 0 >"$work/sum"
	count "$AT_ONCE" "$AT_ONCE"
	count "$JOINS" 8 # warm up: the voter allocates a few KiB at the first use of each host id
	memory=$(memory_kb "$agent") begin=$(date +%s) lines=$(logged)
	count "$JOINS" 8
	echo "$JOINS jobs took $(($(date +%s) - begin)) s; the leader's heap grew from $memory to $(memory_kb "$agent") KiB"
	[ "$(cat "$work/sum")" = $((AT_ONCE + 2 * JOINS)) ] || fail "the sum is $(cat "$work/sum")"
	kill -0 "$agent" || fail "the leader's agent was replaced"
	until_true "the leader closes its connections" has_at_most_descriptors "$agent" $((before + 2))
	[ "$(memory_kb "$agent")" -lt $((memory + 2048)) ] || fail "the leader leaks memory"
	until_true "jobs that have ended are forgotten" is_only_job watcher
	echo "voter and server logged $(($(logged) - lines)) lines for them"
	[ $(($(logged) - lines)) -lt $((JOINS / 2)) ] || fail "the log is flooded"
	end_job watcher
	stop h1.many
	[ "$(du -sk "$HOME"/.paxshm/many/data.* | cut -f 1)" -lt 3500 ] || fail "the journal grows: $(ls -l "$(journal many)")"
}

# Succeeds if this job is the pool's only member besides paxctl serve.
is_only_job() { [ "$(inside "$1" paxctl status --all | grep -c ' observer  ')" = 2 ]; }

# Jobs that hold a lock are killed, or lose their network. Each of these happens to more jobs than there are ids.
test_ids_of_jobs_that_vanish_are_used_again() {
	start_pool h1 vanish --lease 1 --locks 1024
	job n1 vanish observer
	agent=$(voter_agent vanish)
	before=$(descriptors "$agent")
	for ending in killed lost; do
		for round in $(seq $((JOINS / VANISH_AT_ONCE))); do
			mkdir "$work/held"
			nsenter -t "$(cat "$work/lost/pid")" -m -n -u unshare -pf --kill-child --mount-proc sh -c '
				for i in $(seq "$1"); do
					paxctl job --join vanish -- paxctl lock "$0/of/a/job/with/a/long/path/$i" -- \
						sh -c "touch $0/$i; exec sleep 100" &
				done; wait' "$work/held" "$VANISH_AT_ONCE" 2>/dev/null &
			node=$!
			until_true "round $round: the jobs hold their locks" has_files "$work/held" "$VANISH_AT_ONCE"
			[ $ending = killed ] || ip link set lost down
			kill -KILL $node
			wait $node 2>/dev/null
			for i in $(seq "$VANISH_AT_ONCE"); do # A silent job keeps a lock that nobody asks for.
				inside observer paxctl lock -w 60 "$work/held/of/a/job/with/a/long/path/$i" -- true 2>/dev/null ||
					fail "round $round: job $i keeps its lock"
			done
			until_true "round $round: the jobs are declared down" holds_no_lock observer
			ip link set lost up
			rm -r "$work/held"
		done
		until_true "the server forgets the jobs that were $ending" is_only_job observer
		until_true "the server closes their connections" has_at_most_descriptors "$agent" $((before + 2))
	done
	kill -0 "$agent" || fail "the server's agent was replaced"
	end_job observer
	stop h1.vanish
}
has_files() { [ "$(find "$1" -type f | wc -l)" = "$2" ]; }
holds_no_lock() { inside "$1" paxctl ls >"$work/$1/shown" && ! grep -q "^lost.*$work/held" "$work/$1/shown"; }

# 200 jobs run the voter in turn, which is far more than the number of rosters that a pool keeps.
test_voters_leave_nothing_behind() {
	task n1 turns paxctl job -- paxctl value next 0 2>/dev/null
	for round in $(seq 0 199); do
		[ "$(on n1 paxctl job --join turns -- paxctl count next)" = "$round" ] || fail "the counter is not at $round"
	done
	[ "$(find "$HOME/.paxshm/turns" -type f | wc -l)" -le 37 ] || fail "the directory has: $(ls -R "$HOME/.paxshm/turns")"
}

test_a_full_cluster_is_reported() {
	start_pool h1 full --lease 1
	until_true "the voter logs the server" has_logged_server full 1
	on n1 reserve_ids "$HOME/.paxshm/full" 1024 "$(id_of_server full)" || fail "not all ids were given out"
	on n1 paxctl job --join full --timeout 8 -- true 2>"$work/said" && fail "a job has found a place"
	[ "$(grep -c 'the pool full is full: its limit is 1022 agents' "$work/said")" = 2 ] || fail "$(cat "$work/said")"
	task n1 full paxctl lock k -- true 2>"$work/said" || fail "a task does not wait for a place"
	grep -q '^paxshm: waiting: the pool full is full' "$work/said" || fail "a task waits in silence: $(cat "$work/said")"
	stop h1.full
}

# The next voter has declared the suspended job down, and its id is the only free one below POOL_CROWDED_ID.
test_a_suspended_job_joins_again_if_its_id_was_given_away() {
	start_pool h1 taken --lease 2
	job n1 taken sleeper
	id=$(id_of sleeper)
	agent=$(agent_of sleeper)
	keeper=$(parent_of "$agent")
	kill -STOP "$keeper" "$agent" "${follower:=$(parent_of "$keeper")}"
	stop h1.taken
	start_pool h1 taken
	until_true "the job is declared down" grep -q "host-down host=$id " "$HOME/.paxshm/taken/log.voter"
	on n1 reserve_ids "$HOME/.paxshm/taken" 898 "$id" "$(id_of_server taken)" || fail "not all ids were given out"
	job n1 taken taker
	[ "$(id_of taker)" = "$id" ] || fail "the second job has not got the id $id"
	holds taker
	kill -CONT "$agent" "$keeper" "$follower"
	inside sleeper paxctl lock -w 1 k -- true 2>/dev/null && fail "two hosts with one id hold one lock"
	until_true "the first job's agent ends" has_ended "$agent"
	let_go taker || fail "the host that had the id has lost its lock"
	end_job taker
	until_true "the first job takes locks again" inside sleeper paxctl lock -n k -- true
	end_job sleeper
	stop h1.taken
}

# The preloaded library makes flock(2) fail in the home directory, as Lustre does without its mount option flock.
test_a_restart_needs_no_flock() {
	${CC:-cc} -shared -fPIC -x c -o "$work/no_flock.so" - <<'END' || exit 1
#include <errno.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>
int flock(int fd, int how)
{
	struct stat st;

	if (!fstat(fd, &st) && S_ISDIR(st.st_mode)) /* the socket's folder, which is local */
		return syscall(SYS_flock, fd, how);
	errno = ENOSYS;
	return -1;
}
END
	export LD_PRELOAD="$work/no_flock.so"
	for _ in 1 2; do
		create_pool h1 lustre --lease 2
	done
	unset LD_PRELOAD
}

# A relay must learn the addresses of the guests that it feeds from the leader, because no configuration lists them.
test_guests_are_fed_through_relays() {
	start_pool h1 relays --locks 1024
	for i in $(seq 17); do
		job n1 relays "a$i"
		job h2 relays "b$i"
	done
	until_true "a relay feeds its group" has_relay
	until_true "guests of two nodes are linked" guests_are_linked
	echo 0 >"$work/sum"
	for i in $(seq 17); do
		for label in "a$i" "b$i"; do
			inside "$label" paxctl lock -w 25 sum -- sh -c 'n=$(cat "$0"); echo $((n + 1)) >"$0"' "$work/sum"
		done
		end_job "a$i" # the first round ends the relay, job a1
	done
	[ "$(cat "$work/sum")" = 34 ] || fail "the sum is $(cat "$work/sum")"
	for i in $(seq 17); do end_job "b$i"; done
	stop h1.relays
}
has_relay() { inside b1 paxctl lock "key$(date +%s%N)" -- true && grep -q relay.chosen "$HOME"/.paxshm/relays/log.*; }
guests_are_linked() { on n1 ss -tnH state established dst 10.9.0.2 | grep -q .; }

nodes h1=1 h2=2 lost=4 n1 n2
cases_at_once=
run_cases
