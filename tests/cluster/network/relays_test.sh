#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Relays work under a new leader, and with a firewall between two observers. In each of these states, programs on all
# observers take turns with a lock.
# shellcheck disable=SC2016,SC2086,SC2317
set -u

. tests/cluster/rigs/hosts.sh

config=/etc/paxshm/paxshmd.conf
paxshmd --create-key "$work/key" >/dev/null || exit 1
{
	printf '%s\n' 'cluster = "relays"' 'default_space = shared' 'relay_group = 2'
	for n in 1 2 3 5 6 7 8; do
		[ $n -le 3 ] && role=voter || role=observer
		echo "host \"h$n\" { id = $n  address = \"10.0.0.$n:7411\"  role = $role }"
	done
} >"$work/conf"

# Observers 5 and 6 are one group, 7 and 8 another.
for n in 1 2 3 5 6 7 8; do
	add_host h$n 10.0.0.$n
	cp "$work/conf" "$work/h$n/$config"
	cp -p "$work/key" "$work/h$n/etc/paxshm/key"
	[ $n -le 3 ] && first=--bootstrap || first=
	start h$n paxshmd --config $config $first
done
for name in $hosts; do
	until_true "$name serves" on "$name" paxctl status --settled
done

# take_turns STATE: programs on all four observers increment a counter under one lock. No update may be lost.
take_turns() {
	echo 0 >"$work/count"
	programs=
	for name in h5 h6 h7 h8; do
		on $name sh -c 'for _ in 1 2 3 4 5; do paxctl lock -w 20 turn -- sh -c "$0" || exit 1; done' \
			'read -r n <"$work/count"; echo $((n + 1)) >"$work/count"' &
		programs="$programs $!"
	done
	for program in $programs; do
		wait "$program" || fail "$1: a program had no turn"
	done
	[ "$(cat "$work/count")" = 20 ] || fail "$1: the count is $(cat "$work/count")"
}

# has_relay LEADER: adds a slot to the log by locking a new key, and checks that the leader has chosen a relay.
has_relay() {
	on "$1" paxctl lock -w 20 "key$(date +%s%N)" -- true && grep -q 'event=relay.chosen host=[56]' "$work/$1/log"
}

leads() { on h1 paxctl leader move "$1" && on h6 paxctl leader | grep -q "$1"; }

until_true 'h1 leads' leads h1
until_true 'h1 has a relay' has_relay h1
take_turns 'a new leader'

until_true 'h2 leads' leads h2
until_true 'h2 has a relay' has_relay h2
on h5 ip route add blackhole 10.0.0.6 && on h6 ip route add blackhole 10.0.0.5 || exit 1
take_turns 'a firewall between two observers'

grep -E 'event=(peer.bad|link.refused.*id is not|suspended|host-down)' "$work"/*/log &&
	fail 'a host was refused or cut off'
exit $bad
