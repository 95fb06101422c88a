#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Tests paxbench scale against real agents: its rows, its picture, and what it refuses. No test checks a speed.
set -u

. tests/common.sh
PATH=$BUILD:$PATH
make_work
cd "$work" || exit 1

after_failure() { sed 's/^/    /' out err; }

# at_least METRIC NUMBER: expects a row for METRIC in the output, with a p50 of at least NUMBER.
at_least() {
	sed -n "s/.*\"metric\":\"$1\",\"unit\":\"[^\"]*\",\"p50\":\([0-9][^,]*\),.*/\1/p" out |
		awk -v least="$2" '$1 >= least { ok = 1 } END { exit !ok }' || fail "\"$1\" is missing, or less than $2"
}

paxbench scale --cluster 3 --observers 9 --seconds 0.1 --json --plot drawn >out 2>err || fail "exit $?"
at_least 'memory of an agent' 16 # in MB; the Paxos log alone takes 16
for observers in 8 9; do
	at_least "$observers: acquire" 1
	at_least "$observers: leader's time" 1
	at_least "$observers: messages" 1                # at least one per acquire; the leader batches the others
	at_least "$observers: bytes" $((observers * 24)) # each observer must learn the key
done
[ "$(grep -c '"metric":"9: .*"limit_name":"8 observers","limit":[0-9].*"ratio":[0-9]' out)" = 4 ] || fail 'ratios'
if has_programs 'the picture' gnuplot; then
	grep -q "leader.*s time" drawn/scale-growth.svg || fail 'the picture'
fi

paxbench scale --cluster 3 --observers 251 >out 2>err
[ $? = 64 ] || fail 'too many observers'

sed 's/^MemAvailable:.*/MemAvailable: 300000 kB/' /proc/meminfo >meminfo
if unshare -rm mount --bind meminfo /proc/meminfo 2>/dev/null; then
	unshare -rm sh -c 'mount --bind meminfo /proc/meminfo && paxbench scale --cluster 3 --observers 8' >out 2>err
	[ $? = 1 ] && grep -q '11 agents need .* more than half of the 307 MB that are free' err || fail 'little memory'
else
	not_tried 'little memory, which needs a mount namespace'
fi

exit $bad
