#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Agents of releases 0.1.0 to 0.3.0 are refused whichever side connects, and the log says what to do. Programs that are
# linked with the first and the last library of 0.1.0, or with a later one, work with this agent.
set -u

. tests/common.sh
for old_release in $(all_releases); do
	. tests/cluster/rigs/old_release.sh
done
last=$BUILD/0.1.0/build second=$BUILD/0.2.0/build third=$BUILD/0.3.0/build
. tests/cluster/rigs/hosts.sh

config=/etc/paxshm/paxshmd.conf
n=0
for name in apple banana cherry damson elder fig; do
	n=$((n + 1))
	add_host $name 10.0.0.$n
	cat >"$work/$name/$config" <<-END
		cluster = first
		insecure = yes
		locks = 1024
		host apple { id = 1  address = "10.0.0.1:7400" }
		host banana { id = 2  address = "10.0.0.2:7400" }
		host cherry { id = 3  address = "10.0.0.3:7400" }
		host damson { id = 4  address = "10.0.0.4:7400"  role = observer }
		host elder { id = 5  address = "10.0.0.5:7400"  role = observer }
		host fig { id = 6  address = "10.0.0.6:7400"  role = observer }
	END
done
for name in apple banana cherry; do
	start $name paxshmd --config $config --bootstrap
done
until_true 'the cluster serves' on apple paxctl status --settled

logged() { grep -q "$1.*install th.* version.* there" "$work/apple/log"; }
stop() { kill "$(cat "$work/$1/keeper")" && wait "$(cat "$work/$1/keeper")"; }

# is_refused BUILD OBSERVER: runs BUILD on cherry, which apple connects to, and on OBSERVER, which connects to apple.
is_refused() {
	stop cherry
	truncate -s 0 "$work/apple/log" "$work/cherry/log"
	for name in cherry "$2"; do
		start "$name" "$1/paxshmd" --config $config
	done
	for name in cherry "$2"; do
		until_true "apple's log says what to do with $name" logged "event=peer.bad peer=$name"
		until_true "$name's own log says why it is refused" grep -q event=level.refused "$work/$name/log"
	done
	on apple paxctl status --settled >/dev/null 2>&1 && fail 'paxctl status --settled overlooks a voter'
	for name in cherry "$2"; do
		on "$name" "$1/paxctl" lock -w 1 refused -- true 2>/dev/null && fail "$name gets a lock"
	done
	on apple timeout 20 paxctl run job -- true || fail 'the refused hosts keep the others from using names'
	stop "$2"
}
is_refused "$third" fig
is_refused "$second" damson
is_refused "$last" elder

stop cherry
start cherry paxshmd --config $config
until_true 'cherry joins once it is upgraded' on apple paxctl status --settled
until_true 'a lock has a value' on apple paxctl value valued 7

# Each old paxctl is linked statically, so it tests the library of its release.
for release in $(all_releases); do
	paxctl=$BUILD/$release/build/paxctl
	on apple "$paxctl" lock -w 20 held -- sh -c '! paxctl lock -n held -- true 2>/dev/null' ||
		fail "$paxctl does not hold a lock"
	on banana "$paxctl" lock -w 20 held -- true || fail "$paxctl does not release a lock"
	on banana "$paxctl" lock -w 20 valued -- true || fail "$paxctl does not get a lock that has a value"
done
[ "$(on banana paxctl value valued)" = 7 ] || fail 'an old library has changed the value'
on banana "$last/paxctl" ls --json | grep -q '"key": *"valued"' || fail 'an old library does not list a value'

said=$(on apple paxctl lock -j 2 gpu paxctl lock -j 2 gpu sh -c \
	"$last/paxctl ls --json && ! $last/paxctl lock -n -s gpu true && ! $last/paxctl lock -n gpu true" 2>&1) ||
	fail "an old library beside two permits: $said"
echo "$said" | grep -q '"mode": *"shared"' || fail "an old library shows a semaphore as: $said"
exit $bad
