#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# A command of `paxctl exec` under a lock or a name gets the token, and does not outlive the lock or name, even if its
# caller is killed, stopped or lost with its host. Host 4 is an observer, which the test kills at the end.
# shellcheck disable=SC2016,SC2153,SC2317
set -u

. tests/common.sh
export PAXSHM_NO_STARTER=1
in_cluster --observers=1 --config host_lease_ms=4000 </dev/null

key=$work/results/of/a/command/that/runs/on/another/host/under/a/lock
PAXSHM_PERMIT=starters paxctl --socket "$two" starter &
starter=$!
trap 'kill $starter; wait' EXIT
until_true 'the starter' paxctl alive "paxshm.starter/$(id -u)/host2"

# stubborn NAME: a command that records each SIGTERM in NAME.told, and keeps running until NAME.go exists.
cat >stubborn <<'END'
#!/bin/sh
trap 'echo told >>"$1.told"' TERM
echo $$ >"$1.pid"
until [ -e "$1.go" ]; do sleep 0.05; done 2>/dev/null
END
chmod +x stubborn
runs() { until_true "$1: the command runs" test -s "$1.pid"; }
is_gone() { has_ended "$(cat "$1.pid")"; }
is_paused() { is_stopped "$(cat "$1.pid")"; }

echo 'env | grep -E "^PAXSHM_(KEY|TOKENS?|PERMIT|ENCLOSING|NAME|NAME_TOKEN)=" | sort' >variables
for guard in "lock $key" "lock -j 2 $key.j --also $key" "run $key"; do
	# shellcheck disable=SC2086
	status "$guard" 0 paxctl $guard -- sh -c 'sh variables >here; paxctl exec --host host2 sh variables >there'
	{ grep -q TOKEN= here && cmp -s here there; } || fail "$guard: the variables differ: $(cat here there)"
done

paxctl lock -F "$key" -- paxctl exec --host host2 ./stubborn killed &
runs killed
kill -KILL $!
until_true 'the command ends with a killed caller' is_gone killed
[ ! -e killed.told ] || fail 'the command had a grace time after its lock'

# A stopped caller cannot renew its remote command's deadline, although its host keeps the lock.
paxctl lock "$key.stopped" -- sh -c 'echo $$ >caller.pid; exec paxctl exec --host host2 ./stubborn stopped' &
stopped=$!
runs stopped
kill -STOP "$(cat caller.pid)"

# Kill the callers with their host. The processes that run their commands on host 2 then get no notice.
callers=
for guard in lock run; do
	PAXSHM_SOCKET=$PAXSHM_SOCKET_4 paxctl $guard "$key" -- paxctl exec --host host2 ./stubborn $guard 2>/dev/null &
	callers="$callers $!"
	runs $guard
done
paxcluster kill --keeper "$PAXCLUSTER_DIR" 4 >/dev/null
nexts=
for guard in lock run; do
	paxctl $guard -w 30 "$key" -- sh -c '! kill -0 "$(cat $0.pid)" 2>/dev/null' $guard &
	nexts="$nexts $!"
done
for next in $nexts; do
	wait "$next" || fail 'a command has outlived the lock or name of a lost host'
done
[ "$(cat lock.told run.told | xargs)" = 'told told' ] || fail 'not one SIGTERM for each command of a lost host'
# shellcheck disable=SC2086
wait $callers

until_true 'the command of a stopped caller is held' is_paused stopped
: >stopped.go
kill -CONT "$(cat caller.pid)"
wait $stopped || fail 'the command of a stopped caller does not continue'
[ ! -e stopped.told ] || fail 'the command of a stopped caller got SIGTERM'
exit $bad
