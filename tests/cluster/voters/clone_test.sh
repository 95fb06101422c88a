#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# A second machine runs with an observer's id. Its calls fail with that reason, and the original keeps its link.
set -u

. tests/common.sh
in_cluster -n 1 --observers 1 --config sessions=16 --config claims=1024 --config host_lease_ms=60000

cause="another machine runs with this host's id \(give"
voter_log=$PAXCLUSTER_DIR/1/log

sed '/"host2"/s/127\.0\.0\.1/127.0.0.2/' ../cluster.conf >clone.conf
paxshmd --config clone.conf --host host2 --socket "$work/socket" --state "$work/state" 2>log &
clone=$!
until_true 'the clone is told why it is refused' grep -q "event=link.refused.*another machine that has this host's id" log

for command in 'lock -n k -- true' 'lock -w 0.1 k -- true' 'lock --no-quorum return k -- true' 'run -n name -- true' 'holder k' 'lookup name' status; do
	# shellcheck disable=SC2086
	status "$command" 75 env PAXSHM_SOCKET="$work/socket" timeout 30 paxctl $command
	says "$command" "$cause"
done

status 'the original serves' 0 paxctl lock --socket "$two" -n k -- true
[ "$(grep -c 'event=link.refused.*two machines have host id 2' "$voter_log")" = 1 ] || fail "the voter does not say it once: $(cat "$voter_log")"
[ "$(grep -c 'event=link.up' "$voter_log")" = 1 ] || fail "the original lost its link: $(cat "$voter_log")"

kill $clone
wait
exit $bad
