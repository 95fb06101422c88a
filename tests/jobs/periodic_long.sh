#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#
# Runs the recipe "Skip a run while the last one is still running" of docs/howto.md under sbatch, scrontab and cron. It
# checks the next run after scancel or a kill. The pool has the default lease, and only these runs use it.
# Debian 12 has no scrontab: see with-scheduler.
# shellcheck disable=SC2016,SC2031,SC2317
set -u
cluster=(-o ScronParameters=enable)
. tests/jobs/slurm.sh
. "$top/tests/recipes/shown.sh"
page=docs/howto.md
patience=240 # a run may have to wait for the next minute, for the scheduler and for a lease

recipe backup.sh
print_sample $page crontab | sed 's/^0 /* /' >every-minute

# The user's program records its run, and lasts for as long as the file "slow" exists.
program backup <<'END'
echo "${SLURM_JOB_ID:-$$} ${PAXSHM_OWNER_DIED:+died}" >>"$HOME/runs"
while [ -e "$HOME/slow" ]; do sleep 0.1; done
END

install_from() { install -D -t .local/bin "$1"/{paxctl,paxshmd}; }

before_case() {
	cd "$NODES_HOME" || exit 1
	rm -rf .paxshm slow
	install -m 666 /dev/null runs
	install_from "$BUILD"
	# A batch job would refuse to create a pool in this home directory, which is a tmpfs.
	exits 0 as-user env PAXSHM_POOL=mine paxctl job -- true
}

has_run() { [ "$(wc -l <runs)" -ge "$1" ]; }
expect_runs() { [ "$(wc -l <runs)" = "$1" ] || fail "$(wc -l <runs) runs have worked, not $1: $(cat output)"; }
expect_release() {
	[[ $(tail -n 1 runs) == *died ]] || fail 'the next run is not told of the cancel'
	! grep event=host-down .paxshm/mine/log.voter || fail 'the cancelled run has not released its lock'
}
expect_lease() { await grep event=host-down .paxshm/mine/log.voter; } # the voter writes its log with a delay
is_idle() { [ -z "$(squeue -h -t running,completing)" ]; }

# ---- sbatch ----

# start_on NODE: submits the script, without paxctl in its PATH. Sets $id.
start_on() { id=$(as-user env PATH=/usr/bin:/bin sbatch --parsable --nodelist="$1" --output=output backup.sh); }
run_on() { start_on "$1" && exits 0 finish; }

start_slow_run() {
	touch slow
	start_on node1
	await has_run 1 || { cat output && exit 1; }
	slow_id=$id
}

# Kills the runs, which are the user's only processes in the PID namespace of these nodes. They are stopped first, so
# that none of them can release the lock.
kill_outright() {
	local pids
	pids=$(pgrep -u nobody)
	# shellcheck disable=SC2086
	{ kill -STOP $pids; kill -KILL $pids; } 2>/dev/null
}

# recovers NODE COMMAND...: the command ends a slow run, whose id it gets. The next run, on that node, must work.
recovers() {
	start_slow_run
	"${@:2}" "$slow_id"
	await job_has_ended "$slow_id"
	rm slow
	install_from "$BUILD"
	local begun=$SECONDS
	run_on "$1"
	expect_runs 2
	echo "after ${*:2}, the next run took $((SECONDS - begun)) s"
	remove_folders_of_killed_agents
}

test_skips_a_run_while_the_last_one_runs() {
	start_slow_run
	for node in node1 node2; do run_on "$node"; done
	expect_runs 1
	rm slow
	await job_has_ended "$slow_id"
	run_on node2
	expect_runs 2
}

test_scancel_frees_the_lock() { recovers node2 scancel && expect_release; }
test_recovers_from_sigkill() { recovers node2 scancel --signal=KILL; }
test_recovers_from_sigkill_for_the_script() { recovers node1 scancel --full --signal=KILL; }
test_recovers_from_a_killed_agent() { recovers node2 kill_outright && expect_lease; }

# ---- scrontab and cron ----

# A run that the user starts by hand is skipped while the periodic one runs.
skips_a_run_by_hand() {
	exits 0 as-user env PATH=/usr/bin:/bin timeout "$patience" ./backup.sh
	expect_runs "$1"
}

test_runs_under_scrontab() {
	has_programs 'the recipe under scrontab' scrontab || return
	touch slow
	exits 0 as-user scrontab every-minute
	await has_run 1 || return
	skips_a_run_by_hand 1
	scancel "$(cut -d " " -f 1 runs)"
	await is_idle
	exits 0 as-user scrontab -l
	prints '^#.*exec '
	exits 0 as-user scrontab every-minute
	await has_run 2
	expect_release
	kill_outright
	await has_run 3
	expect_lease
	! grep '^paxctl: backup' slurm-*.out || fail 'a run was skipped'
	exits 0 as-user scrontab -r
	rm slow
	await is_idle
	remove_folders_of_killed_agents
}

# This cron sees none of the machine's tables. It runs on node1, and the entry's output goes to the file "output".
test_runs_under_cron() {
	has_programs 'the recipe under cron' cron crontab || return
	touch slow
	install -m 666 /dev/null output
	sed 's/$/ >>output 2>\&1/' every-minute >logged
	on-node 1 unshare --mount sh -ec 'mount -t tmpfs spool /var/spool && mkdir -p /var/spool/cron/crontabs
		[ ! -d /etc/cron.d ] || mount -t tmpfs tables /etc/cron.d
		[ ! -e /etc/crontab ] || mount --bind /dev/null /etc/crontab
		crontab -u nobody logged
		echo $$ >cron.pid
		exec cron -f' &
	await has_run 1 && await grep '^paxctl: backup' output
	expect_runs 1
	: >output
	kill_outright
	await has_run 2
	expect_lease
	! grep '^paxctl: backup' output || fail 'a run was skipped'
	on-node 1 sh -c 'kill "$(cat cron.pid)"'
	wait
	rm slow
	remove_folders_of_killed_agents
}

run_cases
