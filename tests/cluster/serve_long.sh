#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# The slow tests of paxctl serve, such as more jobs than host ids: `make serve-long`. CASE=NAME runs one case; JOINS and
# AT_ONCE set the number of jobs, SERVERS that of servers.
# shellcheck disable=SC2016,SC2154,SC2317
. tests/cluster/hosts.sh
. tests/cluster/serve.sh

JOINS=${JOINS:-1200} AT_ONCE=${AT_ONCE:-100} VANISH_AT_ONCE=30 SERVERS=${SERVERS:-160}

agent_of() { pgrep -P "$(pgrep -P "$(cat "$work/$1/pid")")"; }
descriptors() { find "/proc/$1/fd" -mindepth 1 | wc -l; }
has_descriptors() { [ "$(descriptors "$1")" -le "$2" ]; }
memory_kb() { awk '$1 == "RssAnon:" { print $2 }' "/proc/$1/status"; }
logged() { cat "$HOME"/.paxshm/many/log.* | wc -l; }
id_of() { inside "$1" paxctl status | sed -n 's/^host .*(id \([0-9]*\)).*/\1/p'; }
has_ended() { ! kill -0 "$1"; }

# count JOBS AT_ONCE: each job adds one to $work/sum, which would lose additions without the lock.
count() {
	seq "$1" | on n1 xargs -P "$2" -I{} paxctl job --join many -- paxctl lock sum -- \
		sh -c 'n=$(cat "$0"); echo $((n + 1)) >"$0"' "$work/sum" || fail "a job has failed"
}

ids_are_used_again() {
	for host in h1 h2 h3; do serve $host many; done
	job n1 many watcher
	until_true "three voters" has_voters watcher "h1 h2 h3"
	agent=$(agent_of "$(inside watcher paxctl leader | grep -o 'h[1-3]' | head -n 1).many")
	before=$(descriptors "$agent")
	echo 0 >"$work/sum"
	count "$AT_ONCE" "$AT_ONCE"
	memory=$(memory_kb "$agent") begin=$(date +%s) lines=$(logged)
	count "$JOINS" 8
	echo "$JOINS jobs took $(($(date +%s) - begin)) s; the leader's heap grew from $memory to $(memory_kb "$agent") KiB"
	[ "$(cat "$work/sum")" = $((AT_ONCE + JOINS)) ] || fail "the sum is $(cat "$work/sum")"
	kill -0 "$agent" || fail "the leader's agent was replaced"
	until_true "the leader closes its connections" has_descriptors "$agent" $((before + 2))
	[ "$(memory_kb "$agent")" -lt $((memory + 2048)) ] || fail "the leader leaks memory"
	until_true "jobs that have ended are forgotten" is_only_job watcher
	echo "three servers logged $(($(logged) - lines)) lines for them"
	[ $(($(logged) - lines)) -lt $((JOINS / 2)) ] || fail "the log is flooded"
	end_job watcher
	for host in h1 h2 h3; do stop $host.many; done
}

is_only_job() { [ "$(inside "$1" paxctl status | grep -c ' observer  ')" = 1 ]; }

# Each job holds a lock when it ends: its processes are killed, or its network goes. Both kinds are more than all ids.
ids_of_jobs_that_vanish_are_used_again() {
	serve h1 vanish --lease 1 --locks 1024
	job n1 vanish observer
	agent=$(agent_of h1.vanish)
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
			until_true "round $round: the jobs are declared down" holds_no_lock observer
			ip link set lost up
			rm -r "$work/held"
		done
		until_true "the server forgets the jobs that were $ending" is_only_job observer
		until_true "the server closes their connections" has_descriptors "$agent" $((before + 2))
	done
	kill -0 "$agent" || fail "the server's agent was replaced"
	end_job observer
	stop h1.vanish
}
has_files() { [ "$(find "$1" -type f | wc -l)" = "$2" ]; }
holds_no_lock() { inside "$1" paxctl ls >"$work/$1/shown" && ! grep -q "^lost.*$work/held" "$work/$1/shown"; }

# Ten times the places in the roster. A spare is stopped, is killed on a host that starts the next, or never returns.
places_of_servers_are_used_again() {
	serve h1 places --lease 1 --locks 64
	job n1 places stays
	inside stays paxctl value "$work/a/counter/that/outlasts/all/servers/of/this/test" 0
	for round in $(seq "$SERVERS"); do
		serve h2 places
		says h2.places serving
		signal h2.places KILL
		ends h2.places 137
		serve h2 places
		says h2.places serving
		stop h2.places
	done
	for round in $(seq "$SERVERS"); do
		add_host "s$round" "10.9.0.$((20 + round))"
		serve "s$round" places
		says "s$round.places" serving
		ip link set "s$round" down
		signal "s$round.places" KILL
		until_true "server $round leaves the roster" has_servers places 1
		kill "$(cat "$work/s$round/pid")"
	done
	[ "$(find "$HOME/.paxshm/places" -name 'state.*' -o -name 'new.*' | wc -l)" = 1 ] ||
		fail "the folder has: $(ls "$HOME/.paxshm/places")"
	inside stays paxctl count "$work/a/counter/that/outlasts/all/servers/of/this/test" >/dev/null || fail "the counter is lost"
	end_job stays
	stop h1.places
}
has_servers() { [ "$(roster "$1" | grep -c '^server')" = "$2" ]; }

