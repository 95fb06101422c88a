#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# `paxctl run` and `paxctl ensure` with real agents: what paxctl-names(1) says, and programs that fork daemons, fail at
# once, or lose their agent. The cases include standbys, the back-off, and many callers at once.
# shellcheck disable=SC2317
set -u

. tests/common.sh
in_cluster --config host_lease_ms=1000
three=$PAXSHM_SOCKET_3

runs() { paxctl alive "$1"; }
if is_built_with jansson; then
	is_free() { paxctl lookup --json "$1" | grep -q '"owner": null'; }
else
	is_free() { paxctl lookup "$1" 2>&1 | grep -qE 'no program runs under this name|does not run'; }
fi
pid_of() { paxctl lookup "$1" | awk 'NR == 2 { print $2 }'; }
waits_for() { paxctl ls | awk -v name="$1" '$NF == name && $3 > 0 { found = 1 } END { exit !found }'; }
lines() { wc -l 2>/dev/null <"$1" || echo 0; }

# ---- paxctl run ends as its program does ----

test_run_ends_as_its_program() {
	status 'exit status is exact' 42 paxctl run job -- sh -c 'exit 42'
	(paxctl run job -- sh -c 'kill -TERM $$') 2>/dev/null
	[ $? = 143 ] || fail 'it dies of the same signal'
	status 'not there' 127 paxctl run job -- ./nothing
	says 'not there' '^paxctl: ./nothing: No such file or directory$'
	status 'cannot be run' 126 paxctl run job -- /etc/passwd
	says 'cannot be run' '^paxctl: /etc/passwd: Permission denied$'
	status 'environment' 0 paxctl run 'my job' -- sh -c 'echo "$PAXSHM_NAME/$PAXSHM_NAME_TOKEN/${PAXSHM_KEY-}"'
	says 'environment' '^my job/[1-9][0-9]*/$'
	own=$(sh -c 'ls /proc/self/fd | wc -l')
	status 'it inherits no descriptor of ours' 0 paxctl run job -- sh -c 'ls /proc/self/fd | wc -l'
	says 'it inherits no descriptor of ours' "^ *$own\$"
	status 'no name' 64 paxctl run
	status 'no command' 64 paxctl run job
	status 'no shared names' 64 paxctl run -s job -- true
	for command in 'lock KEY' 'run NAME' 'ensure NAME'; do
		status 'a forgotten name' 127 paxctl ${command% *} sleep 1
		says 'a forgotten name' "To run sleep, put a (key|name) before it: paxctl $command -- sleep 1\$"
	done
	status 'a name that is a program, too' 127 paxctl run sleep -- ./nothing
	! grep -q 'put a name' err || fail "a name that is a program, too: $(cat err)"
}

# ---- one program runs in the cluster, and the others stand by ----

test_others_stand_by() {
	paxctl run server -- sh -c 'until [ -e go ]; do sleep 0.01; done' &
	first=$!
	until_true 'it runs' runs server
	pid=$(pid_of server)
	status 'run -n' 1 via "$two" paxctl run -n -E 1 server -- touch wrong
	says 'run -n' "held by pid $pid on host1"
	status 'run -w' 9 via "$two" paxctl run -w 0.1 -E 9 server -- touch wrong
	PAXSHM_SOCKET=$two paxctl run server -- sh -c 'touch took_over; exit 3' &
	second=$!
	PAXSHM_SOCKET=$one
	until_true 'another host stands by' waits_for server
	touch go
	wait $first || fail 'the first one ended well'
	wait $second
	[ $? = 3 ] && [ -e took_over ] && [ ! -e wrong ] || fail 'the next in line takes over'
}

# ---- a program forks a daemon and exits: the name stays taken until the daemon has ended ----

