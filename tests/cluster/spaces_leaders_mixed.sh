#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Voters and observers of this version and of release 0.2.0 found spaces under a leader of each. All voters are needed
# until the last one is upgraded; then a majority founds, resizes and removes spaces beside the old observer.
# shellcheck disable=SC2016,SC2317
set -u

. tests/cluster/old_release.sh
. tests/cluster/hosts.sh
. tests/cluster/mixed_cluster.sh

key=/scratch/projects/climate/run-2041/output/ocean/temperature-monthly.nc
leads() { on fig paxctl leader move "$1" && on fig paxctl leader | grep -q "$1"; }
token() { on "$1" paxctl --space "$2" lock -w "${3:-20}" $key -- sh -c 'echo "$PAXSHM_TOKEN"'; }

# rises SPACE HOST...: each of them gets a token above $last.
rises() {
	space=$1
	shift
	for host; do
		next=$(token "$host" "$space")
		[ "${next:-0}" -gt "$last" ] || fail "space $space on $host: the token $next follows $last"
		last=${next:-0}
	done
}

settings='spaces = 16
host_lease_ms = 1000
space_idle_ms = 1000'
for space in apple-apple apple-banana apple-fig banana-apple banana-elder banana-fig late; do
	settings="$settings
space \"$space\" { gid = 0 locks = 100 }"
done
start_mixed 'apple elder' 'elder fig'

# A space is named after its leader and the host that asks first.
for space in apple-apple apple-banana apple-fig banana-apple banana-elder banana-fig; do
	until_true "${space%-*} leads" leads "${space%-*}"
	last=0
	rises $space "${space#*-}" apple cherry
done

until_true 'the spaces settle' on banana paxctl status --settled
cut_power apple
token fig late 0.3 2>/dev/null && fail 'a space was founded without the old voter'
start apple paxshmd --config $config
until_true 'the upgraded voter settles' on apple paxctl status --settled
until_true 'all voters have ledgers' on banana paxctl spaces remove apple-fig

cut_power cherry
last=0
rises late elder fig
on fig paxctl spaces resize late 200 >/dev/null || fail 'the resize'
rises late fig
until_true 'the old observer joins the resized space' token elder late 0.2
rises late elder
said=$(on banana paxctl spaces remove late 2>&1) || fail 'the removal'
echo "$said" | grep -q 'an earlier paxshmd runs on elder\.' || fail "no warning of the old observer: $said"
rises late fig
exit $bad
