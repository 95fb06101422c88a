#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# A cluster of the first version is upgraded host by host, and one host goes back and forth between. Locks of other hosts stay with their
# holders, programs take turns all the time, and what is new can be used when the last host was upgraded.
set -u

. tests/cluster/old_release.sh
. tests/cluster/hosts.sh

config=/etc/paxshm/paxshmd.conf
{ printed README.md '**A cluster** needs' 'Start the agent' | grep -v '^paxshmd' && echo 'insecure = yes'; } >"$work/conf"
n=0
for name in apple banana cherry damson; do
	n=$((n + 1))
	add_host $name 10.0.0.$n
	cp "$work/conf" "$work/$name/$config"
	first=--bootstrap
	[ $name = damson ] && first=
	start $name "$old/build/paxshmd" --config $config $first
done

settled() { on "$1" paxctl status --settled; }
for name in $hosts; do
	until_true "$name serves" settled "$name"
done

# install HOST PROGRAM: as an upgrade does it, with a restart of the service.
install() {
	kill "$(cat "$work/$1/keeper")" && wait "$(cat "$work/$1/keeper")"
	start "$1" "$2" --config $config
	for asked in apple damson; do
		until_true "$1 votes, as $asked sees it" settled $asked
	done
	on "$1" paxctl lock -w 20 free -- true || fail "$1 gets no lock after the restart"
}
older() { on "$1" paxctl status | grep -q "^versions *$2 runs an earlier paxshmd"; }

# The observer is upgraded last. Until then its program has a lock, and another one takes turns with one on each voter.
# shellcheck disable=SC2016
on damson paxctl lock held -- sh -c 'until [ -e "$work/free" ]; do sleep 0.1; done' &
holder=$!
until_true 'damson holds a lock' on damson paxctl holder held
held=$(on apple paxctl holder --json held | grep -E '"(pid|token)"')
echo 0 >"$work/count"
# shellcheck disable=SC2016
{
	take_turns='read -r n <"$work/count"; echo $((n + 1)) >"$work/count"; echo >>"$work/turns.$(hostname)"'
	on damson sh -c 'until [ -e "$work/done" ]; do paxctl lock -w 20 turn -- sh -c "$1" || echo "$?" >>"$work/failed"; done' sh "$take_turns" &
	turns=$!
}

install apple paxshmd
install banana paxshmd
install banana "$old/build/paxshmd"
install banana paxshmd
install cherry paxshmd
for name in apple banana cherry; do
	on $name paxctl lock -w 20 turn -- sh -c "$take_turns" || fail "$name does not get its turn"
done
until_true 'apple shows who runs the earlier version' older apple damson
on apple paxctl run job -- true 2>"$work/said" && fail 'a name is used that one host does not know'
grep -q 'event=names.refused host=4' "$work/apple/log" || fail "apple's log does not say which host is to be upgraded"

: >"$work/done"
wait $turns
[ -e "$work/failed" ] && fail "damson had no turn: $(cat "$work/failed")"
[ "$(cat "$work/count")" = "$(cat "$work"/turns.* | wc -l)" ] || fail 'two programs had the lock at once'
[ "$(on apple paxctl holder --json held | grep -E '"(pid|token)"')" = "$held" ] || fail 'the lock of damson was lost'
grep -E 'event=(suspended|declared-down|life.ended)' "$work/damson/log" && fail 'damson was cut off'

: >"$work/free"
wait $holder || fail 'the holder on damson was ended'
install damson paxshmd
on damson paxctl run job -- true || fail 'names cannot be used when all hosts are upgraded'

# Now the first version could not read the log.
kill "$(cat "$work/banana/keeper")" && wait "$(cat "$work/banana/keeper")"
start banana "$old/build/paxshmd" --config $config
until_true "apple's log says what to do with banana" grep -q 'event=link.refused peer=banana.*install this version there' "$work/apple/log"
settled apple && fail 'paxctl status --settled overlooks a voter'
install banana paxshmd
exit $bad
