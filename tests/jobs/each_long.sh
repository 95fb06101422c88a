#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#
# A job array works through 1,000 pieces with paxctl each, while its tasks are suspended, are cancelled and lose their
# node. The user sets nothing. In the end, each output must be the whole work of one attempt, and nothing else may be
# left. This also runs on real NFS: make nfs NFS=4.2 INSIDE=tests/jobs/each_long.sh
#
# The list has ten stages of 100 pieces. Until the test opens a stage, its pieces wait with half of their output.
# So some faults strike in the middle of a piece, and others at whatever a worker does just after a stage has opened.
# shellcheck disable=SC2016,SC2086,SC2317
set -u
. tests/jobs/expect.sh
under_slurm 'an array of paxctl each'

cd "$NODES_HOME" || exit 1
n_pieces=1000 n_tasks=20 patience=900 flags=/run/nodes/farm

# These files are outside the shared file system, so that the test sees them at once and refreshes no cache.
mkdir -m 777 $flags
for file in begun ended waiting; do install -m 666 /dev/null $flags/$file; done

# The work appends to its output, so that the rows of an earlier attempt would show.
program work <<END
item=\$1 stage=\$((\$1 / 100)) attempt=\$SLURM_JOB_ID.\$\$
echo "\$item \$attempt" >>$flags/begun
exec >>"out/\$item.txt"
echo "\$item \$attempt first"
if [ ! -e $flags/open.\$stage ]; then
	echo "\$stage \${SLURM_ARRAY_JOB_ID}_\$SLURM_ARRAY_TASK_ID \$SLURMD_NODENAME \$item" >>$flags/waiting
	until [ -e $flags/open.\$stage ]; do sleep 0.5; done
fi
echo "\$item \$attempt last"
echo "\$item" >>$flags/ended
END

after_failure() { grep . ./slurm-*.out; }
after_timeout() { squeue --array && exit 1; }
report() { echo "after $SECONDS s: $*"; }

# ---- the stages ----

open_stage() { touch "$flags/open.$1"; }

# These pause between their looks, because processes are slow in an emulated machine.
# has_waiters STAGE COUNT [NODE]
has_waiters() { sleep 0.5 && [ "$(grep -c "^$1 .* ${3:-.*} " $flags/waiting)" -ge "$2" ]; }
has_ended_pieces() { sleep 1 && [ "$(sort -u $flags/ended | wc -l)" -ge "$1" ]; }
all_have_ended() { sleep 2 && queue_is_empty; }

# reach_stage STAGE: waits until two tasks are inside pieces of that stage, and sets $task and $item to the first one's.
reach_stage() {
	await has_waiters "$1" 2
	read -r _ task _ item < <(grep "^$1 " $flags/waiting)
	report "stage $1"
}

task_of_voter() {
	for pid in $(pgrep -x pool-owner); do
		squeue --noheader --array --states=RUNNING --format='%A %i %N' | sed -n "s/^$(job_of "$pid") //p"
	done | grep -m 1 .
}

# Sets $task and $node to the running task that has the pool's voter.
find_voter() { sleep 0.5 && read -r task node < <(task_of_voter); }

# ---- the faults ----

# Each of these tasks may cost one more attempt.
n_killed=0

