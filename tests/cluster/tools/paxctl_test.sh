#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Checks each statement of paxctl(1), paxctl-lock(1) and paxctl-why(1) with real agents, which paxcluster runs.
# shellcheck disable=SC2317
set -u

. tests/common.sh
if [ "${1:-}" != inside ]; then
	# SIGTSTP has no effect in an orphaned process group, which this may be without a job-control shell. So
	# timeout(1) starts a new group.
	read -r _ _ _ _ group session terminal _ </proc/$$/stat
	[ "$terminal" != 0 ] && [ "$group" != "$session" ] && begin= || begin='timeout 0'
	# handover_max=0 keeps a strict order. By default, a local waiter may overtake a host that asked just before.
	exec "$BUILD/paxcluster" run --config host_lease_ms=2000 --config handover_max=0 -- $begin "$0" inside
fi

. tests/cluster/rigs/expect.sh

is_free() { ! paxctl holder "$1"; }
state_of() { sed 's/.*) \(.\).*/\1/' "/proc/$1/stat" 2>/dev/null; }
is_state() { [ "$(state_of "$1")" = "$2" ]; }
waits_for() { paxctl ls | awk -v key="$1" '$4 == key && $3 > 0 { found = 1 } END { exit !found }'; }
short() { ! grep -v 0000 "$1" | grep -qE '.{81}'; } # lines fit 80 columns, but for the longest key's

# ---- the command runs under the lock, and paxctl ends as the command does ----

test_runs_the_command() {
	status 'CMD runs' 0 paxctl lock key -- true
	status 'exit status is exact' 42 paxctl lock key -- sh -c 'exit 42'
	status 'exit status 255' 255 paxctl lock key sh -c 'exit 255'
	status 'not there' 127 paxctl lock key -- ./nothing
	lacks 'not there' 'use -c'
	status 'a shell command without -c' 127 paxctl lock key -- 'echo a >wrong'
	says 'a shell command without -c' 'use -c'
	status 'cannot be run' 126 paxctl lock key -- /etc/passwd
	status 'arguments are passed as they are' 0 paxctl lock key -- printf '<%s>' 'a b' -n --
	says 'arguments are passed as they are' '^<a b><-n><-->$'
	status 'environment' 0 paxctl lock 'my key' -- sh -c 'echo "$PAXSHM_KEY/$PAXSHM_TOKEN/$PAXSHM_OWNER_DIED"'
	says 'environment' '^my key/[1-9][0-9]*/$'
	(paxctl lock key -- sh -c 'kill -TERM $$') 2>/dev/null
	[ $? = 143 ] || fail 'dies of the same signal: TERM'
	(paxctl lock key -- sh -c 'kill -KILL $$') 2>/dev/null
	[ $? = 137 ] || fail 'dies of the same signal: KILL'
	own=$(sh -c 'ls /proc/self/fd | wc -l')
	status 'CMD inherits one descriptor' 0 paxctl lock key -- sh -c 'ls /proc/self/fd | wc -l'
	says 'CMD inherits one descriptor' "^ *$((own + 1))\$"
	status 'and none with -o' 0 paxctl lock -o key -- sh -c 'ls /proc/self/fd | wc -l'
	says 'and none with -o' "^ *$own\$"

	status 'a guard is no "paxctl" to pkill -f' 0 paxctl lock key -- sh -c 'tr "\\0" " " </proc/$PPID/cmdline'
	says 'a guard is no "paxctl" to pkill -f' '^lock-guard *$'
}

# ---- the options of flock(1) ----

