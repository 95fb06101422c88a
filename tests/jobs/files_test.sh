#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Tests the library's second session, which serves the keys of files under paxctl job, and the pool's member behind it.
# shellcheck disable=SC2016,SC2317
set -u
. tests/jobs/expect.sh

PATH=$BUILD:$PATH
make_work
${CC:-cc} -I. -o "$work/file_calls" tests/jobs/file_calls.c "$BUILD/libpaxshm.a" -pthread && cd "$work" || exit 1
PATH=$work:$PATH
leave_job
export PAXSHM_NO_STARTER=1 PAXSHM_JOB_INTERFACE=lo
cases_at_once=1

before_case() {
	use_home "$PWD"
	PAXSHM_JOB_TMPDIR=$(mktemp -d "$work/XXXX") && export PAXSHM_JOB_TMPDIR
}
is_tidy() { [ -z "$(ls "$PAXSHM_JOB_TMPDIR")" ]; }
after_case() { await is_tidy; }

test_creates_no_pool_without_a_lock() {
	exits 0 paxctl job -- sh -c 'file_calls reads && paxctl value /next 5 && paxctl count /next'
	prints_only 5
	[ -z "$(ls .paxshm/mine)" ] || fail 'there is a pool'
}

test_joins_silently_for_racing_threads() {
	exits 0 paxctl job -- file_calls threads
	prints_only ''
}

test_keeps_values_in_each_job() {
	exits 0 paxctl job -- file_calls values
	exits 0 paxctl job -- file_calls values
}

test_a_plain_key_that_names_a_file_excludes_other_jobs() {
	touch count && program work <<<true
	hold named paxctl job -- paxctl lock --also ./absent --also absent.lock --also key --also work count
	for keys in count ./absent absent.lock 'key --also count'; do
		exits 1 paxctl job -- sh -c "paxctl lock -n $keys -- true"
		prints "^paxctl: ${keys##* }: held by pid $owner "
	done
	is_taken 'outside a job' paxctl lock -n count
	exits 1 paxctl job -- sh -c 'paxctl lock -w 0.1 --pid $$ count'
	exits 0 paxctl job -- sh -ec 'paxctl lock -n key true; paxctl lock -n work ./work; paxctl lock -n -j 2 count true'
	exits 0 paxctl job -- paxctl lock -n --file count true
	exits 0 paxctl job --private -- paxctl lock -n count true
	let_go named
}

test_a_script_holds_a_plain_key_that_names_a_file_against_other_jobs() {
	touch count && mkfifo step resume || exit 1
	paxctl job -- sh -ec 'paxctl lock --pid $$ count; : >step; cat resume; paxctl unlock --pid $$ count; cat step' &
	cat step
	is_taken 'outside the job' paxctl lock -n count
	: >resume
	exits 0 paxctl lock -w 60 count true
	: >step
	wait $! || fail 'the script has failed'
}

test_jobs_below_a_lock_of_their_plain_key_exclude_only_each_other() {
	touch count && mkfifo entered leave || exit 1
	for mode in -x -s; do
		exits 0 paxctl lock $mode count paxctl job -- paxctl lock -n count true
	done
	exits 9 paxctl lock count -c 'paxctl job -- paxctl lock count -c ": >entered; cat leave" & cat entered
		paxctl job -- paxctl lock -n -E 9 count true; status=$?; : >leave; wait; exit $status'
}

# The inner command inherits the outer lock in its environment, but gets its turn only after that has ended.
test_a_lock_inside_the_job_does_not_count_as_one_around_it() {
	touch count && mkfifo entered leave finish || exit 1
	paxctl job -- sh -c 'paxctl lock -s count -c "paxctl lock count -c \": >entered; cat leave\" &"; cat finish' &
	cat entered
	is_taken 'outside the job' paxctl lock -n count
	: >leave && : >finish
	wait $!
}

test_takes_a_path_that_is_too_long_for_a_key_as_a_file() {
	local path
	path=$PWD/$(printf %0200d/%0200d 0 0)
	exits 0 paxctl job -- paxctl lock "$path" paxctl holder "$path"
	exits 1 paxctl job -- paxctl lock "$path" paxctl lock -n --file "$path" true
}

