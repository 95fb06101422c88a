#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# The installed unit under a real systemd is started, restarted, upgraded, reloaded, misconfigured, killed and stopped,
# and loses power, while programs hold locks and wait. The container is the host apple; banana and cherry are copies of
# the unit.
set -u

. tests/cluster/rigs/systemd.sh

conf=$work/etc/paxshm/paxshmd.conf
unit=$work/local/lib/systemd/system/paxshmd.service
mkdir -p "$work/local/sbin" "$work/local/bin" "${unit%/*}"
cp "$BUILD/paxshmd" "$work/local/sbin" && cp "$BUILD/paxctl" "$work/local/bin" || exit 1
sed 's|@SBINDIR@|/usr/local/sbin|' tools/paxshmd/paxshmd.service.in >"$unit"
"$BUILD/paxshmd" --create-key "$work/etc/paxshm/key" >/dev/null || exit 1
printf 'cluster = physics\ndefault_space = shared\nhost_lease_ms = 6000\nkeep_ms = 100000\n' >"$conf"
n=0
for name in apple banana cherry; do
	n=$((n + 1))
	echo "host $name { id = $n address = 127.0.0.1:740$n }" >>"$conf"
	[ $name = apple ] || sed "s|--config [^ ]*|& --host $name --socket /run/paxshm/$name|" "$unit" >"$units/$name.service"
done
cp "$conf" "$work/good"

banana() { in_machine env PAXSHM_SOCKET=/run/paxshm/banana "$@"; }
logged() { in_machine journalctl -o cat -u paxshmd | grep -c -- "$1"; }
has_logged() { [ "$(logged "$1")" -ge "${2:-1}" ]; }
# shellcheck disable=SC2016
token() { banana paxctl lock -w 30 "$1" -- sh -c 'echo "$PAXSHM_TOKEN"'; }

# type HEADING: runs the commands that the section OPERATION of paxshmd(8) prints under that heading.
type() {
	awk -v part=".B $1" '$0 == part { on = 1 } on && /^\.fi/ { exit } code { gsub(/\\-/, "-"); print } on && /^\.nf/ { code = 1 }' docs/paxshmd.8 >"$work/var/typed"
	[ -s "$work/var/typed" ] && in_machine timeout 30 sh -e /var/typed >"$work/said" 2>&1 || fail "$1: $(cat "$work/said")"
}

# ---- start ----

power_on
in_machine systemctl -q enable --now banana cherry || exit 1
type Start
in_machine paxctl status >/dev/null 2>&1
[ $? != 69 ] || fail 'the service is ready before its agent is'
until_true 'the cluster begins' in_machine paxctl status --settled
until_true 'the journal has the log, with priorities' in_machine sh -c 'journalctl -o cat -u paxshmd -p notice..notice | grep "^part=agent event=agent.serves"'

# ---- one program holds a lock, one waits for a lock of banana, one runs under a name ----

# Use --grace 0: with this short lease, paxctl would otherwise end its command after one second without an agent.
hold='until [ -e /run/free ]; do sleep 0.1; done'
in_machine paxctl lock --grace 0 mine -- sh -c "$hold" &
holder=$!
banana paxctl lock --grace 0 theirs -- sh -c "$hold" &
in_machine paxctl run --grace 0 job -- sh -c "$hold" &
job=$!
until_true 'apple holds a lock' in_machine sh -c 'paxctl why mine | grep -F "(sh)"' # at first paxctl holds it
until_true 'banana holds a lock' in_machine paxctl holder theirs
until_true 'a program has a name' in_machine paxctl lookup job
until_true 'banana knows both' banana sh -c 'paxctl holder mine && paxctl lookup job'
in_machine paxctl lock theirs -- true &
waiter=$!
until_true 'a program waits' in_machine sh -c 'paxctl ls --json | grep "\"waiting_hosts\": 1"'

holders() { { banana paxctl holder --json mine && banana paxctl lookup --json job; } | grep -E '"(pid|token)"'; }
before=$(holders)
[ "$(echo "$before" | wc -l)" = 4 ] || fail "holders are not shown: $before"

# nothing_is_lost EVENT: after the event, the holders and tokens are unchanged, and all three programs still run.
nothing_is_lost() {
	until_true "$1: all vote" in_machine paxctl status --settled
	[ "$(holders)" = "$before" ] || fail "$1: $(holders), and before: $before"
	kill -0 $holder $waiter $job || fail "$1: a program has ended"
	[ $bad = 0 ] || exit 1
}