test_takes_the_options_of_flock() {
	status '-c' 5 paxctl lock key -c 'echo "$PAXSHM_KEY" is ours; exit 5'
	says '-c' '^key is ours$'
	status '-c by its shell' 0 env SHELL=/bin/bash paxctl lock -w 5 -c 'echo $0' key
	says '-c by its shell' '^/bin/bash$'
	status '-c without SHELL' 0 env -u SHELL paxctl lock key -c 'echo $0'
	says '-c without SHELL' '^/bin/sh$'
	status '-c twice' 64 paxctl lock -c true -c 'touch wrong' key
	status '--fcntl' 64 paxctl lock --fcntl key true
	says '--fcntl' 'locks no file'
	status '-c takes one argument' 64 paxctl lock key -c touch wrong
	says '-c takes one argument' 'put it in quotes'
	status 'a descriptor' 64 paxctl lock -n 9
	says 'a descriptor' '^  paxctl lock --pid [$][$] --file FILE [|][|] exit$'
	says 'a descriptor' '^  paxctl unlock --pid [$][$] --file FILE$'
	status 'letters of flock' 0 paxctl lock -e -o --nb --verbose key true
	says '--verbose' 'got the lock after [0-9.]+ s'
	status '-u' 64 paxctl lock -u key
	says '-u' 'released when its command ends'
	paxctl lock -F key -- sh -c 'touch in.F; sleep 60' &
	until_true 'CMD stands' test -e in.F
	kill -9 $!
	wait $! 2>/dev/null
	status '-F: CMD is killed with paxctl' 0 paxctl lock -w 10 key -- true

	t1=$(paxctl lock tokens -- sh -c 'echo $PAXSHM_TOKEN')
	t2=$(via "$two" paxctl lock tokens -- sh -c 'echo $PAXSHM_TOKEN')
	t3=$(via "$one" paxctl lock tokens -- sh -c 'echo $PAXSHM_TOKEN')
	[ "$t1" -lt "$t2" ] && [ "$t2" -lt "$t3" ] || fail "tokens rise: $t1 $t2 $t3"
	PAXSHM_SOCKET=$one
}

# ---- several locks ----

test_takes_several_locks() {
	status '--also' 0 paxctl lock out --also in --also=log -c 'echo "$PAXSHM_KEY $PAXSHM_TOKEN/$PAXSHM_TOKENS"
		for key in out in log; do paxctl lock -n $key true 2>/dev/null && exit 1; done; exit 0'
	says '--also: tokens' '^out ([0-9]+)/\1 [0-9]+ [0-9]+$'
	status '--also -s' 0 paxctl lock -s in --also out -- env PAXSHM_SOCKET="$two" \
		paxctl lock -s -w 30 out --also in -- true
	hold out paxctl --socket "$two" lock out
	status '--also -n' 1 paxctl lock -n in --also out -- touch wrong
	says '--also -n names the lock that is held' "^paxctl: out: held by pid $owner on host2"
	status '--also -w' 1 paxctl lock -w 0.5 in --also out -- touch wrong
	says '--also -w names the lock that is held' '^paxctl: out: timed out'
	let_go out
	[ ! -e wrong ] || fail 'CMD ran without all its locks'
	status '--also: a key twice' 64 paxctl lock --also in in -- true
	says '--also: a key twice' '"in" is given twice'
	status '--also: no key' 64 paxctl lock --also in
	# shellcheck disable=SC2046
	status '--also: the most keys' 0 paxctl lock 0 $(seq -f --also=%g 63) -- true
	# shellcheck disable=SC2046
	status '--also: too many keys' 64 paxctl lock 0 $(seq -f --also=%g 64) -- true
	paxctl lock out -c 'kill -9 $PPID; sleep 60' 2>/dev/null
	status '--also: a death' 0 paxctl lock -w 30 in --also out -c 'test "$PAXSHM_OWNER_DIED" = 1'
}

# ---- a lock that another process holds ----

