#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Runs real agents, a node_exporter for each, and a Prometheus that scrapes them. No alert is active in a
# healthy cluster, each becomes active when its fault is provoked, and the board then names the failing host.
set -u

. tests/monitoring/servers.sh
promtool test rules tests/monitoring/alerts_test.yml || exit 1

config=/etc/paxshm/paxshmd.conf
voters='h1 h2 h3 h4 h5'

active() { ask "ALERTS{alertname=\"Paxshm$1\"}"; }
provoked() { until_true "Paxshm$1 becomes active" active "$1" && echo "Paxshm$1" >>"$work/provoked"; }
healthy() { ask 'sum(paxshm_serving) == 6' && ! ask ALERTS; }
named() { until_true "the board says: $1" board names "$1"; }
# in_era ERA GENERATION: waits until the recording rules show root's space in that era and generation.
in_era() {
	until_true "the space is in era $1 and generation $2" \
		ask "space:paxshm_space_era:max{space='user-0'} == $1 and space:paxshm_space_generation:max == $2"
}
stop() { on "$1" systemctl stop paxshmd; }

# ---- hosts, exporters and Prometheus ----

paxshmd --create-key "$work/key" >/dev/null || exit 1
for n in 1 2 3 4 5 6; do
	add_host h$n 10.0.0.$n
	cp -p "$work/key" "$work/h$n/etc/paxshm"
	cat >"$work/h$n$config" <<-END
		cluster = physics
		default_space = shared
		locks = 64
		host_lease_ms = 4000
		spaces = 2
		space "team" { gid = 1  locks = 64 }
		state = "$work/h$n/state"
		host "h[1-5]" { id = 1  address = "10.0.0.[1-5]:7411" }
		host h6 { id = 6  address = "10.0.0.6:7411"  role = observer }
	END
done

# Shorten the rules that would otherwise take an hour or five minutes to fire.
sed 's/offset 1h/offset 20s/; s/\[1h\]/[20s]/; s/> 300$/> 15/' tools/monitoring/alerts.yml >"$work/alerts.yml"
start_prometheus alerts.yml
provoked MetricsAbsent
start_timers
provoked AgentDown
promtool check metrics <"$work/h1/text/paxshm.prom" || fail 'promtool refuses the metrics of a host without an agent'

# ---- a healthy cluster at work ----

start h1 paxshmd --config $config --bootstrap
for name in h2 h3 h4 h5 h6; do
	start $name paxshmd --config $config
done
until_true 'no alert is active' healthy
on h2 paxctl --space team lock -w 60 first -- true
until_true 'the space is scraped' ask paxshm_space_era
promtool check metrics <"$work/h2/text/paxshm.prom" || fail 'promtool refuses the metrics'
ask 'max(node_textfile_scrape_error) == 0' || fail 'node_exporter refuses a file'

# ---- faults ----

: >"$work/h6/paused"
provoked MetricsOld
sed -i 's/^\(paxshm_metrics_time_seconds{.*}\) .*/\1 0/' "$work/h6/text/paxshm.prom"
named 'h6: old file'
rm "$work/h6/paused"

ip link set h6 down
provoked HostSuspended
ip link set h6 up
until_true 'the host returns' healthy

for n in $(seq 60); do
	on h6 paxctl lock -w 60 "held$n" -- sleep 600 2>/dev/null &
done
provoked TableNearlyFull

for n in $(seq 60); do
	on h2 paxctl --space team lock -w 60 "held$n" -- sleep 600 2>/dev/null &
done
provoked SpaceNearlyFull

# Make the agent of a space hang. Its keeper is stopped too, or it would replace the agent.
agent=$(on h5 paxctl --space team status | sed -n 's/^agent *pid \([0-9]*\).*/\1/p')
keeper=$(parent_of "$agent")
kill -STOP "$keeper" "$agent"
provoked SpaceAgentDown
kill -CONT "$agent" "$keeper"

sed -i 's/gid = 1 /&closed = yes /' "$work/h5$config"
provoked ConfigNotInForce
on h5 systemctl reload paxshmd
provoked SpaceNotSettled
sed -i 's/closed = yes //' "$work/h5$config" && on h5 systemctl reload paxshmd

on h2 paxctl --space user lock -w 60 first -- true
provoked SpacesRunningOut

# A new era that the administrator causes by a resize or removal must raise no alert.
in_era 0 1
on h2 paxctl spaces resize --force user-0 128 >/dev/null || fail 'the space is not resized'
in_era 1 2
on h2 paxctl spaces remove --force user-0 >/dev/null || fail 'the space is not removed'
on h2 paxctl --space user lock -w 60 first -- true
in_era 2 4
ask 'absent(count_over_time(ALERTS{alertname="PaxshmSpaceNewEra"}[1h]) > 5)' || fail 'an alert was active for over 5 s'

# A majority of the voters loses the state of one space, while the site's own state survives.
for name in h1 h2 h3; do
	agent=$(on $name paxctl --space user status | sed -n 's/^agent *pid \([0-9]*\).*/\1/p')
	keepers="${keepers:-} $(parent_of "$agent")"
done
# shellcheck disable=SC2086
kill -9 $keepers
provoked SpaceNewEra
! active NewEra || fail 'the site has a new era, too'

# With another key the host cannot join.
stop h6
rm "$work/h6/etc/paxshm/key" && on h6 paxshmd --create-key >/dev/null
start h6 paxshmd --config $config
provoked HostNotServing
named 'h6: gets no locks'

stop h5
provoked VoterMissing
stop h4 && start h4 paxshmd --config $config
provoked VoterWithoutVote
named 'h4: has no vote'
ip link set h3 down
provoked NoQuorum
ip link set h3 up

for name in h1 h2 h3 h4; do
	stop $name
done
sed -i '/^state/d' "$work/h5$config"
for name in $voters; do
	start "$name" paxshmd --config $config
done
provoked NewEra
provoked EraFileNotOnDisk

stop h5
printf 'cluster = physics\ndefault_space = shared\nstate = /run/second\nhost h5 { id = 5  address = "10.0.0.5:7500" }\n' >"$work/h5$config"
start h5 paxshmd --config $config --bootstrap
provoked TwoClusters

for alert in $(sed -n 's/.*- alert: //p' tools/monitoring/alerts.yml); do
	grep -qx "$alert" "$work/provoked" || fail "$alert was not provoked"
done
exit $bad
