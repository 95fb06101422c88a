#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# `paxctl starter` with real agents: programs on other hosts, standbys of permanent names, and which callers a starter
# serves. The cases include late requests, lost hosts, batch jobs and other users. Hosts 4 and 5 are observers.
# shellcheck disable=SC2317
set -u

. tests/common.sh
export PAXSHM_NO_STARTER=1 # this test starts and ends the starters
in_cluster --observers 2 --config host_lease_ms=1000
unset SLURM_JOB_ID PBS_JOBID LSB_JOBID FLUX_JOB_ID

has_starter() { paxctl starter --list | grep -q "^host$1 "; }
has_no_starter() { ! has_starter "$1"; }
starter_of() { paxctl starter --list | awk -v host="host$1" '$1 == host { print $2 }'; }
begin_starter() { # begin_starter HOST [VARIABLE=VALUE…]: each host has its own directory in PATH
	host=$1
	shift
	mkdir -p "$work/bin$host"
	at "$host" env PATH="$work/bin$host:$PATH" WHERE="host$host" "$@" paxctl starter 2>>"$work/starters.err" &
	until_true "a starter on host$host" has_starter "$host"
}
needs_starter() { has_starter "$1" || begin_starter "$1"; }
end_starter() {
	kill "$(starter_of "$1")"
	until_true "the starter on host$1 ends" has_no_starter "$1"
}
moves() { paxctl why "$1" | grep -qE "^  moves    $2"; }
explain() { until_true "$1" moves "$2" "$3" || paxctl why "$2"; }
guards() { grep -lsxz "MARK=$1" /proc/[0-9]*/environ | cut -d/ -f3; }
no_guards() { [ -z "$(guards "$1")" ]; }
signal() { for pid in $2; do kill "-$1" "$pid"; done; }
signal_host() { # HOST SIGNAL: the keeper and its agent
	eval "keeper=\$PAXCLUSTER_PID_$1"
	signal "$2" "$keeper $(cat "/proc/$keeper/task/$keeper/children")"
}
request() { printf "$1" | paxctl call "name:$starters/host2" -; }
record='echo "$WHERE" >>"$PAXSHM_NAME.starts"; exec sleep 1000'
starters=paxshm.starter/$(id -u)
export WHERE=caller

# ---- without starters ----

test_finds_later_starters() {
	status 'no starter' 69 paxctl ensure --host host2 placed -- sleep 1000
	says 'no starter' '^paxctl: placed: no starter of user [0-9]+ runs on host2; run paxctl starter there$'
	status 'no such host' 69 paxctl ensure --host nowhere placed -- sleep 1000
	says 'no such host' 'this cluster has no host "nowhere"'
	status 'the own host needs no starter' 0 paxctl ensure --restart --host host1 early -- sleep 1000
	explain 'why: no starters' early 'nowhere: .*paxctl starter on another host$'

	# The standby on host 2 must outlast its caller's -w 3 (checked below). No starter of job 99 could replace it.
	status 'patient' 0 env SLURM_JOB_ID=99 paxctl ensure --restart patient -- sleep 1000
	status 'patient' 0 at 2 env SLURM_JOB_ID=99 paxctl ensure --restart -w 3 patient -- sleep 1000
	sleep 4 &
	wait_is_over=$!

	# ---- starters that come later are found; their names are not listed ----

	begin_starter 2
	explain 'a later starter' early 'to host2$'
	begin_starter 3
	explain 'two standbys' early 'to host2, then to host3$'
	status 'why --json' 0 paxctl why --json early
	tr -d ' \n' <out | grep -q '"moves_to":\["host2","host3"\],"lacks_stand_by":null' ||
		fail "why --json: $(cat out)"
	end_starter 3
	explain 'a standby ends with its starter' early 'to host2$'
	status 'stop' 0 paxctl stop early
	for command in ls children 'top -n 1'; do
		# shellcheck disable=SC2086
		! at 2 paxctl $command 2>&1 | grep paxshm.starter || fail "paxctl $command lists a starter"
	done
	status 'a starter can be looked up' 0 paxctl lookup "$starters/host2"

	wait $wait_is_over
	moves patient 'to host2' || fail "patient: $(paxctl why patient)"
	status 'stop' 0 paxctl stop patient
}

# ---- placement ----

