#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Tests which tries and which uses of a name wait for a missing holder: one that the pool has not heard from since the
# caller's job joined. A refused try must write nothing. Where nothing may wait, the lease is far longer than the test's
# patience, so no case measures a time. Each case has its own pool, and all cases run at once. CASE=NAME runs one.
# shellcheck disable=SC2086
. tests/cluster/pool/pool.sh

SHORT_LEASE=16 ENDLESS_LEASE=600
unset PAXSHM_QUIET
finds_python 'missing holders in Python'

# c_user FUNCTION KEY MILLISECONDS: "lock" exits with 1 if it is refused. "ensure" and "children" print the host of the
# name's program. 0 milliseconds mean a try for "lock", and no deadline for the others.
${CC:-cc} -I. -x c -o "$work/bin/c_user" - -x none "$BUILD/libpaxshm.a" -pthread <<'END' || exit 1
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "lib/paxshm.h"
int main(int argc, char **argv)
{
	struct paxshm_acquire how = PAXSHM_INIT(how);
	struct paxshm_child child = PAXSHM_INIT(child);
	struct paxshm_who who = PAXSHM_INIT(who);
	struct paxshm_name name = PAXSHM_INIT(name);
	paxshm_session *s;

	child.argv = (char *[]){ "/bin/sleep", "600", NULL };
	if (argc != 4 || paxshm_open(&s, NULL) || paxshm_name_init(&name, argv[2], strlen(argv[2]), &child))
		return 2;
	how.deadline_ns = atoi(argv[3]) ? paxshm_deadline_ms(atoi(argv[3])) : 0;
	how.flags = how.deadline_ns ? 0 : PAXSHM_NOWAIT;
	if (!strcmp(argv[1], "lock"))
		return paxshm_lock_with(s, argv[2], &how, NULL) == (how.flags ? -EBUSY : -ETIMEDOUT) ? 1 : 2;
	if (!strcmp(argv[1], "ensure") ? paxshm_ensure(s, &name, how.deadline_ns, &who) != 0
				       : paxshm_start_children(s, &name, 1, how.deadline_ns) != 1 ||
						 paxshm_lookup(s, argv[2], strlen(argv[2]), 0, &who))
		return 2;
	return puts(who.host) < 0;
}
END

# ---- the fixture ----

# nsenter leaves the working directory, so the commands of a job return to it.
in_job() {
	node=$1 label=$2
	shift 2
	task "$node" "$pool" env JOB="$pool.$label" sh -c 'cd "$0" && exec "$@"' "$PWD" "$@"
}

# job_holds HOST LABEL COMMAND…: starts the job $pool.LABEL, whose COMMAND is a chain of locks, as for `hold`.
job_holds() { hold "$pool.$2" in_job "$@" 2>"$2.said"; }

# dies COMMAND…: a job on n1 takes locks and names with COMMAND, as with `job_holds`, and is killed. It runs the voter.
dies() {
	job_holds n1 dead "$@"
	has_voter_on "$pool" n1 || fail 'the killed job does not run the voter'
	kill_job "$pool.dead"
}

# next_job HOST: starts the job in which `expect` runs its commands.
next_job() { job "$1" "$pool" "$pool.next" && next_node=$1; }

# expect STATUS COMMAND…: starts a command in the next job. All such commands run at once, so that each of them begins
# before the lease ends. With OUTPUT set, the command must also print that text. `all_end` waits for them.
expect() {
	expected=$1 count=$((${count:-0} + 1))
	shift
	(
		inside "$pool.next" on "$next_node" env -C "$PWD" timeout -k 1 "$patience" "$@" \
			>"out.$count" 2>"said.$count"
		status=$?
		[ $status = "$expected" ] && { [ -z "${OUTPUT:-}" ] || grep -qx -- "$OUTPUT" "out.$count"; } && exit
		fail "$*: status $status, expected $expected ${OUTPUT:-}: $(cat "out.$count" "said.$count")"
		exit 1
	) &
	started_pids="${started_pids:-} $!"
}

expect_output() {
	OUTPUT=$1
	shift
	expect 0 "$@"
	OUTPUT=
}

expect_python() { [ -z "$python" ] || expect 0 "$python" "$top/tests/cluster/pool/missing_user.py" "$@"; }

