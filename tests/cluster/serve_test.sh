#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# paxctl serve and paxctl job --join, on hosts that share a home directory. Each case has a cluster of its own, and
# mostly waits for leases, so all cases run at once. CASE=NAME runs one.
# shellcheck disable=SC2016,SC2154,SC2317
. tests/cluster/hosts.sh
. tests/cluster/serve.sh

LEASE=2
KEY=/scratch/projects/climate/ensemble-0042/member-017/restart/atmosphere.nc

jobs_share_locks_and_know_each_other_by_name() {
	serve h1 names --lease $LEASE
	job n1 names first
	job n1 names second
	job n2 names third
	inside second paxctl lock k -- cat "$work/third/end" &
	until_true "the lock is held" is_held third k
	inside third paxctl lock -n k -- true 2>/dev/null && fail "two jobs hold one lock"
	name=$(inside second paxctl status | sed -n 's/^host *\([^ ]*\) .*/\1/p')
	case $name in n1+[0-9]*) ;; *) fail "the second job on n1 is called $name" ;; esac
	on h2 paxctl job --join names -- paxctl ls | grep -qF "$name" || fail "a later job does not see who holds the lock"
	lists_three() { [ "$(inside first paxctl status | grep -cE '^(n1|n1\+[0-9]+|n2) +[0-9]+ +observer')" = 3 ]; }
	eventually lists_three || fail "the hosts of a job: $(inside first paxctl status)"
	PAXSHM_SOCKET=$(cat "$work/first/socket") paxctl recv -w 25 >"$work/received" &
	receiver=$!
	until_true "a message reaches pid:n1" inside third paxctl send "pid:n1/$receiver" hello
	wait $receiver
	grep -q hello "$work/received" || fail "the message to pid:n1 was lost"
	until_true "the server logs the address of n2" \
		grep -q 'event=guest.linked .*name=n2 address=10.9.0.12:' "$HOME/.paxshm/names/log.h1"
	end_job third
	end_job second
	end_job first
	refuses 1 'already running on h1, as process' h1 paxctl serve names
	refuses 1 'created with --locks 16384 --lease 2' h2 paxctl serve names --locks 7
	signal h1.names HUP
	on n1 paxctl job --join names -- paxctl lock -n k -- true || fail "the lock of an ended job is not free after SIGHUP"
	stop h1.names
	[ "$(wc -l <"$work/h1.names/log")" = 1 ] || fail "the server printed: $(cat "$work/h1.names/log")"
	refuses 125 'has ended on h1; start it again' n1 paxctl job --join names -- true
}

# An NFS client forgets that the folder was absent only when it is made to ask its server about the parent.
a_job_that_comes_before_the_server_asks_the_file_server_again() {
	strace -o /dev/null true 2>/dev/null || return 0
	mkdir -p "$HOME/.paxshm"
	refuses 125 'start it first' n1 strace -f -s 999 -e trace=statx -o "$work/calls" paxctl job --join early -- true
	[ "$(grep -c "\"$HOME/.paxshm\", AT_STATX_FORCE_SYNC" "$work/calls")" -ge 2 ] || fail "not at each try"
}

a_restart_keeps_tokens_rising_and_jobs_running() {
	serve h1 restart --lease $LEASE --ports 7000
	job n1 restart survivor
	rises survivor
	inside survivor paxctl value next 5 || fail 'a counter cannot be set'
	signal h1.restart KILL
	ends h1.restart 137
	serve h1 restart --ports 7000
	rises survivor 1
	refuses 66 'no value: .* lost in a restart' n1 paxctl --socket "$(cat "$work/survivor/socket")" count -w 25 next
	pid=$(cat "$work/h1.restart/pid")
	keeper=$(pgrep -P "$pid")
	kill -KILL "$pid" "$keeper" "$(pgrep -P "$keeper")"
	ends h1.restart 137
	serve h1 restart
	rises survivor 2
	stop h1.restart
	serve h2 restart
	rises survivor 3
	end_job survivor
	stop h2.restart
	rm "$HOME"/.paxshm/restart/state.*/era.*
	refuses 1 'keeps the fencing tokens rising' h1 paxctl serve restart
}

two_starts_at_once_make_one_cluster() {
	serve h1 twice --lease $LEASE
	serve h2 twice --lease $LEASE
	says h1.twice serving
	says h2.twice serving
	[ "$(cat "$HOME"/.paxshm/twice/roster.* | grep '^cluster' | sort -u | wc -l)" = 1 ] || fail "two clusters were created"
	voter=$(roster twice | awk '$4 == "voter" { print $6 }')
	spare=$(roster twice | awk '$4 == "standby" { print $6 }')
	job n1 twice mover
	until_true "one voter" has_voters mover "$voter"
	rises mover
	stop "$voter.twice"
	rises mover
	until_true "the spare has become the voter" has_voters mover "$spare"
	end_job mover
	stop "$spare.twice"
}

