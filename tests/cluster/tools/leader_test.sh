#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Checks what paxctl-admin(1) says of paxctl leader, at a site with three voters, an observer and a space.
# shellcheck disable=SC2086,SC2317
set -u

. tests/common.sh
in_cluster --observers 1 --spaces 1 --config "space \"lab\" { gid = $(id -g)  locks = 64 }"

leads() { [ "$(paxctl --space "$1" leader)" = "$2" ]; }         # leads SPACE HOST
other_than() { [ "$1" = host2 ] && echo host3 || echo host2; } # other_than HOST

for words in host2 move 'move host2 host3' --all '--space lab --all move host2'; do
	status "leader $words" 64 paxctl leader $words
	says "leader $words" 'move'
done
status 'no agent' 69 paxctl --socket "$work/none" leader --all move host2

status 'the first lock of the space' 0 paxctl --space lab lock -w 60 key -- true
status 'an unknown host' 64 paxctl leader move host9
says 'an unknown host' 'host9: no such host'
status 'an observer' 64 paxctl leader move host4
says 'an observer' 'host4: that host is not a voter'
status 'an observer in all spaces' 64 paxctl leader --all move host4
[ "$(wc -l <err)" = 1 ] || fail "an observer in all spaces is not refused just once: $(cat err)"
if [ "$(id -u)" = 0 ] && cp "$BUILD/paxctl" . && chmod a+rx . paxctl "$PAXCLUSTER_DIR" "$PAXCLUSTER_DIR/1"; then
	status 'an ordinary user' 64 setpriv --reuid 1 --regid 1 --clear-groups ./paxctl leader move host2
	says 'an ordinary user' 'only root and the user that runs paxshmd'
else
	not_tried 'an ordinary user (not root)'
fi

# A leader that was only just elected refuses to move, so each move is repeated until it succeeds.
site=$(paxctl leader)
until_true 'a move in the space' paxctl --space lab leader move "$(other_than "$site")"
leads lab "$(other_than "$site")" || fail "the leader of the space is $(paxctl --space lab leader)"
leads default "$site" || fail "a move in the space has made $(paxctl leader) the leader of the site"

for host in host1 "$(other_than "$site")"; do
	until_true "all leaders move to $host" paxctl leader --all move "$host"
	for space in default lab; do
		leads $space "$host" || fail "the leader of $space is $(paxctl --space $space leader), not $host"
	done
done
exit $bad