all_end() {
	for started in $started_pids; do wait "$started" || bad=1; done
	started_pids=
}

# A program that keeps its deadline serves as a clock: earlier commands of the next job have had the time to be refused.
outlast_refusals() {
	inside "$pool.next" c_user lock "$1" 3000
	[ $? = 1 ] || fail "$1 is not held"
}

# ---- tries that wait ----

# One caller gets the work when the lease has ended, and the other must say why it gives up.
test_once_says_why_it_gives_up_after_the_lease() {
	create_pool login gives_up --lease $SHORT_LEASE
	dies paxctl once piece
	for n in 2 3; do
		in_job n$n next$n paxctl once -w 3 piece -- sh -c 'until [ -e refused ]; do sleep 0.1; done' 2>>said ||
			touch refused &
	done
	until_true 'one caller is refused' test -e refused
	grep -q 'piece: .*\(held\|timed out\)' said || fail "it gives no reason: $(cat said)"
}

test_ensure_fails_if_its_own_agent_dies_during_the_wait() {
	create_pool login orphan --lease $ENDLESS_LEASE
	dies paxctl run db
	next_job n2
	inside "$pool.next" env -u JOB paxctl ensure db -- sleep 600 >said 2>&1 & # it must outlast its agent
	until_true 'ensure waits' grep -q 'does not answer' said
	kill_job "$pool.next"
	! wait $! || fail "ensure reports a dead program as running: $(cat said)"
}

test_a_lone_try_gets_the_lock_of_a_killed_job() {
	create_pool login lone --lease $SHORT_LEASE
	dies paxctl lock k
	in_job n1 next paxctl lock -n k -- sh -c '[ "$PAXSHM_OWNER_DIED" = 1 ]' || fail "the try exits with $?"
}

test_each_try_of_paxctl_waits() {
	create_pool login tools --lease $SHORT_LEASE
	dies paxctl lock try --also wait --also reader --also second --also pid -- paxctl lock -s writer -- \
		paxctl lock -j 1 permit -- paxctl lock -j 2 --take 2 permits -- paxctl lock -j 3 --take 2 timed -- \
		paxctl lock -j 3 --take 2 some -- paxctl once piece -- paxctl run service -- paxctl run process
	next_job n2
	expect 0 paxctl lock -n try -- true
	expect 0 paxctl lock -w 0.2 wait -- true
	expect 0 paxctl lock -n -s reader -- true
	expect 0 paxctl lock -n writer -- true
	expect 0 paxctl lock -n -j 1 permit -- true
	expect 0 paxctl lock -n -j 2 --take 2 permits -- true
	expect 0 paxctl lock -n -j 3 --take 2 some -- true # one permit is free
	expect 0 paxctl lock -w 0.2 -j 3 --take 2 timed -- true
	expect 0 paxctl lock -n free --also second -- true
	expect 0 sh -c 'paxctl lock -n --pid $$ pid && paxctl unlock --pid $$ pid'
	expect_output worked paxctl once -w 0.2 piece -- echo worked
	expect 0 paxctl run -n service -- true
	expect 0 sh -c 'paxctl register --pid $$ process; exit'
	all_end
}

test_the_first_call_of_python_waits() {
	[ -n "$python" ] || return 0
	create_pool login first --lease $SHORT_LEASE
	dies paxctl lock lock_try --also lock_timeout --also several -- paxctl lock -j 1 permit_try -- \
		paxctl once once_timeout -- \
		paxctl lock --file file_try --also file_timeout -- paxctl run register
	next_job n2
	for call in lock_try lock_timeout permit_try once_timeout file_try file_timeout; do
		expect_python $call $call
	done
	expect_python register register
	expect_python several_under_a_timer several
	all_end
}

# The file is not below /tmp, where the hook would take only flock.
test_the_first_lock_of_filelock_waits() {
	/usr/bin/python3 -c 'import filelock, paxshm' 2>/dev/null ||
		{ not_tried 'a missing holder and filelock (make python; scripts/deps recipes)' && return; }
	create_pool login hook --lease $SHORT_LEASE
	dies paxctl lock --file /run/cache.lock
	in_job n2 next paxctl job --filelock -- /usr/bin/python3 -c 'import filelock, paxshm
assert issubclass(filelock.FileLock, paxshm.FileLock)
with filelock.FileLock("/run/cache.lock", timeout=0.2): pass' || fail "the program exits with $?"
}

