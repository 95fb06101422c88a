#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# The previous release creates a space. Its hosts are upgraded one by one, by reloads and restarts, and then downgraded.
# The space keeps its history and size. Leaders of each version create, resize and remove spaces for hosts of the other.
# shellcheck disable=SC2317
set -u

. tests/cluster/rigs/old_release.sh
. tests/cluster/spaces/spaces_upgrade.sh

if [ "${1:-}" != inside ]; then
	make_work
	OLD_PAXSHMD=$old/build/paxshmd "$BUILD/tests/cluster/spaces/space_generations_test" --filter '*/*previous_release*' &&
		run_from "$old/build" both_ways
	exit
fi

. tests/cluster/rigs/expect.sh

# change restart|reload HOST: switches the host's version, and creates a space there while that host still reconnects.
change() {
	"$1" "$2"
	token "$2" user-2 >/dev/null || fail "a new space after the $1 of host $2"
	settle "$2"
	goes_on "after the $1 of host $2" "$2"
	status "a removal after the $1 of host $2" 0 at "$2" paxctl spaces remove user-2
}

# under LEADER HOST LOCKS: while LEADER leads, HOST creates a space, resizes one to LOCKS, and removes one.
under() {
	until_true "host $1 leads" leads "$1"
	token "$2" user-3 >/dev/null || fail "a new space under host $1"
	resize "under host $1" "$2" "$3"
	status "a removal under host $1" 0 at "$2" paxctl spaces remove user-3
}

create_first
install "$BUILD"
change reload 1
under 1 2 300
change restart 2
under 3 2 400
change restart 3
change restart 1

install "$old/build"
change reload 3
under 3 1 500
change restart 2
under 1 2 600
change restart 1
for n in 1 2 3; do
	! logs $n 'event=\(agent.foreign\|agent.died\)' || fail "host $n: $(cat "$PAXCLUSTER_DIR/$n/log")"
done
exit $bad