# Neither a job that is suspended nor one that has never heard of the spare is in the way.
a_stopped_voter_hands_over_to_its_spare() {
	serve h1 pair --lease 8 # the holder must outlast several reloads
	job n1 pair keeps
	job n2 pair sleeps
	inside keeps paxctl value "$KEY.next" 41
	inside keeps paxctl lock --grace 0 "$KEY" -- cat "$work/keeps/end" &
	holder=$!
	until_true "the lock is held" is_held keeps "$KEY"
	asleep=$(inside sleeps paxctl status | sed -n 's/^agent *pid \([0-9]*\).*/\1/p')
	kill -STOP "$asleep"
	next=41
	for hosts in 'h1 h2' 'h2 h1'; do
		serve "${hosts#* }" pair
		says "${hosts#* }.pair" serving
		stop "${hosts% *}.pair"
		says "${hosts% *}.pair" "handing pair over to the server on ${hosts#* }"
		grep warning "$work/${hosts% *}.pair/log" && fail "the hand-over has failed"
		kill -CONT "$asleep"
		[ "$(inside keeps paxctl count -w 25 "$KEY.next")" = $next ] || fail "the counter is lost"
		next=$((next + 1))
	done
	rises sleeps
	end_job sleeps
	end_job keeps
	wait $holder || fail "the holder has lost its lock"
	stop h1.pair
}

# The spare is linked, but does not follow the roster.
without_a_hand_over_a_new_era_begins() {
	serve h1 stuck --lease $LEASE
	job n1 stuck patient
	serve h2 stuck
	says h2.stuck serving
	rises patient
	signal h2.stuck STOP
	stop h1.stuck
	says h1.stuck 'warning: the server on h2 has not taken over'
	signal h2.stuck CONT
	rises patient 1
	end_job patient
	stop h2.stuck
}

two_servers_that_stop_at_once_leave_a_cluster_that_one_continues() {
	serve h1 both --lease $LEASE
	says h1.both serving
	serve h2 both
	says h2.both serving
	signal h1.both TERM
	says h1.both handing
	stop h2.both
	ends h1.both 0
	serve n1 both
	says n1.both serving
	stop n1.both
}

# The old server stands still, as in a home directory that hangs, while its agent and its job run.
a_server_that_does_not_read_the_roster_renews_no_lease() {
	serve h1 hangs --lease $LEASE
	job n1 hangs blind
	inside blind paxctl lock --grace 0 "$KEY" -- sh -c 'while touch "$0"; do sleep 0.05; done' "$work/blind/holds" &
	until_true "the old cluster's lock is held" [ -e "$work/blind/holds" ]
	follower=$(inside blind paxctl status | sed -n 's/^agent *pid \([0-9]*\).*/\1/p' | xargs ps -o ppid= -p | xargs ps -o ppid= -p)
	# shellcheck disable=SC2086
	kill -STOP $follower
	signal h1.hangs STOP
	serve h2 hangs --force --lease $LEASE
	says h2.hangs serving
	on n2 paxctl job --join hangs -- paxctl lock "$KEY" -- sh -c 'rm "$0"; sleep 0.3; [ ! -e "$0" ]' "$work/blind/holds" ||
		fail "after --force the old and the new cluster grant one lock"
	signal h1.hangs CONT
	# shellcheck disable=SC2086
	kill -CONT $follower
	ends h1.hangs 1
	: >"$work/blind/end"
	stop h2.hangs
}

a_server_stops_when_its_folder_is_restored() {
	serve h1 restored --lease $LEASE
	says h1.restored serving
	stop h1.restored
	serve h1 restored
	says h1.restored serving
	rm "$HOME/.paxshm/restored/roster.4"
	ends h1.restored 1
	says h1.restored 'has gone back to an earlier state'
}

# The host "apart" shares the home directory, and no network with the others.
a_server_behind_a_partition_is_not_replaced() {
	serve apart parted --lease $LEASE
	job apart parted near
	before=$(roster parted)
	(
		refuses 125 'paxctl serve parted on apart does not answer' n1 paxctl job --join parted -- true
		exit $bad
	) &
	far=$!
	refuses 1 'may still be running on apart' h1 paxctl serve parted
	wait $far || bad=1
	[ "$(roster parted)" = "$before" ] || fail "a server that was refused has changed the roster"
	rises near

	inside near paxctl lock --grace 0 k -- sh -c 'while touch "$0"; do sleep 0.05; done' "$work/holds" 2>/dev/null &
	until_true "the old cluster's lock is held" [ -e "$work/holds" ]
	serve h1 parted --force --lease $LEASE
	says h1.parted 'warning: --force'
	on n1 paxctl job --join parted -- paxctl lock k -- sh -c 'rm "$0"; sleep 0.3; [ ! -e "$0" ]' "$work/holds" ||
		fail "after --force the old and the new cluster grant one lock"
	ends apart.parted 1
	says apart.parted 'on h1 has replaced the cluster parted'
	says near 'on h1 has replaced the cluster parted'
	: >"$work/near/end"
	roster parted | grep -qF "$(echo "$before" | grep '^key')" && fail "--force has kept the key"
	rm -r "$HOME/.paxshm/parted"
	ends h1.parted 1
}

