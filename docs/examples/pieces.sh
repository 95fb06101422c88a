#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#SBATCH --array=1-6
#
# The tasks of the array run "./piece NUMBER" once for each number below $pieces. If a task fails, submit the array
# again; "piece" must cope with what a killed attempt has left. After an interruption or outage, the counter stays in
# the pool: `paxctl ls` shows it, and `paxctl value --delete` removes it.
pieces=100
tasks=${SLURM_ARRAY_TASK_COUNT:-1}

# Each run has its own counter, which the first task creates.
next=next.${SLURM_ARRAY_JOB_ID:-$(uname -n).$$}
paxctl value --if-absent "$next" 0 || exit

# Prints the next number. Status 70 means that a number was lost. It may have
# been the one that selects the final pass, so this task then makes that pass.
take() { paxctl count "$next" || { [ $? = 70 ] && echo "$pieces"; }; }

# Work on pieces until no number is left. The final pass repeats failed ones.
while :; do
	i=$(take) || exit
	[ "$i" -lt "$pieces" ] || break
	paxctl once -n "done/$i" -- ./piece "$i"
done

# Each task takes one number too many, so the last one can delete the counter.
if [ "$i" = $((pieces + tasks - 1)) ]; then
	paxctl value --delete "$next"
fi

# The first task that found no piece makes the final pass. So does a requeued
# task, because it may have been that first one.
if [ "$i" != "$pieces" ] && [ "${SLURM_RESTART_COUNT:-0}" = 0 ]; then
	exit 0
fi

# The final pass waits for the pieces in progress, and redoes the missing ones.
status=0
for i in $(seq 0 $((pieces - 1))); do
	if [ ! -e "done/$i" ] && ! paxctl once "done/$i" -- ./piece "$i"; then
		echo "piece $i failed" >&2
		status=1
	fi
done
exit $status
