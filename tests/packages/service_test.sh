#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# A host that runs the previous release as root, from `make install`, changes to the packages while programs of two
# users hold locks. The service then runs under its own account and serves those users, also where /proc hides them. The
# machine is the voter apple; banana and cherry run as root, and change their release together with it.
# shellcheck disable=SC2016
set -u

. tests/cluster/rigs/old_release.sh
build_old all build/paxbench
. tests/packages/machine.sh

logged() { in_machine journalctl -o cat -u paxshmd | grep -- "$1"; }
# of_service FIELD: prints that field of /proc/PID/status for the keeper and the agent, only once if they agree.
of_service() {
	in_machine sh -c 'for pid in $1 $(pgrep -x -P $1 paxshmd); do sed -n "s/^$2:.//p" /proc/$pid/status; done' - "$(keeper)" "$1" | cut -f 1 | uniq
}
banana() { in_machine env PAXSHM_SOCKET=/run/banana.sock "$@"; }
token() { as alice 'paxctl lock -w 30 rising -- printenv PAXSHM_TOKEN'; }
holders() { { banana paxctl holder --json results && banana paxctl lookup --json server; } | grep -E '"(pid|token)"'; }

nothing_is_lost() {
	until_true "$1: all vote" in_machine paxctl status --settled
	[ "$(holders)" = "$before" ] || fail "$1: $(holders), and before: $before"
	kill -0 $holder $waiter $server || fail "$1: a program has ended"
	! logged 'event=state.refused\|event=store.failed' || fail "$1: the sessions were not kept"
	[ $bad = 0 ] || exit 1
}

# ---- the previous release, as its README installs it ----

cp -aH "$old" "$work/var/old"
step 'the earlier release is installed' in_machine sh -ec 'make -s -C /var/old -o all install; paxshmd --create-key'
conf=$work/etc/paxshm/paxshmd.conf
printf 'cluster = physics\ndefault_space = shared\nhost_lease_ms = 20000\nleader_lease_ms = 1000\n' >"$conf"
n=0
for name in apple banana cherry; do
	n=$((n + 1))
	echo "host $name { id = $n address = 127.0.0.1:740$n }" >>"$conf"
	[ $name = apple ] || printf '[Service]\nType=notify\nKillMode=mixed\nFileDescriptorStoreMax=2\nEnvironment=FDSTORE=2
ExecStart=/var/old/build/paxshmd %s\n[Install]\nWantedBy=multi-user.target\n' \
		"--config /etc/others.conf --host $name --socket /run/$name.sock --state /var/lib/$name" >"$units/$name.service"
done
{ cat "$conf" && echo 'key = /etc/others.key'; } >"$work/etc/others.conf"
cp -p "$work/etc/paxshm/key" "$work/etc/others.key"
echo PAXSHMD_OPTIONS=--bootstrap >"$work/etc/default/paxshmd"
step 'the earlier release starts' in_machine systemctl enable --now paxshmd banana cherry
until_true 'the cluster begins' in_machine paxctl status --settled
until_true 'apple has its era file' ls "$work/var/lib/paxshm/era.physics.1"
[ "$(of_service Uid)" = 0 ] || fail 'the earlier release does not run as root'

hold='until [ -e /run/free ]; do sleep 0.1; done'
as alice "exec paxctl lock --grace 0 results -- sh -c '$hold'" &
holder=$!
until_true 'alice holds a lock' in_machine sh -c 'paxctl why results | grep -F "(sh)"' # at first paxctl holds it
as bob "exec paxctl run --grace 0 server -- sh -c '$hold'" &
server=$!
until_true 'bob has a name' in_machine paxctl lookup server
until_true 'banana knows both' banana sh -c 'paxctl holder results && paxctl lookup server'
as bob 'exec paxctl lock results -- true' &
waiter=$!
until_true 'bob waits' in_machine sh -c 'paxctl ls --json | grep "\"waiting_here\": 1"'
before=$(holders) files=$(cat "$work/etc/paxshm/key" "$work/var/lib/paxshm/founded")
[ "$(echo "$before" | wc -l)" = 4 ] || fail "holders are not shown: $before"

# ---- the change to the packages, as they advise it ----

packages='/var/dist/libpaxshm0_*.deb /var/dist/paxshmd_*.deb /var/dist/paxshm-tools_*.deb'
step 'the packages are installed' in_machine sh -c "dpkg -i $packages"
step_says 'hides this package.*Run "make uninstall"'
advice=$(sed -n 's/.*in its source directory, then: //p' "$work/said")
sed -i 's|/var/old/build|/usr/sbin|' "$units/banana.service" "$units/cherry.service"
step 'the advice' in_machine sh -ec "make -s -C /var/old uninstall; $advice banana cherry"
nothing_is_lost 'the change to the packages'