test_names_another_holder() {
	hold busy paxctl lock busy
	for socket in "$one" "$two"; do
		status 'lock -n' 1 via "$socket" paxctl lock -n busy -- touch wrong
		says '-n names the holder' "held by pid $owner on host1"
		status '-E' 9 via "$socket" paxctl lock -n -E 9 busy -- touch wrong
		status '-w' 1 via "$socket" paxctl lock -w 0.1 busy -- touch wrong
		says '-w names the holder too' "timed out: held by pid $owner on host1"
		status '-w 0 is -n' 1 via "$socket" paxctl lock -w 0 busy -- touch wrong
		status 'holder' 0 via "$socket" paxctl holder busy
		says 'holder' "^host1 +$owner "
		status 'linearizable holder' 0 via "$socket" paxctl holder -l busy
		says 'linearizable holder' "^host1 +$owner "
	done
	[ ! -e wrong ] || fail 'CMD ran without the lock'
	PAXSHM_SOCKET=$one
	let_go busy
	status 'the lock is free after CMD' 0 paxctl lock -n busy -- true
	status 'holder of a free lock' 1 paxctl holder busy
	status 'flock -w: the lock comes in time' 0 paxctl lock -w 10 busy -- true
}

# ---- shared ----

test_shares_a_lock() {
	hold one paxctl --socket "$one" lock -s shared
	first=$owner
	hold two paxctl --socket "$two" lock -s shared
	kill -0 "$first" "$owner" || fail 'one of them ended'
	for socket in "$one" "$two"; do
		status '-s: a third shares at once' 0 via "$socket" paxctl lock -n -s shared -- true
		status '-x: one who wants it alone is refused' 1 via "$socket" paxctl lock -n -x shared -- touch wrong
		says '-x: one who wants it alone is refused' 'held by pid [0-9]+ on host[12]'
		status '-x: and waits in vain' 1 via "$socket" paxctl lock -w 0.2 shared -- touch wrong
	done
	PAXSHM_SOCKET=$one
	[ ! -e wrong ] || fail 'CMD ran alone while others shared'
	paxctl lock -x shared -- sh -c 'touch alone; [ -e go.two ]' &
	alone=$!
	until_true 'it waits, through the agent' sh -c "paxctl why shared | grep -qE 'waits +pid $alone '"
	status 'nobody shares ahead of who waits to have it alone' 1 paxctl lock -n -s shared -- touch wrong
	let_go one || fail 'the first who shared it'
	sleep 0.2
	[ ! -e alone ] || fail 'CMD ran alone while another host shared'
	touch go.two
	let_go two || fail 'the second who shared it'
	wait $alone || fail 'who waited to have it alone got it when the last had left'
	[ -e alone ] && [ ! -e wrong ] || fail 'shared, then alone'
	status 'the last letter counts' 0 paxctl lock -s -x -n shared -- true
	until_true 'shared: free' is_free shared
}

# ---- kill -9 ----

test_survives_sigkill() {
	hold killed paxctl lock killed
	command=$owner
	kill -9 "$holder"
	wait "$holder" 2>/dev/null
	status 'kill -9 of paxctl frees nothing while CMD runs' 1 paxctl lock -w 0.3 killed -- true
	kill -0 "$command" || fail 'CMD ended with paxctl'
	kill -9 "$command"
	until_true 'ls shows that the holder died' sh -c "paxctl ls | grep -qE '^\(died\) +- +0  killed\$'"
	if has_json; then
		paxctl ls --json | grep -A 3 '"key": "killed"' >out
		says 'ls --json after a death' '"owner": null'
		says 'ls --json after a death' '"owner_died": true'
	fi
	status 'with CMD the lock goes' 0 paxctl lock -w 10 killed -- sh -c 'echo "died=$PAXSHM_OWNER_DIED"'
	says 'the next owner learns that the last one died' '^died=1$'
	status 'only the next' 0 paxctl lock killed -- sh -c 'echo "died=$PAXSHM_OWNER_DIED"'
	says 'only the next' '^died=$'

	hold waiters paxctl --socket "$two" lock waiters
	paxctl lock waiters -- touch wrong &
	waiter=$!
	until_true 'it waits' waits_for waiters
	kill -9 $waiter
	wait $waiter 2>/dev/null
	paxctl lock waiters -- touch right &
	waiter=$!
	let_go waiters
	wait $waiter || fail 'the lock goes to the next waiter when one was killed'
	[ ! -e wrong ] && [ -e right ] || fail 'a killed waiter ran its command'
}

