#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#
# Tests that a suspension, a cancel during a checkpoint, a stalled home and a lost voter harm no healthy holder, under
# Slurm and Open MPI with the default leases. The ranks hold their locks through the library, and two commands through
# paxctl. Each holds a plain lock, which is private under paxctl job, and a file's lock in the default pool.
# shellcheck disable=SC2016,SC2317
set -u
. tests/common.sh
cluster=(-c -o KillWait=90)
needs 'healthy holders under Open MPI' mpicc.openmpi
. tests/jobs/slurm.sh

mpicc.openmpi -pthread -I"$top/lib" -o /run/nodes/bin/ranks "$top/tests/jobs/mpi_ranks.c" -L"$BUILD" \
	-Wl,-rpath,"$BUILD" -lpaxshm || exit 1
${CC:-cc} -shared -fPIC -o /run/nodes/server.so "$top/tests/jobs/pool_file_server.c" -ldl || exit 1

# holder NAME: does what a rank does, as a command under paxctl.
program /run/nodes/bin/holder <<'END'
exec paxctl lock "$1" -- paxctl lock --file "data.$1" -- sh -c \
	'trap "" TERM; touch data.$0; until [ -e go ]; do sleep 0.1; done; touch done.$0' "$1"
END

holders=(0 1 2 3 node1 node2)
all_have() { for name in "${holders[@]}"; do [ -e "$1.$name" ] || return; done; }
has_begun() { all_have data || job_has_ended "$id"; }

# start PREFIX LAUNCHER: submits a job of two nodes, and waits until all hold their locks. The start of an MPI program
# can fail by itself: see mpi_test.sh.
start() {
	for _ in 1 2 3; do
		submit --nodelist='node[1-2]' --nodes=2 --ntasks=4 <<END
export OMPI_MCA_mpi_yield_when_idle=1 OMPI_MCA_pml=ob1 OMPI_MCA_btl=self,tcp OMPI_MCA_btl_tcp_if_include=eth0
export SLURM_OVERLAP=1
$1 sh -c 'srun -n2 --mem=0 sh -c "exec holder \\\$(hostname)" & $2 ranks work && wait \$!'
END
		patience=30 eventually has_begun
		! all_have data || return 0
		touch go && finish >out
		rm -f go data.* done.*
	done
	fail "the job does not start: $(cat out)"
}
mpirun='mpirun.openmpi --bind-to none'
locked='paxctl lock --file data.launcher --'

# No holder may have been killed, or have lost a lock.
all_finish() {
	touch go
	exits 0 finish
	all_have 'done' || fail "not all have finished: $(echo done.*; cat out)"
}

after_case() { patience=60 await sh -c '! pgrep -u nobody'; }

test_suspension() {
	start "paxctl job -- $locked" "$mpirun"
	scontrol suspend "$id"
	sleep 50
	scontrol resume "$id"
	sleep 10
	all_finish
}

# cancels PREFIX: the checkpoint takes longer than both leases. The next holders must come after it.
cancels() {
	local name next=()
	start "$1" 'srun --mpi=pmix'
	for name in "${holders[@]}"; do
		as-user paxctl lock -w 200 --file "data.$name" -- test -e "done.$name" 2>"next.$name" &
		next+=($!)
	done
	[[ $1 != *$locked ]] || { as-user paxctl lock -w 200 --file data.launcher -- test -e done.0 & next+=($!); }
	scancel "$id"
	sleep 40
	touch go
	finish >out
	all_have 'done' || fail "not all have saved their work: $(echo done.*; cat out)"
	for name in "${next[@]}"; do wait "$name" || fail "a next holder was too early: $(cat next.* out)"; done
}
test_cancel_with_exec() { cancels "exec paxctl job -- $locked"; }
test_cancel_of_a_job_without_exec() { cancels 'paxctl job --'; }
test_cancel_of_a_lock_without_exec() { cancels "$locked"; }

# The launcher runs under no lock here, because paxctl terminates a command that it cannot pause.
test_stall() {
	as-user mkdir server
	start "LD_PRELOAD=/run/nodes/server.so SERVER=$PWD/server SERVER_FILES=$NODES_HOME/.paxshm paxctl job --" \
		"$mpirun"
	touch server/stalled
	sleep 60
	rm server/stalled
	sleep 10
	all_finish
	prints '^paxshm: process [0-9]+ is paused'
	prints '^paxctl: .* the command is paused'
}

# This case comes last, because the node stays lost.
test_lost_voter() {
	(on-node 3 as-user paxctl serve mine >server 2>&1 &) 2>/dev/null
	await grep serving server
	start "paxctl job -- $locked" "$mpirun"
	lose-node 3
	sleep 45
	all_finish
}

run_cases
