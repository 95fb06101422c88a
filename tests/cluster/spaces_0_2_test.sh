#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# The spaces that release 0.2.0 has stored open in this version, with their history and size. A keeper of that release
# gets no agent of this version, and a voter under such a keeper counts for nothing.
# shellcheck disable=SC2317
set -u

. tests/cluster/old_release.sh
previous=$old
old_commit=5f304161
. tests/cluster/old_release.sh
. tests/cluster/spaces_upgrade.sh

if [ "${1:-}" != inside ]; then
	make_work
	run_from "$old/build" stored && run_from "$old/build" old_keeper
	exit
fi

. tests/cluster/expect.sh

stored() {
	install "$BUILD"
	for n in 1 2 3; do "$BIN/paxcluster" kill --keeper "$PAXCLUSTER_DIR" "$n" >/dev/null; done
	for n in 1 2 3; do "$BIN/paxcluster" restart "$PAXCLUSTER_DIR" "$n" >/dev/null; done
	goes_on 'after the upgrade' 3
	for n in 1 2 3; do until_true "the ledger of host $n is complete" is_complete "$n"; done
	resize 'after the upgrade' 1 300
}

# Compatibility: sent until 0.3.0, accepted until 0.4.0.
old_keeper() {
	install "$BUILD"
	reload 3
	until_true 'host 3 says what to do' logs 3 'event=keeper.old .*restart this paxshmd with 0.3.0 first'
	until_true 'host 3 goes on with its own agent' logs 3 'part=keeper event=agent.foreign'
	goes_on 'after the refusal' 3

	install "$previous/build"
	reload 1
	restart 3
	restart 2
	install "$BUILD"
	restart 2
	until_true 'host 2 says what to do' logs 2 'event=keeper.old peer=host1 .*restart its paxshmd with 0.3.0 first'
	goes_on 'beside the old keeper' 2
	until_true 'host 2 leads' leads 2
	token 2 user-2 1 2>/dev/null && fail 'a new space beside the old keeper'
	status 'a removal beside the old keeper' 69 at 2 paxctl spaces remove user-1
	says 'a removal beside the old keeper' 'host1 keeps no ledger'

	install "$previous/build"
	restart 1
	token 2 user-2 >/dev/null || fail 'a new space after the restart of the old keeper'
	goes_on 'after the restart of the old keeper' 1
}

create_first
"$2"
exit $bad
