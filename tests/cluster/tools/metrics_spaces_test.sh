#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# `paxctl metrics` at a site with spaces: the totals never fall, and the use ratio is high whenever a space refuses a
# request. tests/monitoring checks the dashboard with a real Prometheus.
set -u

. tests/common.sh
[ "${1:-}" = inside ] || python3 -B tests/monitoring/board.py || exit 1
in_cluster -n 1 --observers 1 --spaces 5 --config space_idle_ms=1000 \
	--config 'space "busy" { gid = 1 }' --config 'space "brief" { gid = 1 }' \
	--config 'space "values" { gid = 1  locks = 128 }' --config 'space "names" { gid = 1  locks = 64 }'

started=
trap 'kill $started 2>/dev/null; wait' EXIT
key=$(printf '/scratch/%0150d' 0) # long enough to take two cells of the lock table

# value METRIC SPACE: runs the command of the metrics' systemd timer once more, and prints the metric's value.
value() {
	paxctl metrics --output paxshm.prom 2>/dev/null
	sed -n "s/^paxshm_$1{[^,]*,space=\"$2\"} //p" paxshm.prom
}
is() { [ "$(value "$1" "$2")" = "$3" ]; }
expect() { is "$2" "$3" "$4" || fail "$1: $2 of $3 is \"$(value "$2" "$3")\", not \"$4\""; }
expect_totals() {
	expect "$1" spaces_cold_acquire_seconds_count '\*' "$2"
	expect "$1" spaces_wait_seconds_count '\*' "$3"
}

# ---- totals, on the observer ----

PAXSHM_SOCKET=$two
expect_totals 'before any space runs' 0 0
grep -q '^paxshm_spaces_max{.*} 5$' paxshm.prom || fail 'the limit of spaces is missing'
paxctl --space busy lock -w 60 "$key" -- sh -c ': >held; exec sleep 600' &
started=$!
until_true 'a program holds the lock' [ -e held ]
status 'a wait' 1 paxctl --space busy lock -w 1 "$key" -- true
paxctl --space brief lock -w 60 "$key" -- paxctl metrics --output paxshm.prom
expect_totals 'two spaces' 2 1
for space in brief default; do
	paxctl metrics --space $space --output paxshm.prom
	expect_totals "after a run for $space only" 2 1
done
until_true 'one session is left' is spaces_sessions '\*' 1
expect 'the only space that waited' space_wait_seconds_total busy "$(value spaces_wait_seconds_sum '\*')"
expect 'a new space' space_generation busy 1

until_true 'the idle space stops' is space_up brief ''
expect_totals 'a space has stopped' 2 1
paxctl --space brief lock -w 60 "$key/2" -- paxctl metrics --output paxshm.prom
expect_totals 'the space has returned' 3 1

status 'the removal' 0 paxctl --socket "$one" spaces remove --force brief
until_true 'the removed space stops' is space_up brief ''
expect_totals 'a space was removed' 3 1

paxctl metrics --socket none --output paxshm.prom 2>/dev/null
expect_totals 'the site did not answer once' 3 1
rm paxshm.prom
expect_totals 'the file was lost' 0 0

# ---- the use ratio of spaces that are full ----

PAXSHM_SOCKET=$one
for n in $(seq 12); do
	paxctl --space values lock -w 60 "$key/idle$n" -- true
done
expect 'idle locks, which make way for values' space_table_use_ratio values 0.75
n=0
while paxctl --space values value -w 60 "$key/$n" 1 2>err; do n=$((n + 1)); done
says 'the last value' 'no room for another value'
expect "$n values" space_table_use_ratio values 0.9375

for n in $(seq 8); do
	paxctl --space names run "$key/$n" -- sleep 600 2>/dev/null &
	started="$started $!"
done
until_true 'long names fill their cells' is space_table_use_ratio names 1
status 'one name more' 71 paxctl --space names run -n "$key/9" -- true
says 'one name more' 'no room for another name'
exit $bad
