#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tests the dispatcher recipe of docs/names.md by running its unit's ExecStart= on three hosts. One runs the dispatcher,
# and another takes over. After `paxctl stop`, each exits with the status that keeps systemd from restarting it.
. tests/recipes/recipe.sh

needs 'a dispatcher' python3 bash
install "$top/docs/examples/counter.py" counter
recipe count
cp "$top/docs/examples/dispatcher.service" .
setting() { sed -n "s/^$1=//p" dispatcher.service; }

# start HOST: runs the unit's command with that host's agent, as systemd would.
start() {
	eval "PAXSHM_SOCKET=\$PAXSHM_SOCKET_$1"
	sh -c "exec $(setting ExecStart)" 2>"unit.$1" &
	eval "unit_$1=$!"
	PAXSHM_SOCKET=$one
}

start 1
address=$(paxctl lookup -w 10 -a dispatcher)
start 2
start 3
for socket in "$PAXSHM_SOCKET_1" "$PAXSHM_SOCKET_2" "$PAXSHM_SOCKET_3"; do
	status 'each host finds it' 0 via "$socket" paxctl lookup -w 10 -a dispatcher
	says 'each host finds the same one' "^$address\$"
done
status 'it works' 0 count "$address" 1
says 'it works' '^1$'

until_true 'two hosts stand by' sh -c 'paxctl lookup --json dispatcher | grep -q "\"waiting_hosts\": 2"'
token=$(paxctl lookup dispatcher | awk 'NR == 2 { print $4 }')
kill "$unit_1" # as systemctl stop does
wait "$unit_1" 2>/dev/null
status 'another host takes over' 0 paxctl lookup -w 10 --newer "$token" dispatcher
says 'another host takes over' '^host[23] '
status 'it works there' 0 count "$(paxctl lookup -w 10 -a dispatcher)" 1

status 'paxctl stop' 0 paxctl stop dispatcher
for n in 2 3; do
	eval "wait \$unit_$n"
	rc=$?
	[ $rc = "$(setting RestartPreventExitStatus)" ] || fail "paxctl stop ends the unit of host$n with $rc: $(cat unit.$n)"
done

exit $bad
