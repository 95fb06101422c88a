#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Checks SUPERVISION in paxctl-lock(1) with agents: wrappers, masters with workers, and daemons under a lock or a name;
# the paths of a restart; and the warning signals of batch systems.
# shellcheck disable=SC2016,SC2317
set -u

. tests/common.sh
in_cluster

script() { # script FILE LINE...
	file=$1
	shift
	printf '%s\n' '#!/bin/sh' "$@" >"$file" && chmod +x "$file"
}
is_dead() { ! kill -0 "$(cat "$1")" 2>/dev/null; } # is_dead PIDFILE
field_of() { paxctl lookup --json "$1" | field "$2"; }
field_is() { [ "$(field_of "$1" "$2")" = "$3" ]; }
is_shown() { [ -s "$2" ] && field_is "$1" pid "$(cat "$2")"; } # is_shown NAME PIDFILE
has_lines() { [ "$(wc -l <"$1")" -ge "$2" ]; }
answers() { [ "$(paxctl call -w 10 "$1" hello)" = HELLO ]; }
stop() { status "stop $1" 0 paxctl stop -w 10 "$1"; }

# `worker FILE` and `stubborn FILE` write their pid to FILE. They exit when FILE.end exists or the cluster has ended.
script await 'until [ -e "$1" ] || [ ! -d "$PAXCLUSTER_DIR" ]; do sleep 0.01; done'
script worker 'echo $$ >"$1.new"; mv "$1.new" "$1"; exec ./await "$1.end"'
script stubborn 'trap "" TERM; exec ./worker "$1"'
script server 'env -i PATH="$PATH" PAXSHM_SOCKET="$PAXSHM_SOCKET" paxctl recv -- tr a-z A-Z' 'exit 0'
before_case() { cp "$work/await" "$work/worker" "$work/stubborn" "$work/server" .; }

# ---- a lock is freed only when the whole process tree has ended ----

test_a_lock_outlasts_the_process_tree() {
	# ends_all WHAT SIGNAL PIDFILE OPTION SCRIPT: after the signal, the next holder must find the worker dead.
	ends_all() {
		rm -f step
		paxctl lock "$4" --grace 0.1 k -- sh -c "echo \$\$ >command; $5" 2>/dev/null &
		front=$!
		echo $front >front
		until_true "$1: it runs" test -e step
		kill "-$2" "$(cat "$3")"
		status "$1" 0 paxctl lock -w 10 k -- sh -c '! kill -0 "$(cat step)"'
		wait $front 2>/dev/null
	}
	ends_all 'SIGTERM to paxctl' TERM front -x './stubborn step; true'
	ends_all 'the command handles SIGTERM' TERM front -x 'trap "exit 0" TERM; setsid ./worker step & wait'
	ends_all 'the command fails after SIGHUP' HUP front -x 'trap "exit 1" HUP; ./worker step & wait'
	ends_all 'the command fails after SIGALRM' ALRM front -x 'trap "exit 1" ALRM; ./worker step & wait'
	ends_all 'the command is killed' KILL command -s '(./worker step &); ./await never'
	ends_all 'paxctl -F is killed' KILL front -F './stubborn step; true'

	status 'a command fails by itself' 3 paxctl lock k -- sh -c './worker left & ./await left; exit 3'
	is_dead left && fail 'what a command leaves that exits by itself runs on'
	touch left.end
}

# ---- a crash under a name ----

test_a_named_program_crashes() {
	paxctl run --restart --grace 60 crash -- sh -c 'echo $$ >>masters; [ -e crashed ] && exec ./await never
		./stubborn "crash.$$" & paxctl publish here:1; wait' 2>/dev/null &
	until_true 'the master is ready' field_is crash state ready
	master=$(cat masters)
	until_true 'it has a worker' test -e "crash.$master"
	touch crashed
	kill -9 "$master"
	until_true 'a crashed program is not ready while its worker ends' field_is crash state waiting
	field_is crash address null || fail 'a crashed program keeps its address'
	has_lines masters 2 && fail 'it was started again beside its worker'
	touch "crash.$master.end"
	until_true 'a crashed program is started again' has_lines masters 2
	stop crash

	status 'a command that fails takes its workers with it' 7 paxctl run --grace 0.1 failing -- \
		sh -c 'setsid ./stubborn failed & ./await failed; exit 7'
	is_dead failed || fail 'the worker of a failed command lives'
}

