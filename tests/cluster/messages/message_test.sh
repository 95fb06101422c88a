#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Messages from the shell, with real agents: to a lock's holder, to a name and to a process, on the same host and on
# another. The test also checks the errors when no receiver answers.
set -u

. tests/common.sh
in_cluster --config host_lease_ms=1000

servers=
trap 'kill $servers 2>/dev/null; wait' EXIT
answers() { [ "$(paxctl call -w 5 "$1" "$2")" = "$3" ]; }

# ---- a server in one line ----

via "$two" paxctl lock shout -- paxctl recv -- tr a-z A-Z 2>server.log &
servers="$servers $!"
until_true 'a call to the holder of a lock of another host' answers lock:shout hello HELLO
PAXSHM_SOCKET=$two
answers lock:shout 'from its own host' 'FROM ITS OWN HOST' || fail 'a call on the same host'
PAXSHM_SOCKET=$one
status 'send' 0 paxctl send lock:shout hello
[ ! -s out ] || fail "send says: $(cat out)"
status 'a text without quotes' 64 paxctl send lock:shout hello world
says 'a text without quotes' 'quote a text'
status 'an empty address' 64 paxctl send '' hello
status 'a command for a lock' 64 paxctl call lock:shout hello -- cat
says 'a command for a lock' 'only a name can be started'
status 'send --json' 0 paxctl send --json lock:shout hello
says 'send --json' '"delivered": true'
holder=$(paxctl holder --json lock shout 2>/dev/null | sed -n 's/.*"pid": \([0-9]*\).*/\1/p')
[ -n "$holder" ] || holder=$(paxctl holder shout | awk 'END { print $2 }')
answers "pid:host2/$holder" 'to a process' 'TO A PROCESS' || fail "a call to pid:host2/$holder"
paxctl call --json lock:shout hello >reply.json
grep -q '"text": "HELLO"' reply.json || fail "call --json: $(cat reply.json)"

# ---- a name ----

paxctl recv -w 20 >received &
receiver=$!
until_true 'a program under a name' paxctl register --pid $receiver inbox
until_true 'a message to a name' via "$two" paxctl send inbox 'to whoever is behind it'
wait $receiver
[ "$(cat received)" = 'to whoever is behind it' ] || fail "received: $(cat received)"

answer=$(paxctl call -w 20 started hello -- "$BUILD/paxctl" recv -w 20 -- tr a-z A-Z)
[ "$answer" = HELLO ] || fail "a call to a name that is not started: $answer"
[ "$(via "$two" paxctl call -w 20 started again)" = AGAIN ] || fail 'the started program answers again'
status 'the started program ends' 0 paxctl stop started

# ---- bytes arrive unchanged, or the call fails ----

paxctl run echo -- paxctl recv -- cat 2>/dev/null &
paxctl run shell -- paxctl recv -- sh 2>shell.log &
until_true 'the echo server receives' answers echo x x
until_true 'the shell server receives' answers shell 'echo x' x
barrier
printf 'a\0\377\\xff' >bytes
paxctl call -w 5 echo - <bytes | cmp -s - bytes || fail 'a reply is changed'
status 'bytes in JSON' 0 paxctl call --json -w 5 echo - <bytes
says 'bytes in JSON' '"text_hex": "6100ff5c786666"'
status 'input that cannot be read' 71 paxctl send echo - <.
says 'input that cannot be read' 'cannot read standard input'
for caller in "$two" "$one"; do
	status 'a reply that is too long' 70 via "$caller" paxctl call -w 10 shell 'head -c 4097 /dev/zero'
	says 'a reply that is too long' 'its reply has more than 4096 bytes'
	[ ! -s out ] || fail 'a part of a reply is printed'
	status 'a command that is killed' 70 paxctl call -w 10 shell 'echo half; kill -USR1 $$'
	says 'a command that is killed' 'failed before its reply was complete'
done
status 'a failure without a time limit' 70 paxctl call shell 'kill -USR1 $$'
says 'a failure without a time limit' "the receiver on $(host_of shell) .*its output there: /.*/shell.log\$"
grep -q 'wrote 4097 bytes' shell.log || fail "the server does not say why: $(cat shell.log)"
status 'a command that fails' 70 paxctl call -w 10 shell 'echo half; exit 1'
[ ! -s out ] || fail 'the output of a failed command is printed'
answers shell 'echo on' on || fail 'the server does not go on'
status 'stop' 0 paxctl stop echo
status 'stop' 0 paxctl stop shell

# ---- the sender's user ----

