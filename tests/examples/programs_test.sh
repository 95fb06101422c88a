#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Runs the three programs of docs/c.md from an installation: in successive jobs of one pool, killed, and frozen.
# shellcheck disable=SC2016,SC2086,SC2317
. tests/examples/installed.sh
unset PAXSHM_NO_STARTER

# The examples have no hooks for tests, so the linker wraps their calls. If the file KILL.CALL or STOP.CALL exists, one
# process removes it, and sends itself that signal before the call.
cat >faults.c <<END
#include <paxshm.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>
#define WRAP(type, call, parameters, arguments) type __real_##call parameters; type __wrap_##call parameters { \
	if (unlink("$work/KILL." #call) == 0) raise(SIGKILL); \
	if (unlink("$work/STOP." #call) == 0) raise(SIGSTOP); \
	return __real_##call arguments; }
WRAP(int, fclose, (FILE *f), (f))
WRAP(int, fflush, (FILE *f), (f))
WRAP(int, paxshm_reply, (paxshm_session *s, const struct paxshm_message *m, const void *b, size_t n), (s, m, b, n))
END
mkdir bin && PATH=$work/bin:$PATH
for program in checkpoint squares ticket; do
	${CC:-cc} -O2 -Wall -Wextra -Wpedantic -Werror "$PAXCLUSTER_DIR/usr/share/doc/paxshm/examples/$program.c" faults.c \
		-Wl,--wrap=fclose,--wrap=fflush,--wrap=paxshm_reply -o bin/$program $flags || exit 1
done

# job STATUS SCRIPT: runs the script as a job in the pool of this case.
job() {
	status "$2" "$1" env -u PAXSHM_SOCKET -u PAXSHM_CLUSTER PAXSHM_POOL="$PWD/pool" \
		timeout $patience paxctl job --interface lo -- sh -ec "$2"
}
two_workers() { job 0 "$1 >a & $1 >b; wait \$!; sort -V a b"; }
printed() { [ "$(cat out)" = "$1" ] || fail "printed $(cat out err), not $1"; }
has_files() { [ "$(ls checkpoints | cut -d . -f 2 | xargs)" = "$1" ] || fail "not $1: $(ls checkpoints)"; }
before_case() { mkdir checkpoints && chmod 700 .; }

test_checkpoint_continues_in_later_jobs() {
	two_workers 'checkpoint 5'
	printed "$(seq -f 'step %g' 10)"
	touch "$work/KILL.fflush"
	job 137 'checkpoint 1'
	has_files 'complete partial'
	job 0 'checkpoint 1'
	printed 'step 11'
	says 'the next writer' 'the last writer died'
	has_files complete
}

test_checkpoint_refuses_a_higher_token() {
	touch checkpoints/18000000000000000000.complete
	status 'a file of another pool' 1 checkpoint 1
	says 'a file of another pool' 'is too new'
	has_files complete
}

test_squares_works_in_each_job() {
	for _ in 1 2; do
		rm -f pieces/*
		two_workers 'squares $(seq 0 9)'
		printed "$(seq -f pieces/%g 0 9)"
	done
	job 0 'squares $(seq 0 9); ! paxctl ls | grep each:.*cursor'
	printed ''
}

test_squares_redoes_the_piece_of_a_killed_job() {
	touch "$work/KILL.fclose"
	job 137 'squares 0 1 2 3'
	[ -e pieces/0 ] && [ ! -s pieces/0 ] || fail 'the killed worker has left no partial file'
	job 0 'squares 0 1 2 3 >/dev/null; cat pieces/* | xargs'
	printed '0 1 4 9'
}

test_squares_waits_for_a_piece_in_progress() {
	touch "$work/STOP.fclose"
	squares 0 1 2 &
	first=$!
	until_true 'the first worker stops' is_stopped $first
	PAXSHM_SOCKET=$two timeout $patience squares 0 1 2 >out 2>err &
	until_true 'the second worker does the other pieces' test -s pieces/2
	kill -KILL $first
	wait $! || fail 'the second worker has failed'
	printed "$(printf 'pieces/%s\n' 1 2 0)"
}

test_tickets_never_repeat() {
	two_workers ticket
	mv out tickets
	job 0 'ticket; touch ../KILL.paxshm_reply; ticket; paxctl lookup ticket | grep -qw ready'
	cat out >>tickets
	[ "$(cut -d - -f 2 tickets | xargs)" = '1 2 1 1' ] || fail "not three servers: $(cat tickets)"
	sort -cuV tickets || fail "the tickets do not increase: $(cat tickets)"
}

test_checkpoint_leaves_other_files_alone() {
	status 'the first step' 0 checkpoint 1
	others="1st-run.txt 2027-01-02.txt 2027.complete $(ls checkpoints).bak"
	(cd checkpoints && touch $others && mv 0*.complete 00000000000000000000.complete)
	job 0 'checkpoint 2' # in another pool, as docs/c.md describes
	printed "$(seq -f 'step %g' 2 3)"
	(cd checkpoints && rm $others) || fail 'a file of the user is gone'
	has_files complete
}

# The writer freezes, together with its host, when it has read step 1. It writes step 2 after step 10 is complete.
test_checkpoint_fences_a_frozen_writer() {
	status 'the first step' 0 checkpoint 1
	touch "$work/STOP.fclose"
	PAXSHM_KEEP_RUNNING=1 PAXSHM_SOCKET=$PAXSHM_SOCKET_3 checkpoint 1 >frozen 2>&1 &
	writer=$! host="$(pgrep -P $PAXCLUSTER_PID_3) $PAXCLUSTER_PID_3"
	until_true 'the writer freezes' is_stopped $writer
	kill -STOP $host
	status 'the next writer' 0 timeout $patience checkpoint 9
	kill -CONT $host $writer
	! wait $writer && grep -q '^checkpoint: unlock: ' frozen || fail "the frozen writer: $(cat frozen)"
	has_files 'complete complete'
	status 'after the late write' 0 checkpoint 1
	printed 'step 11'
	has_files complete
}

run_cases
