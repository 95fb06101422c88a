#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# An agent's socket, lock file or directory is removed, or a user starts `paxshmd --single` twice. All cases run at
# once, each in its own namespaces with an empty /tmp and /run. CASE=NAME runs one.
# shellcheck disable=SC2015,SC2016,SC2086,SC2317
set -u

. tests/common.sh
alone='unshare --map-user=4321 --map-group=4321 --keep-caps -mp --fork --kill-child --mount-proc'

if [ "${1:-}" != inside ]; then
	$alone mount -t tmpfs run /run 2>/dev/null || skip "sockets that are removed ($alone is not allowed here)"
	before_case() { cd "$top" && exec $alone "$0" inside "$test_case"; }
	make_work
	cases_at_once=yes cases_folder=$work
	run_cases
fi

test_case=$2
mount -t tmpfs work /mnt && mkdir /mnt/build && mount --bind "$BUILD" /mnt/build && cd /mnt &&
	mount -t tmpfs tmp /tmp && mount -t tmpfs run /run && mkdir -p /run/user/4321 || exit 1
PATH=/mnt/build:$PATH work=/mnt
unset PAXSHM_SOCKET PAXSHM_SPACE XDG_RUNTIME_DIR SLURM_JOB_ID SLURM_JOB_NODELIST
KEY=/scratch/projects/climate/ensemble-0042/member-017/restart/atmosphere.nc
RUN=/run/user/4321 SPARE=/tmp/paxshm-4321

