#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# The example cluster of docs/admin.md works as printed, with encrypted links. Then its key is replaced as paxshmd(8)
# describes, while programs hold locks.
set -u

. tests/cluster/rigs/hosts.sh

n=0
for name in apple banana cherry damson; do
	n=$((n + 1))
	add_host $name 10.0.0.$n
done

# ---- the example of docs/admin.md ----

{ print_sample docs/admin.md 'small key' && print_sample docs/admin.md 'small config'; } >"$work/example"
grep '^paxshmd' "$work/example" >"$work/create"
grep -v '^paxshmd' "$work/example" >"$work/conf"
start=$(print_sample docs/admin.md 'small start')
[ "$(wc -l <"$work/create") $(grep -c '^host' "$work/conf") $(echo "$start" | wc -l)" = '1 4 1' ] || fail "docs/admin.md shows another example: $(cat "$work/example")"
grep -q insecure "$work/conf" && fail 'docs/admin.md has an insecure example'

rmdir "$work/apple/etc/paxshm"
on apple sh "$work/create" >"$work/said" || fail "no key: $(cat "$work/said")"
for name in $hosts; do
	[ $name = apple ] || on apple scp -p /etc/paxshm/key root@$name:/etc/paxshm/
	cp "$work/conf" "$work/$name/etc/paxshm/paxshmd.conf"
	on $name paxshmd --config /etc/paxshm/paxshmd.conf --check >"$work/said" 2>&1 || fail "$name: $(cat "$work/said")"
done
# shellcheck disable=SC2086
start cherry $start
for name in apple banana damson; do
	# shellcheck disable=SC2086
	start $name ${start% --bootstrap}
done
all_sealed() {
	for name in $hosts; do
		sealed_links $name 3 || return 1
	done
}
until_true 'all links are sealed' all_sealed
on damson paxctl lock -w 10 nightly-backup -- true || fail 'a lock on the observer'

names=$(for name in $hosts; do on $name paxshmd --config /etc/paxshm/paxshmd.conf --check | grep '^key'; done | sort -u)
[ "$(echo "$names" | wc -l)" = 1 ] && grep -q "^# Key ${names##* } " "$work/apple/etc/paxshm/key" || fail "one key has several names: $names"

# ---- another user's paxshmd cannot read this key: it runs without one, or says so if it needs one ----

if setpriv --reuid=1 --regid=1 --clear-groups "$BUILD/paxshmd" --version >/dev/null 2>&1; then
	as_user() { on banana setpriv --reuid=1 --regid=1 --clear-groups "$BUILD/paxshmd" --check --state /tmp --config "/etc/paxshm/$1" 2>&1; }
	as_user paxshmd.conf | grep -q 'this user may not read /etc/paxshm/key: chown 1 /etc/paxshm/key' || fail "a key of another user: $(as_user paxshmd.conf)"
	echo 'cluster = own default_space = shared host banana { id = 1 address = "127.0.0.1:7400" }' >"$work/banana/etc/paxshm/own.conf"
	as_user own.conf | grep -q '^key none: this user may not read' || fail "a user's own cluster: $(as_user own.conf)"
	echo 'spaces = 1' >>"$work/banana/etc/paxshm/own.conf"
	as_user own.conf | grep -q 'spaces need a key.*: it must belong to the account of the service' || fail "spaces: $(as_user own.conf)"
else
	not_tried 'the key of another user (it needs root, and a build that all users can read)'
fi

# ---- a reload refuses a key that others can read, and logs the remedy ----

on apple chmod 644 /etc/paxshm/key
on apple systemctl reload paxshmd
until_true 'apple refuses a key that others can read' grep -q 'event=config.refused.*chmod 400 /etc/paxshm/key' "$work/apple/log"
sealed_links apple 3 || fail 'a refused key cost a link'
on apple chmod 400 /etc/paxshm/key

# ---- the key is replaced ----

for name in apple damson; do
	on $name paxctl lock "of-$name" -- sh -c ": >$work/$name/runs; exec sleep infinity" &
	until_true "$name holds its lock" test -e "$work/$name/runs"
done
held() {
	for name in apple damson; do
		on $name paxctl holder --json "of-$name" | grep -E '"(pid|token)"'
	done
}
before=$(held)
old=$(cat "$work/apple/etc/paxshm/key")

printed docs/paxshmd.8 '.SS Replacing the key' 'Copy' >"$work/prepare"
printed docs/paxshmd.8 'on every host, and reload' 'When all hosts' >"$work/replace"
grep -q key.3 "$work/prepare" && grep -q key.1 "$work/replace" || fail 'paxshmd(8) shows other steps'
on apple sh -e "$work/prepare" >"$work/said" 2>&1 || fail "steps for another key: $(cat "$work/said")"
reloaded() { [ "$(grep -c event=config.reloaded "$work/$1/log")" = "$2" ]; }
reloads=0
for key in key.1 key.2 key.3; do
	reloads=$((reloads + 1))
	sed "s/key\.1/$key/" "$work/replace" >"$work/step"
	for name in $hosts; do
		[ $name = apple ] || on apple scp -p /etc/paxshm/$key root@$name:/etc/paxshm/
		on $name sh -ec "cd /etc/paxshm; . $work/step" || fail "$name: $key"
		until_true "$name takes $key" reloaded $name $reloads
		until_true "$name has sealed links with $key" sealed_links $name 3
	done
done
[ "$(held)" = "$before" ] || fail "locks were lost: $(held), before: $before"
for name in $hosts; do
	grep -E 'event=(suspended|declared-down|life.ended)' "$work/$name/log" && fail "$name lost more than its links"
	[ "$(cat "$work/$name/etc/paxshm/key")" != "$old" ] || fail "$name has the old key"
done
exit $bad
