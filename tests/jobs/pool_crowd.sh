#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# HOLDERS jobs hold one lock each in a pool whose file server makes its callers queue (pool_file_server.c). The voter's
# job is killed, then the directory stalls for a minute, and then all holders are cut off from the voter at once. Each
# time a new job must get a lock again, and no holder may lose its own.
#
# The server is as busy as with 1,000 holders, 10 ms for a change and 0.1 ms for a read. With fewer holders each call
# takes longer, so the printed times are longer than such a pool's. The suite `membership` checks the times.
# shellcheck disable=SC2016,SC2154,SC2317
. tests/cluster/pool/pool.sh

: "${HOLDERS:=100}" "${STALL_SECONDS:=60}" "${CUT_SECONDS:=75}"
patience=120 pool=$HOME/.paxshm/crowd
export SERVER="$work/server" SERVER_FILES="$pool/"
export SERVER_CHANGE_US=$((10000 * 1000 / HOLDERS)) SERVER_READ_US=$((100 * 1000 / HOLDERS))

now() { cut -d ' ' -f 1 /proc/uptime; }
count_signs() { find "$pool" -name 'alive.*[!+]' | wc -l; }
no_sign_is_left() { [ "$(count_signs)" = 0 ]; }
have_locks() { [ "$(find "$work/holders" -name '*.holds' | wc -l)" = "$1" ]; }
after_timeout() {
	echo "the directory has $(count_signs) signs of life, and $(wc -l <"$SERVER/created") files were created; the voter's log ends:"
	grep -v 'level=info' "$pool/log.voter" | tail -n 20
	exit 1
}

# grants HOST SINCE: checks that a new job gets a lock, and prints how long that took after the event SINCE.
grants() {
	began=$(now)
	rm -f "$work/granted"
	task "$1" crowd paxctl lock new -- touch "$work/granted" 2>/dev/null &
	until_true "a new job gets a lock after $2" test -e "$work/granted"
	echo "$began $(now)" | awk -v since="$2" '{ printf "a new job had a lock %.1f s after %s\n", $2 - $1, since }'
}

# keep_locks WHEN: checks from a new job that every holder still has its lock. An attempt that times out is repeated.
# Ten locks are tried at a time, because during the cut each answer takes a second or more: all hosts share this
# machine's cores with the guards of the paused commands.
keep_locks() {
	said=$(task head crowd paxctl job -- timeout "$patience" xargs -a "$work/keys" -n 1 -P 10 sh -c '
		until paxctl lock -n "$0" -- echo "$0 is free" 2>/dev/null || [ $? = 1 ]; do sleep 0.1; done
	') || fail "$1, it is unknown whether the locks are held"
	[ -z "$said" ] || fail "$1, holders have lost their locks: $said"
}

# Waits until the pool has recovered, so that the files created for each fault are counted separately.
settles() {
	until_true 'the signs of life are removed' no_sign_is_left
	keep_locks 'after the fault'
	echo "  $(wc -l <"$SERVER/created") files were created, of which $(grep -c /alive "$SERVER/created") were signs of life"
	: >"$SERVER/created"
}

mkdir "$SERVER" "$work/holders" && : >"$SERVER/created"
seq -f piece.%g "$HOLDERS" >"$work/keys"
${CC:-cc} -shared -fPIC -o "$work/server.so" tests/jobs/pool_file_server.c -ldl || exit 1
nodes head=10 n1 n2
export LD_PRELOAD="$work/server.so"

# The holders' commands end when this script unlocks the file.
exec 8>"$work/end" && flock 8
job n1 crowd first
for i in $(seq "$HOLDERS"); do
	(
		task n2 crowd paxctl lock "piece.$i" -- sh -c ': >"$0.holds" && exec flock -s "$1" true' \
			"$work/holders/$i" "$work/end" 2>"$work/holders/$i.said"
		echo $? >"$work/holders/$i.status"
	) &
	[ $((i % 10)) != 0 ] || until_true "$i jobs have their locks" have_locks "$i"
done
until_true 'all jobs have their locks' have_locks "$HOLDERS"
: >"$SERVER/queue"
echo "$HOLDERS holders, $SERVER_CHANGE_US us for a change, $SERVER_READ_US us for a read"

kill_job first
grants head 'the voter was killed'
sleep 35 # wait for longer than a lease
! grep -q 'is paused' "$work"/holders/*.said || fail 'a change of voter has paused commands'
settles

: >"$SERVER/stalled"
sleep "$STALL_SECONDS"
rm "$SERVER/stalled"
grants head "a stall of $STALL_SECONDS s"
settles

# The voter probably runs on n2 with the holders. A new server on "head" takes it over, which cuts all holders off.
ip link set n2 nomaster
serve head crowd
until_true 'the server has the voter' has_voter_on crowd head
sleep "$CUT_SECONDS"
grants head "$CUT_SECONDS s of a cut that goes on"
keep_locks 'during the cut'
ip link set n2 master bridge
grants n2 'the end of the cut'
settles

flock -u 8
for i in $(seq "$HOLDERS"); do
	until_true "the holder $i ends" test -s "$work/holders/$i.status"
	[ "$(cat "$work/holders/$i.status")" = 0 ] || fail "the holder $i has failed: $(cat "$work/holders/$i.said")"
done
exit $bad
