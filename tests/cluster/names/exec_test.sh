#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Checks each statement of paxctl-exec(1) with real agents: streams, signals, refusals, and that the command ends with
# its caller, its starter and either host. Hosts 4 and 5 are observers, which the last case kills.
# shellcheck disable=SC2016,SC2153,SC2317,SC3045
set -u

. tests/common.sh
in_cluster --observers=2 --config host_lease_ms=4000 </dev/null

starters=
trap 'kill $starters 2>/dev/null; wait' EXIT
starter_of() { echo "paxshm.starter/$(id -u)/host$1"; }
start_starter() { # start_starter N: sets $starter
	eval "socket=\$PAXSHM_SOCKET_$1"
	# shellcheck disable=SC2154
	(cd / && ulimit -Ss 4096 && ulimit -Sn 2100 && WHERE=there exec paxctl --socket "$socket" starter 2>>"$work/starters.log") &
	starter=$!
	starters="$starters $starter"
	until_true "the starter of host $1" paxctl alive "$(starter_of "$1")"
}
there() { paxctl exec --host host2 "$@"; }
none_is_left() { ! paxctl ls | grep -q paxshm.exec/; }

# ends_with WHAT STATUS PID: waits for a caller in the background, and checks its exit status.
ends_with() {
	until_true "$1: the caller ends" has_ended "$3" || kill -KILL "$3"
	wait "$3" 2>/dev/null
	rc=$?
	[ $rc = "$2" ] || fail "$1: exit $rc, not $2: $(cat out err)"
}

# tree NAME [stubborn]: a command with a descendant in another session. With "stubborn", that one ignores SIGTERM.
cat >tree <<'END'
#!/bin/sh
trap 'echo cleaning; echo cleaned >"$1.cleaned"; exit 3' TERM
setsid sh -c '[ -z "$1" ] || trap "" TERM; echo $$ >"$0.pid"; exec sleep 600' "$1" "${2-}" >/dev/null 2>&1 &
wait
END
chmod +x tree
before_case() { cp "$work/tree" .; }
tree_runs() { until_true "$1: the command runs" test -s "$1.pid"; }
tree_ends() { until_true "$1: the process tree ends" has_ended "$(cat "$1.pid")"; }

for n in 2 3 4; do # end the starters that an ordinary user's keepers start by themselves
	paxctl stop "$(starter_of $n)" >/dev/null 2>&1
done
start_starter 2
starter2=$starter
start_starter 4

# ---- the command's host, environment, output and exit status ----

test_runs_the_command() {
	status 'output and exit status' 7 there -- \
		sh -c 'echo "$WHERE $PWD ${PAXSHM_NAME-}"; echo oops >&2; exit 7'
	[ "$(cat out)/$(cat err)" = "there $PWD /oops" ] ||
		fail "the starter's environment, our directory: $(cat out err)"
	status "that host's agent" 0 paxctl exec --host 2 paxctl status
	says "that host's agent" '^host +host2'
	mkdir below
	[ "$(there --cwd below pwd)" = "$PWD/below" ] || fail '--cwd'
	[ "$(there -- printf '[%s]' '' 'a b' -n)" = '[][a b][-n]' ] || fail 'arguments arrive unchanged'
	status 'a command that is killed' 137 there -- sh -c 'kill -KILL $$' 2>/dev/null
	there -- sh -c 'for n in $(seq 500); do echo $n >&$((n % 2 + 1)); done' >both 2>&1
	seq 500 | cmp -s - both || fail 'both outputs in one file keep their order'
	[ "$(there -- sh -c '(sleep 0.1; echo late) &')" = late ] ||
		fail 'the output of a process that the command left'
	for action in - ''; do # in the second round, the process ignores SIGTERM
		status "what is left ends (trap '$action')" 0 there -- \
			sh -c 'trap "$0" TERM; setsid sleep 600 >/dev/null 2>&1 & echo $!' "$action"
		has_ended "$(cat out)" || fail "a process has outlived paxctl exec (trap '$action')"
	done

	inherits='echo $(umask) $(nice) $(ulimit -Ss) $(ulimit -Sn)'
	here=$(umask 071 && ulimit -Ss "$(ulimit -Hs)" && ulimit -Sn "$(ulimit -Hn)" && nice -n 3 sh -c "$inherits" &&
		nice -n 3 paxctl exec --host host2 sh -c "$inherits")
	[ "$(echo "$here" | uniq -c | awk '{ print $1 }')" = 2 ] || fail "umask, nice value and limits: $here"
	[ "$(ulimit -Sn 2048 && there sh -c 'ulimit -Sn')" = 2100 ] || fail "a lower limit replaces the starter's"

	if may_unshare 'paxctl exec in a container' -rpf --mount-proc; then
		status 'a caller in a container' 7 unshare -rpf --mount-proc paxctl exec --host host2 sh -c 'exit 7'
	fi

	status 'ensure --host' 0 paxctl ensure --host host2 placed -- sleep 600
	status 'a child of that host' 0 paxctl children --host host2
	says 'a child of that host' '^host2 .* placed$'
	status 'a name that a command starts' 0 there paxctl ensure left -- sleep 600
	for name in placed left; do
		status "$name runs on" 0 paxctl stop $name
	done
}

