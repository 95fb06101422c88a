#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#
# An array of TASKS jobs under Slurm, with nothing but PAXSHM_POOL, does PIECES pieces of work and draws a number for
# each. A fifth of the tasks are cancelled, killed or suspended, preferably the one that has the voter. Then only idle
# holders run, and the one that has the voter is struck in each of these ways. No other job may fail. Each of those also
# has a Python program inside a lock. Nobody wants that lock, so the program must survive even its job's suspension.
#
# MOUNTS=bindfs: each node sees the pool through a mount of its own that caches names, attributes and data. The mounts
# stall, and the disk below them is full for a while. `make nfs INSIDE=tests/jobs/pool_storm.sh` uses real NFS.
# shellcheck disable=SC2016,SC2154,SC2317
set -u
: "${TASKS:=200}" "${PIECES:=1000}" "${MOUNTS:=}" "${SEED:=1}"

. tests/jobs/expect.sh
if [ -z "${NODES_HOME:-}" ]; then
	why=$(tests/jobs/nodes -q) || skip "a pool under Slurm ($why)"
	[ -z "$MOUNTS" ] || needs 'mounts that cache' bindfs
	make_work
	mkdir "$work/disk" && cp -rL "$BUILD/python" "$work" && chmod -R a+rX "$work"
	export PYTHON_PACKAGE=$work/python
	disk=$work/disk unshare -m sh -c 'mount -t tmpfs -o size=16m,mode=777 disk "$disk" && exec tests/jobs/nodes \
		-k "${disk%/*}" -k "$disk" -o SchedulerParameters=batch_sched_delay=0,sched_min_interval=0 -l -- "$0"' "$0"
	exit
fi
mkdir -m 777 "$NODES_HOME/storm.$$" && cd "$NODES_HOME/storm.$$" && mkdir -m 777 shared || exit 1
pool=$PWD/shared/pool patience=900 RANDOM=$SEED
events=/run/nodes/storm.$$ # the log of events is outside the home, because NFS does not append atomically
install -m 666 /dev/null "$events"

if [ "$MOUNTS" = bindfs ]; then
	for n in 1 2 3; do
		on-node $n bindfs -o attr_timeout=3,entry_timeout=3,negative_timeout=3 "$disk" shared || exit 1
	done
elif [ "$(stat -f -c %T .)" != nfs ]; then # create the pool here: a batch job refuses on a local disk
	as-user env PAXSHM_POOL="$pool" paxctl job -- true
fi

# A piece of work logs each of its steps, so that two overlapping attempts would show as interleaved lines.
program piece <<END
note() { echo "\$1 \$PAXSHM_TOKEN \$2" >>$events; }
[ ! -e done/\$1 ] || note \$1 marked
note \$1 "begins \$SLURM_JOB_ID"
number=\$(paxctl count next) || exit
note \$1 "number \$number"
sleep 0.3
note \$1 ends
END
# Each task of the array does a few pieces of work. Many of those that it tries are in progress or done.
program task <<END
first=\$(((SLURM_ARRAY_TASK_ID - 1) * $PIECES / $TASKS + 1))
for i in \$(seq \$first \$((first + 2 * $PIECES / $TASKS))); do
	paxctl once -n done/\$((i % $PIECES)) -- ./piece \$((i % $PIECES))
	case \$? in 0 | 1) ;; *) echo "task \$SLURM_JOB_ID has failed" >>$events; exit 1 ;; esac
done
END
program rest <<END
for i in \$(seq 0 $((PIECES - 1))); do paxctl once done/\$i -- ./piece \$i || exit; done
END

cat >inside.py <<END
import os, time, paxshm
with paxshm.Lock("inside." + os.environ["SLURM_JOB_ID"]):
    with open("$events", "a") as events:
        print("program", os.environ["SLURM_JOB_ID"], "holds", file=events)
    while not os.path.exists("$events.end"):
        time.sleep(1)
END
program holder <<END
export PYTHONPATH=${PYTHON_PACKAGE:-$NODES_HOME/.local/lib/paxshm/python}
/usr/bin/python3 inside.py && echo "program \$SLURM_JOB_ID finishes" >>$events &
paxctl lock --no-pause idle.\$SLURM_JOB_ID -- sh -c 'echo task \$SLURM_JOB_ID holds >>$events
	until [ -e $events.end ]; do sleep 1; done' || echo "task \$SLURM_JOB_ID has failed" >>$events
wait
END

submit() { as-user env PAXSHM_POOL="$pool" PATH="$PATH" sbatch --parsable --open-mode=append --output=output "$@"; }
running() { squeue -h -t R -o "%A %N"; }

