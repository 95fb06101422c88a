#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#
# Slurm starts 200 tasks at once, BURSTS times. Each task's script is itself the program: paxctl or Python. The machine
# is overloaded then, so joins are slow. Every task must succeed, and add one to a file under its lock.
# shellcheck disable=SC2016,SC2154
set -u
: "${BURSTS:=5}"
tasks=200

. tests/jobs/expect.sh
under_slurm 'bursts under Slurm' -o SchedulerParameters=batch_sched_delay=0,sched_min_interval=0,default_queue_depth=$tasks \
	-o SlurmdTimeout=0 -o MessageTimeout=60 -o "PartitionName=burst Nodes=ALL OverSubscribe=FORCE:$tasks DefMemPerCPU=10"
cd "$NODES_HOME" || exit 1
patience=600
export PAXSHM_POOL=burst PYTHONPATH=$BUILD/python

program paxctl.task <<'END'
exec paxctl lock sum -- sh -c 'n=$(cat sum); sleep 0.01; echo $((n + 1)) >sum; echo ok >$SLURM_ARRAY_TASK_ID.ok'
END
cat >python.task <<'END'
#!/usr/bin/python3
import os, pathlib, time, paxshm
total = pathlib.Path("sum")
with paxshm.Lock("sum"):
    n = int(total.read_text())
    time.sleep(0.01)
    total.write_text(str(n + 1))
pathlib.Path(os.environ["SLURM_ARRAY_TASK_ID"] + ".ok").touch()
END
languages=(paxctl python)
/usr/bin/python3 -c 'import paxshm' || { not_tried 'bursts of Python (make python)' && languages=(paxctl); }

in_pool() { as-user env PAXSHM_POOL="$PAXSHM_POOL" PYTHONPATH="$PYTHONPATH" "$@"; }

in_pool paxctl job -- true || exit 1 # a batch job refuses to create a pool on a local disk
for ((burst = 0; burst < BURSTS; burst++)); do
	task=${languages[burst % ${#languages[@]}]}.task began=$SECONDS
	as-user sh -c 'rm -f ./*.out ./*.ok; echo 0 >sum'
	in_pool timeout $patience sbatch --quiet --wait -p burst --array=1-$tasks -o %a.out "$task" || fail "$task has failed"
	echo "$task: $(find . -name '*.ok' | wc -l) succeeded, $(grep -l waiting: ./*.out | wc -l) were slow, $((SECONDS - began)) s"
	[ "$(cat sum)" = $tasks ] || fail "the sum is $(cat sum)"
	# After ten seconds in the queue, paxctl names the holder.
	! grep -Ev 'waiting:|voter to respond|^paxctl: waiting for sum: held by ' ./*.out || fail 'tasks have printed errors'
done
exit $bad