type Upgrade
nothing_is_lost 'a restart'

# Upgrade paxshm and systemd as their packages do.
in_machine sh -c 'cp /usr/local/sbin/paxshmd /usr/local/sbin/new && mv /usr/local/sbin/new /usr/local/sbin/paxshmd'
in_machine systemctl daemon-reload && in_machine systemctl daemon-reexec && in_machine systemctl try-restart paxshmd || fail 'an upgrade fails'
nothing_is_lost 'an upgrade'

in_machine systemctl restart paxshmd banana cherry || fail 'a restart of all fails'
nothing_is_lost 'a restart of all voters at once'

in_machine systemctl kill --kill-whom=main -s KILL paxshmd 2>/dev/null || in_machine systemctl kill --kill-who=main -s KILL paxshmd
until_true 'systemd starts a keeper that was killed' has_logged event=state.continues 4
nothing_is_lost 'the death of the keeper'

type Add
until_true 'it reads the configuration again' has_logged event=config.reloaded
nothing_is_lost 'a reload'

# ---- a mistake in the configuration ----

echo 'host damson {' >>"$conf"
in_machine systemctl reload paxshmd 2>/dev/null && fail 'systemctl reload hides that the configuration is wrong'
nothing_is_lost 'a reload of a wrong configuration'
in_machine systemctl restart paxshmd 2>/dev/null && fail 'it starts with a wrong configuration'
cp "$work/good" "$conf"
in_machine systemctl restart paxshmd || fail 'it does not start when the configuration is mended'
nothing_is_lost 'a restart with a wrong configuration'

in_machine touch /run/free
wait $holder || fail 'the holder has lost its lock'
wait $job || fail 'the program has lost its name'
wait $waiter || fail 'the waiter got no lock'
in_machine rm /run/free

# ---- STOPWATCH=N prints how long programs wait, for N restarts of each kind ----

if [ "${STOPWATCH:-0}" -gt 0 ]; then
	# shellcheck disable=SC2086
	${CC:-cc} -O2 -iquote . -o "$work/local/bin/stopwatch" tests/cluster/rigs/stopwatch_main.c tests/cluster/rigs/stopwatch.c "$BUILD/libpaxshm.a" -pthread || exit 1
	in_machine paxctl leader move banana >/dev/null
	for n in $(seq "$STOPWATCH"); do
		# shellcheck disable=SC2016
		waits=$(in_machine stopwatch 'kill -9 $(pgrep -x -P $(systemctl show -P MainPID paxshmd) paxshmd) && sleep 0.2' 'systemctl restart paxshmd && sleep 0.2') || fail 'a program does not go on'
		echo "longest wait of a program: ${waits% *} us at a restart of the agent, ${waits#* } us at one of the service"
	done
fi

# ---- stop ----

in_machine paxctl lock idle -- true
in_machine paxctl lock mine -- sh -c "$hold" 2>/dev/null &
holder=$!
until_true 'apple holds a lock again' in_machine paxctl holder mine
continued=$(logged event=state.continues)
in_machine systemctl stop paxshmd || fail 'it does not stop'
[ "$(in_machine systemctl show -P Result paxshmd)" = success ] || fail 'it does not stop in peace'
in_machine paxctl status >/dev/null 2>&1
[ $? = 69 ] || fail 'programs are not told that there is no agent'
banana paxctl lock -w 30 idle -- sh -c '[ -z "$PAXSHM_OWNER_DIED" ]' || fail 'a lock that no program held was not given back'
banana paxctl lock -w 30 mine -- sh -c '[ "$PAXSHM_OWNER_DIED" ]' || fail 'a lock that a program held does not come free with the lease'
wait $holder && fail 'the holder is not told that it has lost its lock'
in_machine systemctl start paxshmd || fail 'it does not start again'
until_true 'it votes again' in_machine paxctl status --settled
[ "$(logged event=state.continues)" = "$continued" ] || fail 'sessions have outlasted a stop'

# ---- after a power cut, the cluster recovers without an administrator ----

last=$(token k)
power_off
power_on
until_true 'the cluster comes back' in_machine paxctl status --settled
[ "$(token k)" -gt "$last" ] || fail 'a token has not risen'
exit $bad