test_places_a_program() {
	needs_starter 2
	mkdir 'a folder'
	status 'ensure --host' 0 sh -c 'cd "a folder" && exec paxctl ensure -a --host host2 --output log placed -- \
		sh -c "echo said; paxctl publish \"\$WHERE \$PWD [\$0]\"; exec sleep 1000" ""'
	says "ensure --host: the starter's environment, the caller's directory" "^host2 $PWD/a folder \[\]\$"
	is_on placed host2 || fail "ensure --host: it runs on $(host_of placed)"
	[ "$(cat 'a folder/log')" = said ] || fail 'ensure --host --output'
	status 'a name that runs stays' 0 paxctl ensure --host host3 placed -- touch wrong
	says 'a name that runs stays' '^host2 '
	explain 'why: not permanent' placed 'nowhere: no host stands by; that needs paxctl ensure --restart'
	status 'stop' 0 paxctl stop placed
	status 'no such program there' 127 paxctl ensure --host host2 placed -- ./nothing
	says 'no such program there' '^paxctl: placed: ./nothing on host2: No such file or directory$'
	status 'no such directory there' 127 paxctl ensure --host host2 --cwd /nothing placed -- true
	says 'no such directory there' 'working directory /nothing on host2: No such file'
	status 'no output there' 127 paxctl ensure --host host2 --output nothing/log placed -- true
	says 'no output there' "cannot write to $PWD/nothing/log on host2"
	long=$(printf '%5000s' '')
	status 'too long' 126 paxctl ensure --host host2 placed -- sh -c "$long"
	says 'too long' 'exceed the 4096 bytes'
	status 'too long for standbys' 0 paxctl ensure --restart long -- sh -c "exec sleep 1000$long"
	explain 'why: too long' long 'nowhere: .*exceed the 4096 bytes'
	status 'stop' 0 paxctl stop long
	callers=
	for n in $(seq 40); do
		paxctl ensure --host host2 crowd -- sh -c "$record" >/dev/null || echo "$n" >>crowd.failed &
		callers="$callers $!"
	done
	# shellcheck disable=SC2086
	wait $callers
	until_true 'many callers: it runs' test -s crowd.starts
	[ ! -e crowd.failed ] && [ "$(cat crowd.starts)" = host2 ] || fail "many callers: $(cat crowd.*)"
	status 'stop' 0 paxctl stop crowd
}

# ---- requests that the starter cannot read ----

test_refuses_unreadable_requests() {
	needs_starter 2
	status 'no request' 0 request hello
	says 'no request' 'cannot read the request'
	status 'a later version' 0 request 'version=2\0kind=start\0key=k\0arg=true\0'
	says 'a later version' 'too old for this request'
}

# ---- standbys stay within the batch job ----

test_stays_within_the_job() {
	needs_starter 2
	begin_starter 3 SLURM_JOB_ID=7
	status 'in a job' 0 env SLURM_JOB_ID=7 paxctl ensure --restart seven -- sleep 1000
	explain 'in a job' seven \
		'to host3; no further: the starter on host2 is in no batch job, and the name was started in job 7$'
	status 'in another job' 0 env SLURM_JOB_ID=8 paxctl ensure --restart eight -- sleep 1000
	explain 'in another job' eight 'nowhere: the starter on host3 is in job 7, and the name was started in job 8$'
	status 'the starter checks the job, too' 0 request \
		'version=1\0kind=stand-by\0key=k\0job=7\0restart=1\0token=1\0arg=true\0'
	says 'the starter checks the job, too' 'is in no batch job'
	status 'stop' 0 paxctl stop seven
	status 'stop' 0 paxctl stop eight
	end_starter 3
}

# starts_from WHERE WHAT [COMMAND…]: checks whose environment a server on host2 gets. COMMAND wraps the caller.
starts_from() {
	where=$1 what=$2
	shift 2
	status "$what" 0 at 2 "$@" paxctl call --by-starter -w 60 beside '' -- paxctl recv -- printenv WHERE
	says "$what" "^$where\$"
	status "$what: stop" 0 paxctl stop beside
}

test_uses_the_own_starter() {
	has_no_starter 2 || end_starter 2
	starts_from caller 'by-starter: there is none'
	begin_starter 2
	starts_from host2 'by-starter'
	starts_from caller 'by-starter: it is in no job' env SLURM_JOB_ID=7
	if unshare -m true 2>/dev/null; then
		starts_from caller 'by-starter: in a container' unshare -m
	else
		not_tried 'a caller in a container (unshare does not work)'
	fi
	status 'ensure --by-starter' 0 at 2 paxctl ensure -a --by-starter beside -- \
		sh -c 'paxctl publish "$WHERE"; exec sleep 1000'
	says 'ensure --by-starter' '^host2$'
	status 'stop' 0 paxctl stop beside
	status 'by-starter: no command' 64 paxctl call --by-starter beside ''
}

# The server's command terminates the server in the middle of a call. The call must still be answered.
test_a_server_finishes_its_call() {
	status 'SIGTERM in a call' 0 paxctl call -w 60 finishes '' -- paxctl recv -- sh -c 'kill $PPID; echo $PPID'
	until_true 'SIGTERM in a call: the server ends' test ! -e "/proc/$(cat out)"
	status 'SIGTERM while idle' 0 paxctl call -w 60 idle '' -- paxctl recv -- sh -c 'echo $PPID'
	kill "$(cat out)"
	until_true 'SIGTERM while idle: the server ends' test ! -e "/proc/$(cat out)"
}