# ---- signals ----

test_passes_signals_on() {
	paxctl lock signals -- sh -c 'trap "touch got; exit 5" USR1; touch stands; while :; do sleep 0.01; done' &
	pid=$!
	until_true 'CMD stands' test -e stands
	kill -USR1 $pid
	wait $pid
	[ $? = 5 ] && [ -e got ] || fail 'a signal to paxctl is passed to CMD'

	hold stopped paxctl lock stopped
	command=$owner
	kill -TSTP "$holder"
	until_true 'CMD stops' is_state "$command" T
	until_true 'paxctl stops with it' is_state "$holder" T
	kill -CONT "$holder"
	until_true 'CMD goes on' sh -c '! grep -q ") T" /proc/'"$command"'/stat'
	let_go stopped
	status 'and ends as ever' 0 paxctl lock -n stopped -- true
}

# ---- a stopped waiter does not block the waiters behind it ----

test_skips_a_stopped_waiter() {
	for how in TSTP STOP 'STOP setsid' 'STOP setsid nohup'; do # setsid orphans the process group
		signal=${how%% *}
		rm -f has_it
		hold turn paxctl lock turn
		${how#"$signal"} paxctl lock turn -- touch has_it &
		waiter=$!
		until_true 'it waits' sh -c "paxctl why turn | grep -qE 'waits +pid $waiter '"
		kill -$signal $waiter
		until_true 'it stops' is_state $waiter T
		let_go turn
		status "$how: the next one gets the lock" 0 paxctl lock -w 10 turn -- true
		[ ! -e has_it ] || fail "$how: CMD of a stopped waiter ran"
		is_state $waiter T || fail "$how: it did not stay stopped"
		kill -CONT $waiter
		wait $waiter && [ -e has_it ] || fail "$how: continued, it gets the lock in turn"
	done
}

# ---- usage, and no agent ----

test_refuses_wrong_usage() {
	status 'no command' 64 paxctl
	status 'unknown command' 64 paxctl frobnicate
	status 'unknown option' 64 paxctl lock --frobnicate key -- true
	status 'no key' 64 paxctl lock
	status 'nothing to run' 64 paxctl lock key
	status 'empty key' 64 paxctl lock '' -- true
	status 'key too long' 64 paxctl lock "$(printf '%0256d' 0)" -- true
	status 'longest key' 0 paxctl lock "$(printf '%0255d' 0)" -- true
	status 'no time' 64 paxctl lock -w soon key -- true
	status 'negative time' 64 paxctl lock --wait=-1 key -- true
	for code in 256 -1 1x ''; do
		status "-E $code" 64 paxctl lock -E "$code" key -- true
	done
	status '--then-shared of a shared lock' 64 paxctl lock -s key -c true --then-shared true
	status '--then-shared twice' 64 paxctl lock key -c true --then-shared true --then-shared true
	status 'a time with a unit' 64 paxctl lock -w 5m key -- true
	for pid in 0 -1 12x 4294967297; do
		status "--pid $pid" 64 paxctl lock --pid=$pid key
		says "--pid $pid" 'is not the id of a process'
	done
	status 'an argument of status' 64 paxctl status host2
	status 'an argument of metrics' 64 paxctl metrics paxshm.prom
	says 'an argument of metrics' 'use --output'
	status 'metrics would replace a directory' 64 paxctl metrics --output .
	status 'job with a socket' 64 paxctl --socket "$one" job -- touch wrong
	status 'job with a space' 64 paxctl --space lab job -- touch wrong
	status 'no such behaviour' 64 paxctl lock --no-quorum=pray key -- true
	paxctl --help | grep -q 'paxshm-pool(7)' || fail 'the help does not mention pools'
	status 'help' 0 paxctl lock --help
	sed -n '/^ Waiting:$/,/^$/p' out | grep -q -e --nonblock || fail "the options are not grouped: $(cat out)"
	for topic in '' lock serve; do
		for words in "help $topic" "$topic -h"; do
			status "paxctl $words" 0 paxctl $words
			paxctl $topic --help | cmp -s - out || fail "paxctl $words prints: $(cat out)"
		done
	done
	status 'the short help' 0 paxctl help
	[ "$(wc -l <out)" -lt 24 ] && [ "$(wc -L <out)" -le 80 ] || fail "the help does not fit a screen: $(cat out)"
	grep -q 'paxctl help all' out || fail 'the short help does not lead to the rest'
	status 'no command' 64 paxctl
	paxctl help | cmp -s - err || fail "paxctl alone prints: $(cat err)"
	status 'the full help' 0 paxctl help all
	grep -q '^  confirm-loss ' out && grep -q -e --socket out || fail "the full help is: $(cat out)"
	status 'help on help' 0 paxctl help help
	status 'help on an unknown command' 64 paxctl help nothing
	status '-h among other arguments' 64 paxctl exec -h host2 -- true
	status 'no agent' 69 paxctl --socket "$work/none" lock key -- touch wrong
	says 'no agent' 'no agent'
	status 'no agent: status' 69 paxctl status --socket="$work/none"
	status 'another cluster' 69 paxctl --cluster=other lock key -- touch wrong
	says 'another cluster' 'other'
	[ ! -e wrong ] || fail 'CMD ran without an agent'

	# A set-user-ID program must ignore PAXSHM_SOCKET. Only root can test that, on a file system without nosuid.
	lend() { cp "$1" "$2" && chown 65534 "$2" && chmod 4755 "$2"; }
	if [ "$(id -u)" = 0 ] && lend "$(command -v id)" lent_id 2>/dev/null && [ "$(./lent_id -u)" = 65534 ]; then
		lend "$BUILD/paxctl" lent
		./lent status >out 2>err
		grep -F "$one" out err && fail 'a set-user-ID program obeyed PAXSHM_SOCKET'
		[ "$(grep '^cluster ' out)" != "$(paxctl status | grep '^cluster ')" ] ||
			fail 'a set-user-ID program is let in by PAXSHM_SOCKET'
	else
		not_tried 'a set-user-ID program (it needs root, and a mount without nosuid)'
	fi
}

# ---- ls, status, holder and why ----

# Checks the JSON output for the locks of the next case.
check_json() {
	grep -q '"key_hex": "6f64645c1b5b33316dff"' ls.json || fail "ls --json: $(cat ls.json)"
	paxctl holder --json plain >holder.json
	grep -q "\"pid\": $plain_owner" holder.json || fail "holder --json: $(cat holder.json)"
	paxctl holder --json nobody >free.json
	grep -q '"owner": null' free.json || fail "holder --json of a free lock: $(cat free.json)"
	status 'common options before the command' 0 paxctl --json status
	says 'common options before the command' '"quorum": true'
	status '--json of a command that has none' 64 paxctl --json lock plain -- true
	paxctl status --hash --json >status.json
	grep -q '"quorum": true' status.json || fail "status --json: $(cat status.json)"
	paxctl version --json >version.json
	is_built_with libconfuse && features='+config +json' || features='-config +json'
	grep -q "\"features\": \"$features " version.json || fail "version --json: $(cat version.json)"
	paxctl version 2>&1 >/dev/null | grep -q "^features: $features " || fail 'version does not show its parts'
	paxctl ls --waiters --json >waiters.json
	paxctl why --json plain >why.json
	paxctl top --json -d 0.1 >top.json
	for field in $(sed -n 's/^ *"\([a-z_]*\)":.*/\1/p' ./*.json | sort -u); do
		sed 's/\\f.//g' "$top/docs/paxctl-json.7" | grep -qw -- "$field" ||
			fail "paxctl-json(7) does not tell of the field $field"
	done
}

test_shows_locks() {
	odd=$(printf 'odd\\\033[31m\377')
	hold plain paxctl lock plain
	plain_owner=$owner
	paxctl lock "$odd" -- sh -c "until [ -e go.odd ]; do sleep 0.01; done" &
	odd_holder=$!
	until_true 'ls shows odd keys' sh -c 'paxctl ls | grep -F "odd\\\\\\x1b[31m\\xff"'
	paxctl ls >out
	[ "$(head -n 1 out)" = "$(printf '%-16s %8s %5s  %s' HOST PID WAITS KEY)" ] || fail "ls: columns: $(cat out)"
	short out || fail 'ls does not fit 80 columns'
	until_true 'status says first that all is well' sh -c 'paxctl status | head -n 1 | grep "^health    OK: "'
	paxctl status >out
	# If /tmp is a tmpfs, status adds a long warning about the era file.
	awk 'length($0) > 80 && !/era file in memory/ { exit 1 }' out || fail "status does not fit 80 columns: $(cat out)"
	hold here paxctl --socket "$one" lock -s for_all
	hold there paxctl --socket "$two" lock -s for_all
	PAXSHM_SOCKET=$one
	barrier
	status 'ls names who shares' 0 paxctl ls
	says 'ls names who shares' '^\(2 hosts\) +[0-9]+ +0  for_all$'
	says 'ls names who shares' '^  shares: host1 +[0-9]+  [0-9.]+ s +sh$'
	says 'ls names who shares' '^  shares: host2 +- +-'
	short out || fail 'ls of a shared lock does not fit 80 columns'
	paxctl lock for_all -- true &
	alone=$!
	until_true 'it waits' sh -c "paxctl why for_all | grep -qE 'waits +pid $alone '"
	status 'why names who shares' 0 paxctl why for_all
	says 'why names who shares' '^for_all: shared, one holder is pid [0-9]+ \(sh\) on host1 for [0-9.]+ s$'
	says 'why names who shares' 'shares +pid [0-9]+ \(sh\) for [0-9.]+ s$'
	says 'why names who shares' 'shares +host host2$'
	says 'why names who waits through the agent' "waits +pid $alone \(paxctl\) for [0-9.]+ s\$"
	! has_json || paxctl ls --json >ls.json
	let_go here
	let_go there
	wait $alone || fail 'who waited to have it alone got it'
	! has_json || check_json
	mkfifo left
	for command in ls "ls $maybe_json" 'why plain' 'holder plain' status leader version 'top -d 0.1' \
		"top $maybe_json -d 0.1"; do
		paxctl $command >/dev/full 2>err
		rc=$?
		[ $rc = 71 ] && [ "$(grep -c 'cannot write' err)" = 1 ] ||
			fail "$command on a full disk: exit $rc: $(cat err)"
		# A pipe whose reader has exited must cause no message.
		(trap '' PIPE && exec 3<>left 4>left 3<&- && paxctl $command >&4 2>err)
		[ ! -s err ] || fail "$command to a reader who has left: $(cat err)"
	done
	touch go.odd
	let_go plain
	wait $odd_holder
}

# ---- ls, why and top show the waiters ----

test_shows_waiters() {
	hold wanted paxctl lock wanted
	status 'ls without waiters' 0 paxctl ls
	lacks 'ls without waiters' 'ls -w'
	paxctl lock wanted -- true &
	here=$!
	waits_here() { paxctl ls --waiters | grep -qE "^  waits: host1 +$here +[0-9.]+ s +paxctl\$"; }
	until_true 'ls --waiters names who waits here' waits_here
	status 'ls with a waiter' 0 paxctl ls
	grep -q 'ls -w' err && ! grep -q 'ls -w' out || fail "ls does not mention the waiter on stderr: $(cat out err)"
	paxctl lock wanted -- true &
	later=$!
	in_order() { paxctl ls --waiters | awk '/^  waits: host1/ { print $3 }' | tr '\n' ' ' |
		grep -q "^$here $later "; }
	until_true 'ls --waiters: oldest first' in_order
	PAXSHM_SOCKET=$two paxctl lock wanted -- true &
	there=$!
	until_true 'ls --waiters names hosts that wait' sh -c 'paxctl ls --waiters | grep -qE "^  waits: host2 +- +-"'
	paxctl ls --waiters >out
	short out || fail 'ls --waiters does not fit 80 columns'

	status 'why' 0 paxctl why wanted
	says 'why: owner' "^wanted: held by pid $owner \(sh\) on host1 for [0-9.]+ s\$"
	says 'why: who waits here' "waits +pid $here \(paxctl\) for [0-9.]+ s\$"
	says 'why: which host waits' 'waits +host host2$'
	says 'why: the lease' 'lease +of this host: [0-9.]+ s of 2.0 s left'
	says 'why: the lease' '^  lease    of this host: '
	says 'why: where to look' "look at +pid $owner (sleeps|runs|waits in the kernel)"
	barrier
	status 'why, from another host' 0 via "$two" paxctl why wanted
	says 'why, from another host' "^wanted: held by pid $owner \(sh\) on host1 for [0-9.]+ s\$"
	says 'why, from another host: this host waits' 'waits +host host2, this one$'
	says 'why, from another host: and this process of it' "waits +pid $there \(paxctl\) for [0-9.]+ s\$"
	says 'why, from another host: where to look' "look at +on host1: ps .* -p $owner\$"
	PAXSHM_SOCKET=$one
	kill -STOP "$owner"
	until_true 'why names an owner that is stopped' \
		sh -c "paxctl why wanted | grep -q 'pid $owner is stopped: kill -CONT $owner continues it'"
	kill -CONT "$owner"
	revoked() { paxctl status $maybe_json | sed -En 's/.*("revocations":|revoked) ([0-9]+).*/\2/p'; }
	before=$(revoked)
	let_go wanted
	wait $here $later $there
	status 'all who waited got it' 0 paxctl lock -n wanted -- true
	[ "$(revoked)" -gt "$before" ] ||
		fail "a lock that another host waited for counts as revoked: $before, $(revoked)"

	hold moved paxctl lock moved
	PAXSHM_SOCKET=$two paxctl lock moved -- sh -c 'touch has_moved; until [ -e go.back ]; do sleep 0.01; done' &
	there=$!
	until_true 'another host waits' waits_for moved
	paxctl lock moved -- true &
	here=$!
	until_true 'a program of this host waits behind it' sh -c "paxctl why moved | grep -qE 'waits +pid $here '"
	let_go moved
	until_true 'the other host has the lock' test -e has_moved
	status 'who waits here is named while another host has the lock' 0 paxctl why moved
	says 'who waits here is named while another host has the lock' "waits +pid $here \(paxctl\) for [0-9.]+ s\$"
	touch go.back
	wait $there $here

	status 'why: nobody' 1 paxctl why never-seen
	says 'why: nobody' '^never-seen: the lock has no holder'
	status 'why: no key' 64 paxctl why

	(while [ ! -e go.top ]; do paxctl lock hot -- true; done) &
	hot=$!
	until_true "hot is there" sh -c "paxctl ls | grep -q \" hot\$\""
	status 'top' 0 paxctl top -d 1
	says 'top: what it shows' '^ +[0-9.]+ +[0-9.]+ +[0-9.]+ +[0-9]+ +[0-9]+ .* hot$'
	status 'top: two samples' 0 paxctl top -n 2 -d 0.1
	[ "$(grep -c 'TAKEN/S' out)" = 2 ] || fail "top -n 2: $(cat out)"
	awk 'length($0) > 80 && !/^ *[0-9-]/ { exit 1 }' out || fail 'the head of top does not fit 80 columns'
	touch go.top
	wait $hot

	# Both hosts must have equal tables at the same slot.
	hash_of() { PAXSHM_SOCKET=$1 paxctl status --hash $maybe_json | grep -E '"(state_hash|applied)"|^state '; }
	alike() { [ "$(hash_of "$one")" = "$(hash_of "$two")" ]; }
	until_true 'equal tables' alike
}

# ---- agents ----

test_survives_a_killed_agent() {
	hold kept paxctl lock kept
	paxcluster kill "$PAXCLUSTER_DIR" 1 || fail 'kill'
	until_true 'a new agent' sh -c "paxctl status $maybe_json | grep -qE '\"agent_starts\": 2|started 2 times'"
	status 'kill -9 of the agent loses no lock' 1 via "$two" paxctl lock -n kept -- true
	says 'kill -9 of the agent loses no lock' "held by pid $owner on host1"
	PAXSHM_SOCKET=$one
	let_go kept
	status 'new locks go on' 0 paxctl lock -w 10 kept -- true
}

# Host 2 loses its lease while it collects permits. If it went on without its turn, both collectors would wait forever.
test_collects_again_after_a_loss() {
	shows() { paxctl why cards | grep -q "$1"; }
	hold pair paxctl lock -j 4 --take 2 cards
	at 2 timeout "$patience" paxctl lock -j 4 --take 4 cards -- true &
	first=$!
	until_true 'host 2 has two permits' shows '4 of 4'
	agent=$(pgrep -P "$PAXCLUSTER_PID_2")
	# shellcheck disable=SC2086
	kill -STOP $agent "$PAXCLUSTER_PID_2"
	until_true 'it has lost them' shows '2 of 4'
	at 3 timeout "$patience" paxctl lock -j 4 --take 4 cards -- true &
	second=$!
	until_true 'host 3 has them' shows '4 of 4'
	# shellcheck disable=SC2086
	kill -CONT $agent "$PAXCLUSTER_PID_2"
	until_true 'host 2 waits again' shows 'host host2'
	let_go pair
	wait $first && wait $second || fail 'the collectors block each other'
}

# ---- no quorum: hosts 2 and 3 are stopped ----

test_has_no_quorum() {
	status 'a majority is enough' 0 paxctl lock key -- true
	pause STOP
	# Use a short grace time: a command starts only if more than that is left of the lease, which is short here.
	status 'a lock that the host keeps needs no majority, as long as the lease lasts' 0 \
		paxctl lock --grace 0.05 --no-quorum=return key -- true
	paxctl lock --no-quorum=retry retried -- touch retried &
	waiter=$!
	status '--no-quorum=return' 75 paxctl lock --no-quorum=return unknown -- touch wrong
	says '--no-quorum=return' 'no quorum'
	status '-n does not wait for a quorum either' 75 timeout 20 paxctl lock -n -E 0 unknown -- touch wrong
	says '-n does not wait for a quorum either' 'no quorum'
	status '-w without a quorum is no conflict' 75 paxctl lock -w 0.5 -E 0 unknown -- touch wrong
	says '-w without a quorum is no conflict' 'timed out: no quorum'
	(paxctl lock --no-quorum=fail unknown -- touch wrong) >out 2>err
	[ $? = 134 ] || fail '--no-quorum=fail ends by SIGABRT'
	status 'status without a quorum' 75 paxctl status
	head -n 1 out | grep -q '^health    FAILED: .*no quorum' ||
		fail "status without a quorum begins: $(head -n 1 out)"
	status 'ls without a quorum' 75 paxctl ls
	says 'ls without a quorum' ' key$'
	[ "$(grep -c 'no quorum' err)" = 1 ] || fail "ls without a quorum says: $(cat err)"
	[ ! -e wrong ] || fail 'CMD ran without a quorum'
	[ ! -e retried ] && kill -0 $waiter || fail '--no-quorum=retry did not wait'
	pause CONT
	wait $waiter && [ -e retried ] || fail '--no-quorum=retry gets the lock when the quorum is back'
}

run_cases