# ---- streams ----

test_copies_streams() {
	head -c 3000000 /dev/urandom >bytes
	callers=
	for n in 1 2 3; do
		there -- sh -c 'tee /dev/fd/3 3>&2' <bytes >out$n 2>err$n &
		callers="$callers $!"
	done
	for caller in $callers; do
		wait "$caller" || fail 'several at once'
	done
	for file in out1 out2 out3 err1 err2 err3; do
		cmp -s bytes $file || fail "bytes are changed in $file"
	done
	[ "$(echo kept | { there -n cat && cat; })" = kept ] || fail '-n reads no input'
	[ "$(yes | there -- head -n 1)" = y ] || fail 'a command that does not read all input'
	[ "$(there -- yes | head -n 1)" = y ] || fail 'a reader that does not take all output'
	status 'output that cannot be written' 71 sh -c 'paxctl exec --host host2 echo x >/dev/full'
	says 'output that cannot be written' 'cannot write its output here'
	status 'input that cannot be read' 71 there cat <.

	# The reader pauses while both agents are killed, and the writer must wait for it. Both hosts are observers,
	# because the election of a leader would use up much of the short lease.
	paxctl --socket "$PAXSHM_SOCKET_5" exec --host host4 -- sh -c 'cat; : >written' <bytes | {
		dd bs=1000 count=100 iflag=fullblock 2>/dev/null
		for n in 4 5; do
			paxcluster kill "$PAXCLUSTER_DIR" $n >/dev/null
			dd bs=1000 count=500 iflag=fullblock 2>/dev/null
		done
		[ ! -e written ] || echo 'no flow control'
		cat
	} >copy
	cmp -s bytes copy || fail 'a slow reader, and agents that are killed in the middle'
}

# ---- signals ----

test_passes_signals_on() {
	for case in INT:130 TERM:143 HUP:129; do
		rm -f runs
		"$BUILD/default-signals" \
			paxctl exec --host host2 -- bash -c 'sh -c ": >runs; exec sleep 600"; echo on' >out 2>err &
		until_true "$case: the command runs" test -e runs
		kill "-${case%:*}" $!
		ends_with "$case" "${case#*:}" $!
	done
	paxctl exec --host host2 -- sh -c 'trap "exit 5" USR1; echo runs; while :; do sleep 0.1; done' >out 2>err &
	until_true 'output is streamed' grep -q runs out
	kill -USR1 $!
	ends_with 'a signal that the command handles' 5 $!
	paxctl exec --host host2 -- sh -c 'echo $$ >stops; kill -STOP $$' >out 2>err &
	until_true 'the command stops' sh -c 'grep -q "^State:.T" "/proc/$(cat stops)/status"'
	kill -TERM $! && kill -CONT $!
	ends_with 'a stopped command, and the signals of timeout(1)' 143 $!
	mkfifo stalled
	exec 3<>stalled
	paxctl exec --host host2 -- sh -c 'head -c 100000 /dev/zero; : >full; exec yes' >stalled 2>err &
	until_true 'the pipe is full' test -e full
	kill $!
	ends_with 'SIGTERM while the reader takes nothing' 143 $!
	exec 3<&-
}

# ---- the command ends with its caller, its name and its starter ----

