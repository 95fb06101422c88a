#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tests the dispatcher recipe of docs/names.md under a real systemd. The container is the host apple. The host banana
# is a copy of both units with another socket.
set -u

. tests/cluster/rigs/systemd.sh
. tests/recipes/shown.sh

needs 'the unit of a dispatcher' /usr/bin/python3
mkdir "$work/local/sbin" "$work/local/bin"
cp "$BUILD/paxshmd" "$work/local/sbin" && cp "$BUILD/paxctl" "$work/local/bin" || exit 1
(cd "$work/local/bin" && install "$top/docs/examples/counter.py" counter && recipe count && exit $bad) || exit 1
install -m 644 docs/examples/dispatcher.service "$units" || exit 1
sed 's|@SBINDIR@|/usr/local/sbin|' tools/paxshmd/paxshmd.service.in >"$units/paxshmd.service"
sed 's|--config [^ ]*|& --host banana --socket /run/paxshm/banana|' "$units/paxshmd.service" >"$units/banana.service"
sed 's|paxshmd.service|banana.service|; s|^ExecStart=|Environment=PAXSHM_SOCKET=/run/paxshm/banana\n&|' "$units/dispatcher.service" >"$units/second.service"
echo 'PAXSHMD_OPTIONS=--bootstrap' >"$work/etc/default/paxshmd"
echo '127.0.0.1 apple' >"$work/etc/hosts"
cat >"$work/etc/paxshm/paxshmd.conf" <<-END
	cluster = physics
	default_space = shared
	host apple { id = 1 address = 127.0.0.1:7401 }
	host banana { id = 2 address = 127.0.0.1:7402 role = observer }
END

runs_on() { in_machine paxctl lookup dispatcher | grep -q "^$1 .* ready "; }
one_stands_by() { in_machine paxctl lookup --json dispatcher | grep -q '"waiting_hosts": 1'; }
count() { in_machine count "$(in_machine paxctl lookup -a dispatcher)" 1; }
unit_has_stopped() { [ "$(in_machine systemctl show -P ActiveState "$1")" = failed ] && [ "$(in_machine systemctl show -P ExecMainStatus "$1")" = 79 ]; }

power_on
in_machine systemctl -q enable --now dispatcher || fail 'it does not start'
until_true 'it runs' runs_on apple
in_machine systemctl start second
until_true 'the other host stands by' one_stands_by
[ "$(count)" = 1 ] || fail 'it does not work'

in_machine systemctl restart paxshmd
until_true 'it is found after a restart of paxshmd' runs_on apple
[ "$(count)" = 2 ] || fail 'a restart of paxshmd has ended it'

in_machine systemctl stop dispatcher
until_true 'the other host takes over' runs_on banana
[ "$(in_machine systemctl show -P ActiveState dispatcher)" = inactive ] || fail 'systemctl stop counts as a failure'
in_machine systemctl start dispatcher
until_true 'the first one stands by' one_stands_by

in_machine paxctl stop dispatcher || fail 'paxctl stop'
for unit in dispatcher second; do
	until_true "paxctl stop ends $unit, and systemd does not start it again" unit_has_stopped $unit
done
exit $bad
