#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#
# An array of TASKS short tasks under Slurm increments a counter under one lock, and some of the tasks are cancelled.
# The pool has no server, so its voter moves every few tasks. Each case prints the longest wait at a free lock, but no
# time decides whether it passes. array_run.py has the checks.
#
# CANCELS is the percentage of tasks that are cancelled while they wait, and SEED chooses them. For comparison,
# WITH=serve runs the voter in paxctl serve, and WITH=flock uses flock(1) instead of paxshm.
#
# A task's wait at a free lock is the part of its wait in which no task holds the lock, including the time to join. With
# CANCELS=5, CASE=cancelled_waiters_never_get_the_lock and three seeds on a busy machine, the longest was 0.5 to
# 3.3 s in a pool, 0.7 to 1.3 s with a server, and 1.1 to 1.4 s with flock. No waiter is cancelled just as its grant
# comes, which would cost a lease.
# shellcheck disable=SC2016,SC2031,SC2154,SC2317
set -u
: "${TASKS:=100}" "${CANCELS:=15}" "${SEED:=1}" "${WITH:=pool}"

. tests/jobs/expect.sh
if [ -z "${NODES_HOME:-}" ]; then
	why=$(tests/jobs/nodes -q) || skip "an array under Slurm ($why)"
	PYTHONPATH=$BUILD/python /usr/bin/python3 -Bc 'import paxshm' || skip 'an array under Slurm (make python)'
	# Slurm must remember until the end of a case how each task has ended.
	exec tests/jobs/nodes -o MinJobAge=7200 -l -- "$0"
fi
install -t /run/nodes/bin tests/jobs/array_task.py
cd "$NODES_HOME" || exit 1

# Each task finds its line in the plan. Most kinds are ordinary scripts: at scancel, Slurm kills their agent.
cat >/run/nodes/bin/task <<'END'
#!/bin/bash
read -r kind build before hold after < <(sed -n "${SLURM_ARRAY_TASK_ID}p" plan)
export PATH=$build:$PATH PYTHONPATH=$build/python PYTHONDONTWRITEBYTECODE=1
note() { echo "$EPOCHREALTIME $SLURM_ARRAY_TASK_ID $1" >>events; }
count_under() { sleep "$before" && note asks && "$@" array_task.py locked "$before" "$hold" "$after"; }

case ${1:-$kind} in
flock) count_under flock lock ;;
lock) count_under paxctl lock counter -- ;;
python | workers) array_task.py "$kind" "$before" "$hold" "$after" ;;
job) exec paxctl job -- "$0" in-job ;;
in-job)
	host=$(paxctl status | awk '$1 == "host" { print $2 }')
	if paxctl exec -n --host "$host" -- true; then note exec; else note exec-failed; fi
	count_under paxctl lock counter -- && sleep "$after"
	;;
esac
END
chmod +x /run/nodes/bin/task

run_array() { # run_array OPTION...
	local server=
	as-user env PAXSHM_POOL="$PWD/pool" paxctl job -- true || exit 1 # a batch job refuses to create a pool on a tmpfs
	if [ "$WITH" = serve ]; then
		as-user paxctl serve "$PWD/pool" 2>served &
		server=$!
		await grep -q serving served
	fi
	/usr/bin/python3 -B "$top/tests/jobs/array_run.py" --with "$WITH" --tasks "$TASKS" --seed "$SEED" \
		--waiters $((TASKS * CANCELS / 100)) --build "$BUILD" "$@" || fail 'the array'
	[ -z "$server" ] || { kill "$server" && wait "$server"; }
}

after_failure() { tail -n 40 output events pool/log.voter; }

after_case() {
	scancel --user nobody
	await queue_is_empty
}

test_cancelled_waiters_never_get_the_lock() { run_array; }

# Each cancelled holder costs a lease, so there are only a few.
test_counts_while_holders_are_cancelled() { run_array --holders 4; }

run_cases
