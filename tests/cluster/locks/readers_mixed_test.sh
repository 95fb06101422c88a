#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Shared locks that are taken in shared memory work beside the library of 0.2.0, which asks the agent for them. They
# also survive an upgrade from the agent of the previous release, and a downgrade.
# shellcheck disable=SC2016,SC2153,SC2317
set -u

. tests/common.sh
old_release=$(some_release 0.2.0)
. tests/cluster/rigs/old_release.sh
early=$old/build/paxctl old_release=
. tests/cluster/rigs/old_release.sh
if [ "${1:-}" != inside ]; then
	make_work
	cp "$old/build/paxshmd" "$work"
	PAXSHMD=$work/paxshmd "$BUILD/paxcluster" run -n 1 --config keep_ms=600000 -- "$0" inside </dev/null
	exit
fi

. tests/cluster/rigs/expect.sh

key=$work/a/catalogue/that/programs/of/two/releases/read/at/the/same/time
log=$(find "$PAXCLUSTER_DIR" -name '*log' | head -n 1)

logged() { [ "$(grep -c "$1" "$log")" -ge "$2" ]; }

# take_over PROGRAM: installs PROGRAM as paxshmd and kills the agent, so that the keeper starts PROGRAM in its place.
take_over() {
	cp "$1" "$PAXSHMD.new" && mv "$PAXSHMD.new" "$PAXSHMD"
	served=$(grep -c event=agent.serves "$log")
	paxcluster kill "$PAXCLUSTER_DIR" 1 >/dev/null
	until_true 'the next agent' logged event=agent.serves $((served + 1))
}

# holds PAXCTL: holds the lock in shared mode with that paxctl, until `let_go reader`.
holds() { hold reader "$1" lock -s "$key" 2>holder.err; }

excludes_writers() {
	for paxctl in paxctl "$old/build/paxctl" "$early"; do
		status "$1: a reader with $paxctl" 0 "$paxctl" lock -s -w 10 "$key" -- true
		is_taken "$1: a writer with $paxctl" "$paxctl" lock -n "$key"
	done
}

holds paxctl
excludes_writers 'the old agent'
take_over "$BUILD/paxshmd"
excludes_writers 'after the upgrade'
let_go reader || fail 'a holder has lost its lock'

holds paxctl
excludes_writers 'a reader in shared memory'
status 'the old ls' 0 "$early" ls
has_early_releases && grep -q shares: out && fail "the reader has asked the agent: $(cat out)"
status 'the new ls' 0 paxctl ls
says 'the new ls' 'shares: .* sh$'

take_over "$old/build/paxshmd"
excludes_writers 'after the downgrade'
let_go reader || fail 'a holder has lost its lock'
exit $bad
