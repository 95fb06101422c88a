#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Three observers take turns with one lock. One of them is of release 0.1.0, as sender and as receiver of a hand-off.
# The leader in between is first of that release, and then of this version.
set -u

. tests/cluster/old_release.sh
. tests/cluster/hosts.sh
. tests/cluster/mixed_cluster.sh

observers='damson elder fig' turns=8
start_mixed 'apple damson' "$observers"

# What this release adds is refused with a reason, on an older host and beside it.
for name in damson elder; do
	for command in 'lock -j 2 new true' 'lock new --then-shared false true' 'value new' 'value new 1' 'count new'; do
		# shellcheck disable=SC2086
		said=$(on $name timeout 30 paxctl $command 2>&1)
		echo "$? $said" | grep -q '^69 .* too old' || fail "$name: paxctl $command: $said"
	done
done

# One turn. It lasts until another host waits or is done, so each release has a next host.
cat >"$work/turn" <<'END'
mkdir "$work/inside" || exit 1
echo "$PAXSHM_TOKEN" >>"$work/tokens"
for _ in $(seq 500); do
	[ -e "$work/done" ] && break
	paxctl ls --json | grep -q '"waiting_hosts": *[1-9]' && break
done
rmdir "$work/inside"
END

for leader in apple banana; do
	until_true "$leader leads" on cherry paxctl leader move $leader
	rm -f "$work/done"
	programs=
	for name in $observers; do
		(
			for _ in $(seq $turns); do
				on "$name" paxctl lock -w 20 turn -- sh "$work/turn" || echo "$name $?" >>"$work/failed"
			done
			: >"$work/done"
		) &
		programs="$programs $!"
	done
	# shellcheck disable=SC2086
	wait $programs
done

[ -e "$work/failed" ] && fail "a turn failed, or two programs had the lock at once: $(cat "$work/failed")"
[ "$(wc -l <"$work/tokens")" = $((2 * 3 * turns)) ] || fail 'turns are missing'
sort -ncu "$work/tokens" || fail 'the tokens do not rise'
grep -E 'event=peer.(bad|too_old)' "$work"/*/log && fail 'a host was refused'
exit $bad
