#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#
# Tests paxshm-job.sh with the manual's line, in each installed shell: what a restart keeps, and where there is none.
# The file must also pass ShellCheck. A mock of slurmstepd starts the scripts.
# shellcheck disable=SC2016,SC2317
set -u
. tests/jobs/expect.sh
. tests/recipes/shown.sh
needs paxshm-job.sh ip
in_namespaces paxshm-job.sh --net --pid --kill-child --mount-proc
ip link set lo up && cd "$work" || exit 1
leave_job
use_home "$work"
export PATH=$BUILD:$work:$PATH PAXSHM_JOB_TMPDIR=$work PAXSHM_POOL=$work/pool PAXSHM_QUIET=1
line=$(print_sample docs/failures.md restart) || exit 1

shells=()
for name in bash dash ksh zsh; do
	! has_programs "paxshm-job.sh in $name" $name || shells+=("$(command -v $name)")
done

# batch COMMAND...: runs the command as the script of job 7, whose cgroups are in the file "groups".
program batch <<'END'
mount --bind groups /proc/$$/cgroup && SLURM_JOB_ID=7 SLURM_TASK_PID=$$ exec "$@"
END
before_case() { echo 6:freezer:/slurm/uid_1000/job_7/step_batch >groups; }
before_case
batch true || skip 'paxshm-job.sh (no file can be mounted in /proc here)'

paxctl serve --interface lo "$PAXSHM_POOL" 2>server &
server=$!
await grep serving server
after_last_case() { kill $server && wait $server; }

script() { printf '%s\n' "$@" >job && chmod +x job; } # script LINE...

# starts TIMES COMMAND...: in each shell, the command must start the script "job" so often, and its step must run once.
starts() {
	local times=$1
	shift
	for shell in "${shells[@]}"; do
		script "#!$shell" 'set -eu' 'echo start >>starts' "${first:-}" "$line" 'echo step'
		rm -f starts
		exits 0 "$@"
		prints_only step
		[ "$(wc -l <starts)" = "$times" ] || fail "$shell has started $(wc -l <starts) times: $* $(cat groups)"
	done
}

test_keeps_options_and_arguments() {
	for shell in "${shells[@]}"; do
		script "#!$shell -eu" 'first=$1; shift' "$line" 'printf "[%s]" "$(cat /proc/$PPID/comm)" "$first" "$@"' \
			false 'echo more'
		exits 1 batch ./job "it's" '' $'a\n' '$b * \' $'\xff'
		prints_only $'[paxctl][it\'s][][a\n][$b * \\][\xff]'
	done
}

test_restarts_under_cgroups() {
	starts 2 batch ./job
	echo 0::/system.slice/slurmstepd.scope/job_7/step_batch/user/task_0 >groups
	starts 2 batch ./job
}

test_restarts_a_job_that_has_inherited_a_socket() { starts 2 env SLURM_JOB_ID=6 paxctl job -- batch ./job; }

test_warns_of_a_repeated_cd() {
	mkdir -p a/a
	for shell in "${shells[@]}"; do
		script "#!$shell -eu" 'cd a' "$line"
		exits 0 batch "$PWD/job"
		prints 'have run twice'
	done
	first="cd $PWD/a; cd .." starts 2 batch ./job
}

test_a_later_pool_takes_precedence() {
	local later="export PAXSHM_POOL=$PWD/later"
	exits 0 paxctl value v first
	exits 0 sh -c "$later; paxctl value v later"
	script '#!/bin/sh' "$line" 'paxctl value v' "$later" 'paxctl value v' 'paxctl job -- paxctl value v' \
		"paxctl job --join $PAXSHM_POOL -- paxctl value v"
	exits 0 batch ./job
	prints_only $'first\nlater\nlater\nfirst'
	exits 0 paxctl job --end-all -- sh -c "$later; paxctl value v"
	prints_only first
}

test_does_nothing_without_cgroups() {
	printf '%s\n' 6:freezer:/ 3:cpuset:/slurm/uid_1000/job_7/step_batch 0::/system.slice/slurmd.service >groups
	starts 1 batch ./job
}

test_does_nothing_outside_a_pool() {
	starts 1 env -u PAXSHM_POOL batch ./job
	first=PAXSHM_POOL=unexported starts 1 env -u PAXSHM_POOL batch ./job
	starts 1 env PAXSHM_SOCKET="$work/socket" batch ./job
}

test_does_nothing_in_other_scripts() {
	starts 1 ./job
	starts 1 batch sh -c './job; exit'
	starts 1 batch paxctl job -- ./job
	starts 1 env PAXSHM_JOB=7 batch ./job
}

test_does_nothing_in_a_subshell() {
	for shell in "${shells[@]}"; do
		for call in 'main | cat' '(main)' 'echo "$(main)"'; do
			script "#!$shell" "main() { $line; echo work; }" "$call" 'echo last'
			exits 0 batch ./job
			[ "$(xargs <out)" = 'work last' ] || fail "$shell, $call: $(cat out)"
		done
	done
}

test_does_nothing_for_standard_input() {
	for shell in "${shells[@]}"; do
		exits 0 batch "$shell" <<<"$line; echo step"
		prints_only step
	done
}

test_asks_for_the_dot() {
	exits 64 paxshm-job.sh
	prints 'write a dot'
}

# ShellCheck notes each sourced file that it cannot find (SC1091), so -x and -P lead it to this one.
test_passes_shellcheck() {
	has_programs 'ShellCheck of paxshm-job.sh' shellcheck || return
	for dialect in sh bash dash ksh; do
		script "#!/bin/$dialect" "$line" 'echo step'
		exits 0 shellcheck --shell=$dialect "$top/tools/paxctl/paxshm-job.sh"
		exits 0 shellcheck -x -P "$top/tools/paxctl" job
		exits 0 shellcheck --severity=warning job
	done
}

run_cases
