#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Release 0.2.0 founds spaces, and its hosts are upgraded one by one: first their agents, by a reload, then their keepers.
# The spaces keep their history and size, a new one starts at each stage, and 0.2.0 can still read the directories.
# shellcheck disable=SC2016,SC2317
set -u

. tests/cluster/old_release.sh

if [ "${1:-}" != inside ]; then
	make_work
	OLD_PAXSHMD=$old/build/paxshmd "$BUILD/tests/cluster/space_generations_test" --filter '*/*0_2_0*' || exit 1
	cp "$BUILD/paxcluster" "$old/build/paxshmd" "$work" || exit 1
	BIN=$work "$work/paxcluster" run --spaces 8 --config host_lease_ms=800 \
		--config 'space "user" { locks = 100 }' -- "$0" inside
	exit
fi

. tests/cluster/expect.sh

key=/scratch/projects/climate/run-2041/output/ocean/temperature-monthly.nc
token() { at "$1" paxctl --space "$2" lock -w 20 $key -- sh -c 'echo "$PAXSHM_TOKEN"'; }
identity() { at "$1" paxctl --space "$2" status --json | grep -E '"(history|locks_max)"'; }
install() { cp "$1/paxshmd" "$BIN/next" && mv "$BIN/next" "$BIN/paxshmd"; }
reloaded() { grep -q 'part=keeper event=config.reloaded' "$PAXCLUSTER_DIR/$1/log"; }
restart() { "$BIN/paxcluster" restart "$PAXCLUSTER_DIR" "$1" >/dev/null && until_true "host $1 settles" at "$1" paxctl status --settled; }
is_complete() { od -An -j24 -N8 -tu8 "$PAXCLUSTER_DIR/$1"/state/spaces/register.*."$1" | grep -v '^ *0$'; }

# goes_on WHEN HOST SPACE
goes_on() {
	next=$(token "$2" "$3")
	[ "${next:-0}" -gt "$last" ] || fail "$1: the token $next follows $last"
	last=${next:-0}
	[ "$(identity "$2" "$3")" = "$first" ] || fail "$1: $first, now $(identity "$2" "$3")"
}

last=$(token 1 user-1) || fail 'the first lock'
first=$(identity 1 user-1)
until_true 'the space settles' at 1 paxctl status --settled
sed -i 's/locks = 100/locks = 200/' "$PAXCLUSTER_DIR/cluster.conf"
install "$BUILD"

kill -HUP "$PAXCLUSTER_PID_1"
until_true 'host 1 has a new agent' reloaded 1
goes_on 'under an old keeper' 1 user-1
token 1 user-2 >/dev/null || fail 'a new space under an old keeper'
until_true 'the spaces settle' at 1 paxctl status --settled

restart 2
goes_on 'under a new keeper' 2 user-1
token 2 user-3 >/dev/null || fail 'a new space beside an old voter'
until_true 'the spaces settle' at 2 paxctl status --settled
status 'a removal beside an old voter' 69 at 2 paxctl spaces remove user-1

restart 3
restart 1
for n in 1 2 3; do
	until_true "the ledger of host $n is complete" is_complete $n
done
goes_on 'after the upgrade' 3 user-1

status 'a resize' 0 at 1 paxctl spaces resize user-1 300
first=$(echo "$first" | sed 's/"locks_max": 100/"locks_max": 300/')
goes_on 'after the resize' 1 user-1
until_true 'the spaces settle' at 1 paxctl status --settled

install "$old/build"
restart 3
goes_on 'back under 0.2.0' 3 user-1
exit $bad
