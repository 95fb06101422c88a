#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tests paxctl's commands with nothing set: outside a job, and under paxctl job, which locks files in the default pool.
# CASE=NAME runs one case.
# shellcheck disable=SC2016,SC2086
. tests/cluster/pool/pool.sh

nodes n1 n2
export PAXSHM_NO_STARTER=1

before_case() { use_home "$PWD/home"; }
says() { grep -qE -- "$2" out err || fail "$1: does not say \"$2\": $(cat out err)"; }
has_no_pool() { [ -z "$(ls -A "$HOME/.paxshm/mine")" ] || fail "$1 creates the pool"; }

# A job refuses to create the pool in a home on a local disk.
create_default_pool() { on n1 paxctl lock first -- true; }

# begin_job: starts a job on n1 and n2, which runs until `end_job $test_case`. `at NODE COMMAND…` runs in it.
begin_job() {
	mkdir "$work/$test_case" && mkfifo "$work/$test_case/end"
	(
		on n1 paxctl job --hosts n1,n2 --tmpdir /run --launcher 'nsenter -t $(cat $work/{host}/pid) -m -n -u' -- \
			sh -c 'echo "$PAXSHM_SOCKET" >"$1" && cat "$0/end"' "$work/$test_case" "$PWD/socket" >"$work/$test_case/log" 2>&1
		echo $? >"$work/$test_case/status"
	) &
	until_true 'the job starts' [ -s socket ]
}
at() { (node=$1 && shift && on "$node" env -C "$PWD" PAXSHM_SOCKET="$(cat socket)" "$@"); }
outside() { on n2 env -C "$PWD" setsid -w "$@"; }
has_joined() { at "$1" sh -c '[ -S "${PAXSHM_SOCKET%/*}/pool/agent.sock" ]'; }
is_queued() { at n1 paxctl why --file "$1" | grep -q 'waits  *host n2'; }

# queues_in_the_job COMMAND…: the command is a `once` of the file that follows it.
queues_in_the_job() {
	create_default_pool && begin_job
	hold "$test_case" at n1 paxctl once made
	at n2 "$@" made &
	waiter=$!
	until_true 'n2 waits in the job' is_queued made
	status 'a try' 1 at n2 paxctl once -n made -- false
	status 'a timeout' 1 at n2 paxctl once -w 0.1 made -- false
	says 'a timeout' 'timed out: held by pid .* on n1'
	status 'a try outside the job' 1 outside paxctl once -n made -- false
	let_go "$test_case" || fail 'the first caller fails'
	wait $waiter || fail 'the waiter fails'
	[ ! -e worked ] || fail 'the work was done twice'
	has_joined n1 || fail 'the first node has not joined the pool'
	! has_joined n2 || fail 'a waiter has joined the pool'
	! at n1 paxctl ls | grep -F paxshm/files || fail "the library's own key is listed"

	hold "$test_case" at n1 paxctl once killed 2>/dev/null
	at n2 "$@" killed &
	waiter=$!
	until_true 'n2 waits again' is_queued killed
	kill -s KILL "$owner" && wait "$holder" 2>/dev/null
	wait $waiter || fail 'the second waiter fails'
	[ -e worked ] || fail 'the waiter does not replace a killed caller'
	end_job "$test_case"
}

test_paxctl_once_queues_in_the_job() { queues_in_the_job sh -c 'exec paxctl once "$0" -- touch worked'; }

test_the_librarys_once_queues_in_the_job() {
	finds_python 'once in a program' || return
	queues_in_the_job "$python" -c 'import paxshm, sys
with paxshm.once(sys.argv[1]) as needed:
    needed and open("worked", "w").close()'
}

test_one_command_holds_keys_of_the_job_and_of_files() {
	create_default_pool && begin_job
	hold mixed at n1 paxctl lock "$(pwd -P)/file" --also plain
	status 'the file, outside' 1 outside paxctl lock -n --file file -- true
	status 'the plain key, outside' 0 outside paxctl lock -n plain -- true
	status 'the plain key, inside' 1 at n2 paxctl lock -n plain -- true
	for where in outside 'at n1' 'at n2'; do
		status "ls $where" 0 $where paxctl ls
		says "ls $where" ' /.*/file$'
		status "why $where" 0 $where paxctl why --file file
		says "why $where" "held by .*pid $owner"
	done
	status top 0 at n1 paxctl top --file -d 0.01
	says top '/file$'
	let_go mixed || fail 'the command fails'
	end_job "$test_case"
}

