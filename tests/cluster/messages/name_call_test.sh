#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Calls by name, while their servers fail to start, end, are killed or lose their host. CASE=NAME runs one case.
# shellcheck disable=SC2016,SC2317
set -u

. tests/common.sh
in_cluster --config host_lease_ms=2000

lines() { wc -l <"$1" | xargs; }
output_of() { sed -n 's/.*its output there: //p' err; }

# fails_after STARTS NAME END: a server runs briefly and ends with the command END. The call must fail after STARTS
# starts. A caller that misses an end, because it is preempted at that moment, starts one more. So it gets three tries.
fails_after() {
	for try in 1 2 3; do
		[ $try = 1 ] || rm -f "$(output_of)"
		rm -f starts
		status "$3" 71 paxctl call "$2.$try" x -- sh -c "echo start >>starts; echo traceback; sleep 0.3; $3"
		[ "$(lines starts)" -gt "$1" ] || break
	done
	[ "$(lines starts)" = "$1" ] || fail "$3: the server was started $(lines starts) times"
}

# fails_twice NAME END REASON
fails_twice() {
	fails_after 2 "$1" "$2"
	says "$2" "repeatedly ended on host1 before it received a message: $3"
	[ "$(grep -c traceback "$(output_of)")" = 2 ] || fail "$2: the output has: $(cat "$(output_of)")"
	rm -f "$(output_of)"
}

test_a_server_that_ends_before_its_first_receive_fails_the_call() {
	fails_twice wrong-import 'exit 3' 'exit status 3'
	fails_twice no-loop 'exit 0' 'exit status 0'
	fails_twice crash 'ulimit -c 0; kill -SEGV $$' 'killed by signal 11'
	status 'a server that ends at once' 71 paxctl call gone x -- true
}

test_a_caller_on_another_host_learns_of_failed_starts() {
	PAXSHM_SOCKET=$two paxctl run --restart permanent -- sh -c 'sleep 0.3; exit 4' 2>/dev/null &
	until_true 'the program runs' paxctl alive permanent
	status 'without a command' 71 paxctl call -w 60 permanent x
	says 'without a command' 'repeatedly ended on host2 .*exit status 4$'
	kill $! && wait $!
}

test_a_kill_from_outside_is_no_failed_start() {
	status 'two kills' 0 paxctl call killed x -- \
		sh -c 'echo >>starts; [ "$(wc -l <starts)" -gt 2 ] && exec paxctl recv -- cat; kill -KILL $$'
	paxctl stop killed
	paxctl why killed | sed -n 's|.* \(/tmp/paxshm-.*\.out\).*|\1|p' | xargs rm -f
}

test_a_server_that_is_killed_at_each_start_fails_the_call() {
	fails_after 5 greedy 'kill -KILL $$'
	says 'a server that lacks memory' 'before it received a message: killed by signal 9'
	rm -f "$(output_of)"
}

# Each server answers one call and exits. The unread calls in its mailbox must go to the next server.
test_unread_calls_go_to_the_next_server_once() {
	callers=
	for i in 1 2 3 4 5 6 7 8; do
		at $((i % 3 + 1)) paxctl call brief "$i" -- "$work/one_call" >"reply.$i" 2>&1 &
		callers="$callers $!"
	done
	for caller in $callers; do wait "$caller" || fail "a call has failed: $(cat reply.*)"; done
	[ "$(cat reply.*)" = 12345678 ] || fail "the replies are $(cat reply.*)"
	[ "$(sort handled | xargs)" = '1 2 3 4 5 6 7 8' ] || fail "the servers have handled $(xargs <handled)"
}

test_only_an_idempotent_call_is_repeated_after_its_server_was_killed() {
	set -- paxctl recv -- sh -c 'echo >>handled; [ "$(wc -l <handled)" = 3 ] && echo done || kill -KILL $PPID'
	status 'a plain call' 70 paxctl call -w 60 dying x -- "$@"
	status 'an idempotent call' 0 paxctl call --idempotent -w 60 dying x -- "$@"
	[ "$(cat out)" = 'done' ] || fail "the reply is $(cat out)"
	paxctl stop dying
	paxctl why dying | sed -n 's|.* \(/tmp/paxshm-.*\.out\).*|\1|p' | xargs rm -f
	status 'no time limit' 64 paxctl call --idempotent dying x
	status 'no name' 64 paxctl call --idempotent -w 1 lock:dying x

	paxctl run last -- paxctl recv -- sh -c 'kill -KILL $PPID' &
	until_true 'the program runs' paxctl alive last
	status 'no further server' 70 paxctl call --idempotent -w 60 last x
	says 'no further server' 'it may have received the message'
	wait $!
}

test_the_limit_returns_the_last_refusal() {
	paxctl run --restart resting -- sh -c 'kill -KILL $$' 2>/dev/null &
	until_true 'the program has failed' sh -c 'paxctl lookup --json resting | grep -q "failures\": [2-9]"'
	status 'a program that waits for its restart' 1 paxctl call -w 0.3 resting x
	says 'a program that waits for its restart' 'no receiver'
	status 'without a limit' 1 paxctl call resting x
	status 'a name that nobody has' 1 paxctl call -w 600 nobody x
	kill $! && wait $!
}

# This case comes last, because it ends a host.
test_a_call_waits_while_its_name_moves() {
	leader=$(paxcluster leader "$PAXCLUSTER_DIR")
	victim=$((leader % 3 + 1))
	at $victim paxctl run moving -- paxctl recv -- cat 2>/dev/null &
	until_true 'the server answers' at "$leader" paxctl call moving x
	guard=$(at $victim paxctl lookup --json moving | field pid | xargs ps -o ppid= -p)
	at "$leader" paxctl run moving -- paxctl recv -- tr x y 2>/dev/null &
	until_true 'the successor waits' at "$leader" sh -c 'paxctl lookup --json moving | grep -q "waiting_hosts\": 1"'
	kill -s STOP "$guard"
	paxcluster kill --keeper "$PAXCLUSTER_DIR" $victim
	until_true 'a call is refused' at "$leader" sh -c 'paxctl call moving x 2>err; [ $? = 75 ] || [ "$(paxctl call moving x)" = y ]'
	! grep -q quorum err || fail "the error blames the quorum: $(cat err)"
	status 'the call' 0 at "$leader" paxctl call -w 60 moving x
	[ "$(cat out)" = y ] || fail "the reply is $(cat out)"
	kill -s CONT "$guard"
	at "$leader" paxctl stop moving
	wait
}

${CC:-cc} -I"$top" -x c -o "$work/one_call" - -x none "$BUILD/libpaxshm.a" -pthread <<-'END' || exit 1
	#include <stdio.h>
	#include <unistd.h>
	#include "lib/paxshm.h"
	int main(void)
	{
		struct paxshm_message m = PAXSHM_INIT(m);
		FILE *handled = fopen("handled", "a");
		paxshm_session *s;

		if (!handled || paxshm_open(&s, NULL) || paxshm_recv(s, &m, paxshm_deadline_ms(1000)))
			return 1;
		fprintf(handled, "%.*s\n", (int)m.len, (const char *)m.bytes);
		usleep(100000); /* further calls arrive */
		return fclose(handled) || paxshm_reply(s, &m, m.bytes, m.len);
	}
END

run_cases
