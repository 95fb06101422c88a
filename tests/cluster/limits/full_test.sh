#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# If a table is full, both paxctl's message and the agent's log name the limit, its use, and the setting that raises it.
set -u

. tests/common.sh
if [ "${1:-}" != inside ]; then
	"$BUILD/paxcluster" run -n 1 --config locks=4 -- "$0" inside 'the cluster.s lock table is full: 4 of 4 locks .*"locks" on every host' 'event=locks.full locks=4/4 .*raise locks' || bad=1
	"$BUILD/paxcluster" run -n 1 --config claims=4 -- "$0" inside 'this host has no room .*"claims"' 'event=claims.full claims=4 .*raise claims' || bad=1
	exit $bad
fi

. tests/cluster/rigs/expect.sh

for key in 1 2 3 4; do
	paxctl lock $key -- sh -c "touch has.$key; until [ -e done ]; do sleep 0.02; done" &
done
until [ -e has.1 ] && [ -e has.2 ] && [ -e has.3 ] && [ -e has.4 ]; do sleep 0.02; done
status 'a lock too many' 71 paxctl lock 5 -- touch wrong
says 'a lock too many' "^paxctl: 5: $2"
[ ! -e wrong ] || fail 'a command ran without its lock'
grep -qE "$3" "$PAXCLUSTER_DIR/1/log" || fail "the agent logs: $(cat "$PAXCLUSTER_DIR/1/log")"
case $2 in *claims*)
	status 'ensure' 71 paxctl ensure 5 -- touch wrong
	says 'ensure' "^paxctl: 5: $2"
	status 'stop' 71 paxctl stop 5
	says 'stop' "^paxctl: 5: $2"
	;;
esac
touch done
wait
exit $bad