# shellcheck disable=SC2016
via "$two" paxctl lock who -- paxctl recv -- sh -c 'echo "uid $PAXSHM_SENDER_UID"' 2>who.log &
servers="$servers $!"
until_true 'the receiver learns the user' answers lock:who '' "uid $(id -u)"
status 'the user of a reply' 0 paxctl call --json -w 5 lock:who ''
says 'the user of a reply' "\"uid\": $(id -u),"
if [ "$(id -u)" = 0 ] && cp "$BUILD/paxctl" . && chmod a+x "$PAXCLUSTER_DIR" "$PAXCLUSTER_DIR"/[12] . &&
	setpriv --reuid 65534 --clear-groups ./paxctl status >/dev/null 2>&1; then
	for caller in "$two" "$one"; do
		for uid in 65534 4000000000; do
			status 'another user' 0 via "$caller" setpriv --reuid $uid --clear-groups ./paxctl call lock:who ''
			says 'another user' "^uid $uid$"
		done
	done
else
	not_tried 'messages from other users (needs root and setpriv)'
fi
# shellcheck disable=SC2016
status 'links that are not encrypted' 0 paxcluster run --plain -- sh -c '
	export PAXSHM_SOCKET=$PAXSHM_SOCKET_1
	PAXSHM_SENDER_UID=0 paxctl call -w 20 who "" -- paxctl recv -- sh -c "echo here: \$PAXSHM_SENDER_UID." &&
	PAXSHM_SOCKET=$PAXSHM_SOCKET_2 paxctl call --json -w 20 who "" -- false && paxctl stop who'
says 'a sender of the same host is known without encryption' "^here: $(id -u)\.$"
says 'a sender behind a plain link is not known' '"text": "here: \.'
says 'nor is the user of its reply' '"uid": null'

# ---- no receiver, or no answer ----

status 'nobody is there' 1 paxctl send lock:nobody x
says 'nobody is there' '^paxctl: lock:nobody: no receiver'
status 'no such name' 1 paxctl send --json nobody x
says 'no such name' '"delivered": false'
status 'no such process' 1 paxctl send pid:host2/1 x
status 'no address' 64 paxctl send pid:host2 x
status 'no text' 64 paxctl send lock:shout
head -c 4096 /dev/zero | tr '\0' x | paxctl call -w 5 lock:shout - >long || fail '4096 bytes are not too long'
[ "$(head -c 4096 long | tr -d X | wc -c)" = 0 ] || fail '4096 bytes come back changed'
head -c 4097 /dev/zero >too_long
status 'a message too long' 64 paxctl send lock:shout - <too_long
says 'a message too long' 'up to 4096 bytes'
status 'no message in time' 1 paxctl recv -w 0

paxctl lock deaf -- paxctl recv -- sh -c 'while [ -d "$PAXCLUSTER_DIR" ] && [ ! -e awake ]; do sleep 0.1; done' &
deaf=$!
until_true 'the program receives' paxctl send lock:deaf x
status 'no answer in time' 70 paxctl call -w 0.2 lock:deaf x
says 'no answer in time' 'the receiver may have received the message'
status 'no answer in time from another host' 70 via "$two" paxctl call -w 0.2 lock:deaf x
kill $deaf && touch awake

# Under `ulimit -f`, the message does not fit into the temporary file that is the command's input.
paxctl lock limited -- sh -c 'ulimit -f 1 && exec paxctl recv -- cat' 2>limited.log &
limited=$!
until_true 'the limited program receives' paxctl call lock:limited x
status 'a message above the file size limit' 70 paxctl call -w 20 lock:limited "$(printf %02000d 0)"
grep -q 'cannot be started: File too large' limited.log || fail "the limited program says: $(cat limited.log)"
status 'the limited program goes on' 0 paxctl call -w 20 lock:limited x
kill $limited

# The server's command kills the server (paxctl recv) in the middle of a call.
for caller in "$one" "$two"; do
	# shellcheck disable=SC2016
	paxctl lock dying -- paxctl recv -- sh -c 'kill -9 $PPID' 2>dying.log &
	dying=$!
	rc=1
	while [ $rc = 1 ]; do # retry while the server is not receiving yet (exit status 1)
		via "$caller" paxctl call -w 10 lock:dying x >out 2>err
		rc=$?
	done
	[ $rc = 70 ] || fail "the receiver dies: exit $rc"
	says 'the receiver dies' 'the receiver ended before it answered'
	wait $dying
done
PAXSHM_SOCKET=$one
exit $bad