test_lists_and_reaches_a_holder() { exits 0 paxctl job -- file_calls holder; }

test_shares_only_the_files_of_a_group() { exits 0 file_calls group; }

test_adopts_all_earlier_processes() {
	exits 1 paxctl job -- sh -c 'pid=$(file_calls adopts) || exit 9; trap "kill $pid" EXIT; paxctl lock -w 1 /file true'
}

test_replaces_a_killed_member() {
	program kill-member <<-'END'
		unset PAXSHM_CLUSTER
		agent=$(paxctl status --socket "${PAXSHM_SOCKET%/*}/pool/agent.sock" | sed -n 's/^agent  *pid \([0-9]*\).*/\1/p')
		keeper=$(ps -o ppid= -p "$agent")
		kill -KILL $(ps -o ppid= -p $keeper) $keeper "$agent" || : # a child may already have followed its parent
	END
	paxctl serve --interface lo --lease 3 mine 2>server &
	await grep -qs serving server
	exits 0 paxctl job -- sh -c 'file_calls loses && paxctl lock -w 60 /other true'
	kill $!
	wait $!
}

test_explains_a_cycle_through_both_clusters() {
	paxctl job -- sh -c 'file_calls cycle 2>said & until [ -e seen ]; do sleep 0.1; done' 2>/dev/null &
	await grep -qs 'possible deadlock: .* holds /file, .* for plain' said
	await grep -qs 'possible deadlock: .* holds plain, .* for /file' said
	touch seen
	wait $!
}

test_explains_such_a_cycle_of_scripts() {
	program nest <<-'END'
		exec paxctl lock "$1" -- sh -c "touch $3; until [ -e a ] && [ -e b ]; do sleep 0.1; done; exec paxctl lock $2 true"
	END
	paxctl job -- sh -c './nest plain /file a 2>said & ./nest /file plain b &
		until [ -e seen ]; do sleep 0.1; done' 2>/dev/null &
	await grep -qs 'possible deadlock: .* holds plain, .* for /file' said
	touch seen
	wait $!
}

test_explains_a_wait_for_the_lock_around_the_job() {
	paxctl lock /file -- paxctl job -- paxctl lock /file true 2>said &
	await grep -qs 'possible deadlock: .* holds /file, .* for /file' said
	kill $!
	wait $! || :
}

test_leaves_the_pool_when_cancelled() {
	paxctl job -- paxctl lock /file -- sh -c 'touch held; exec sleep 600' 2>/dev/null &
	await test -e held
	kill $!
	wait $!
	is_tidy || fail 'a directory is left'
	exits 0 paxctl lock -n /file true
}

# The second paxshmd is a mock of a member that waits for a place.
test_times_out_only_in_a_full_pool() {
	program paxshmd <<-END
		mkdir first 2>/dev/null && exec $BUILD/paxshmd "\$@"
		sleep 1
		[ -e full ] || exec $BUILD/paxshmd "\$@"
		echo 'paxshm notice:2 node waiting: the pool is full' # REASON_WAITING
		cat >/dev/null
	END
	exits 0 env PAXSHM_PAXSHMD="$PWD/paxshmd" paxctl job -- paxctl lock -w 0.5 /file true
	rmdir first && touch full
	exits 69 env PAXSHM_PAXSHMD="$PWD/paxshmd" paxctl job -- paxctl lock -w 0.5 /file true
	prints 'timed out: .*the pool is full'
}

# gives_up NAME STATUS COMMAND...: runs the command in a folder of its own, with a pool's member that never answers.
gives_up() (
	mkdir "$1" && cd "$1" || exit 1
	program paxshmd <<-END
		[ $1 = "${1#job_}" ] || { mkdir first 2>/dev/null && exec $BUILD/paxshmd "\$@"; }
		cat >/dev/null
	END
	SECONDS=0
	exits "$2" env PAXSHM_PAXSHMD="$PWD/paxshmd" timeout 120 "${@:3}"
	prints 'timed out.*does not respond'
	[ $SECONDS -ge 20 ] || fail "$1 has left no time for joining"
)