# ---- a request that arrives after paxctl stop starts nothing ----

test_ignores_a_late_request() {
	needs_starter 2
	starter=$(starter_of 2)
	kill -STOP "$starter"
	status 'late' 0 paxctl ensure --restart late -- sh -c "$record"
	token=$(paxctl why late | sed -n 's/.*, token //p')
	until_true 'late: it runs' test -s late.starts
	status 'stop' 0 paxctl stop late
	kill -CONT "$starter"
	stand_by="version=1\\0kind=stand-by\\0key=late\\0directory=$work\\0restart=1\\0token=$token"
	stand_by="$stand_by\\0arg=touch\\0arg=wrong\\0"
	late() { request "$stand_by"; }
	is_refused() { late | grep -qx -- -116; } # -116 is -ESTALE; an earlier guard may still answer instead
	until_true 'late: the name is free' is_refused
	status 'late: another program' 0 paxctl run -w 10 late -- sh -c 'printf "$0" | paxctl call "$1" -' \
		"$stand_by" "name:$starters/host2"
	says 'late: another program has the name' '^-116$'
	status 'late: nothing runs' 1 paxctl lookup -w 0.2 late
	[ "$(cat late.starts)" = caller ] || fail "late: started again: $(cat late.starts)"
}

# ---- a host that lacks the program, or cannot execute it, does not keep the name ----

test_skips_a_host_without_the_program() {
	needs_starter 2
	begin_starter 3
	begin_starter 4
	mkdir "$work/bin5"
	for n in 4 5; do
		printf '#!/bin/sh\n%s\n' "$record" >"$work/bin$n/server"
	done
	printf '#!/no/such/shell\n' >"$work/bin3/server"
	chmod +x "$work"/bin*/server
	status 'a program of some hosts' 0 at 1 env PATH="$work/bin5:$PATH" paxctl ensure --restart picky -- server
	explain 'host 2 lacks it' picky 'to host3, then to host4$'
	status 'stop --next' 0 paxctl stop --next picky
	until_true 'host 3 cannot execute it, and host 4 runs it' is_on picky host4
	status 'stop' 0 paxctl stop picky
	status 'private' 0 sh -c 'umask 077 && exec paxctl ensure --restart --host host2 private -- \
		sh -c "umask >\$WHERE.umask; exec sleep 1000"'
	explain 'private: two standbys' private 'to host3, then to host4$'
	status 'stop --next' 0 paxctl stop --next private
	until_true 'private: host 3 runs it' test -s host3.umask
	[ "$(cat host2.umask host3.umask | xargs)" = '0077 0077' ] ||
		fail "a program does not keep its umask: $(cat ./*.umask)"
	status 'stop' 0 paxctl stop private
	end_starter 3
	end_starter 4
	status 'no host has it' 0 env PATH="$work/bin5:$PATH" paxctl ensure --restart picky -- server
	explain 'why: no host has it' picky 'nowhere: server on host2: No such file or directory$'
	status 'stop' 0 paxctl stop picky
}

# ---- other users ----

test_refuses_other_users() {
	needs_starter 2
	nobody() { setpriv --reuid 65534 --regid 65534 --clear-groups "$@"; }
	chmod a+x "$PAXCLUSTER_DIR" "$PAXCLUSTER_DIR"/[1-5]
	if nobody "$BUILD/paxctl" status >/dev/null 2>&1; then
		printf 'version=1\0kind=start\0key=theirs\0directory=%s\0arg=touch\0arg=wrong\0' "$work" >request
		for socket in "$one" "$two"; do
			status "root's starter" 0 nobody \
				paxctl --socket "$socket" call "name:$starters/host2" - <request
			says "root's starter" 'serves only its own user'
		done
		status "root's starter is not asked" 69 nobody paxctl ensure --host host2 theirs -- touch wrong
		says "root's starter is not asked" 'no starter of user 65534 runs on host2'
		status 'set-user-ID' 71 setpriv --ruid 65534 paxctl --socket "$two" starter
		says 'set-user-ID' 'does not run set-user-ID'

		nobody paxctl --socket "$PAXSHM_SOCKET_3" run "$starters/host3" -- paxctl recv >overheard 2>/dev/null &
		until_true 'another user has the name of our starter' paxctl alive "$starters/host3"
		status "another user's starter" 71 paxctl ensure --host host3 secret -- touch wrong
		says "another user's starter" \
			'held by pid [0-9]+ of user 65534 on host3, which is not your starter; nothing was sent'
		status "no standby there" 0 paxctl ensure --restart secret -- sleep 1000
		explain "no standby there" secret 'to host2; no further: .*not your starter'
		paxctl ls | grep -q "$starters/host3" || fail "another user's starter is not listed"
		[ ! -s overheard ] || fail "another user was sent a request: $(cat overheard)"
		status 'stop' 0 paxctl stop secret
		status 'stop' 0 paxctl stop "$starters/host3"
	else
		not_tried 'starters of other users (needs root, and a build that others can read)'
	fi

	status 'links without encryption' 71 paxcluster run --plain -- sh -c '
		paxctl --socket "$PAXSHM_SOCKET_2" starter 2>/dev/null &
		export PAXSHM_SOCKET="$PAXSHM_SOCKET_1"
		paxctl lookup -w 30 "$0/host2" && paxctl ensure --host host2 plain -- touch wrong' "$starters"
	says 'links without encryption' 'cannot tell who sent the request'
}

