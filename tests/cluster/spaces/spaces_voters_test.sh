#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Voters are rebooted and then all replaced, as paxshmd(8) describes, while a space is unused. `paxctl status` must wait
# for that space too, so that the space loses no state and its tokens still rise.
# shellcheck disable=SC2016
set -u

. tests/common.sh
in_cluster --observers 3 --spaces 1 --config host_lease_ms=3000 \
	--config 'space "team" { gid = 4321 }'

config=$PAXCLUSTER_DIR/cluster.conf
token() { at "$1" paxctl --space team lock -w 20 k -- sh -c 'echo "$PAXSHM_TOKEN"'; }
identity() { at "$1" paxctl --space team status --json | grep -E '"(history|era)"'; }
agent_of_space() { at "$1" paxctl --space team spaces --json | sed -n 's/.*"agent_pid": \([0-9]*\).*/\1/p'; }
keeper_of() { awk '$1 == "PPid:" { print $2 }' "/proc/$1/status"; }
shows() { at "$1" paxctl status | grep -E "$2"; }
nothing_pending() { at "$1" paxctl status >shown && ! grep ^next shown; }
reload() { for n in "$@"; do read -r pid _ <"$PAXCLUSTER_DIR/$n/keeper" && kill -HUP "$pid"; done; }

first=$(token 1) || fail 'the first lock'
until_true 'the space settles' at 1 paxctl status --settled
before=$(identity 1)

# ---- a voter reboots while the space hangs on another one: the site settles, but the space cannot ----

agent=$(agent_of_space 3) && keeper=$(keeper_of "$agent") && kill -STOP "$keeper" "$agent"
trap 'kill -CONT "$agent" "$keeper" 2>/dev/null' EXIT
paxcluster restart "$PAXCLUSTER_DIR" 2 >/dev/null
until_true 'the site settles' at 1 paxctl --space default status --settled
status 'the space has not settled' 75 at 1 paxctl status --settled
at 1 paxctl status >out 2>err
says 'the health' '^health +WARNING.*space'
says 'the example' '^ +space team: '
kill -CONT "$agent" "$keeper"
until_true 'the space settles again' at 1 paxctl status --settled

# ---- all voters are replaced, while the space hangs and so lags behind the site ----

agent=$(agent_of_space 3) && keeper=$(keeper_of "$agent") && kill -STOP "$keeper" "$agent"
sed -i '/host[123]"/s/"voter"/"observer"/; /host[456]"/s/"observer"/"voter"/' "$config"
reload 1 2 3 4 5 6
until_true 'the site has its new voters' sh -c '! paxctl --space default status | grep -E "^next|^host .* voter"'
until_true 'the space is pending' shows 3 '^next +space team: '
status 'a pending space is not resized' 75 at 1 paxctl spaces resize --force team 8192
says 'the reason' 'the voters of team are changing'
kill -CONT "$agent" "$keeper"
trap - EXIT
until_true 'a new voter runs the space' shows 4 '^spaces '
until_true 'the change is complete' nothing_pending 4
until_true 'the new voters settle' at 4 paxctl status --settled
for n in 1 2 3; do
	paxcluster kill --keeper "$PAXCLUSTER_DIR" $n
done

last=$(token 5) || fail 'the new voters grant no lock'
[ "${last:-0}" -gt "$first" ] || fail "the token $last follows $first"
[ "$(identity 5)" = "$before" ] || fail "the space has lost its state: $before, now $(identity 5)"
exit $bad