# ---- a program that a command starts with ensure, or registers, outlives that command ----

test_started_programs_outlive_their_caller() {
	./worker outsider &
	asks='paxctl ensure --output log "$0" -- ./server; paxctl register --pid "$(cat outsider)" "$0.registered"'
	until_true 'another process runs' test -e outsider
	status 'the caller of ensure exits' 0 timeout 10 paxctl run asker -- sh -c "$asks" first
	status 'the caller of ensure fails' 1 timeout 10 paxctl run asker -- sh -c "$asks; exit 1" second
	status 'the caller of ensure is killed' 137 \
		sh -c 'timeout 10 paxctl lock k -- sh -c "$0; kill -9 \$\$" third; exit $?' "$asks"
	for name in first second third; do
		until_true "the $name program outlives its caller" answers $name
		status "the $name watcher outlives its caller" 0 paxctl unregister --pid "$(cat outsider)" $name.registered
		stop $name
	done
	touch outsider.end
}

# ---- a daemon ----

test_a_daemon_keeps_the_name() {
	script daemon '(./worker middle; (./worker inner; paxctl publish there:2; ./worker last &) &) &'
	status 'ensure finds a daemon' 0 paxctl ensure -w 10 --output log daemon -- ./daemon
	status 'a daemon is alive at once' 0 paxctl alive daemon
	token=$(field_of daemon token)
	until_true 'the daemon runs' test -e middle
	touch middle.end
	until_true 'it has forked twice' test -e inner
	until_true 'its second child stands for it' field_is daemon pid "$(parent_of "$(cat inner)")"
	field_is daemon state starting || fail "a daemon is $(field_of daemon state) before it says so"
	touch inner.end
	until_true 'its last process stands for it' is_shown daemon last
	field_is daemon address there:2 && field_is daemon token "$token" ||
		fail "address and token last: $(paxctl lookup daemon)"
	touch last.end
	until_true 'the name is free after the last process' field_is daemon owner null

	paxctl run --grace 0.1 deaf -- sh -c './stubborn deaf &' &
	front=$!
	until_true 'a daemon that ignores SIGTERM' is_shown deaf deaf
	kill $front
	until_true 'SIGTERM to paxctl ends a daemon' is_dead deaf
	touch deaf.end
	wait $front
}

test_a_daemon_moves_and_leaves_a_standby() {
	has_standby() { paxctl why moving | grep -q '^  waits '; }
	fronts=
	for n in 1 2; do
		at $n paxctl run --restart moving -- sh -c './worker daemon &' 2>/dev/null &
		fronts="$fronts $!"
		until_true 'the daemon runs' is_shown moving daemon
	done
	for host in host2 host1; do
		until_true "$host stands by" has_standby || break
		rm daemon
		status 'stop --next' 0 paxctl stop --next moving
		until_true "the daemon runs again" is_shown moving daemon
		is_on moving $host || fail "the daemon has not moved to $host"
	done
	until_true 'host2 stands by again' has_standby
	stop moving
	for front in $fronts; do wait "$front"; done
}

# ---- messages reach a descendant ----

test_messages_reach_a_descendant() {
	paxctl run behind -- ./server 2>/dev/null &
	paxctl run detached -- sh -c '(setsid ./server &)' 2>/dev/null &
	paxctl lock locked -- ./server &
	front=$!
	paxctl lock outer -- paxctl run outer -- \
		sh -c 'paxctl ensure --output log own -- ./server >/dev/null; ./await never' 2>/dev/null &
	paxctl run enclosing -- paxctl run enclosed -- ./server 2>/dev/null &
	for address in behind detached lock:locked own enclosed; do
		until_true "a call to $address" answers $address
		(via "$two" until_true "a call to $address from another host" answers $address) || bad=1
	done
	for address in outer lock:outer enclosing "pid:host1/$(field_of behind pid)"; do
		status "$address does not receive" 1 paxctl send "$address" x
	done
	kill $front
	for name in behind detached outer own enclosed; do stop $name; done
}

# ---- each restart resolves the directory and the output file again ----

