#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tests that paxshm_ensure() waits for an agent that is silent for longer than the 10 s in which a session must open.
# shellcheck disable=SC2016
. tests/common.sh
in_cluster -n 1 --config host_lease_ms=120000
export PYTHONPATH="$BUILD/python" PYTHONDONTWRITEBYTECODE=1
python3 -c 'import paxshm' 2>/dev/null || skip 'ensure() with a slow agent (make python)'

cat >caller.py <<'END'
import os, sys, time, paxshm
name, timeout = sys.argv[1], float(sys.argv[2])
paxshm.lookup(name)
os.mkdir(name)
while not os.path.exists("stopped"):
    time.sleep(0.02)
paxshm.ensure(name, ["sleep", "600"], timeout)
END
python3 caller.py limited 300 &
limited=$!
python3 caller.py unlimited -1 &
unlimited=$!
python3 caller.py brief 12 2>said &
brief=$!
for name in limited unlimited brief; do until_true "$name has a session" test -e $name; done

# This paxctl already has its session, and starts its guard when the output file can be opened.
mkfifo output
paxctl ensure --output output guard -- sleep 600 >/dev/null &
guard=$!
until_true 'paxctl is about to start its guard' sh -c 'ls -l /proc/$0/fd | grep -q "/tmp/paxshm-.*guard"' $guard

agent=$(paxctl status --json | field agent_pid)
kill -STOP "$PAXCLUSTER_PID_1" "$agent" || exit 1
touch stopped && exec 3<>output
wait $brief
kill -CONT "$agent" "$PAXCLUSTER_PID_1"
grep -q Timeout said || fail "the wait has not ended at its deadline: $(cat said)"
for one in $limited:limited $unlimited:unlimited $guard:guard; do
	wait "${one%:*}" && paxctl stop "${one#*:}" || fail "${one#*:} has not waited for the agent"
done
remove_outputs
exit $bad
