#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Under a real systemd, a voter is upgraded from the previous release and downgraded again, by restarts and by reloads.
# Programs keep their locks in the site's tables and in a space.
set -u
. tests/cluster/rigs/old_release.sh
. tests/cluster/rigs/systemd.sh

conf=$work/etc/paxshm/paxshmd.conf
mkdir -p "$work/local/sbin" "$work/local/bin" "$work/local/lib/systemd/system"
cp "$BUILD/paxctl" "$work/local/bin" && "$BUILD/paxshmd" --create-key "$work/etc/paxshm/key" >/dev/null || exit 1
cat >"$conf" <<'END'
cluster = physics
spaces = 2
space "user-1" { sessions = 64 }
host apple { id = 1 address = 127.0.0.1:7401 }
END
echo 'alice:x:1:0::/:/bin/sh' >>"$work/etc/passwd"
echo PAXSHMD_OPTIONS=--bootstrap >"$work/etc/default/paxshmd"

install() { # install BUILD SOURCE
	cp "$1/paxshmd" "$work/local/sbin/next" && mv "$work/local/sbin/next" "$work/local/sbin/paxshmd"
	sed 's|@SBINDIR@|/usr/local/sbin|' "$2/tools/paxshmd/paxshmd.service.in" >"$work/local/lib/systemd/system/paxshmd.service"
	installed=$1/paxshmd
}

runs_installed() {
	agent=$(in_machine paxctl --space "$1" status --json | sed -n 's/.*"agent_pid": \([0-9]*\).*/\1/p')
	[ "$(in_machine cat "/proc/$agent/exe" | cksum)" = "$(cksum <"$installed")" ]
}

change() { # change HOW BUILD SOURCE
	install "$2" "$3"
	in_machine systemctl daemon-reload && in_machine systemctl "$1" paxshmd || fail "$1 to $2 fails"
	for space in default user-1; do
		until_true "after a $1, $space runs $2" runs_installed $space
		in_machine paxctl --space $space lock -w 30 another -- true || fail "after a $1 to $2, $space grants no lock"
		in_machine paxctl --space $space holder mine >/dev/null || fail "a $1 to $2 ends the lock in $space"
	done
}

install "$old/build" "$old"
power_on
in_machine systemctl start paxshmd || exit 1
holders=
for space in default user-1; do
	in_machine paxctl --space $space lock --grace 0 mine -- sh -c "touch /run/$space; until [ -e /run/free ]; do sleep 0.1; done" &
	holders="$holders $!"
	until_true "a lock in $space is held" in_machine test -e /run/$space
done

change restart "$BUILD" .
change restart "$old/build" "$old"
change reload "$BUILD" .
change restart "$BUILD" .
change reload "$old/build" "$old"
change restart "$old/build" "$old"

in_machine touch /run/free
for holder in $holders; do wait "$holder" || fail 'a holder has lost its lock'; done
exit $bad
