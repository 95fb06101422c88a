#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tests how long a named program and its agent last after the caller has exited: each kind of program, with each way in
# which an agent starts. A case is a way, and runs its rows at once, each with a separate agent. CASE=NAME runs one.
. tests/cluster/pool/pool.sh

export PAXSHM_QUIET=1
finds_python 'named programs of Python' || skip_rest

# The caller is a Python program, or paxctl. The standby is that of a permanent program which another job runs.
kinds='plain daemon permanent by_starter standby'
table='
python_with_variable   lasts lasts  lasts     lasts      lasts
python_with_join       lasts lasts  lasts     lasts      lasts
paxctl_with_variable   lasts lasts  lasts     lasts      lasts
below_slurm_script     lasts lasts  lasts     ends       lasts
slurm_script           ends  ends   ends      ends       ends
slurm_script_with_join ends  ends   ends      ends       ends
paxctl_job_in_pool     ends  ends   ends      ends       ends
private_paxctl_job     ends  ends   ends      ends       -'

cat >"$work/caller.py" <<'END'
import os, sys, paxshm
if sys.argv[1:]:
    paxshm.join(os.environ.pop("PAXSHM_POOL"))
name, option = os.environ["JOB"], os.environ["option"]
paxshm.ensure(name, ["sh", "-c", os.environ["text"]], 60, restart=option == "--restart",
              host="." if option == "--by-starter" else None)
paxshm.find(name, 60)
END

as_row() { task n1 named env JOB="$row" "$@"; }
as_script() { as_row SLURM_JOB_ID="$id" sh -c 'SLURM_TASK_PID=$$ exec "$@"' sh "$@"; }

start_python_with_variable() { as_row "$python" "$work/caller.py"; }
start_python_with_join() { as_row "$python" "$work/caller.py" join; }
start_paxctl_with_variable() { as_row paxctl ensure -a ${option:+"$option"} "$row" -- sh -c "$text"; }
start_below_slurm_script() { as_script sh -c '"$@"; exit' sh "$python" "$work/caller.py"; }
start_slurm_script() { as_script "$python" "$work/caller.py"; }
start_slurm_script_with_join() { as_script "$python" "$work/caller.py" join; }
start_paxctl_job_in_pool() { as_row paxctl job -- "$python" "$work/caller.py"; }
start_private_paxctl_job() { as_row paxctl job --private -- "$python" "$work/caller.py"; }

processes() { job_processes "$row"; }
no_process_is_left() { job_is_gone "$row" || { sleep 0.3 && false; }; }
has_started() { [ "$(wc -l <"$pids")" -ge "$1" ]; }
admits_nobody() { sleep 0.5 && ! on n1 ss -Hxlp | grep @paxshm-join | grep -qE "pid=($(processes | paste -sd '|')),"; }

# An agent without pidfds checks at each full second, so this is the death that it notices last.
kill_after_check() {
	"$python" -c "import os, time; time.sleep(1.01 - time.monotonic() % 1); os.kill($1, 9)"
}

# An agent that sees no program ends two seconds after it has stopped admitting programs. The guard of `paxctl ensure`
# has itself joined the pool, so its agent keeps admitting.
lasts() {
	[ "$way" = paxctl_with_variable ] || until_true 'the agent winds down' admits_nobody
	sleep 3
	kill -0 "$(cat "$pids")" && inside other paxctl alive "$row" || fail 'the program has ended with its caller'
	case $kind in
	permanent)
		for start in 2 3 4; do # the back-off grows beyond those two seconds
			kill_after_check "$(tail -n 1 "$pids")"
			until_true "start $start" has_started $start
		done
		;;
	standby)
		inside other paxctl stop --next "$row"
		until_true 'the standby takes over' has_started 2
		processes | grep -qx "$(tail -n 1 "$pids")" || fail 'the standby has ended with its caller'
		;;
	esac
}

# check_row WAY lasts|ends
check_row() {
	row=$1.$kind test_case=$1.$kind
	export pids="$work/$row.pids" option='' text='echo $$ >>"$pids"; paxctl publish x; exec sleep 600'
	case $kind in
	daemon) text='sleep 600 & echo $! >>"$pids"; paxctl publish x' ;;
	permanent) option=--restart ;;
	by_starter) option=--by-starter ;;
	standby) option=--restart && inside other paxctl ensure -a "$row" -- sh -c "$text" ;;
	esac
	"start_$1" && has_started 1 || fail 'the caller has failed'
	if [ "$2" = lasts ]; then
		lasts
		inside other paxctl stop "$row" || fail 'paxctl stop has failed'
	fi
	until_true 'the program and the agent end' no_process_is_left
	[ "$kind $2" != 'standby ends' ] || inside other paxctl stop "$row" || fail "the other job's program has ended"
	! inside other paxctl alive "$row" || fail 'the name outlasts its agent'
}

nodes n1 n2
start_pool n2 named --lease 600
job n2 named other

# check_way: checks the line of the table that has the name of the case.
check_way() {
	way=$test_case rows=
	# shellcheck disable=SC2046
	set -- $(echo "$table" | grep "^$way ")
	for kind in $kinds; do
		shift
		id=$((id + 1))
		[ "$1" != - ] || continue
		(bad=0 && check_row "$way" "$1"; exit $bad) >"$work/$kind.out" 2>&1 &
		rows="$rows $!:$kind"
	done
	for one in $rows; do wait "${one%:*}" || fail "$way: $(cat "$work/${one#*:}.out")"; done
}

ways=$(echo "$table" | cut -d ' ' -f 1) id=0 cases_at_once=
for way in $ways; do eval "$way() { check_way; }"; done
# shellcheck disable=SC2086
run_cases $ways
