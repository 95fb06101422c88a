#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# A cluster of the previous release with encrypted links is upgraded host by host, and one host is downgraded again.
# Meanwhile the other hosts keep their locks, programs keep acquiring a lock in turn, and names work on both versions.
set -u

. tests/cluster/rigs/old_release.sh
. tests/cluster/rigs/hosts.sh

config=/etc/paxshm/paxshmd.conf
print_sample docs/admin.md 'small config' >"$work/conf"
paxshmd --create-key "$work/key" >/dev/null || exit 1
n=0
for name in apple banana cherry damson; do
	n=$((n + 1))
	add_host $name 10.0.0.$n
	cp "$work/conf" "$work/$name/$config"
	cp -p "$work/key" "$work/$name/etc/paxshm/key"
	first=--bootstrap
	[ $name = damson ] && first=
	start $name "$old/build/paxshmd" --config $config $first
done

settled() { on "$1" paxctl status --settled; }
for name in $hosts; do
	until_true "$name serves" settled "$name"
done

# install HOST PROGRAM: restarts the host with that paxshmd, and checks that it serves again.
install() {
	kill "$(cat "$work/$1/keeper")" && wait "$(cat "$work/$1/keeper")"
	start "$1" "$2" --config $config
	for asked in apple damson; do
		until_true "$1 votes, as $asked sees it" settled $asked
	done
	on "$1" paxctl lock -w 20 free -- true || fail "$1 gets no lock after the restart"
}

# The observer damson is upgraded last. Until then it holds one lock, and increments a counter under another in a loop.
hold held on damson paxctl lock held
held=$(on apple paxctl holder -l --json held | grep -E '"(pid|token)"')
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
until_true 'the links of both versions are encrypted' sealed_links apple 3
for name in apple damson; do
	on $name paxctl run "job-$name" -- true || fail "$name cannot use a name while the versions differ"
	on $name env SLURM_JOB_ID=7 paxctl lock -w 20 in-job -- paxctl why in-job >"$work/why.$name" ||
		fail "a program of a batch job fails on $name"
done
grep -q 'job 7' "$work/why.apple" || fail "the upgraded host does not show the job: $(cat "$work/why.apple")"
on apple paxctl ls | grep -q ' held$' || fail 'ls fails to list a lock of a host of the previous release'

: >"$work/done"
wait $turns
[ -e "$work/failed" ] && fail "damson had no turn: $(cat "$work/failed")"
[ "$(cat "$work/count")" = "$(cat "$work"/turns.* | wc -l)" ] || fail 'two programs had the lock at once'
[ "$(on apple paxctl holder --json held | grep -E '"(pid|token)"')" = "$held" ] || fail 'the lock of damson was lost'
grep -E 'event=(suspended|declared-down|life.ended)' "$work/damson/log" && fail 'damson was cut off'

let_go held || fail 'the holder on damson was ended'
install damson paxshmd
on damson paxctl run job -- true || fail 'names cannot be used when all hosts are upgraded'

# A host can be downgraded even after all hosts were upgraded.
install banana "$old/build/paxshmd"
on banana paxctl run job -- true || fail 'a downgraded host cannot use a name'
grep event=peer.bad "$work"/*/log && fail 'a host of the previous release was refused'
exit $bad