# ---- tries that do not wait ----

test_polls_keep_their_deadlines() {
	create_pool login polls --lease $ENDLESS_LEASE
	dies paxctl lock k -- paxctl lock -j 1 permit -- paxctl once piece
	next_job n2
	expect 1 paxctl once -n piece -- true
	expect 1 c_user lock k 0
	expect 1 c_user lock k 200
	expect 0 paxctl lock -n free -- true
	for call in later_calls once_try task_try task_timeout cancel_check; do expect_python $call piece; done
	all_end
}

# The killed job runs the voter, so the next voter has to hear from the living job again.
test_one_living_holder_is_enough_for_a_refusal() {
	create_pool login living --lease $ENDLESS_LEASE
	job_holds n1 dead paxctl lock other -- paxctl lock -s readers -- paxctl lock -j 2 permits
	job_holds n3 living paxctl lock k -- paxctl lock -s readers -- paxctl lock -j 2 permits -- paxctl run service
	kill_job "$pool.dead"
	next_job n2
	expect 1 paxctl lock -n k -- true
	expect 1 paxctl lock -w 0.2 k -- true
	expect 1 paxctl run -n service -- true
	expect 1 paxctl lock -n readers -- true
	expect 1 paxctl lock -n -j 2 permits -- true
	expect 1 paxctl lock -w 0.2 -j 2 permits -- true
	expect 0 paxctl lock -n -s readers -- true
	all_end
}

# The second job takes the host name of the first one, which is stopped while the voter changes.
test_living_holders_with_one_host_name_are_not_missing() {
	start_pool login twins --lease $ENDLESS_LEASE
	job_holds n1 first paxctl lock first
	signal_job twins.first STOP
	stop login.twins
	job_holds twin second paxctl lock second
	signal_job twins.first CONT
	next_job n2
	for key in first second; do expect 1 paxctl lock -n $key -- true; done
	all_end
}

# The holder is stopped while the server restarts, so the new voter knows it only by its signs of life. A try that
# waited would print a notice before its refusal.
test_a_holder_that_is_cut_off_is_not_missing() {
	start_pool login cut --lease $SHORT_LEASE
	job_holds far holder paxctl lock k
	signal_job cut.holder STOP
	on far ip route add blackhole 10.9.0.10
	stop login.cut
	start_pool login cut
	signal_job cut.holder CONT
	until_true 'the voter sees signs of life' voter_logged cut event=guest.cut-off
	refuses 1 '^paxctl: k: ' n2 env PAXSHM_POOL=cut setsid -w paxctl lock -n k -- true
}

# ---- what ends the wait ----

# starts_waiting LABEL COMMAND…: starts the command in the next job. `terminates LABEL STATUS` sends it SIGTERM, and
# checks its exit status.
starts_waiting() {
	label=$1
	shift
	(
		inside "$pool.next" sh -c 'echo $$ >"$0.pid" && exec "$@"' "$label" "$@" 2>"$label.said"
		echo $? >"$label.status"
	) 2>/dev/null &
}

terminates() {
	until_true "$1 begins" test -s "$1.pid"
	kill "$(cat "$1.pid")"
	until_true "$1 ends" test -s "$1.status"
	[ "$(cat "$1.status")" = "$2" ] || fail "$1 exits with $(cat "$1.status"): $(cat "$1.said")"
}

test_a_signal_ends_the_wait() {
	create_pool login signals --lease $ENDLESS_LEASE
	dies paxctl lock k -- paxctl lock -j 2 --take 2 permits -- paxctl run service
	next_job n2
	starts_waiting lock paxctl lock -n free --also k -- touch ran
	starts_waiting take paxctl lock -n -j 2 --take 2 permits -- touch ran
	starts_waiting run paxctl run -n service -- touch ran
	[ -z "$python" ] || starts_waiting python "$python" "$top/tests/cluster/pool/missing_user.py" interrupted k
	[ -z "$python" ] || until_true 'Python handles the signal' test -e handles
	outlast_refusals k
	inside "$pool.next" paxctl lock -w "$patience" free -- true || fail 'a try holds one key while it waits for another'
	for label in lock take run; do terminates $label 143; done
	[ -z "$python" ] || terminates python 0
	[ ! -e ran ] || fail 'a command has run without its lock'
}

