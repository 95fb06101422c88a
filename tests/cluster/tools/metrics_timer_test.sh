#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Tests the systemd timer of paxctl-metrics(1), as it is installed, under a real systemd.
set -u

. tests/cluster/rigs/systemd.sh

make -s install-monitoring PREFIX=/usr/local DESTDIR="$work/stage" && cp -r "$work/stage/usr/local/." "$work/local" || exit 1
mkdir -p "$work/local/bin" "$work/var/lib/prometheus/node-exporter" "$work/var/other"
cp "$BUILD/paxshmd" "$BUILD/paxctl" "$work/local/bin"
file=$work/var/lib/prometheus/node-exporter/paxshm.prom

power_on
in_machine systemctl -q enable --now paxshm-metrics.timer || fail 'the timer does not start'
until_true 'the file says that the agent is down' grep '^paxshm_up{.*} 0' "$file"
until_true 'the journal says why' in_machine sh -c 'journalctl -o cat -t paxctl | grep "no agent at"'
until_true 'the next run is scheduled' in_machine sh -c 'systemctl show paxshm-metrics.timer | grep -x SubState=waiting'

in_machine paxshmd --single 2>/dev/null &
until_true 'the agent serves' in_machine paxctl status
chmod 555 "$work/var/other" # imitates another account's directory
echo PAXSHM_METRICS_FILE=/var/other/paxshm.prom >"$work/etc/default/paxshm-metrics"
in_machine systemctl start paxshm-metrics || fail 'the service fails'
until_true 'the file in another directory has the metrics' grep '^paxshm_serving{.*} 1' "$work/var/other/paxshm.prom"
exit $bad
