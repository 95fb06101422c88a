#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Runs the site of docs/admin.md, with three of its nodes. Users contend, spaces stop and hang, a voter is
# stopped and a node vanishes. Then every query of the board must give the value that board.py expects.
# shellcheck disable=SC2016,SC2046,SC2086
set -u

. tests/common.sh
if [ "${1:-}" != inside ] && [ "$(id -u)" != 0 ]; then
	skip 'the board at a site with real users (needs root)'
fi
. tests/monitoring/servers.sh

config=/etc/paxshm/paxshmd.conf
# The key takes one cell. With a slash at its start, it would be a file's, which counts as two locks.
key=scratch/projects/climate/ensembles/2026/member-017/restart/checkpoint

# as UID HOST ARGUMENT…: runs paxctl as that user on that host.
as() {
	uid=$1 host=$2
	shift 2
	on "$host" setpriv --reuid "$uid" --regid "$uid" --clear-groups "$work/bin/paxctl" "$@"
}
# holds UID HOST KEY: makes the user hold the lock until `let_go UID.HOST`.
holds() { hold "$1.$2" as "$1" "$2" lock -w 60 "$3" 2>/dev/null; }
busy() { ! as "$@" -- true 2>/dev/null || fail "a lock was free: $*"; }
has() { until_true "Prometheus has $1" ask "$1"; }
# Waits until every host has written a new metrics file, and Prometheus has scraped it.
scraped() { has "min(paxshm_metrics_time_seconds) > $(($(date +%s) + 1))"; }
pid_of() { sed -n "s/^ *\"$1\": \([0-9]*\).*/\1/p" | head -n 1; }

# ---- the site ----

chmod 755 "$work" && cp "$BUILD/paxctl" "$work/bin" # for the users
cd /
paxshmd --create-key "$work/key" >/dev/null || exit 1
for n in 1 2 3; do
	add_host vote$n 10.0.0.$n
	add_host node000$n 10.0.1.$n
done
for name in $hosts; do
	on "$name" ip route add 10.0.0.0/16 dev eth0
	cp -p "$work/key" "$work/$name/etc/paxshm"
	print_sample docs/admin.md 'site config' >"$work/$name$config"
	# The lease must outlast the hang of an agent below, and idle locks must outlast the test.
	printf 'host_lease_ms = 60000\nkeep_ms = 3600000\n' >>"$work/$name$config"
	printf 'space_idle_ms = 4000\nspace "user-3" { locks = 128 }\n' >>"$work/$name$config"
	start "$name" paxshmd --config $config $([ "$name" != vote1 ] || echo --bootstrap)
done
start_prometheus "$top/tools/monitoring/alerts.yml"
start_timers
has 'sum(paxshm_serving) == 6'
until_true 'all voters vote' on vote1 paxctl status --settled
until_true 'vote2 leads' on vote1 paxctl leader move vote2

holds 0 vote1 $key
scraped
begin=$(date +%s)
scraped

# ---- users at work ----

# Five cold acquires. These held locks also keep the spaces running on the nodes.
holds 1 node0001 $key
holds 1 node0002 $key.other
holds 2 node0002 $key
holds 2 node0001 $key.other
holds 3 node0001 $key
scraped # the rate of a single space begins with its first sample

as 1 node0001 lock -w 60 $key.idle -- true # 1 more
as 1 node0002 lock -w 60 $key.idle -- true # revokes it: a short wait
for n in $(seq 32); do                     # 32 more, which leave 64 cells in use
	as 2 node0002 value -w 60 "$key.$n" 1
done
as 2 node0002 lock -w 60 $key.dies -- sh -c 'kill -9 $PPID' 2>/dev/null # 1 more
for n in $(seq 40); do                                                  # 40 more, of which at most 28 can stay
	as 3 node0001 lock -w 60 "$key.$n" -- true
done

waiting=
for n in 1 2 3 4 5; do
	as 1 node0002 lock -w 2 $key -- true 2>/dev/null &
	waiting="$waiting $!"
done
busy 2 node0001 lock -w 0.7 $key
busy 0 vote1 lock -w 0.7 $key
busy 2 node0001 lock -n $key
busy 2 node0001 lock -n $key
for pid in $waiting; do ! wait $pid || fail 'a waiter got a held lock'; done

# ---- events that would make a simple sum of counters decrease ----

let_go 3.node0001
has 'absent(paxshm_space_up{instance="node0001", space="user-3"})'

# Make the agent of a space hang. Its keeper is stopped too, or it would replace the agent.
agent=$(on node0002 paxctl --space user-2 spaces --json | pid_of agent_pid)
keeper=$(parent_of "$agent")
kill -STOP "$keeper" "$agent"
until_true 'the board names the host' board names 'node0002: a space does not answer'
kill -CONT "$agent" "$keeper"
has 'min(paxshm_space_up) == 1'

# ---- faults ----

on vote1 systemctl reload paxshmd
has 'paxshm_agent_starts_total == 2'
on vote3 systemctl stop paxshmd
kill "$(cat "$work/node0003/exporter")"
cut_power node0003
has 'absent(paxshm_up{instance="node0003"})'
scraped

board check "$begin" || bad=1
ask 'max(max_over_time(node_textfile_scrape_error[1h])) == 0' || fail 'node_exporter refused a file'
promtool check metrics <"$work/vote1/text/paxshm.prom" || fail 'promtool refuses the metrics'
has 'ALERTS{alertname="PaxshmVoterMissing"}'
! ask 'max_over_time(ALERTS{alertname=~".*(NewEra|NearlyFull|RunningOut)"}[1h])' || fail 'an alert had no cause'
exit $bad