test_a_daemon_keeps_the_name() {
	paxctl run family -- \
		sh -c 'setsid sh -c "echo \$\$ >daemon; touch left; until [ -e home ]; do sleep 0.01; done" & exit 0' &
	front=$!
	until_true 'it leaves a daemon' test -e left
	daemon=$(cat daemon)
	until_true 'why names who keeps the name' sh -c "paxctl why family | grep -q 'pid $daemon '"
	status 'the name is taken until its daemon is dead' 1 via "$two" paxctl run -w 0.5 family -- touch wrong
	PAXSHM_SOCKET=$one
	touch home
	wait $front
	[ $? = 0 ] && [ ! -e wrong ] || fail 'after its daemon, paxctl ends as the program did'
	status 'the name is free' 0 via "$two" paxctl run -w 10 family -- true
	PAXSHM_SOCKET=$one

	status 'one that puts itself in the background' 0 paxctl ensure -a daemon -- \
		sh -c 'setsid sleep 1000 & paxctl publish tcp://daemon:1'
	says 'one that puts itself in the background' '^tcp://daemon:1$'
	if has_json; then
		is_sleep() { paxctl lookup --json daemon | grep -q '"program": "sleep"'; }
	else
		is_sleep() { paxctl why daemon | grep -q '^daemon: pid [0-9]* (sleep)'; }
	fi
	until_true 'its daemon is found' is_sleep
	[ "$(paxctl ensure -a daemon -- touch wrong)" = tcp://daemon:1 ] && [ ! -e wrong ] ||
		fail 'and so is its address'
	status 'and stopped' 0 paxctl stop daemon
	status 'and stopped' 1 paxctl alive daemon
}

# ---- paxctl is killed, but its program is not ----

test_paxctl_is_killed() {
	paxctl run --restart orphan -- \
		sh -c 'echo start >>orphan.starts; until [ -e enough ]; do sleep 0.01; done' 2>/dev/null &
	front=$!
	paxctl run -F dependent -- sleep 1000 2>/dev/null &
	second=$!
	until_true 'both run' sh -c 'paxctl alive orphan && paxctl alive dependent && [ -e orphan.starts ]'
	kill -9 $front $second
	wait $front $second 2>/dev/null
	until_true '-F: the program ends with paxctl' is_free dependent
	status 'else it keeps the name' 0 paxctl alive orphan
	touch enough
	until_true 'until it ends' is_free orphan
	[ "$(lines orphan.starts)" = 1 ] || fail 'what lost its paxctl was started again'
}

# ---- stop ----

test_stop_ends_all() {
	paxctl run --restart --grace 0.2 stopped -- \
		sh -c 'trap "" TERM; touch stands; while :; do sleep 0.01; done' 2>stop.err &
	front=$!
	until_true 'it stands' test -e stands
	PAXSHM_SOCKET=$two paxctl run stopped -- touch wrong 2>/dev/null &
	second=$!
	until_true 'another host stands by' waits_for stopped
	status 'stop' 0 via "$three" paxctl stop stopped
	PAXSHM_SOCKET=$one
	wait $front
	[ $? = 79 ] || fail 'a stopped program has an exit status of its own'
	grep -q 'stopped by paxctl stop' stop.err || fail "a stopped program says: $(cat stop.err)"
	wait $second
	[ $? = 79 ] && [ ! -e wrong ] || fail 'and so have those that stood by'
}

# ---- a program that always fails at once is restarted with growing delays, although all hosts stand by ----

test_programs_fail_at_once() {
	for socket in "$one" "$two" "$three"; do
		PAXSHM_SOCKET=$socket paxctl run --restart sick -- \
			sh -c 'echo start >>starts; [ -e cure ] && exec sleep 1000; exit 4' 2>>sick.err &
		sick="${sick:-} $!"
	done
	PAXSHM_SOCKET=$one
	until_true 'it fails' grep -q 'exit status 4; started again in 1 s' sick.err

	# ---- meanwhile, 60 callers ask for another failing program: few starts, and all get the reason ----

	n=0
	while [ $n -lt 60 ]; do
		(paxctl ensure -a broken -- \
			sh -c 'echo start >>broken.starts; sleep 0.5; exit 3' 2>"said.$n"; echo $? >"exit.$n") &
		asked="${asked:-} $!"
		n=$((n + 1))
	done
	wait $asked
	[ "$(cat exit.* | sort -u)" = 1 ] || fail "60 callers: exit statuses: $(cat exit.* | sort | uniq -c)"
	[ "$(cat said.* | grep -c 'sh: exit status 3')" = 60 ] ||
		fail "all learn the reason: $(cat said.* | sort | uniq -c)"
	[ "$(lines broken.starts)" -le 4 ] || fail "60 callers: $(lines broken.starts) starts"

	[ "$(lines starts)" -le 5 ] || fail "$(lines starts) starts in a few seconds"
	# Retry `paxctl lookup`, because it shows the reason of the failure only between two starts.
	until_true 'lookup shows the reason' sh -c 'paxctl lookup sick 2>&1 | grep -q "exit status 4"'
	touch cure
	status 'it recovers by itself' 0 paxctl lookup -w 30 sick
	status 'stop' 0 paxctl stop sick
	wait $sick
}

# ---- ensure ----

test_ensure_starts_a_program() {
	status 'an error says what failed' 127 paxctl ensure none -- ./nothing
	says 'an error says what failed' \
		'^paxctl: none: ./nothing: it cannot be started: No such file or directory$'
	status 'not executable' 126 paxctl ensure none -- /etc/passwd
	says 'not executable' 'Permission denied'
	if has_json; then
		status 'JSON of a program that does not run' 127 paxctl ensure --json none -- ./nothing
		says 'JSON of a program that does not run' '"reason": "it cannot be started: No such file'
	fi
	# Retry until `paxctl ensure` fails: it succeeds if it sees the program before that has exited.
	until_true 'ensure says why a program has ended at once' \
		sh -c 'paxctl ensure "quick$$" -- false 2>&1 | grep -q "false: exit status 1; its output: "'
	until_true 'and nobody is promised another start' \
		sh -c 'paxctl ensure quick -- false; paxctl lookup quick 2>&1 | grep -q "does not run: exit status 1\$"'
	status 'a folder that is not there' 71 paxctl ensure --output ./nowhere/log none -- true
	says 'a folder that is not there' 'cannot write to ./nowhere/log: No such file'
	serve='echo "I serve"; sleep 0.2; paxctl publish "tcp://here:1"; exec sleep 1000'
	status 'a name starts nothing by itself' 1 paxctl lookup collector
	address=$(paxctl ensure -a collector -- sh -c "$serve") # would hang if the program inherited this pipe
	[ "$address" = tcp://here:1 ] || fail "ensure -a: $address"
	[ "$(via "$two" paxctl ensure -a collector -- touch wrong)" = tcp://here:1 ] && [ ! -e wrong ] ||
		fail 'it runs already'
	[ "$(via "$two" paxctl lookup -a collector)" = tcp://here:1 ] && paxctl alive collector ||
		fail 'it is found as any name is'
	if has_json; then
		status 'the same answer' 0 paxctl ensure --json collector -- touch wrong
		says 'the same answer' '"address": "tcp://here:1"'
		pid=$(sed -n 's/.*"pid": \([0-9]*\),/\1/p' out)
	else
		pid=$(pid_of collector)
	fi
	[ "$(readlink "/proc/$pid/fd/0")" = /dev/null ] || fail 'it reads /dev/null'
	[ "$(ls "/proc/$pid/fd" | wc -l)" = 3 ] || fail "descriptors of the caller are open: $(ls -l "/proc/$pid/fd")"
	output=$(readlink "/proc/$pid/fd/1")
	[ "$(cat "$output")" = 'I serve' ] || fail "its output: $output: $(cat "$output")"
	paxctl why collector | grep -qF "$output" || fail 'why tells where its output is'
	status 'stop' 0 paxctl stop collector
	rm -f "$output"
	# The output file is truncated to 16 MiB whenever it is found above 32 MiB. The program may still be writing
	# then, so the final size can be up to 32 MiB.
	status 'talkative' 0 paxctl ensure talkative -- sh -c 'head -c 40000000 /dev/zero; echo last; exec sleep 1000'
	output=$(paxctl why talkative | sed -n 's/^  output   //p')
	is_short() { [ "$(du -k "$output" | cut -f 1)" -le 32768 ] && [ "$(tail -c 5 "$output")" = last ]; }
	until_true 'the output of a talkative program does not fill the disk' is_short
	status 'stop' 0 paxctl stop talkative
	rm -f "$output"
	status 'silent' 0 paxctl ensure --output log silent -- sh -c 'echo logged; exec sleep 1000'
	until_true '--output' grep -q '^logged$' log
	status 'stop' 0 paxctl stop silent
	until_true 'an empty file is removed' sh -c "! ls /tmp/paxshm-$(id -u)/*.silent.out"

	asked=
	for n in 1 2 3 4; do
		paxctl ensure "many$n" -- sleep 1000 >"many.$n" 2>&1 &
		asked="$asked $!"
	done
	wait $asked
	[ "$(paxctl children | grep -c ' many[1-4]$')" = 4 ] || fail "many at once: $(cat many.*)"
	for n in 1 2 3 4; do
		status 'stop' 0 paxctl stop "many$n"
	done
}

# ---- a permanent name gets one standby on each host where a caller asked for it ----

test_a_permanent_name_moves() {
	for socket in "$one" "$two" "$two"; do
		status 'ensure --restart' 0 via "$socket" paxctl ensure --restart permanent -- sleep 1000
		says 'ensure --restart' '^host1 '
	done
	status '--restart is that of the first' 0 paxctl ensure permanent -- touch wrong
	until_true 'another host stands by' waits_for permanent
	[ "$(paxctl ls --waiters | grep -c 'waits: host2 .* paxctl')" = 1 ] ||
		fail "not one standby on host2: $(paxctl ls --waiters)"
	killed=$(pid_of permanent)
	kill -9 "$killed"
	runs_anew() { pid=$(pid_of "$1") && [ "$pid" -gt 0 ] && [ "$pid" != "$killed" ]; }
	until_true 'it is started again' runs_anew permanent
	status 'why' 0 paxctl why permanent
	says 'why: how the one before ended' 'failed   1 in a row, the last: killed by signal 9'
	status 'the next one takes over' 0 paxctl stop --next permanent
	until_true 'on the other host' is_on permanent host2
	until_true 'and the first one stands by' waits_for permanent
	status 'stop' 0 paxctl stop permanent
	status 'stop: nobody takes over' 1 paxctl lookup -w 0.3 permanent
	status 'one without others in line' 0 paxctl ensure --restart alone -- sleep 1000
	killed=$(pid_of alone)
	status 'stop --next' 0 paxctl stop --next alone
	until_true 'stop --next: it is its own next' runs_anew alone
	status 'stop' 0 paxctl stop alone
}

# ---- paxshmd restarts without its state ----

test_the_agent_loses_its_state() {
	PAXSHM_SOCKET=$three
	paxctl run once -- sleep 1000 2>/dev/null &
	once=$!
	paxctl run --restart again -- sh -c 'echo $PAXSHM_NAME_TOKEN >>tokens; exec sleep 1000' 2>/dev/null &
	again=$!
	until_true 'both run' sh -c 'paxctl alive once && paxctl alive again'
	PAXSHM_SOCKET=$one paxctl run elsewhere -- sleep 1000 2>/dev/null &
	elsewhere=$!
	until_true 'another host has the third' runs elsewhere
	paxctl run --restart elsewhere -- sleep 1000 2>waiter.err &
	waiter=$!
	until_true 'this one stands by' waits_for elsewhere
	kill -9 "$PAXCLUSTER_PID_3"
	wait $once
	[ $? = 70 ] || fail 'the program ends with the name'
	until_true 'who waits in line says that there is no agent' grep -q 'no agent is there' waiter.err
	paxcluster restart "$PAXCLUSTER_DIR" 3 >/dev/null || fail 'restart'
	until_true '--restart: it waits in line again' runs again
	until_true '--restart: the program runs again' awk 'END { exit NR < 2 }' tokens
	sort -n -c -u tokens && [ "$(lines tokens)" = 2 ] || fail "tokens rise: $(cat tokens)"
	kill $elsewhere
	takes_over() { paxctl lookup elsewhere | grep -q '^host3 '; }
	until_true '--restart: so does who stood by, and takes over' takes_over
	kill $again $waiter
	wait $again $waiter
}

run_cases