# ---- a permanent name moves when its host is lost ----

test_hosts_are_lost() {
	needs_starter 2
	# Make host 1 the leader, because an election after the loss of a leader could outlast these short leases.
	leads() { paxctl leader move host1; [ "$(paxcluster leader "$PAXCLUSTER_DIR")" = 1 ]; }
	until_true 'host1 leads' leads
	begin_starter 3 MARK=$$.3
	begin_starter 4 MARK=$$.4
	begin_starter 5 MARK=$$.5
	begin_starter 1

	# Stop all voters until the guard ends its program. No host is declared down, so the guard keeps the name.
	status 'pause' 0 at 2 paxctl ensure --restart paused -- sh -c "$record"
	explain 'pause: standbys' paused 'to host3, then to host4$'
	program=$(at 2 paxctl lookup paused | awk 'NR == 2 { print $2 }')
	for voter in 1 2 3; do signal_host $voter STOP; done
	until_true 'pause: the program is ended' test ! -e "/proc/$program"
	for voter in 1 2 3; do signal_host $voter CONT; done
	until_true 'pause: it runs again' awk 'END { exit NR < 2 }' paused.starts
	[ "$(sort -u paused.starts)" = caller ] || fail "pause: it has moved: $(cat paused.starts)"
	status 'stop' 0 paxctl stop paused
	until_true 'host1 leads' leads

	status 'a permanent name' 0 at 3 env MARK=$$.0 paxctl ensure --restart db -- sh -c "$record"
	explain 'standbys' db 'to host4, then to host5$'
	paxcluster kill --keeper "$PAXCLUSTER_DIR" 5
	explain 'a lost standby is replaced' db 'to host4, then to host1$'
	until_true 'the starter and its standby end with their agent' no_guards $$.5
	paxcluster kill --keeper "$PAXCLUSTER_DIR" 3
	until_true 'it runs on another host' is_on db host4
	explain 'that host recruits' db 'to host1, then to host2$'
	status 'stop' 0 paxctl stop db
	# A host that is late for one renewal of this short lease starts its program again.
	[ "$(uniq db.starts | xargs)" = 'caller host4' ] || fail "the starts of db: $(cat db.starts)"
	rm db.starts
	# Keep the old guard stopped until its host has caught up, so that it misses `paxctl stop` in the log.
	old_guards=$(guards $$.0)
	signal STOP "$old_guards"
	paxcluster restart "$PAXCLUSTER_DIR" 3 >/dev/null || fail restart
	status 'the lost host is back' 0 at 3 paxctl lock back -- true
	signal CONT "$old_guards"
	until_true 'the guard of the lost host leaves' no_guards $$.0
	[ ! -e db.starts ] || fail "db has started after its stop: $(cat db.starts)"

	# ---- a standby that was cut off may have missed a `paxctl stop`, so it exits ----

	for name in missed kept; do
		status 'cut off' 0 at 2 paxctl ensure --restart $name -- sh -c "$record"
		explain 'cut off: standbys' $name 'to host4, then to host1$'
	done
	starter=$(starter_of 4) old_guards=$(guards $$.4)
	signal_host 4 STOP
	until_true 'cut off: its lease ends' has_no_starter 4
	status 'stop' 0 paxctl stop missed
	signal_host 4 CONT
	until_true 'cut off: the starter takes its name again' has_starter 4
	only_starter_is_left() { [ "$(guards $$.4 | grep -xF "$old_guards")" = "$starter" ]; }
	until_true 'cut off: the standbys leave' only_starter_is_left
	explain 'cut off: a new one is recruited' kept 'to host1, then to host4$'
	status 'stop' 0 paxctl stop kept
	[ "$(uniq missed.starts)" = caller ] || fail "cut off: started again: $(cat missed.starts)"

	status 'paxctl stop ends a starter' 0 paxctl stop "$starters/host4"
	end_starter 1
}

after_last_case() {
	has_no_starter 2 || end_starter 2
	wait
	[ -z "$(find "$work" -name wrong)" ] || fail 'a command ran that should not have'
}

run_cases