after_failure() { tail -n 20 ./*.log; exit 1; }

# start LABEL [OPTION…]: starts `paxshmd --single` with the log LABEL.log, and sets $keeper to its pid.
start() {
	label=$1
	shift
	paxshmd --single "$@" 2>"$label.log" &
	keeper=$!
}

await_log() { until_true "$1 says $2" grep -q -- "$2" "$1.log"; }
serve() { start "$@" && await_log "$1" event=agent.serves; }
stop() { kill "$keeper" && wait "$keeper" || fail "the keeper did not end in peace"; }

# Checks that a second paxshmd refuses to start, and names $keeper as the reason.
refused() {
	timeout 20 paxshmd --single 2>refused.log
	[ $? = 1 ] && grep -q "another paxshmd (pid $keeper)" refused.log || fail "a second agent was not refused"
}

key_is_held() { paxctl lock -n -E 9 "$KEY" -- true 2>/dev/null; [ $? = 9 ]; }

log_in() { mkdir -p $RUN && mount -t tmpfs -o mode=700 runtime $RUN; }
log_out() { rm -r ${RUN:?}/* && umount -l $RUN && rm -rf $RUN; }
session() { mkdir -p "$1" && export XDG_RUNTIME_DIR="/mnt/$1"; }

test_a_logout_leaves_one_agent_that_every_session_reaches() {
	log_in && serve first && hold key paxctl lock "$KEY"
	log_out
	await_log first 'level=err.* event=socket.missing'
	until_true "cron reaches the agent" key_is_held
	[ ! -e $RUN ] || fail "the keeper has created a runtime directory"
	refused
	log_in
	refused
	until_true "the socket is back" env PAXSHM_SOCKET=$RUN/paxshm/agent.sock paxctl holder "$KEY"
	kill -0 $holder || fail "the holder has ended"
	kill $holder && wait $holder
	stop
	[ -z "$(find /tmp /run ! -type d)" ] || fail "files are left: $(find /tmp /run ! -type d)"
}

test_only_the_sites_socket_admits_other_users() {
	has_mode() { [ "$(stat -c %a "$1" 2>&1)" = "$2" ]; }
	serve own --socket /tmp/own.sock
	has_mode /tmp/own.sock 600 || fail "the socket is not private"
	rm /tmp/own.sock
	until_true "the restored socket is private" has_mode /tmp/own.sock 600
	stop
	mkdir /run/paxshm && serve site --socket /run/paxshm/agent.sock
	has_mode /run/paxshm/agent.sock 666 || fail "the site's socket is private"
	stop
}

test_another_session_starts_no_second_agent() {
	session ssh && serve first && hold key paxctl lock "$KEY"
	session other && refused
	unset XDG_RUNTIME_DIR
	refused
	key_is_held || fail "cron does not reach the agent"
	kill -STOP $keeper && rm -r $SPARE ssh/paxshm && refused && kill -CONT $keeper
	until_true "the keeper undoes what a cleaner did" key_is_held
	refused
	serve given --socket /mnt/given.sock
	PAXSHM_SOCKET=/mnt/named.sock serve named
	paxctl --socket /mnt/given.sock lock -n "$KEY" -- true || fail "an agent with --socket is not independent"
}

# outlasts COMMAND…: stops a program, kills its keeper, runs the command. The next keeper must wait for the program.
outlasts() {
	serve killed
	paxctl recv &
	holder=$!
	until_true "the program has a session" grep -F .sock.lock /proc/$holder/maps
	kill -STOP $holder
	kill -KILL $keeper && wait $keeper
	"$@"
	start next
	await_log next "event=life.waiting .*pids=$holder "
	grep -q event=agent.serves next.log && fail "the next agent serves beside a holder"
	kill -KILL $holder && wait $holder
	await_log next event=agent.serves
	stop
	rm killed.log next.log
}

log_out_and_in() { log_out && log_in; }

test_the_next_agent_waits_for_the_programs_of_a_killed_one() {
	log_in && outlasts log_out_and_in
	outlasts log_out
	outlasts session ssh
	outlasts session other
	export PAXSHM_SOCKET=$RUN/given.sock
	log_in && outlasts log_out_and_in
}

test_a_taken_folder_in_tmp_stops_no_agent() {
	mkdir -m 777 $SPARE
	log_in && serve first
	await_log first event=socket.spare
	(session ssh && refused) || exit
	kill -STOP $keeper && log_out_and_in && refused
	[ -z "$(ls $SPARE)" ] || fail "the keeper uses a folder that others may write to"
}

test_a_given_socket_is_put_back() {
	export PAXSHM_SOCKET=/mnt/private/sock
	mkdir -m 700 private && serve first && hold key paxctl lock "$KEY"
	for removed in private/sock private/sock.lock private; do
		rm -r $removed
		[ ! -d private ] || refused
		until_true "$removed is back" [ -e $removed ]
		until_true "the agent is reached without $removed" key_is_held
	done
	await_log first 'level=warning .*event=socket.restored file=/mnt/private/sock.lock'
	[ "$(stat -c %a private)" = 700 ] || fail "the directory has another mode"
	kill -STOP $keeper && rm -r private && mkdir -m 755 private && kill -CONT $keeper
	await_log first 'event=socket.missing .*admits more users'
	chmod 700 private
	until_true "the agent is reached in a private directory" key_is_held
	kill -0 $holder || fail "the holder has ended"
}

# Starts a second keeper in another mount namespace, where it cannot detect the first. It must not take the socket.
test_a_socket_is_not_taken_from_another_keeper() {
	export PAXSHM_SOCKET=/mnt/sock
	serve first && hold key paxctl lock "$KEY"
	kill -STOP $keeper && rm sock sock.lock
	unshare -m paxshmd --single 2>second.log &
	second=$!
	await_log second event=agent.serves
	kill -CONT $keeper
	await_log first "event=socket.missing .*another paxshmd (pid $second)"
	stop
	paxctl lock -n "$KEY" -- true || fail "the first keeper has removed the socket of the second"
}

test_a_keeper_logs_who_has_taken_its_place_in_tmp() {
	session ssh && serve first
	kill -STOP $keeper && rm -r $SPARE
	unshare -m paxshmd --single --socket $SPARE/agent.sock 2>second.log &
	second=$!
	await_log second event=agent.serves
	kill -CONT $keeper
	await_log first "level=err.* event=socket.missing socket=$SPARE/agent.sock .*another paxshmd (pid $second)"
}

test_a_job_puts_its_folder_back() {
	use_home "$work/home"
	paxctl job --interface lo -- sh -c 'rm -r "${PAXSHM_SOCKET%/*}"
		until paxctl status >/dev/null 2>&1 || [ $((n += 1)) -gt 600 ]; do sleep 0.05; done
		env -i "PATH=$PATH" paxctl job -- true && paxctl lock "$0" -- true' "$KEY" 2>job.log ||
		fail "the job does not reach its agent"
	[ -z "$(find /tmp -name 'paxshm-job-*')" ] || fail "the folder is left"
}

"test_$test_case" 2>shell.log
exit 0
