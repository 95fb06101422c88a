#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# If all sessions of a host are in use, `paxctl lock` waits for a session, and read-only commands still work.
set -u

. tests/common.sh
in_cluster -n 1 --config sessions=4

# Four commands occupy all sessions until the file "go" exists.
for i in 1 2 3 4; do
	paxctl lock "key $i" -- sh -c "touch runs.$i; until [ -e go ]; do sleep 0.05; done" &
done
until [ -e runs.1 ] && [ -e runs.2 ] && [ -e runs.3 ] && [ -e runs.4 ]; do sleep 0.05; done

for command in status ls 'holder key\ 2' 'why key\ 3' 'top -d 0.1'; do
	eval "set -- $command"
	status "all sessions are in use: $command" 0 timeout 30 paxctl "$@"
done
status '-n does not wait for a session' 69 paxctl lock -n other -- touch wrong
says '-n does not wait for a session' 'all 4 sessions .* "sessions"'
status '-w waits no longer' 69 paxctl lock -w 0.2 other -- touch wrong

jobs=
for i in 5 6 7 8 9 10 11 12; do
	paxctl lock other -- touch "ran.$i" &
	jobs="$jobs $!"
done
sleep 0.2
touch go
for job in $jobs; do
	wait "$job" || fail "a job that waited ended with $?"
done
[ "$(ls ran.* | wc -l)" = 8 ] || fail "ran: $(ls ran.*)"
[ ! -e wrong ] || fail 'a command ran without its lock'
wait
exit $bad