account=$(in_machine id -u paxshm)
[ "$(of_service Uid)" = "$account" ] && [ "$account" != 0 ] || fail "the service runs as $(of_service Uid)"
[ "$(of_service CapEff)" = 0000000000000000 ] || fail "the service uses capabilities: $(of_service CapEff)"
[ "$(of_service CapPrm | xargs)" = '0000000000000020 0000000000000000' ] || fail "more than the keeper's CAP_KILL is kept: $(of_service CapPrm)"
[ "$(cat "$work/etc/paxshm/key" "$work/var/lib/paxshm/founded")" = "$files" ] || fail 'key or mark have changed'
[ -z "$(find "$work/etc/paxshm/key" "$work/var/lib/paxshm" ! -uid "$account")" ] || fail 'key, mark or era file were not taken over'
step 'root checks the configuration' in_machine paxshmd --check --config /etc/paxshm/paxshmd.conf

# ---- programs of other users ----

# serves_users WHEN: checks that the service works for alice and bob. WHEN labels the messages.
serves_users() {
	step "$1: a lock" as alice 'paxctl lock -w 30 mine -- paxctl holder --json mine'
	step_says '"program": "paxctl"'
	step_says '"pid": [1-9]'
	step "$1: the holder, for another user" as bob 'paxctl why results'
	step_says 'paxctl'
	step "$1: a holder that is killed" as alice 'paxctl lock dying -- sh -c "kill -9 \$PPID" || true'
	step "$1: its lock comes free" as bob 'paxctl lock -w 30 dying -- true'

	as bob 'exec paxctl run echo -- paxctl recv -- cat' 2>/dev/null &
	echo=$!
	until_true "$1: a message between users" as alice '[ "$(paxctl call echo hello)" = hello ]'
	step "$1: a message from another host" banana paxctl call echo hello
	step_says '^hello'
	step "$1: alice may not stop a program of bob" as alice '! paxctl stop echo && paxctl alive echo'
	step "$1: bob stops it" as bob 'paxctl stop echo'
	wait $echo

	step "$1: a running program gets a name" as alice 'sleep 600 & trap "kill $!" EXIT; paxctl register --pid $! sleeper; paxctl alive sleeper'
	until_true "$1: its name ends with it" as alice '! paxctl alive sleeper'
}
serves_users 'under its account'

agent=$(in_machine pgrep -x -P "$(keeper)" paxshmd)
in_machine grep -q '^VmLck:.*[1-9]' "/proc/$agent/status" || [ "$(ulimit -Hl)" != unlimited ] || fail 'the agent has not locked its memory'
if in_machine grep -q '^Max realtime priority *0' "/proc/$agent/limits"; then
	not_tried 'real-time priority and locked memory under the account (systemd may not raise limits here)'
else
	in_machine chrt -p "$agent" | grep -q SCHED_RR || fail 'the agent has no real-time priority'
fi

# ---- restarts keep the sessions ----

step 'a restart' in_machine systemctl restart paxshmd
nothing_is_lost 'a restart'
was=$(keeper)
step 'an upgrade of the packages' in_machine sh -c "dpkg -i $packages"
[ "$(keeper)" != "$was" ] || fail 'an upgrade does not restart the service'
nothing_is_lost 'an upgrade of the packages'
leaves_another_protocol_alone "dpkg -i $packages"
nothing_is_lost 'an upgrade to another protocol'

in_machine sh -c 'cp /etc/others.key /etc/paxshm/new && mv /etc/paxshm/new /etc/paxshm/key'
step 'a reload with a key that root has copied' in_machine systemctl reload paxshmd
until_true 'it reads the configuration again' logged event=config.reloaded

# ---- /proc hides other users ----

step 'hidepid' in_machine sh -ec 'mount -o remount,hidepid=2 /proc; systemctl restart paxshmd'
nothing_is_lost 'a restart with hidepid'
[ "$(of_service CapEff)" = 0000000000080000 ] || fail "with hidepid the service has not just CAP_SYS_PTRACE: $(of_service CapEff)"
serves_users 'with hidepid'

in_machine touch /run/free
wait $holder || fail 'the holder has lost its lock'
wait $server || fail 'the program has lost its name'
wait $waiter || fail 'the waiter got no lock'

# ---- a power cut: the founding mark prevents a second bootstrap, and the era file keeps tokens rising ----

last=$(token) era=$(cksum <"$work/var/lib/paxshm/era.physics.1")
power_off
power_on
until_true 'the service is ready' in_machine systemctl is-active paxshmd
step 'the cluster comes back' as alice 'paxctl lock -w 120 rising -- true'
[ "$(token)" -gt "$last" ] || fail 'a token has not risen'
! logged event=cluster.founding || fail 'apple has founded a second cluster'
[ "$(cksum <"$work/var/lib/paxshm/era.physics.1")" != "$era" ] || fail 'the era file of the earlier release is not continued'
# After the reboot, the packaged keeper has created its socket for systemd's descriptor store. Check its buffer size.
in_machine ss -xm | grep -q 'tb134217728' || fail 'the descriptor store has no room for all sessions'

step 'the packages are purged' in_machine dpkg --purge paxshm-tools paxshmd libpaxshm0
! in_machine systemctl -q is-active paxshmd || fail 'the service outlasts its package'
[ "$(cat "$work/etc/paxshm/key" "$work/var/lib/paxshm/founded")" = "$files" ] || fail 'key or mark have gone with the package'
exit $bad
