#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# What the administrator's tools report if a configuration is not in effect or differs, or if no lock can be granted.
# shellcheck disable=SC2317,SC2154
set -u

. tests/common.sh
in_cluster --observers 1 --spaces 1 --config locks=16 --config claims=8 --config sessions=12 --config keep_ms=0

conf=$PAXCLUSTER_DIR/cluster.conf
key_file=$(sed -n 's/^key *= *"\(.*\)"/\1/p' "$conf")
cp "$conf" "$work/good"

reload() { # reload HOST
	eval "keeper=\$PAXCLUSTER_PID_$1"
	paxshmd --config "$conf" --host "host$1" --socket "$PAXCLUSTER_DIR/$1/agent.sock" --state "$PAXCLUSTER_DIR/$1/state" \
		--reload "$keeper"
}
reload_all() { for n in 1 2 3 4; do status "reload $n" "$1" reload $n; done; }
shows() { at "$1" paxctl status | grep -E "$2"; }
keys_of() { at "$1" paxctl status | sed -n 's/^keys  *//p'; }
restore() {
	cp "$work/good" "$conf"
	reload_all 0
	until_true 'all is well again' shows 1 '^health +OK'
}

test_a_refused_reload_fails_and_is_shown() {
	echo 'heartbeat_ms = 21' >>"$conf"
	shows 1 '^config .*cluster.conf was modified' >/dev/null || fail 'a file that was not reloaded is not shown'
	sed -i 's/^sessions.*/sessions = 13/' "$conf"
	status 'a fixed setting' 1 reload 1
	says 'a fixed setting' 'sessions cannot change while paxshmd runs.*nothing was changed'
	status status 0 paxctl status
	says status '^health +WARNING: .*not in effect'
	says status '^config +the last reload was refused: sessions cannot change'
	status metrics 0 paxctl metrics
	says metrics '^paxshm_config_in_force\{.*\} 0$'
	echo 'host "x" {' >>"$conf"
	status 'a mistake' 1 reload 1
	until_true 'the mistake is shown' shows 1 'refused: .*is not closed'
	cp "$work/good" "$conf"
	status 'another socket' 1 paxshmd --config "$conf" --host host1 --socket "$work/other" --reload "$PAXCLUSTER_PID_1"
	says 'another socket' 'a new socket needs a restart'
	status 'no pid' 64 paxshmd --config "$conf" --reload ''
	restore
}

test_a_reload_of_something_else_fails() {
	set -- --host host1 --socket "$PAXCLUSTER_DIR/1/agent.sock" --state "$PAXCLUSTER_DIR/1/state" --reload
	status 'this shell' 1 paxshmd --config "$conf" "$@" $$
	says 'this shell' 'no paxshmd has the pid'
	status 'another keeper' 1 paxshmd --config "$conf" "$@" "$PAXCLUSTER_PID_2"
	says 'another keeper' "has the pid $PAXCLUSTER_PID_1"
	status 'a copy' 1 paxshmd --config "$work/good" "$@" "$PAXCLUSTER_PID_1"
	says 'a copy' 'and not this file'
	rm "$conf"
	shows 1 '^config .*cluster.conf was modified or removed' >/dev/null || fail 'a missing file is not shown'
	restore
}

test_a_key_is_rotated_while_a_restart_is_pending() {
	hold kept at 4 paxctl lock --grace 0 kept
	before=$(keys_of 1)
	paxshmd --create-key new >/dev/null && cp "$key_file" old && chmod u+w "$key_file" || fail 'no new key'
	sed -i 's/^sessions.*/sessions = 13/' "$conf"
	for files in 'old new' 'new old' new; do
		# shellcheck disable=SC2086
		cat $files >"$key_file"
		reload_all 1
		says "$files" 'the new keys are in effect, and nothing else was changed'
		[ "$(keys_of 4 | wc -w)" = "$(echo "$files" | wc -w)" ] || fail "$files: the status shows $(keys_of 4)"
	done
	[ "$(keys_of 1)" != "$before" ] || fail 'the old key is still in force'
	status metrics 0 paxctl metrics
	says metrics "^paxshm_key_position\{.*key=\"$(keys_of 1)\".*\} 1$"
	status 'a lock' 0 at 4 paxctl lock -w 30 other -- true
	let_go kept || fail 'a lock was lost'
	restore
}

test_the_host_with_other_voters_is_named() {
	for odd in 4 3 2; do # misconfigure the observer, then two voters, of which at least one is a follower
		sed -i '/"host1"/s/voter/observer/; /"host4"/s/observer/voter/' "$conf"
		status "reload $odd" 0 reload $odd
		until_true "the leader names host $odd" leader_names $odd
		until_true "host $odd names itself" names $odd $odd
		shows $odd '^health +WARNING' >/dev/null || fail "host $odd appears healthy"
		restore
	done
}
names() { shows "$1" "^next .*waits for host$2: its file lists other voters than the current ones"; }
leader_names() { names "$(paxcluster leader "$PAXCLUSTER_DIR")" "$1"; }

fails_for() { # fails_for CAUSE LABEL...
	until_true "the cause is $1" shows 1 "^cause .*$1"
	shows 1 '^health +FAILED' >/dev/null || fail "$1: the health is not FAILED"
	paxctl metrics | grep -q '^paxshm_serving{.*} 0$' || fail "$1: the metrics say that the host serves"
	shift
	for label; do let_go "$label"; done
	until_true 'all is well again' shows 1 '^health +OK'
}

test_a_full_table_is_a_failure() {
	for n in $(seq 16); do hold "$n" at $((n % 4 + 1)) paxctl lock "key$n"; done
	# shellcheck disable=SC2046
	fails_for 'lock table is full' $(seq 16)
}

test_so_is_a_host_without_claims() {
	for n in $(seq 8); do hold "$n" paxctl lock "key$n"; done
	# shellcheck disable=SC2046
	fails_for claims $(seq 8)
}

test_so_is_a_host_without_sessions() {
	hold first paxctl lock key
	waiters=
	for _ in $(seq 11); do
		paxctl lock key -- true &
		waiters="$waiters $!"
	done
	fails_for '"sessions"' first
	# shellcheck disable=SC2086
	wait $waiters
}

test_so_is_a_site_without_room_for_the_space() {
	[ "$(id -u)" = 0 ] || { not_tried 'the spaces of two users (not root)' && return; }
	status 'the only space' 0 paxctl --space user-1 lock -w 30 key -- true
	status 'another space' 0 paxctl --space user-2 status
	says 'another space' '^health +FAILED'
	says 'another space' '^cause +this site has no room'
}

# A voter rewrites its era files when the voters change. It keeps its vote if that fails.
test_a_voter_that_cannot_write_an_era_file_is_not_settled() {
	[ "$(id -u)" = 0 ] || { not_tried 'the era file of a space (not root)' && return; }
	status 'a space' 0 paxctl --space user-1 lock -w 30 key -- true
	until_true 'the space settles' paxctl status --settled
	for file in "$PAXCLUSTER_DIR"/1/state/era.* "$PAXCLUSTER_DIR"/1/state/spaces/user-1/era.*; do
		mv "$file" kept && mkdir "$file"
		sed -i '/"host[34]"/{s/"voter"/"observer"/;t;s/"observer"/"voter"/}' "$conf"
		reload_all 0
		until_true "$file is reported" shows 1 'this voter cannot write its .*: free or repair its disk'
		until_true 'another voter settles' at 2 paxctl status --settled
		status "$file" 75 paxctl status --settled
		rmdir "$file" && mv kept "$file"
		until_true 'the file is written' paxctl status --settled
	done
}

run_cases