test_reports_a_lock_inside_its_once() {
	create_default_pool && begin_job
	at n1 paxctl once file -- sh -c 'paxctl lock --file file -- true & echo $! >inner; wait' 2>err &
	until_true 'the deadlock is reported' grep -q deadlock err
	kill "$(cat inner)" && wait $!
	end_job "$test_case"
}

# In the second part, another caller holds the job's queue, and waits for the lock around the refused one.
test_refuses_a_once_inside_its_own_lock() {
	create_default_pool && begin_job
	status 'inside once' 64 at n1 paxctl once file -- paxctl once file -- true
	at n1 paxctl lock --file file -c ': >held; until [ -e go ]; do sleep 0.05; done; paxctl once file -- true' 2>said &
	outer=$!
	until_true 'the lock is held' test -e held
	at n2 paxctl once file -- true &
	until_true 'the other caller joins the pool' has_joined n2
	: >go
	until_true 'the inner caller is refused' grep -q 'would wait for the paxctl around it' said
	wait $outer
	wait $! || fail 'the other caller fails'
	end_job "$test_case"
}

test_scripts_and_values_use_a_file_in_a_job() {
	create_default_pool && begin_job
	status 'lock --pid' 0 at n1 paxctl lock --pid $$ --file file
	status 'a try' 1 outside paxctl lock -n --file file -- true
	status unlock 0 at n1 paxctl unlock --pid $$ --file file
	status 'a short wait that joins' 0 at n2 paxctl lock -w 0.01 --file file --then-shared 'echo shared' -- true
	says 'a short wait that joins' '^shared$'
	status value 0 at n1 paxctl value --file file 7
	status count 0 at n2 paxctl count --file file
	says count '^7$'
	status 'the value outside' 66 outside paxctl value --file file
	end_job "$test_case"
}

test_a_job_reports_on_its_files() {
	create_default_pool
	status 'the job' 0 outside paxctl job --report -- sh -c 'paxctl lock --file file -- true
		paxctl lock --file other -- sh -c "touch holds; exec sleep 600" &
		until [ -e holds ]; do sleep 0.05; done'
	says 'the report' '^paxctl: 2 acquires on 1 node,'
	says 'the report' ' 1  /.*/file$'
	says 'the job' 'warning: .* still holds the lock /.*/other'
}

test_looking_creates_no_pool() {
	begin_job
	: >made
	for where in outside 'at n1'; do
		status "ls $where" 0 $where paxctl ls
		status "once $where" 0 $where paxctl once made -- false
		for command in 'why --file' 'holder --file' why holder; do
			status "$command $where" 1 $where paxctl $command made
		done
		for command in 'lookup name' 'alive name' 'stop name' 'send name text' 'call name text'; do
			status "$command $where" 1 $where paxctl $command
		done
		status "value $where" 66 $where paxctl value key
		status "count $where" 66 $where paxctl count key
		status "value --delete $where" 0 $where paxctl value --delete key
		has_no_pool "a command $where"
	done
	end_job "$test_case"
}

test_the_first_command_may_wait_for_a_name() {
	status lookup 1 outside paxctl lookup -w 0.1 name
	says lookup 'timed out: no program runs'
}

test_a_job_keeps_names_and_values_that_look_like_files() {
	create_default_pool && begin_job
	status value 0 at n1 paxctl value /key 7
	status count 0 at n1 paxctl count /key
	! has_joined n1 || fail 'a counter has joined the pool'
	status register 0 at n1 paxctl register --pid $$ /name
	status why 0 at n1 paxctl why /name
	says why "^/name: pid $$ "
	status unregister 0 at n1 paxctl unregister --pid $$ /name
	hold "$test_case" outside paxctl lock /key
	status ls 0 at n1 paxctl ls
	[ "$(grep -c -e ' /key$' -e shares: out)" = 2 ] || fail "not one value and one lock: $(cat out)"
	status call 1 at n1 paxctl call lock:/key text
	says call 'not in this job'
	let_go "$test_case" || fail 'the holder fails'
	end_job "$test_case"
}

run_cases
