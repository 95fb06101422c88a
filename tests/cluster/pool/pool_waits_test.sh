#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tests what paxctl and Python print while a holder or the voter of a pool does not answer, and what why, top and --job
# show about the wait. Each case has its own pool, whose jobs set only PAXSHM_POOL. All cases run at once; CASE=NAME
# runs one.
. tests/cluster/pool/pool.sh

unset PAXSHM_QUIET
cat >"$work/wait.py" <<'END'
import asyncio, sys, threading, paxshm

def lock():
    with paxshm.Lock("k"):
        pass

def threads():
    for _ in range(3):
        threading.Thread(target=lock).start()

def file():
    with paxshm.FileLock(sys.argv[2]):
        pass

def task():
    async def wait():
        async with paxshm.Lock("k"):
            pass
    asyncio.new_event_loop().run_until_complete(wait())

globals()[sys.argv[1]]()
END
python_forms='threads file task'
finds_python 'waits of Python' || python_forms=

# Each case first starts a server, because a batch job would refuse to create a pool on a local disk.
before_case() { here=$PWD; }

# as_job HOST ID COMMAND…: runs a batch job, whose messages go to $here/ID. `submit` runs it in the background.
as_job() { node=$1 id=$2 && shift 2 && task "$node" "$pool" env JOB="$pool.$id" SLURM_JOB_ID="$id" "$@" 2>"$here/$id"; }
submit() { as_job "$@" & }

on_login() { task login "$pool" "$@"; }
shows() { pattern=$1 && shift && on_login paxctl "$@" | grep -q -- "$pattern"; }
is_silent() { [ -z "$(messages "$here/$1")" ] || fail "job $1 is not silent: $(cat "$here/$1")"; }

has_messages() { [ "$(messages "$here/$1" | wc -l)" -ge "$2" ]; }

# tells ID PATTERN [NUMBER]: waits until the job prints why it waits. That must be its only message, or the last of so
# many, and match the pattern.
tells() {
	until_true "job $1 says why it waits" has_messages "$1" "${3:-1}"
	! has_messages "$1" $((${3:-1} + 1)) && messages "$here/$1" | tail -n 1 | grep -qx -- "pax[a-z]*: $2" ||
		fail "job $1 says: $(cat "$here/$1")"
}
tells_of_88() { tells "$1" "job 88 on n1 does not answer; if it has ended, its $2 will be released in [12]\?[0-9] s"; }

# The killed holder ran the voter, so the next voter has never had a link to it.
test_a_killed_holder_that_was_the_voter_is_named() {
	create_pool login voter
	hold 88 as_job n1 88 paxctl run service -- paxctl lock k --also results -- paxctl lock -j 1 permit -- paxctl lock --file "$here/file" -- \
		paxctl once "$here/done"
	has_voter_on voter n1 || fail 'job 88 does not run the voter'
	kill_job voter.88
	submit n2 1 env PAXSHM_QUIET=1 paxctl lock k -- true
	submit n2 c "$work/joiner" voter exit
	submit n2 2 paxctl lock k -- true
	submit n2 3 paxctl lock -j 1 permit -- true
	submit n2 4 paxctl once "$here/done" -- true
	submit n2 5 paxctl count k
	submit n2 6 paxctl value k 7
	submit n2 7 paxctl run service -- true
	for form in $python_forms; do submit n2 "$form" python3 "$work/wait.py" "$form" "$here/file"; done
	for id in c 2 4 5 6 $python_forms; do tells_of_88 "$id" lock; done
	tells_of_88 3 permit
	tells_of_88 7 name
	is_silent 1
}

# A second waiter, whose holder is dead, serves as a clock. It starts later, so its message shows that the first waiter
# has had time to print one.
test_a_running_holder_is_named_only_by_paxctl() {
	start_pool login later
	submit n1 86 paxctl lock k --also results -- sleep 600
	submit n2 87 paxctl lock clock -- sleep 600
	until_true 'job 86 has its lock' shows 'held by.*job 86' why k
	until_true 'job 87 has its lock' shows 'held by.*job 87' why clock
	kill_job later.87
	submit n2 c "$work/joiner" later exit
	submit n2 1 paxctl lock k -- true
	until_true 'why names the job of the waiter' shows '^  waits  *host n2.*; job 1$' why k
	shows '^  waits: job 1 on n2$' ls -w || fail "ls -w says: $(on_login paxctl ls -w)"
	submit n2 2 paxctl lock clock -- true
	tells 2 'job 87 on n2 does not answer; .*'
	tells 1 'waiting for k: held by pid [0-9]* (.*) on n1, job 86, which belongs to a running job'
	is_silent c
	kill_job later.86
	tells 1 'job 86 on n1 does not answer; .*' 2
	tells c 'job 86 on n1 does not answer; .*'
	shows 'held by.*; job 86$' why k || fail 'why does not name the job of a dead holder'
}

