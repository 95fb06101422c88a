#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Read-only commands do not create a space. In a missing space, paxctl and Python answer as they do in an empty one.
# shellcheck disable=SC2086
set -u

. tests/common.sh
in_cluster -n 1 --observers 1 --spaces 2 --config sessions=64 --config claims=1024 \
	--config 'space "empty" { gid = 4321 }' --config 'space "absent" { gid = 4321 }' \
	--config 'space "last" { gid = 4321 }' --config host_lease_ms=60000
export PYTHONPATH="$BUILD/python" PYTHONDONTWRITEBYTECODE=1
key=/scratch/climate/ensemble/member-017/output/surface-temperature.nc

cat >look.py <<-'END'
	import sys, paxshm
	key, status = sys.argv[1], paxshm.status()
	print(status.quorum, status.space, status.leader, status.locks, status.locks_max, status.obstacle, status.pid > 0)
	print(paxshm.holder(key), paxshm.lookup(key), paxshm.find_deadlock(key))
	try:
	    paxshm.find(key, timeout=0.01)
	except paxshm.Timeout:
	    print("not found")
END
python='python3 look.py'
if ! python3 -c 'import paxshm' 2>/dev/null; then
	not_tried 'looking from Python (make python)'
	python=true
fi

# Saves a command's output and exit status in SPACE.out. The space's name and all numbers are masked for comparison.
look() { # look SPACE COMMAND...
	space=$1
	shift
	{
		PAXSHM_SPACE=$space "$@" 2>&1
		echo "exit $?" | tr 0-9 a-j
	} | sed -E "s/\\b$space\\b/SPACE/; s/[0-9a-f]{16,}/N/; s/ times/ time/; s/[0-9][0-9.e-]*/N/g; s/ +/ /g" >"$space.out"
}

status 'an empty space is founded' 1 paxctl --space empty recv -w 0
for json in --json ''; do
	[ "$json" ] && PAXSHM_SOCKET=$two || PAXSHM_SOCKET=$one
	for command in "status --json" ls "holder $key" "why $key" "lookup $key" "lookup -w 0.01 $key" "alive $key" \
		children "top -d 0.01" "value $key" "count $key" "stop $key" "send $key text" "call $key text"; do
		look absent paxctl $command $json
		look empty paxctl $command $json
		diff empty.out absent.out >out || fail "$command $json differs: $(cat out)"
	done
	look absent $python $key
	look empty $python $key
	diff empty.out absent.out >out || fail "Python differs: $(cat out)"
	status 'the metrics' 0 paxctl --space absent metrics
done
status 'nothing to delete' 0 paxctl --space absent value --delete $key
status 'the leader' 0 paxctl --space absent leader
status 'no leader to move' 1 paxctl --space absent leader move host1
status 'the text of status' 0 paxctl --space absent status
says 'the text of status' '^health +OK: .* this space does not exist yet$'
status 'the last place is still free' 0 paxctl --space last lock $key -- true
status 'and then a full site has no such space, either' 1 paxctl --space absent holder $key

# A resized space grants locks only after a lease, here a minute. `lock -n` must fail long before that.
status 'a resize' 0 paxctl spaces resize -f last 100
status 'no wait for the era' 75 timeout 30 paxctl --socket "$one" --space last lock -n $key -- true
says 'no wait for the era' 'begins a new era'
exit $bad
