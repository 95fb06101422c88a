#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# A cluster with `insecure = yes` gets a key and then drops that setting, host by host, as paxshmd(8) describes. No host
# is cut off, and the holder of a lock keeps it.
set -u

. tests/cluster/rigs/hosts.sh

{ print_sample docs/admin.md 'small config' | grep -v damson && echo 'insecure = yes'; } >"$work/conf"
n=0
for name in apple banana cherry; do
	n=$((n + 1))
	add_host $name 10.0.0.$n
	cp "$work/conf" "$work/$name/etc/paxshm/paxshmd.conf"
	start $name paxshmd --config /etc/paxshm/paxshmd.conf --bootstrap
done

# links HOST SEALED: succeeds if all three hosts vote, both links of HOST are up, and SEALED of them are encrypted.
links() {
	on "$1" paxctl status --json | awk -v wanted="$2" '
		/"votes": true/ { votes++ } /"linked": true/ { linked++ } /"sealed": true/ { sealed++ }
		END { exit !(votes == 3 && linked == 3 && sealed + 0 == wanted) }'
}
for name in $hosts; do
	until_true "$name serves" links $name 0
done

# reload HOST: reloads its paxshmd, and waits until the log confirms that.
reload() {
	before=$(grep -c event=config.reloaded "$work/$1/log")
	on "$1" systemctl reload paxshmd
	until_true "$1 reloads" more_reloads "$1" "$before"
}
more_reloads() { [ "$(grep -c event=config.reloaded "$work/$1/log")" -gt "$2" ]; }

on apple paxctl lock held -- sh -c ": >$work/runs; exec sleep infinity" &
until_true 'apple holds a lock' test -e "$work/runs"
held=$(on apple paxctl holder --json held | grep -E '"(pid|token)"')

on apple paxshmd --create-key >/dev/null || fail 'no key'
reload apple
until_true 'apple has a key, and plain links to those who have none' links apple 0
sealed=0
for name in banana cherry; do
	on apple scp -p /etc/paxshm/key root@$name:/etc/paxshm/
	reload $name
	sealed=$((sealed + 1))
	until_true "$name has the key, and its links to hosts with a key are sealed" links $name $sealed
done
until_true 'all links are sealed' links apple 2

for name in $hosts; do
	sed -i /insecure/d "$work/$name/etc/paxshm/paxshmd.conf"
	reload $name
	until_true "$name does without insecure = yes" links $name 2
done

[ "$(on apple paxctl holder --json held | grep -E '"(pid|token)"')" = "$held" ] || fail 'the lock was lost'
for name in $hosts; do
	grep -E 'event=(suspended|declared-down|host-down|life.ended|config.refused)' "$work/$name/log" && fail "$name was cut off"
	on $name paxctl lock -w 10 free -- true || fail "$name gets no lock"
done
exit $bad