cancel() {
	scancel "$@" || fail "scancel $* has failed"
	n_killed=$((n_killed + $#))
}

control() { scontrol "$@" || fail "scontrol $* has failed"; }

running_tasks() { squeue --noheader --array --states=RUNNING --format=%i "$@"; }

strike_tasks() {
	local running paused
	reach_stage 0
	open_stage 0

	# This task stays suspended until all other pieces have ended, which is longer than a lease.
	reach_stage 1
	sleeper=$task sleepers_item=$item
	control suspend "$sleeper"
	open_stage 1

	reach_stage 2
	cancel "$task"
	open_stage 2

	reach_stage 3
	await find_voter
	open_stage 3
	cancel "$task"

	reach_stage 4
	await find_voter
	paused=$task
	open_stage 4
	control suspend "$paused"

	reach_stage 5
	control resume "$paused"
	open_stage 5

	# No running worker is left, so tasks that have not begun yet must take over.
	reach_stage 6
	mapfile -t running < <(running_tasks)
	cancel "${running[@]}"
	open_stage 6

	reach_stage 7
	open_stage 7
	scancel --full --signal=KILL "$task" || fail 'SIGKILL cannot be sent'
	n_killed=$((n_killed + 1))
}

# The lost node is the voter's, unless it has the suspended task. The workers cannot wait for Slurm to notice.
lose_a_node() {
	local sleepers_node
	sleepers_node=$(squeue --noheader --jobs="$sleeper" --format=%N)
	reach_stage 8
	await find_voter
	[ "$node" != "$sleepers_node" ] || node=$(printf 'node%s\n' 1 2 3 | grep -vxm 1 "$sleepers_node")
	await has_waiters 8 1 "$node"
	lost_node=$node
	n_killed=$((n_killed + $(running_tasks --nodelist="$node" | wc -l)))
	lose-node "${node#node}"
	open_stage 8
	open_stage 9
}

# ---- the results ----

# This node has not looked into "out" before, so it has cached nothing of it.
expect_one_result_each() {
	local n_attempts
	awk '{ latest[$1] = $0 } END { for (item in latest) print latest[item] " first\n" latest[item] " last" }' \
		$flags/begun | sed -E 's|^[0-9]+|out/&.txt:&|' | sort >$flags/expected
	[ "$(wc -l <$flags/expected)" = $((2 * n_pieces)) ] || fail 'some pieces were never begun'
	grep '' out/* | sort | diff $flags/expected - || fail 'these rows are not the work of the latest attempts'

	n_attempts=$(wc -l <$flags/begun)
	[ "$n_attempts" -gt $n_pieces ] || fail 'no piece was repeated, so the faults have missed'
	[ "$n_attempts" -le $((n_pieces + n_killed)) ] || fail "$n_killed killed tasks have caused $n_attempts attempts"
	[ "$(grep -c "^$sleepers_item " $flags/begun)" = 1 ] || fail 'the piece of the suspended task was repeated'
	report "$n_pieces pieces took $n_attempts attempts; $n_killed tasks were killed"
}

# A task that was not killed waits for all pieces, and succeeds.
expect_no_failed_task() {
	squeue --noheader --array --states=all --format='%i %T' >$flags/states
	grep -qx "$sleeper COMPLETED" $flags/states || fail "the suspended task has not succeeded: $(cat $flags/states)"
	! grep -vE " (COMPLETED|CANCELLED|NODE_FAIL)$" $flags/states || fail 'these tasks have failed'
}

expect_nothing_else() {
	find . -mindepth 1 | grep -vxE '\./(list|out|out/[0-9]+\.txt|slurm-[0-9_]+\.out)' >$flags/others
	find "$NODES_HOME" -name '.paxshm-unfinished*' >>$flags/others
	[ ! -s $flags/others ] || fail "files are left: $(cat $flags/others)"
}

test_outlasts_faults() {
	local user=(as-user env PATH="$NODES_HOME/.local/bin:/run/nodes/bin:/usr/bin:/bin")
	seq 0 $((n_pieces - 1)) >list
	"${user[@]}" sbatch --quiet --array=1-$n_tasks --wrap "exec paxctl each list 'out/{}.txt' -- ../work {}" || exit 1
	strike_tasks
	lose_a_node
	await has_ended_pieces $((n_pieces - 1))
	report 'only the piece of the suspended task is left'
	control resume "$sleeper"
	control update NodeName="$lost_node" State=DOWN Reason=lost
	await all_have_ended

	expect_one_result_each
	expect_no_failed_task
	expect_nothing_else
	"${user[@]}" paxctl each list 'out/{}.txt' || fail 'paxctl reports pieces that are not done'
	ip link set "to${lost_node#node}.77" up # so that the dead node's NFS client can unmount
}

run_cases