# The suspended job ran the voter, so the next one learns of the suspension only from its first probe.
test_a_suspended_holder_is_named_with_the_remedy() {
	create_pool login suspended
	hold 83 as_job n1 83 paxctl lock k --also results -- paxctl lock -j 2 permit
	hold 84 as_job n2 84 paxctl lock -j 2 permit
	signal_job suspended.83 STOP && signal_job suspended.83 STOP
	submit n2 1 paxctl lock k -- true
	submit n2 2 paxctl lock -j 2 permit -- true
	submit n2 c "$work/joiner" suspended exit
	for id in 1 c; do tells $id 'job 83 on n1 is suspended or hangs, and keeps its lock; resume or cancel it'; done
	tells 2 'job 83 on n1 is suspended .* its permit; .* (silent holders: 1 of 2)'
	silence='job 83 on n1 is suspended .*; resume or cancel it'
	for key in k permit; do names_holder 0 why $key && names_holder 0 holder $key; done
	names_holder 0 ls
	names_holder 0 status
	shows '^  holds: job 83$' ls || fail "ls lacks the suspended job: $(on_login paxctl ls)"
	names_holder 1 lock -w 0.5 k -- true
	names_holder 1 lock -w 0.5 -j 2 permit -- true
	kill_job suspended.83
}

# names_holder STATUS ARGUMENT…: paxctl must exit with STATUS, and print one line that matches $silence.
names_holder() {
	status=$1
	shift
	said=$(on_login paxctl "$@" 2>&1)
	[ $? = "$status" ] && [ "$(echo "$said" | grep -c "$silence")" = 1 ] || fail "paxctl $* says: $said"
}
silence='job 85 on n1 does not answer; unless it is suspended, its locks and names will be released after its lease'

# The long lease lets no command outlast the killed job. Each command is a new job, which knows nothing of the last.
# Its voter ends before it has probed the holder, so no command may announce the time of a release.
test_refusals_and_views_name_a_missing_holder() {
	create_pool login missing --lease 600
	hold 85 as_job n1 85 paxctl run service -- paxctl lock k -- paxctl lock -s shared -- paxctl lock -j 1 permit -- \
		paxctl once "$here/done"
	kill_job missing.85
	for key in k shared permit service; do names_holder 0 why $key; done
	names_holder 0 ls
	names_holder 0 holder k
	! has_json || ! on_login paxctl ls --json 2>&1 | grep '^paxctl:' || fail 'a note spoils the JSON'
	names_holder 0 lookup service
	names_holder 1 ensure -w 0.1 service -- true
	names_holder 75 call -w 0.1 service hello -- true
	names_holder 1 once -n --verbose "$here/done" -- true
	names_holder 1 count -w 0.1 k
	[ -n "$python_forms" ] || return 0
	on_login python3 -c 'import paxshm
with paxshm.Lock("other"):
    paxshm.Lock("k").acquire(blocking=False)' 2>&1 | grep -q "$silence" || fail 'Python does not name job 85'
}

is_refused() { ! inside only paxctl lock -w 0.5 "probe.$(date +%N)" -- true; }

test_a_voter_that_does_not_answer_is_told() {
	create_pool login stalls
	job n1 stalls only
	inside only hold local paxctl lock local 2>/dev/null
	stall STOP
	until_true 'the voter grants no lock' is_refused
	inside only paxctl lock k -- true 2>"$here/1" &
	inside only paxctl lock local -- true 2>"$here/2" & # waits at the gate, without the agent
	for id in 1 2; do tells $id "waiting for the pool's voter to respond .*"; done
}

test_status_shows_the_jobs_of_a_pool() {
	start_pool login jobs
	shows '^No job uses the pool now' status || fail "an idle pool has the status: $(on_login paxctl status)"
	hold 71 as_job n1 71 paxctl lock k -- paxctl lock -s shared
	hold 72 as_job n1 72 paxctl lock -s shared
	submit n2 73 paxctl lock k -- true
	for row in '71  *n1  *2  *0' '72  *n1  *1  *0' '73  *n2  *0  *1'; do
		until_true "status has the row $row" shows "^$row\$" status
	done
	for word in era ballot gates incarnation; do
		! shows "\\<$word\\>" status || fail "status shows the word $word"
		shows "\\<$word\\>" status --all || fail "status --all lacks the word $word"
	done
	! has_json || shows '"ballot"' status --json || fail 'the JSON lacks a field'
	let_go 71 && let_go 72
}

test_a_job_can_be_inspected() {
	start_pool login views
	submit n1 99 paxctl lock k -- sleep 600
	until_true 'job 99 has its lock' shows 'held by.*job 99' why k
	on_login paxctl status | head -n 1 | grep -qx 'pool  *views: healthy' || fail 'status does not begin with the pool'
	! on_login paxctl ls 2>&1 | grep 'does not answer' || fail 'ls doubts a living job'
	shows ' 99 .* k$' top -d 0.01 || fail "top lacks the lock of a job: $(on_login paxctl top -d 0.01)"
	on n1 paxctl --job 99 why k | grep -q 'held by pid .* on n1.*; job 99' || fail '--job does not find the agent'
	if on n1 env SLURM_JOB_ID=99 paxctl holder k >/dev/null 2>&1; then
		fail 'a program of the job without the variable uses the pool'
	fi
}

${CC:-cc} -I. -o "$work/joiner" tests/jobs/joiner.c "$BUILD/libpaxshm.a" -pthread || exit 1
nodes login=10 n1 n2
run_cases