# The old lease is so long that no server here can finish the wait for it.
an_interrupted_force_still_waits() {
	serve h1 forced --lease 600
	says h1.forced serving
	stop h1.forced
	for force in --force '' --force; do
		# shellcheck disable=SC2086
		serve h1 forced $force --lease 1
		says h1.forced 'Waiting 602 s'
		[ -n "$force" ] || refuses 125 'admits no host for 602 s' n1 paxctl job --join forced -- true
		stop h1.forced
	done
	sed -i '$d' "$(find "$HOME/.paxshm/forced" -name 'roster.*' | sort -V | tail -n 1)"
	serve h1 forced --force --lease 1
	says h1.forced 'Waiting 602 s'
	stop h1.forced
	rm -r "$HOME/.paxshm/forced"
	serve h1 forced --force --lease 500
	says h1.forced 'Waiting 502 s'
	stop h1.forced
}

three_servers_survive_the_loss_of_one() {
	lose_one_of_three
	end_job holder
	wait "$holder" || fail "the holder has lost its lock"
	end_job late
	for host in lost h1 h2; do signal "$host.three" TERM; done
	for host in lost h1 h2; do ends "$host.three" 0; done
}

# The first address of "split" is one that no other host reaches, and that answers nothing.
a_job_uses_the_address_that_it_reaches() {
	serve split reach --lease $LEASE
	says split.reach serving
	on n2 paxctl job --join reach -- paxctl lock k -- true || fail "a job does not find the second address"
	lists reach ' 10.8.0.1:[0-9]* 10.9.0.7:' || fail "the roster: $(roster reach)"
	stop split.reach
}

a_server_needs_no_standard_error() {
	on h1 sh -c 'exec paxctl serve mute 2>&-' &
	until_true "the cluster is created" lists mute '^founded yes'
	kill "$(roster mute | awk '$1 == "server" { print $10 }')"
	wait $! || fail "the server has ended with $?"
}

faulty_files_are_refused() {
	folder=$HOME/.paxshm/faulty
	refuses 125 'there is no cluster in .*; start it first.*: paxctl serve faulty' n1 paxctl job --join faulty -- true
	serve h1 faulty --lease $LEASE
	says h1.faulty serving
	stop h1.faulty
	for path in "$folder" "$folder/roster.3"; do
		chmod g+r "$path"
		refuses 125 "other users have access to $path," n1 paxctl job --join faulty -- true
		refuses 1 "chmod go= $path," h1 paxctl serve faulty
		chmod go= "$path"
	done
	sed -i '$d' "$folder/roster.3"
	refuses 125 'roster.3 is damaged' n1 paxctl job --join "$folder" -- true
	refuses 1 'is damaged; create a new cluster with paxctl serve faulty --force' h1 paxctl serve faulty
	serve h1 faulty --force --lease $LEASE
	says h1.faulty serving
	on n1 paxctl job --join faulty -- true || fail "--force does not replace a damaged roster"
	stop h1.faulty
	refuses 1 'the interface eth9 does not exist' h1 paxctl serve faulty --interface eth9
	for wrong in '' 'a/b' 'a b' 'a --lease 0' 'a --ports 9-1' 'a --locks 1x'; do
		# shellcheck disable=SC2086
		on h1 paxctl serve $wrong 2>/dev/null
		[ $? = 64 ] || fail "paxctl serve $wrong is not a usage error"
	done
}

add_host h1 10.9.0.1
add_host h2 10.9.0.2
add_host lost 10.9.0.4
add_host apart 10.9.0.5 && ip link set apart nomaster
add_host split 10.8.0.1 && on split ip address add 10.9.0.7/24 dev eth0
add_host n1 10.9.0.11
add_host n2 10.9.0.12 && on n2 ip route add 10.8.0.0/24 via 10.9.0.99

set -- a_job_that_comes_before_the_server_asks_the_file_server_again \
	jobs_share_locks_and_know_each_other_by_name a_restart_keeps_tokens_rising_and_jobs_running \
	two_starts_at_once_make_one_cluster a_server_behind_a_partition_is_not_replaced \
	a_stopped_voter_hands_over_to_its_spare without_a_hand_over_a_new_era_begins \
	two_servers_that_stop_at_once_leave_a_cluster_that_one_continues \
	a_server_that_does_not_read_the_roster_renews_no_lease a_server_stops_when_its_folder_is_restored \
	an_interrupted_force_still_waits three_servers_survive_the_loss_of_one \
	a_job_uses_the_address_that_it_reaches a_server_needs_no_standard_error faulty_files_are_refused
check_cases "$@"
run_cases "$@"
exit $bad