test_a_holder_that_answers_keeps_its_lock_and_its_server() {
	create_pool login answers --lease $ENDLESS_LEASE
	job_holds n1 holder paxctl job -- sh -c 'paxctl call service "" -- paxctl recv -- echo old >&2 && exec "$@"' sh \
		paxctl lock k
	signal_job answers.holder STOP
	next_job n2
	expect 1 paxctl lock -n k -- true
	expect_output old paxctl call service '' -- paxctl recv -- echo new
	outlast_refusals k
	! cat out.* said.* | grep -v '^paxshm: ' || fail 'a command has not waited'
	signal_job answers.holder CONT
	all_end
	is_held "$pool.next" k >/dev/null || fail 'the holder has lost its lock'
}

# ---- names ----

# dies_with_servers NAME…: the killed job has started these servers, and has not stopped them.
dies_with_servers() {
	dies paxctl job -- sh -c 'for name in $0; do paxctl call $name "" -- paxctl recv -- echo old >&2 || exit; done
		shift; exec "$@"' "$*"
}

test_a_name_gets_a_new_program() {
	create_pool login names --lease $SHORT_LEASE
	dies_with_servers tool limited c children ensure call
	next_job n2
	expect_output new paxctl call tool '' -- paxctl recv -- echo new
	expect_output new paxctl call -w "$patience" limited '' -- paxctl recv -- echo new
	expect_output n2 c_user ensure c 0
	expect_output n2 c_user children children 0
	for call in ensure call; do expect_python $call $call; done
	all_end
}

test_a_name_keeps_its_answers_at_the_deadline() {
	create_pool login deadline --lease $ENDLESS_LEASE
	dies_with_servers service
	next_job n2
	expect 75 paxctl call -w 1 service '' -- touch started
	expect 0 c_user ensure service 500
	expect 0 c_user children service 500
	for call in names_at_deadline call_at_deadline; do expect_python $call service; done
	all_end
	[ ! -e started ] || fail 'a second server has started'
}

# The starter of the killed job keeps the node's name for as long as nobody wants that job's lock.
test_exec_runs_on_the_node_of_a_killed_job() {
	create_pool login exec --lease $SHORT_LEASE
	dies paxctl job -- sh -c 'paxctl exec --host n1 -- true && exec "$@"' sh paxctl lock k
	next_job n1
	expect_output n1 paxctl exec -w 10 --host n1 -- hostname
	all_end
	in_job login other paxctl exec --host n1 -- true || fail 'another job does not reach the node by its name'
}

test_a_node_is_found_by_its_name_during_the_lease() {
	create_pool login node --lease $ENDLESS_LEASE
	dies paxctl job -- sh -c 'paxctl exec --host n1 -- true && exec "$@"' sh paxctl lock k
	PAXSHM_NO_STARTER=1 next_job n1
	expect 0 sh -c 'paxctl status | grep "^host  *n1+"' # or its starter would end a suspended job
	expect 0 paxctl ensure --host n1 service -- sleep 600
	all_end
}

# ---- tries and the log ----

# Other writes, or an answer that comes late, can change the journal too. So one series without a write is enough.
is_refused_without_a_write() {
	before=$(cat "$HOME/.paxshm/$pool"/data.*/journal.* | cksum)
	for _ in 1 2 3; do
		inside "$pool.next" "$@"
		[ $? = 1 ] || return 1
	done
	[ "$(cat "$HOME/.paxshm/$pool"/data.*/journal.* | cksum)" = "$before" ] || { sleep 1 && false; }
}

test_a_refused_try_writes_nothing() {
	start_pool login quiet --lease $ENDLESS_LEASE
	job_holds n1 holder paxctl lock k -- paxctl once piece
	next_job n2
	until_true 'lock -n writes nothing' is_refused_without_a_write paxctl lock -n k -- true
	until_true 'lock -n -s writes nothing' is_refused_without_a_write paxctl lock -n -s k -- true
	until_true 'once -n writes nothing' is_refused_without_a_write paxctl once -n piece -- true
	until_true 'a try in C writes nothing' is_refused_without_a_write c_user lock k 0
}

nodes login=10 n1 n2 n3 far=14 twin=15
on twin hostname n1
run_cases
