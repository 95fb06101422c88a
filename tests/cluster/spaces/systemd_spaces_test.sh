#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Spaces under a real systemd, with the unit and the account that the packages install. The machine is the voter apple;
# the observer banana is a copy of the unit. Two users hold locks while the service is restarted and reloaded.
# shellcheck disable=SC2016
set -u

for_packages=yes
. tests/cluster/rigs/systemd.sh

conf=$work/etc/paxshm/paxshmd.conf
mkdir -p "$work/local/sbin" "$work/local/bin"
cp "$BUILD/paxshmd" "$work/local/sbin" && cp "$BUILD/paxctl" "$work/local/bin" || exit 1
"$BUILD/paxshmd" --create-key "$work/etc/paxshm/key" >/dev/null || exit 1
printf '%s:x:%s:%s::/:/bin/sh\n' paxshm 900 900 ann 1001 1001 ben 1002 1002 >>"$work/etc/passwd"
echo 'paxshm:x:900:' >>"$work/etc/group"
cat >"$conf" <<-END
	cluster = physics
	host_lease_ms = 6000
	spaces = 300
	default_space = user
	host apple { id = 1 address = 127.0.0.1:7401 }
	host banana { id = 2 address = 127.0.0.1:7402 role = observer }
END
sed -e 's|@SBINDIR@|/usr/local/sbin|' -e '/^\[Service\]$/r tools/packaging/service/account.conf' \
	tools/paxshmd/paxshmd.service.in >"$units/paxshmd.service"
sed 's|--config [^ ]*|& --host banana --socket /run/paxshm/banana|' "$units/paxshmd.service" >"$units/banana.service"
echo 'PAXSHMD_OPTIONS=--bootstrap' >"$work/etc/default/paxshmd"

as() { uid=$1 && shift && in_machine setpriv --reuid "$uid" --regid "$uid" --clear-groups "$@"; }
ann() { as 1001 paxctl "$@"; }
ben() { as 1002 paxctl --socket /run/paxshm/banana "$@"; }
logged() { in_machine journalctl -o cat | grep -c -- "$1"; }
has_logged() { [ "$(logged "$1")" -ge "$2" ]; }
holders() { { ann holder --json k && ben holder --json k; } | grep -E '"(pid|token)"'; }
sleeps_under_k() { "$1" why k | grep -F '(sleep)'; } # at first paxctl holds it
holders_are_as_before() { [ "$(holders)" = "$before" ]; }
token() { ann lock -w 30 k -- sh -c 'echo "$PAXSHM_TOKEN"'; }

power_on
in_machine systemctl start paxshmd && : >"$work/etc/default/paxshmd" && in_machine systemctl start banana || fail 'it does not start'
until_true 'the site begins' in_machine paxctl status --settled

first_token=$(token) || fail 'a user gets no lock'
ann lock --grace 0 k -- sleep 600 2>/dev/null &
of_ann=$!
ben lock --grace 0 k -- sleep 600 2>/dev/null &
of_ben=$!
until_true 'a user holds k on the voter' sleeps_under_k ann
until_true 'another user holds k on the observer' sleeps_under_k ben
before=$(holders)

# have_rights PATTERN CAPABILITIES: the processes with that command line run under the account, with this status line.
have_rights() {
	pids=$(in_machine pgrep -f "$1") || fail "no process matches $1"
	for pid in $pids; do
		in_machine grep -qx 'Uid:.900.900.900.900' "/proc/$pid/status" && in_machine grep -qx "$2" "/proc/$pid/status" ||
			fail "$1 has other rights: $(in_machine grep -E '^(Uid|Cap)' "/proc/$pid/status")"
	done
}
have_rights '^paxshmd --agent' 'CapPrm:.0*'
have_rights '^paxshmd --space' 'CapEff:.0*'
have_rights '^paxshmd: lock-' 'CapEff:.0*20' # CAP_KILL

# nothing_is_lost EVENT: after the event, both users still hold their locks, and can take new ones.
nothing_is_lost() {
	until_true "$1: all spaces settle" in_machine paxctl status --settled
	until_true "$1: the holders stay" holders_are_as_before
	ann lock -w 30 other -- true && ben lock -w 30 other -- true || fail "$1: a user gets no new lock"
	kill -0 $of_ann $of_ben || fail "$1: a program has ended"
	[ $bad = 0 ] || exit 1
}

in_machine systemctl restart paxshmd banana || fail 'a restart fails'
nothing_is_lost 'a restart'

# Reload with a new program file, and with capacities that apply only to new spaces.
echo 'space "user" { locks = 8192  sessions = 1024 }' >>"$conf"
in_machine sh -c 'cp /usr/local/sbin/paxshmd /usr/local/sbin/new && mv /usr/local/sbin/new /usr/local/sbin/paxshmd'
in_machine systemctl reload paxshmd banana || fail 'a reload fails'
until_true 'all spaces are reloaded' has_logged 'space=.* event=config.reloaded' 3
nothing_is_lost 'a reload'

# The second restart may come before the spaces have started.
in_machine sh -c 'systemctl restart paxshmd banana && systemctl restart paxshmd banana' || fail 'two restarts fail'
nothing_is_lost 'two restarts'
[ "$(logged 'event=\(space.failed\|state.refused\|store.failed\)')" = 0 ] || fail 'a space has failed'

in_machine systemctl stop paxshmd banana || fail 'it does not stop'
[ "$(in_machine systemctl show -P Result paxshmd)" = success ] || fail 'the stop is not clean'
in_machine pgrep -axu paxshm paxshmd && fail 'processes outlast a stop'
wait $of_ann && fail 'the holder on the voter is not told that it has lost its lock'
wait $of_ben && fail 'the holder on the observer is not told that it has lost its lock'
until_true 'the fences end with the holders' in_machine sh -c '! pgrep -u paxshm'

in_machine systemctl start paxshmd || fail 'it does not start again'
until_true 'the spaces come back' in_machine paxctl status --settled
[ "$(token)" -gt "$first_token" ] || fail 'a token has not risen'
exit $bad