test_each_start_resolves_its_paths() {
	deploy() { mkdir "$1" && script "$1/serve" "echo $2" "exec $work/await never"; }
	has_said() { grep -qx "$2" "$1"; }
	deploy app old && deploy release1 old && ln -s release1 current
	(cd app && exec paxctl run --restart replaced -- ./serve >../replaced.out 2>&1) &
	(cd current && paxctl ensure --restart --output "$OLDPWD/linked.out" linked -- ./serve >/dev/null)
	until_true 'the old program runs' has_said replaced.out old
	until_true 'the old release runs' has_said linked.out old
	rm -r app current linked.out
	deploy release2 new && ln -s release2 current
	status 'stop --next' 0 paxctl stop --next replaced
	status 'stop --next' 0 paxctl stop --next linked
	until_true 'a missing directory is named' grep -q "working directory .*/app: No such file" replaced.out
	deploy app new
	until_true 'a directory that was replaced' has_said replaced.out new
	until_true 'a link that was changed, and a log that was removed' has_said linked.out new
	stop replaced
	stop linked
}

# ---- stop after stop --next ----

test_stop_follows_stop_next() {
	for socket in "$one" "$two" "$one" "$two"; do
		timeout 10 paxctl run --restart moved -- sleep 1000 2>/dev/null &
		front=$!
		status 'it runs' 0 paxctl lookup -w 10 moved
		status 'stop --next' 0 paxctl stop --socket "$socket" --next moved
		status 'stop after stop --next' 0 paxctl stop --socket "$socket" moved
		wait $front
		[ $? = 79 ] || fail 'stop after stop --next is lost'
	done
}

# ---- a batch system's warning signals end no process of paxctl ----

test_warnings_end_nothing() {
	warn() { for signal in USR1 USR2; do kill -$signal "$@"; done; }
	children_of() { cat /proc/[0-9]*/stat 2>/dev/null | sed 's/(.*)/-/' | awk -v parent="$1" \
		'$4 == parent { print $1 }'; }
	paxctl lock warned -- paxctl run warned -- \
		sh -c 'trap "touch warning" USR1; trap "" USR2; touch trapped; ./await over & until wait; do :; done' &
	holder=$!
	until_true 'the holder runs' test -e trapped
	paxctl lock warned -- true &
	lock_waiter=$!
	paxctl run warned -- true &
	name_waiter=$!
	both_wait() { [ "$(paxctl ls --waiters | grep -cE "waits: .* ($lock_waiter|$name_waiter) ")" = 2 ]; }
	until_true 'two wait' both_wait
	# shellcheck disable=SC2046
	warn $holder $lock_waiter $name_waiter $(children_of $holder) $(children_of $lock_waiter) \
		$(children_of $name_waiter)
	until_true 'the command gets the warning' test -e warning
	touch over
	wait $holder || fail 'a warning ends a holder'
	wait $lock_waiter || fail 'a warning ends paxctl lock while it waits'
	wait $name_waiter || fail 'a warning ends paxctl run while it waits'

	paxctl recv -- tr a-z A-Z &
	receiver=$!
	status 'register' 0 paxctl register --pid $receiver receiver
	until_true 'the receiver answers' answers receiver
	watcher=$(for comm in $(grep -lsx name-watcher /proc/[0-9]*/comm); do
		grep -qsa -- "--pid.$receiver.receiver" "${comm%comm}cmdline" && echo "$comm" | tr -dc 0-9
	done)
	warn $receiver "$watcher"
	kill -HUP "$watcher"
	answers receiver || fail 'a warning ends paxctl recv'
	status 'a warning ends the watcher' 0 paxctl unregister receiver
	kill $receiver

	status 'ensure --restart' 0 paxctl ensure --restart --output log fragile -- sleep 1000
	first=$(field_of fragile pid)
	kill -USR1 "$(parent_of "$(parent_of "$first")")"
	is_restarted() { paxctl alive fragile && ! field_is fragile pid "$first"; }
	until_true 'a program that dies of a warning is started again' is_restarted
	stop fragile
}

# ---- the guard kills a failed program's workers even while it cannot report the failure to the cluster ----

test_sigkill_needs_no_quorum() {
	paxctl run --grace 0.1 alone -- sh -c './stubborn alone & ./await cut; exit 7' &
	front=$!
	until_true 'it has a worker' test -e alone
	pause STOP
	touch cut
	until_true 'a worker is killed without a quorum' is_dead alone
	pause CONT
	wait $front
	[ $? = 7 ] || fail 'the guard has waited for a quorum until its lease ended'
}

after_last_case() {
	for folder in "$work"/*/; do touch "${folder}never"; done
	wait
}

run_cases
