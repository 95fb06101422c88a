#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Runs the commands of the section OPERATION in paxshmd(8) as printed, on hosts that have their own /etc and /var/lib.
# The section must also fit on one screen.
set -u

. tests/cluster/rigs/hosts.sh

# OPERATION must fit on a terminal of 80 columns and 24 lines, one of which is the pager's prompt.
lines=$(groff -man -Tascii -rLL=78n -P-cbou docs/paxshmd.8 | awk '/^[A-Z]/ { on = $0 == "OPERATION" } on { n++; if (NF) last = n } END { print last + 0 }')
[ "$lines" -gt 0 ] && [ "$lines" -le 23 ] || fail "OPERATION has $lines lines"

n=0
for name in apple banana cherry damson; do
	n=$((n + 1))
	add_host $name 10.0.0.$n
done
{ print_sample docs/admin.md 'small config' && echo 'host_lease_ms = 6000'; } >"$work/conf"

give_files() {
	mkdir -p "$work/$1/etc/default"
	cp -p "$work/key" "$work/$1/etc/paxshm/key"
	cp "$work/conf" "$work/$1/etc/paxshm/paxshmd.conf"
}

# type HOST HEADING: runs on the host the commands under this heading in the section OPERATION of paxshmd(8).
type() {
	printed docs/paxshmd.8 ".B $2" .TP >"$work/typed"
	case $(wc -l <"$work/typed") in 1 | 2 | 3) ;; *) fail "$2 is not one to three lines: $(cat "$work/typed")" ;; esac
	on "$1" timeout 30 sh -e "$work/typed" >"$work/said" 2>&1 || fail "$2 on $1: $(cat "$work/said")"
}

# all_vote [NUMBER]: succeeds if each host has a quorum and sees NUMBER voters vote (by default 3).
all_vote() {
	for name in $hosts; do
		on "$name" paxctl status --json >"$work/status" && [ "$(grep -c '"votes": true' "$work/status")" = "${1:-3}" ] || return 1
	done
}
# shellcheck disable=SC2016
token() { on "$1" setsid -w paxctl lock -w 30 k -- sh -c 'echo "$PAXSHM_TOKEN"'; }

# ---- start ----

"$BUILD/paxshmd" --create-key "$work/key" >/dev/null || exit 1
for name in $hosts; do
	give_files "$name"
done
type banana Start # writes --bootstrap to /etc/default/paxshmd
sed -i 1d "$work/typed"
for name in apple cherry damson; do
	on $name sh -e "$work/typed" || fail "Start on $name"
done
until_true 'the cluster begins' all_vote
first=$(token damson)

on apple paxshmd --config /etc/paxshm/paxshmd.conf --check | grep -q 'warning: the state directory is in memory' || fail 'it does not say that a reboot empties this directory'

# ---- upgrade ----

for name in apple banana cherry damson; do
	type $name Upgrade
	until_true "$name is back" all_vote
done

# ---- an observer replaces a voter, and then they change back ----

# swap VOTER OBSERVER: exchanges the roles of the two hosts.
swap() {
	sed -i "/$1/s/ *}/  role = \"observer\" }/; /$2/s/ *role = \"observer\"//" "$work/conf"
	for name in damson banana apple cherry; do
		give_files $name
		type $name Add
	done
	until_true "$2 votes" votes "$2"
	until_true "$2 votes in place of $1" all_vote
}
votes() { on "$1" paxctl status | grep -q "^host .* voter, incarnation"; }
swap banana damson
swap damson banana

# ---- a new host makes five voters, and is removed again, while a program holds a lock ----

hold held on apple setsid -w paxctl lock held
others=$hosts
cp "$work/conf" "$work/three"
sed -i 's/ *role = "observer"//; $a host "elder" { id = 5  address = "10.0.0.5:7400" }' "$work/conf"
add_host elder 10.0.0.5
give_files elder
on elder systemctl start paxshmd
for name in $others; do
	give_files "$name"
	type "$name" Add
done
until_true 'five hosts vote' all_vote 5

cp "$work/three" "$work/conf"
hosts=$others
for name in $hosts; do
	give_files "$name"
	type "$name" Add # these commands reload paxshmd
done
type damson Remove
on elder systemctl stop paxshmd
until_true 'three hosts vote' all_vote
let_go held || fail 'a lock was lost'

# ---- the voters get new addresses as docs/admin.md says, while the observer holds a lock ----

hold moved on damson paxctl lock --grace 0 moved
n=0
for moved in apple banana cherry; do
	n=$((n + 1))
	on $moved ip address add 10.0.0.1$n/24 dev eth0
	sed -i "s/10.0.0.$n:/10.0.0.1$n:/" "$work/conf"
	for name in $hosts; do
		give_files "$name"
		on "$name" systemctl reload paxshmd
	done
	until_true "$moved refuses the reload" grep -q "config.refused.*only one voter's address in each edit" "$work/$moved/log"
	on $moved systemctl restart paxshmd
	for name in $hosts; do until_true "$name has settled" on "$name" paxctl status --settled; done
done
let_go moved || fail 'new addresses cost a lock'

# ---- replace ----

cut_power cherry
on cherry sh -c 'rm -rf /var/lib/paxshm /run/paxshm'
type cherry Replace
until_true 'the new cherry votes' all_vote

# ---- a power cut of all hosts, which then boot with full disks and one corrupt era file ----

second=$(token apple)
for name in $hosts; do
	on "$name" sh -c 'cat /dev/zero >/var/lib/paxshm/full' 2>/dev/null
done
# shellcheck disable=SC2086
cut_power $hosts
on cherry sh -c 'tr "\0-\377" x </var/lib/paxshm/era.physics.3 | dd conv=notrunc of=/var/lib/paxshm/era.physics.3' 2>/dev/null
for name in $hosts; do
	on "$name" rm -rf /run/paxshm
	on "$name" systemctl start paxshmd
done
until_true 'it comes back by itself' all_vote
third=$(token damson)
[ "$first" -lt "$second" ] && [ "$second" -lt "$third" ] || fail "tokens: $first $second $third"
exit $bad