test_times_out_while_the_pool_stalls() {
	local waiter waiters=() form python
	cat >wait.py <<-'END'
		import asyncio, sys, paxshm
		try:
		    if sys.argv[1] == "task":
		        asyncio.new_event_loop().run_until_complete(paxshm.Lock("/file", timeout=1).__aenter__())
		    else:
		        paxshm.Lock("/file", timeout=1).__enter__()
		except paxshm.Timeout as error:
		    sys.exit(f"timed out: {error}")
	END
	gives_up paxctl 75 paxctl lock -w 1 /file true & waiters+=($!)
	gives_up job_paxctl 69 paxctl job -- paxctl lock -w 1 /file true & waiters+=($!)
	export PYTHONPATH=$BUILD/python PYTHONDONTWRITEBYTECODE=1
	python=$(python3 -c 'import paxshm, sys; print(sys.executable)' 2>/dev/null) || not_tried 'Python (make python)'
	for form in ${python:+thread task}; do
		gives_up "$form" 1 "$python" ../wait.py "$form" & waiters+=($!)
		gives_up "job_$form" 1 paxctl job -- "$python" ../wait.py "$form" & waiters+=($!)
	done
	for waiter in "${waiters[@]}"; do
		wait "$waiter" || fail 'a timeout has not ended the wait'
	done
}

# The container has its own pids, and the leader of its session is outside. So is the second round's enclosing paxctl.
test_publishes_in_a_container() {
	local container=(unshare --pid --kill-child --mount-proc) outer
	"${container[@]}" true 2>/dev/null || { not_tried 'a PID namespace' && return; }
	for outer in '' 'paxctl lock outer --'; do
		# shellcheck disable=SC2086
		exits 0 $outer "${container[@]}" sh -c 'paxctl run "server$0" -- paxctl publish node:4000; exit' "${outer:+2}"
	done
	rm -rf "${PAXSHM_JOB_TMPDIR:?}"/* # the agents were killed with the container
}

# Both nodes are on this machine. The launcher gives the second another directory and another home. No hidden file can
# lie above /file.
test_refuses_nodes_with_different_homes() {
	(use_home "$PWD/other")
	for home in "$PWD" "$PWD/other"; do exits 0 env HOME="$home" paxctl lock key true; done
	program launch <<-'END'
		[ "$1" = b ] || { shift; exec sh -c "$*"; }
		shift
		sed -u "s|^folder .*/|&b-|; s|^files .*|files $PWD/other/.paxshm/mine|; /^end/q" | sh -c "$*"
	END
	exits 69 paxctl job --hosts a,b --launcher "$PWD/launch {host}" -- sh -c 'paxctl lock /file echo first &&
		PAXSHM_SOCKET=$(echo "$PAXSHM_JOB_TMPDIR"/b-*/agent.sock) paxctl lock /file echo second'
	prints '^first$'
	prints 'other machines have another ~/.paxshm'
}

# /proc stands for a volume that other pods have, too. The pod sees all of it, or only a part. That part belongs
# to the user, because a colleague's directory is refused even with a pool.
test_refuses_a_part_of_a_volume_in_a_pod() {
	local bound=(unshare -rm sh -c 'mount --bind "/proc/$0/task" part && exec "$@"' $$)
	export KUBERNETES_SERVICE_HOST=pod
	exits 0 paxctl job -- paxctl lock /proc/file true
	prints_only ''
	mkdir part && "${bound[@]}" true 2>/dev/null || { not_tried 'a part of a volume (no namespaces)' && return; }
	exits 69 "${bound[@]}" paxctl job -- paxctl lock --file part/file true
	prints 'containers may share this file'
	exits 69 "${bound[@]}" paxctl lock --file part/file true
	exits 0 "${bound[@]}" env PAXSHM_POOL=mine paxctl lock --file part/file true
}

test_refuses_a_site_whose_agent_is_down() {
	exits 69 env PAXSHM_SOCKET="$PWD/site.sock" paxctl job -- paxctl lock /file true
	prints 'site.sock: no agent is there'
}

test_refuses_a_container_without_the_directory() {
	exits 69 paxctl job -- sh -c 'ln -s "$PAXSHM_SOCKET" only.sock; paxctl --socket "$PWD/only.sock" lock /file true'
	prints 'bind its whole directory'
}

run_cases