test_ends_the_command() {
	paxctl exec --host host2 ./tree killed stubborn >out 2>err &
	tree_runs killed
	status 'children --host' 0 paxctl children --host host2
	says 'children --host' " paxshm.exec/host1/$!\\."
	kill -KILL $!
	tree_ends killed
	[ -s killed.cleaned ] || fail 'the command could not clean up'

	paxctl exec --host host2 ./tree stopped >out 2>err &
	tree_runs stopped
	paxctl stop "$(paxctl children --host host2 | grep -o "paxshm.exec/host1/$!\\..*")" >/dev/null ||
		fail 'paxctl stop'
	ends_with 'paxctl stop' 70 $!
	says 'paxctl stop' 'terminated by paxctl stop'
	tree_ends stopped

	paxctl exec --host host2 ./tree proxy >out 2>err &
	tree_runs proxy
	kill -KILL "$(paxctl children --host host2 | awk -v key="exec/host1/$!." 'index($0, key) { print $2 }')"
	ends_with 'the proxy is killed' 70 $!
	tree_ends proxy

	paxctl exec --host host2 ./tree orphan >out 2>err &
	tree_runs orphan
	kill -KILL "$starter2"
	ends_with 'the starter is killed' 70 $!
	says 'the starter is killed' '^paxctl: ./tree on host2: the command was terminated because the starter has ended$'
	says 'the last output' cleaning
	tree_ends orphan
	until_true 'nothing is left in the tables' none_is_left

	status 'no starter' 69 there true
	says 'no starter' 'starter .*on host2.*; run paxctl starter there'
	start_starter 2
}

# ---- refusals ----

test_refuses_wrong_requests() {
	status 'no such host' 64 paxctl exec --host nowhere true
	says 'no such host' '^paxctl: nowhere: no such host'
	status 'no host' 64 paxctl exec true
	status 'no command' 64 there
	status 'no such program' 127 there ./nothing
	says 'no such program' 'nothing on host2: No such file'
	head -c 1000 /dev/urandom >bytes
	status 'no program' 126 there ./bytes
	status 'no such directory' 127 there --cwd /nowhere true
	says 'no such directory' 'directory /nowhere on host2'
	status 'a long command' 0 there true "$(printf %3500s x)"
	status 'too long a command' 64 there true "$(printf %4096s x)"
	says 'too long a command' '4096 bytes'
	if [ "$(id -u)" = 0 ] && cp "$BUILD/paxctl" . && chmod a+x "$PAXCLUSTER_DIR" "$PAXCLUSTER_DIR/1" . &&
		setpriv --reuid 65534 --clear-groups ./paxctl status >/dev/null 2>&1; then
		paxctl exec --host host2 ./tree private >private.out 2>&1 &
		tree_runs private
		key=$(paxctl children --host host2 | grep -o "paxshm.exec/host1/$!\\..*")
		status 'the starter of another user' 69 setpriv --reuid 65534 --clear-groups ./paxctl exec --host \
			host2 true
		printf '\1\3\11\0\0\0\0\0\0\0\11' >sigkill
		status 'the proxy of another user' 70 setpriv --reuid 65534 --clear-groups ./paxctl call \
			"$key" - <sigkill
		kill $!
		ends_with 'the command was not disturbed' 3 $!
	else
		not_tried 'paxctl exec and other users (needs root and setpriv)'
	fi
}

# ---- lost hosts: their processes send no notice, so only the expiry of the lease reveals the loss ----

test_hosts_are_lost() {
	paxctl --socket "$PAXSHM_SOCKET_5" exec --host host2 ./tree caller >caller.out 2>&1 &
	lost_caller=$!
	paxctl exec --host host4 ./tree callee >out 2>err &
	tree_runs caller
	tree_runs callee
	kill -STOP $lost_caller
	for n in 4 5; do
		paxcluster kill --keeper "$PAXCLUSTER_DIR" $n >/dev/null
	done
	ends_with "the command's host is lost" 70 $!
	says "the command's host is lost" '^paxctl: ./tree on host4: that host was lost'
	tree_ends callee
	tree_ends caller
	kill -CONT $lost_caller
	ends_with "the caller's host is lost" 70 $lost_caller
	grep -q 'this host was cut off' caller.out || fail "the caller's host is lost: $(cat caller.out)"
}

run_cases
