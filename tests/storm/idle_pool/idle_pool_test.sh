#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# The storm of the idle pool (../README.md). This script creates the nodes and the pools, and storm.py submits the jobs.
# shellcheck disable=SC2154
[ -d /tmp/paxshm-0 ] || mkdir -m 700 /tmp/paxshm-0 # pool.sh mounts over it, so the servers' output ends with the test.
. tests/cluster/pool/pool.sh

needs 'the storm of the idle pool' python3 pgrep
[ -d "$BUILD/python/paxshm" ] || skip 'the storm of the idle pool (the Python package is not built)'
lease=5 pools=$(seq -f pool%g 6)

# The pools are kept in memory, because one sync to a busy disk can outlast so short a lease.
mount -t tmpfs -o mode=700 home "$HOME"
for n in 1 2 3 4; do add_host "node$n" "10.0.0.$n"; done

# A server only creates its pool. If it stayed, leases would elapse between the jobs.
for pool in $pools; do
	create_pool node1 "$pool" --lease $lease
done

cd "$HOME" || exit 1
: >.paxshm-locks # with the shared lock file, several pools may use one tree at once
# shellcheck disable=SC2086
python3 -u "$top/tests/storm/idle_pool/storm.py" --seed "${STORM_SEED:-$(date +%s)}" --decks "${STORM_DECKS:-1}" \
	--only "${STORM_ONLY:-}" --lease $lease --pools $pools --nodes "$work"/node? || fail 'the storm of the idle pool'
exit $bad
