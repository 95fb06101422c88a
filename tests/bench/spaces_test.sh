#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Tests paxbench spaces against real agents: its rows, and the cores with which a space's agents start.
set -u

. tests/common.sh
PATH=$BUILD:$PATH
make_work
cd "$work" || exit 1
export TMPDIR="$work"

after_failure() { sed 's/^/    /' out err; }

# Show paxbench a passwd file with one account, because it creates a space for each account.
echo 'root:x:0:0::/:' >passwd
unshare -rm mount --bind passwd /etc/passwd 2>/dev/null || skip 'paxbench spaces (it needs a mount namespace)'
spaces() { exec unshare -rm sh -c 'mount --bind passwd /etc/passwd && exec paxbench spaces --pin --json "$@"' sh "$@"; }

# Prints the list of cores of each paxshmd below the process.
cores_below() {
	for child in $(pgrep -P "$1"); do
		grep -qs '^Name:.paxshmd' "/proc/$child/status" && sed -n 's/^Cpus_allowed_list:.//p' "/proc/$child/status"
		cores_below "$child"
	done
}

(spaces --seconds 0.05) >out 2>err || fail "exit $?"
for metric in 'warm pair' 'cold acquire, voter'; do
	grep -q "\"metric\":\"$metric\",.*\"limit_name\":\"the site's tables\",\"limit\":[^,]*,\"ratio\":[0-9]" out ||
		fail "no ratio for \"$metric\""
done

# With --pin, the site's four agents are pinned, but a new space's must not be: an agent with one core never polls.
if [ "$(nproc)" -gt 1 ]; then
	: >out
	spaces --seconds 100 >out 2>err &
	until grep -q 'first lock, new space' out || ! kill -0 $!; do sleep 0.1; done
	cores_below $! >cores
	kill $!
	wait $! 2>/dev/null
	[ "$(wc -l <cores)" -gt 8 ] || fail 'the space has no processes'
	[ "$(grep -cx '[0-9]*' cores)" = 4 ] || fail "a space begins on one core: $(xargs <cores)"
	is_clean() { ! pgrep -f "$work/" >/dev/null; }
	eventually is_clean || fail 'agents are left behind'
else
	not_tried 'the cores of a space, which needs two'
fi

exit $bad