a_full_cluster_is_reported() {
	serve h1 full --lease 1
	says h1.full serving
	on n1 reserve_ids "$HOME/.paxshm/full" || fail "not all ids were given out"
	refuses 125 'the cluster full is full: it has room for 1022 nodes' n1 paxctl job --join full -- true
	sleep 35 # of the minute for which ids are reserved
	until_true "reserved ids return" on n1 paxctl job --join full -- true
	stop h1.full
}

# After a restart the server knows nothing of the suspended job, and its id is the only one that is not reserved.
a_suspended_job_joins_again_if_its_id_was_given_away() {
	serve h1 taken --lease 2
	job n1 taken sleeper
	id=$(id_of sleeper)
	agent=$(inside sleeper paxctl status | sed -n 's/^agent *pid \([0-9]*\).*/\1/p')
	keeper=$(ps -o ppid= -p "$agent")
	# shellcheck disable=SC2086
	kill -STOP $keeper "$agent"
	stop h1.taken
	serve h1 taken
	says h1.taken serving
	on n1 reserve_ids "$HOME/.paxshm/taken" "$id" || fail "not all ids were given out"
	job n1 taken taker
	[ "$(id_of taker)" = "$id" ] || fail "the second job has not got the id $id"
	inside taker paxctl lock k -- cat "$work/taker/end" &
	holder=$!
	until_true "the lock is held" inside taker paxctl holder k
	# shellcheck disable=SC2086
	kill -CONT "$agent" $keeper
	inside sleeper paxctl lock -w 1 k -- true 2>/dev/null && fail "two hosts with one id hold one lock"
	until_true "the first job's agent ends" has_ended "$agent"
	end_job taker
	wait $holder || fail "the host that had the id has lost its lock"
	until_true "the first job takes locks again" inside sleeper paxctl lock -n k -- true
	end_job sleeper
	stop h1.taken
}

a_lost_server_is_replaced() {
	lose_one_of_three
	serve h3 three
	until_true "the lost voter is replaced" has_voters late "h1 h2 h3"
	until_true "the lost server leaves the roster" sh -c '! ls "$HOME"/.paxshm/three/state.*/era.*.1'
	ip link set lost up
	until_true "the lost server returns as a spare" lists three 'standby started lost'
	stop lost.three
	is_held late held >/dev/null && kill -0 $holder || fail "the lock did not outlast the changes of voters"
	end_job holder
	wait $holder || fail "the holder has lost its lock"

	for host in h1 h2 h3; do signal $host.three TERM; done
	for host in h1 h2 h3; do ends $host.three 0; done
	serve n1 three
	serve n2 three
	rises late 1
	end_job late
	stop n1.three
	stop n2.three
}

# As Lustre without the mount option flock, for all files in the home directory.
a_restart_needs_no_flock() {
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
		serve h1 lustre --lease 2
		says h1.lustre serving
		stop h1.lustre
	done
	unset LD_PRELOAD
}

# Guests are in no file: a relay learns from the leader where the hosts of its group listen.
guests_are_fed_through_relays() {
	serve h1 relays --locks 1024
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
		end_job "a$i" # the first of them is the relay
	done
	[ "$(cat "$work/sum")" = 34 ] || fail "the sum is $(cat "$work/sum")"
	for i in $(seq 17); do end_job "b$i"; done
	stop h1.relays
}
has_relay() { inside b1 paxctl lock "key$(date +%s%N)" -- true && grep -q relay.chosen "$HOME"/.paxshm/relays/log.*; }
guests_are_linked() { on n1 ss -tnH state established dst 10.9.0.2 | grep -q .; }

for i in 1 2 3; do add_host h$i 10.9.0.$i; done
add_host lost 10.9.0.4
add_host n1 10.9.0.11
add_host n2 10.9.0.12
for name in ${CASE:-ids_are_used_again ids_of_jobs_that_vanish_are_used_again places_of_servers_are_used_again \
	a_full_cluster_is_reported a_restart_needs_no_flock \
	a_suspended_job_joins_again_if_its_id_was_given_away a_lost_server_is_replaced guests_are_fed_through_relays}; do
	echo "$name"
	$name
done
exit $bad