# Chooses the job for the next fault: the one that runs the voter, or any other.
choose_victim() {
	local owner
	owner=$(pgrep -o -x pool-owner) && ((RANDOM % 4)) && job_of "$owner" && return
	running | awk -v n=$RANDOM '{ id[NR] = $1 } END { if (NR) print id[n % NR + 1] }'
}

# Cancels, kills or suspends the job. Every second call first waits until the job begins a piece of work.
strike() { # strike JOB
	local task
	task=$(squeue -h -o '%A %i' | sed -n "s/^$1 //p") # ARRAY_INDEX: the last task's own id would mean the whole array
	((struck % 2)) || grep -q " begins $1\$" < <(timeout 10 tail -n 0 -f "$events")
	echo "task $1 is struck" >>"$events"
	# shellcheck disable=SC2046
	case $((RANDOM % 3)) in
	0) scancel "$task" ;;
	1) kill -KILL $(processes_of "$1") ;;
	2) scontrol suspend "$task" && { sleep $((RANDOM % 8 ? 6 : 40)) && scontrol resume "$task"; } & ;;
	esac
}

disturb_mounts() {
	if ((RANDOM % 2)); then
		pkill -STOP -n -x bindfs && sleep 4
		pkill -CONT -x bindfs
	else
		cat /dev/zero >"$disk/results"
		sleep 2
		rm "$disk/results"
	fi
}

submit --wait --wrap 'paxctl value next 0' >/dev/null || fail "the first job: $(cat output)"
submit --array=1-"$TASKS" task >/dev/null
struck=0
until queue_is_empty; do
	left=$(squeue -h -r | wc -l)
	if ((struck * 5 < TASKS - left + 5 && struck * 5 < TASKS)) && victim=$(choose_victim 2>/dev/null) &&
		[ -n "$victim" ] && ! grep -q "^task $victim is struck" "$events"; then
		strike "$victim" 2>/dev/null
		((++struck % 5)) || [ -z "$MOUNTS" ] || disturb_mounts 2>/dev/null
	fi
	sleep 0.3
done
wait
submit --wait rest >/dev/null || fail "the last job: $(tail output)"

running_voter() { for pid in $(pgrep -x pool-owner); do job_of "$pid"; done 2>/dev/null | grep -m 1 -Fx -f <(squeue -h -t R -o %A); }
all_hold() { [ "$(grep -c ' holds$' "$events")" = 12 ]; }
for _ in 1 2 3 4 5 6; do submit --mem=100 holder >/dev/null; done
await all_hold
for way in 'scontrol suspend' scancel 'scancel --full --signal=KILL'; do
	victim=$(running_voter)
	! grep -q "^task $victim is struck" "$events" || fail "the job $victim still has the voter"
	echo "task $victim is struck" >>"$events"
	$way "$victim" || fail "no holder has the voter before $way"
	[[ $way != scancel* ]] || echo "program $victim is cancelled" >>"$events"
	sleep 35 # wait for longer than a lease
done
squeue -h -t S -o %A | xargs -r -n 1 scontrol resume
sleep 5 # the fence would kill within this time
touch "$events.end"
await queue_is_empty

awk -v pieces="$PIECES" '
	function wrong(text) { print "FAILED: " text; bad = 1 }
	$1 == "task" { if ($4 == "struck") struck[$2]; else if ($4 == "failed") failed[$2]; next }
	$1 == "program" { if ($3 == "holds") inside[$2]; else delete inside[$2]; next }
	$2 < token[$1] { wrong("two attempts at piece " $1 " have run at the same time") }
	{ token[$1] = $2 }
	$3 == "marked" { wrong("piece " $1 " has begun after its marker") }
	$3 == "number" && drawn[$4]++ { wrong("the number " $4 " was given twice") }
	$3 == "begins" { attempts++ }
	$3 == "ends" && !ended[$1]++ { done++ }
	END {
		for (task in failed)
			if (!(task in struck))
				wrong("task " task " has failed, although nothing was done to it")
		for (job in inside) {
			wrong("the healthy program of job " job " was killed, or has lost its lock")
			killed++
		}
		if (done != pieces)
			wrong(done " of " pieces " pieces were done to their end")
		if (attempts == pieces)
			wrong("no fault has interrupted a piece")
		print done " pieces in " attempts " attempts; " killed + 0 " healthy programs were killed"
		exit bad
	}' "$events" || { bad=1 && tail -n 40 output; }
[ "$(find ./done -type f | wc -l)" = "$PIECES" ] || fail 'markers are missing'
[ -z "$MOUNTS" ] || pool=$disk/pool
echo "$struck of $TASKS tasks were struck; $(cat "$pool"/log.voter* | grep -c journal.restored) voters; $SECONDS s"
exit $bad
