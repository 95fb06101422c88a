#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Agents of the first build of 0.1.0 are refused, whichever side connects, and the log says what to do. Programs that
# are linked with its library work with this agent.
set -u

old_commit=d711be0 old_programs='build/paxshmd build/paxctl'
. tests/cluster/old_release.sh
. tests/cluster/hosts.sh

config=/etc/paxshm/paxshmd.conf
n=0
for name in apple banana cherry damson; do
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
	END
done
for name in apple banana cherry; do
	start $name paxshmd --config $config --bootstrap
done
until_true 'the cluster serves' on apple paxctl status --settled

# apple connects to the voter cherry, and the observer damson connects to apple.
kill "$(cat "$work/cherry/keeper")" && wait "$(cat "$work/cherry/keeper")"
for name in cherry damson; do
	start $name "$old/build/paxshmd" --config $config
done
logged() { grep -q "$1.*install this version there" "$work/apple/log"; }
until_true "apple's log says what to do with cherry" logged 'event=link.refused peer=cherry'
until_true "apple's log says what to do with damson" logged 'event=peer.too_old host=4'
on apple paxctl status --settled >/dev/null 2>&1 && fail 'paxctl status --settled overlooks a voter'
for name in cherry damson; do
	on $name "$old/build/paxctl" lock -w 1 refused -- true 2>/dev/null && fail "$name gets a lock"
done
on apple paxctl run job -- true || fail 'the refused hosts keep the others from using names'

# The old paxctl contains the old library.
# shellcheck disable=SC2016
on apple "$old/build/paxctl" lock -w 20 held -- \
	sh -c ': >"$work/held"; until [ -e "$work/free" ]; do sleep 0.1; done' &
holder=$!
until_true 'a program with the old library gets a lock' [ -e "$work/held" ]
for name in apple banana; do
	on $name paxctl lock -n held -- true 2>/dev/null && fail "$name gets the lock that the old library holds"
done
: >"$work/free"
wait $holder || fail 'the program with the old library lost its lock'
on banana "$old/build/paxctl" lock -w 20 held -- true || fail 'the old library does not release a lock'
exit $bad
