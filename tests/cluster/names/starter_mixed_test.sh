#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Starters and callers of the previous release work with those of this version, and so do callers of 0.2.0.
# shellcheck disable=SC2016,SC2153,SC2317
set -u

. tests/common.sh
old_release=$(some_release 0.2.0)
. tests/cluster/rigs/old_release.sh
early=$old/build/paxctl old_release=
. tests/cluster/rigs/old_release.sh
export PAXSHM_NO_STARTER=1
in_cluster </dev/null

key=$work/results/of/a/command/that/a/starter/of/another/release/runs
umask 027
"$old/build/paxctl" --socket "$two" starter &
starters=$!
paxctl --socket "$PAXSHM_SOCKET_3" starter &
starters="$starters $!"
trap 'kill $starters; wait' EXIT
umask 077

for pair in "paxctl host2" "$old/build/paxctl host3" "$early host3"; do
	caller=${pair% *} host=${pair##* } mask=0077
	! has_early_releases || [ "$caller" != "$early" ] || mask=0027 # the paxctl of 0.2.0 sends no umask
	until_true "the starter on $host" paxctl alive "paxshm.starter/$(id -u)/$host"
	status "exec on $host" 7 "$caller" lock "$key" -- "$caller" exec --host "$host" sh -c 'umask; exit 7'
	[ "$(cat out err)" = $mask ] || fail "$caller exec on $host: not the umask $mask alone: $(cat out err)"
	status "ensure on $host" 0 "$caller" ensure --host "$host" "$key" -- sleep 600
	status "stop on $host" 0 "$caller" stop "$key"
done
exit $bad
