#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#
# Cancels jobs under Slurm's SignalChildrenProcesses, with which a command gets SIGTERM from Slurm and from paxctl. The
# manual's trap must still wait for the checkpoint. It needs Slurm 23.02 or later: see with-scheduler.
# shellcheck disable=SC2016,SC2317
set -u
cluster=(-c -g SignalChildrenProcesses=yes)
. tests/jobs/slurm.sh
. "$top/tests/recipes/shown.sh"

# keeps_checkpoints SHELL LINES: cancels four jobs in turn, whose LINES run the manual's trap in the file "step".
keeps_checkpoints() {
	program simulate <<<'trap "trap \"\" TERM; sleep 1; touch saved; exit 1" TERM; touch begun; while :; do sleep 0.1; done'
	{ echo "#!$1" && print_sample docs/failures.md trap; } >step && chmod +x step
	as-user sh -c 'echo $$ >server && exec paxctl serve --lease 10 "$PWD/pool"' 2>server.log &
	await grep serving server.log
	for round in 1 2 3 4; do
		rm -f begun saved
		submit --nodes=1 <<<"export PAXSHM_POOL=\$PWD/pool
$2"
		await test -e begun
		scancel "$id"
		exits 0 as-user env PAXSHM_POOL="$PWD/pool" paxctl job -- paxctl lock -w 60 k -- test -e saved
		finish >out
		[ -e saved ] || fail "the checkpoint of round $round is lost: $(cat out)"
	done
	kill "$(cat server)"
	wait
	remove_folders_of_killed_agents
}

test_bash_under_exec() { keeps_checkpoints /bin/bash 'exec paxctl lock k -- ./step'; }
test_sh_under_exec() { keeps_checkpoints /bin/sh 'exec paxctl lock k -- ./step'; }

run_cases
