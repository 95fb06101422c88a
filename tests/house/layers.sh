#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Checks that the source files of a program have no cycle of calls, except within the groups named below.
set -eu
BUILD=${BUILD:-build}

# Each word is a pattern of files that may call each other, with its reason:
#   net/paxos   the roles of Paxos: a host is acceptor, learner and leader at once, and sends itself its own messages
groups='^net/paxos/(acceptor|election|leader|leader_transfer|learner|paxos)[.]'

bad=0 found=
for folders in 'lib shm' 'tools/paxshmd net shm' tools/paxctl tools/paxcluster bench; do
	# Of alternatives, such as the event loop with and without io_uring, only one is built.
	# shellcheck disable=SC2086
	objects=$(find $folders -name '*.c' | while read -r source; do [ ! -e "$BUILD/${source%.c}.o" ] || echo "${source%.c}.o"; done)
	[ -n "$objects" ] || continue
	found=yes
	# Each line of $calls is "calling-file called-file". nm writes "FILE:[ADDRESS] TYPE NAME".
	# shellcheck disable=SC2086
	calls=$(cd "$BUILD" && nm -A $objects | awk -F '[: ]+' -v groups="$groups" '
		BEGIN { n = split(groups, group, " ") }
		{ for (i = 1; i <= n; i++) if ($1 ~ group[i]) $1 = group[i] }
		$(NF - 1) == "U" { calls[$1, $NF] }
		$(NF - 1) ~ /[A-TV-Z]/ { has[$NF] = $1 }
		END { for (c in calls) { split(c, by, SUBSEP); if (by[2] in has) print by[1], has[by[2]] } }')
	if ! cycles=$(echo "$calls" | tsort 2>&1 >/dev/null); then
		echo "these files of $folders have a cycle of calls:"
		echo "$cycles" | awk '/loop:$/ { if (n++) exit; next } { sub(/^tsort: /, ""); print }'
		bad=1
	fi
done
if [ -z "$found" ]; then
	echo "$BUILD has no objects"
	bad=1
fi
exit $bad
