#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Voters and observers of this version and of the previous release create, resize and remove spaces under a leader of
# each. A majority with one voter of each version is enough.
# shellcheck disable=SC2016,SC2317
set -u

. tests/cluster/rigs/mixed_cluster.sh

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
for space in apple-apple apple-banana apple-fig banana-apple banana-elder banana-fig late-apple late-banana; do
	settings="$settings
space \"$space\" { gid = 0 locks = 100 }"
done
start_mixed 'apple elder' 'elder fig'

# Each space is named after the site's leader at its creation, and the host that uses it first.
for space in apple-apple apple-banana apple-fig banana-apple banana-elder banana-fig; do
	until_true "${space%-*} leads" leads "${space%-*}"
	last=0
	rises $space "${space#*-}" apple cherry
done

until_true 'the spaces settle' on banana paxctl status --settled
cut_power cherry
for leader in apple banana; do
	until_true "$leader leads" leads $leader
	last=0
	rises late-$leader elder fig
	on fig paxctl spaces resize late-$leader 200 --force >/dev/null || fail "the resize under $leader"
	rises late-$leader fig elder
	on elder paxctl spaces remove late-$leader --force >/dev/null || fail "the removal under $leader"
	rises late-$leader elder fig
done
exit $bad
