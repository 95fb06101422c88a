#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# No program prints a user's text to a terminal without escaping it. Data for scripts is printed unchanged.
set -u

. tests/common.sh
[ "${1:-}" = inside ] ||
	exec env -i PATH="$PATH" BUILD="$BUILD" "$BUILD/paxcluster" run -n 1 --config sessions=32 -- "$0" inside

. tests/cluster/rigs/expect.sh

key=/scratch/projects/climate/ensemble-0041/member-017/restart/ocean.nc
odd=$(printf 'é\033[2J\302\233\nz') shown='é\x1b[2J\xc2\x9b\x0az'
raw=$(printf '[\001-\011\013-\037\177]|\302\233')

shows() { # shows TEXT COMMAND…
	text=$1
	shift
	"$@" >said 2>&1 </dev/null
	if grep -qE "$raw" said || ! grep -qF -- "$text" said; then
		fail "does not show $text: $(echo "$*" | cat -v): $(cat -v said)"
	fi
}

status 'a program with an odd output' 0 paxctl ensure --output "$odd" "$key" -- sleep 300
shows "output   $work/$shown" paxctl why "$key"
status 'its end' 0 paxctl stop "$key"

shows "$shown" paxctl "$odd"
shows "$shown" paxctl status --socket "/$odd"
shows "$shown" paxctl status --space "$odd"
shows "$shown" paxctl status --cluster "$odd"
shows "$shown" paxctl leader move "$odd"
shows "$shown" paxctl lock -w "$odd" "$key" -- true
shows "$shown" paxctl metrics --output "$odd/metrics"
shows "$shown" paxctl exec --host "$odd" -- true
shows "$shown" paxctl lock "$key" -- "$odd"
shows "$shown" paxctl serve /dev/null/pool "$odd"
shows "$shown" paxshmd "$odd"
shows "$shown" paxshmd --config "$odd"
shows "$shown" paxshmd --single --check --socket "/$odd"
shows "$shown" paxcluster "$odd"
shows "$shown" paxcluster status "$odd"
shows "$shown" paxbench "$odd"

# getopt() prints these errors itself. A newline in the option looks like one of its own, so it is not escaped.
for program in paxctl 'paxctl lock' 'paxctl serve' paxshmd paxcluster paxbench; do
	# shellcheck disable=SC2086
	shows 'é\x1b[2J\xc2\x9b' $program "--$odd"
done

# Keys have their own rule of escaping, which depends on the locale. They must not be escaped twice.
shows 'a\\b\xc3\xa9\x1b[2J' paxctl holder "$key/a\\b$odd"
shows "a\\\\b$shown" env LC_ALL=C.UTF-8 paxctl holder "$key/a\\b$odd"

paxctl value "$key" "$odd"
[ "$(paxctl value "$key")" = "$odd" ] || fail 'a value is not printed as it is'
address=$(printf 'unix:/run/\377\302\233')
# shellcheck disable=SC2016
paxctl ensure --output /dev/null "$key" -- sh -c 'paxctl publish "$0" && exec paxctl recv -- cat' "$address" >/dev/null
[ "$(paxctl lookup --address -w 10 "$key")" = "$address" ] || fail 'an address is not printed as it is'
until_true 'the server receives' paxctl call -w 10 "$key" ready
[ "$(paxctl call -w 10 "$key" "$odd")" = "$odd" ] || fail 'a reply is not printed as it is'
status 'the end of the server' 0 paxctl stop "$key"
exit $bad
