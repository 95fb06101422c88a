#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# The main tests of pools, on hosts that share a home directory. They cover PAXSHM_POOL, voters that end, die or freeze,
# faulty journals, a full disk, a partition, `paxctl serve` and --force. Each case has its own pool and mostly waits, so
# all cases run at once. CASE=NAME runs one.
. tests/cluster/pool/pool.sh

LEASE=4
KEY=/scratch/projects/climate/ensemble-0042/member-017/restart/atmosphere.nc

# ---- without a server ----

test_the_variable_is_the_whole_setup() {
	for reader in ls status "value $KEY" 'lookup name'; do
		# shellcheck disable=SC2086
		(refuses 69 '^paxctl: there is no pool in .* yet' n1 env PAXSHM_POOL=mine setsid -w paxctl $reader && exit $bad) &
		readers="${readers:-} $!"
	done
	touch "$work/marker"
	task n1 mine paxctl once "$work/marker" -- false || fail 'once needs an agent although its marker exists'
	for reader in $readers; do wait "$reader" || bad=1; done
	[ ! -e "$HOME/.paxshm/mine" ] || fail 'a command that only reads has created the pool'

	for host in n1 n2 h1 h2; do task $host mine paxctl lock "$KEY" -- true 2>>"$work/creators" & done
	wait
	[ "$(messages "$work/creators")" = "paxshm: created the pool $HOME/.paxshm/mine" ] ||
		fail "four jobs at once say: $(cat "$work/creators")"
	task n1 mine paxctl value next 5
	before=$(task n1 mine paxctl lock "$KEY" -- printenv PAXSHM_TOKEN)
	until_true 'the last job leaves the pool' has_no_owner mine
	[ "$(task n2 mine paxctl count next)" = 5 ] || fail 'the counter has not outlasted the jobs'
	[ "$(on h1 paxctl job --join mine -- paxctl lock "$KEY" -- printenv PAXSHM_TOKEN)" -gt "$before" ] || fail 'tokens fall'
	task n1 mine paxctl job --private -- paxctl job -- paxctl status | grep -q '^cluster *job-' || fail '--private joins'
	task n1 other paxctl job --join mine -- paxctl job -- paxctl value next >/dev/null || fail 'a nested job leaves its pool'
	refuses 69 'nowhere: no agent' n1 env PAXSHM_POOL=mine PAXSHM_SOCKET=/nowhere paxctl lock k -- true
	refuses 69 'PAXSHM_POOL=a/b: the name of a pool must be' n1 env PAXSHM_POOL=a/b paxctl lock k -- true
	refuses 125 'there is no pool in' n1 env PAXSHM_POOL=mine paxctl job --join mien -- true
}

test_the_commands_of_one_task_share_one_agent() {
	task n1 shared sh -ec 'for i in $(seq 100); do paxctl once "$0/$i" -- sh -c "paxctl status | grep ^agent"; done
		paxctl run server -- sh -c "paxctl publish here && paxctl status | grep ^agent"
		sleep 600 & paxctl register --pid $! sleeper && paxctl status | grep ^agent && paxctl unregister sleeper; kill $!' \
		"$work/pieces" >"$work/agents" 2>"$work/agents.err" || fail "a task fails: $(cat "$work/agents.err")"
	# Allow five different agents: a new one starts only after a pause of seconds, as on an overloaded machine.
	[ "$(grep -c . "$work/agents")" = 102 ] && [ "$(sort -u "$work/agents" | wc -l)" -le 5 ] ||
		fail "the agents of one task: $(sort "$work/agents" | uniq -c)"
}

# Named programs end with their job. A standby of that job must not start its program, but another job's must.
test_names_end_with_their_job() {
	job h1 ending stays
	task n1 ending paxctl job -- sh -ec 'paxctl ensure plain -- sleep 600
		paxctl ensure --restart permanent -- sleep 600
		paxctl run --restart shared -- sleep 600 &
		paxctl run background -- sleep 600 &
		sleep 600 & paxctl register --pid $! registered && echo $! >"$0/spared"
		sleep 600 & paxctl register --kill --pid $! killed
		paxctl register script
		until paxctl alive shared && paxctl alive background; do sleep 0.1; done
		paxctl run background -- touch "$0/started" &
		env -i PATH="$PATH" PAXSHM_SOCKET="$(cat "$0/socket")" paxctl ensure --restart shared -- sleep 600' \
		"$work/stays" >"$work/names.out" 2>&1 || fail "the job fails: $(cat "$work/names.out")"
	for key in plain permanent background registered killed script; do
		inside stays paxctl run -n $key -- true || fail "the name $key outlasts its job"
	done
	kill "$(cat "$work/stays/spared")" || fail 'a program that was registered without --kill is terminated'
	[ ! -e "$work/stays/started" ] || fail 'a standby has started its program after the end of its job'
	until_true 'the standby of another job takes over' runs_on stays shared h1

	# The name must be free when its job ends, although the program ignores SIGTERM for 1.5 s. Retry under load.
	for try in 1 2 3 failed; do
		task n1 ending paxctl job -- paxctl ensure -a --grace 1.5 "slow.$try" -- \
			sh -c 'trap "" TERM && paxctl publish here && sleep 600' >/dev/null
		inside stays paxctl run -n "slow.$try" -- true && break
	done
	[ $try != failed ] || fail 'the name of a program that ignores SIGTERM outlasts its job'
	end_job stays
}

runs_on() { inside "$1" paxctl lookup "$2" | grep -q "$3"; }

# A command holds a lock while the job that runs the voter goes away, in five different ways.
test_locks_outlast_the_job_that_has_the_voter() {
	next=0
	for way in ends is_killed is_frozen hangs loses_its_node; do
		job lost moves "$way"
		[ $next != 0 ] || inside "$way" paxctl value next 0
		job n1 moves "holds.$way"
		has_voter_on moves lost || fail "$way: $(roster moves)"
		inside "holds.$way" hold "$way" paxctl lock "$KEY"
		case $way in
		ends) end_job ends ;;
		is_killed) kill_job is_killed ;;
		is_frozen) signal_job is_frozen STOP ;;
		hangs) kill -STOP "$(pgrep -P "$(pgrep -x -P "$(owner_pid moves)" paxshmd)")" ;; # the voter's agent
		loses_its_node) ip link set lost down && kill_job loses_its_node ;;
		esac
		[ "$(inside "holds.$way" paxctl count -w 60 next)" = $next ] || fail "$way: the counter is not at $next"
		next=$((next + 1))
		[ $way != hangs ] || end_job hangs # end the job, which may have started the next voter too
		until_true "$way: the holder's job has the voter" has_voter_on moves n1
		is_taken "$way" task n2 moves paxctl job -- paxctl lock -n "$KEY"
		if [ $way = is_frozen ]; then
			signal_job is_frozen CONT
			[ "$(inside is_frozen paxctl count -w 60 next)" = $next ] || fail 'the former voter serves its own job'
			next=$((next + 1))
			end_job is_frozen
		fi
		let_go "$way" || fail "$way: the holder has lost its lock"
		end_job "holds.$way"
	done
}

# The pool's owner is stopped. The voter must then increment a counter only up to the limit that the owner last allowed.
test_a_voter_whose_owner_is_stopped_gives_no_number() {
	job n1 limit former
	job n2 limit latter
	inside former paxctl value next 0
	owner=$(owner_pid limit)
	follower=$(parent_of "$owner")
	kill -STOP "$follower" "$owner"
	(until [ -e "$work/enough" ]; do inside former paxctl count -w 1 next; done >"$work/numbers.1" 2>/dev/null) &
	counts=$!
	until has_voter_on limit n2; do inside latter paxctl count -w 1 next 2>/dev/null; done >"$work/numbers.2"
	for _ in 1 2 3 4 5; do inside latter paxctl count -w 60 next; done >>"$work/numbers.2"
	: >"$work/enough"
	wait $counts
	kill -CONT "$follower" "$owner"
	twice=$(sort "$work"/numbers.* | uniq -d | xargs)
	[ -z "$twice" ] || fail "given twice: $twice"
	end_job former
	end_job latter
}

# The pool's owner is stopped for longer than a lease, as if its file system hung.
test_a_command_can_wait_for_the_lease() {
	serve h1 stalls --lease $LEASE
	await_log h1.stalls 'with a lease below 30 s, jobs may lose their locks'
	stop h1.stalls
	job n1 stalls patient
	inside patient hold paused paxctl lock --pause "$KEY"
	paused=$owner
	inside patient hold cancelled paxctl lock --pause "$KEY.cancelled" 2>/dev/null
	cancelled=$holder
	inside patient hold ended paxctl lock --no-pause "$KEY.other" 2>/dev/null
	kill -STOP "$(owner_pid stalls)"
	wait "$holder"
	[ $? = 70 ] || fail 'a command with --no-pause has outlasted the lease'
	until_true 'the command is stopped' grep -qE '^(State:.T|ShdPnd:.*[4-7c-f]....$)' "/proc/$paused/status"
	kill "$cancelled"
	wait "$cancelled" && fail 'a command that was cancelled during its pause has succeeded'
	sleep $LEASE
	kill -CONT "$(owner_pid stalls)"
	let_go paused || fail 'the command has lost its lock'
	end_job patient
}

test_a_faulty_journal_is_never_a_new_start() {
	job n1 damaged counts
	file=$(journal damaged)
	inside counts paxctl value next 0
	before_counts=$(wc -c <"$file")
	inside counts sh -c 'for i in 1 2 3; do paxctl count next; done' >/dev/null
	await_owner_round damaged # wait until the owner has renewed the voter's permission to act
	end_job counts
	cp "$file" "$work/journal"
	refused() {
		refuses 125 "$1" n1 paxctl job --join damaged -- true
		refuses 69 "$1" n2 env PAXSHM_POOL=damaged setsid -w paxctl lock k -- true
		cp "$work/journal" "$file"
	}
	printf 'wrong' | dd of="$file" bs=1 seek=200 conv=notrunc status=none && refused 'is damaged; paxctl serve damaged --force'
	truncate -s "$before_counts" "$file" && refused 'it was truncated'
	printf '\2' | dd of="$file" bs=1 seek=16 conv=notrunc status=none && refused 'install paxshm [0-9.]* here, too'
	rm "$file" && refused 'cannot read .*journal.*: No such file'
	printf 'half a batch' >>"$file"
	[ "$(on n1 paxctl job --join damaged -- paxctl count next)" = 3 ] || fail 'a torn last batch loses the counter'
	rm "$HOME"/.paxshm/damaged/roster.*
	refuses 69 'roster.* are gone' n1 env PAXSHM_POOL=damaged setsid -w paxctl lock k -- true
}

# A running voter creates files while rm removes them.
remove_tree() { until rm -rf "$1" 2>/dev/null; do :; done; }

test_the_jobs_of_a_pool_that_was_removed_are_told() {
	start_pool h1 removed --lease $LEASE
	job n1 removed orphan
	remove_tree "$HOME/.paxshm/removed"
	await_log orphan 'directory .*/removed was removed'
	ends h1.removed 1
	: >"$work/orphan/end"
}

# outlasts POOL COMMAND…: a program is inside a lock when COMMAND destroys the pool, and writes for several leases.
outlasts() {
	finds_python "a program whose pool is $1" || return 0
	export HOME="$work/home.$1"
	create_pool h1 "$1" --lease $LEASE
	on n1 paxctl job --join "$1" -- paxctl value next 5
	cp -a "$HOME/.paxshm" "$HOME/idle"
	on n1 paxctl job --join "$1" -- "$python" -c 'import os, paxshm, sys, time
os.system("cp -a ~/.paxshm ~/running")
with paxshm.Lock("k") as lock:
    print(lock.token, flush=True)
    for _ in range(10 * int(sys.argv[1])):
        time.sleep(0.1)
        print("written", flush=True)' $((4 * LEASE)) >"$HOME/holder" 2>/dev/null &
	until_true 'the program holds the lock' [ -s "$HOME/holder" ]
	await_owner_round "$1" # An owner just continues in a copy that still has its file's current name.
	shift
	"$@"
	for _ in 1 2; do # The first job may still reach the old voter, and is then refused with the other jobs of that pool.
		token=$(task n2 "$pool" timeout 90 paxctl lock k -- \
			sh -c 'cp "$0" "$0.before"; sleep 1; cmp -s "$0" "$0.before" && echo "$PAXSHM_TOKEN"' "$HOME/holder" 2>"$HOME/said")
		[ $? = 69 ] || break
	done
	[ "${token:-0}" -gt "$(head -n 1 "$HOME/holder")" ] || fail "a second holder or a low token: $token $(cat "$HOME/said")"
}
keep_running() { export PAXSHM_KEEP_RUNNING=1; } # the next pool must then wait for the program
delete_pools() { remove_tree "$HOME/.paxshm"; }
delete_files() { until find "$HOME/.paxshm" -type f -delete 2>/dev/null; do :; done; }
restore_pools() { mv "$HOME/.paxshm" "$HOME/replaced" && mv "$HOME/$1" "$HOME/.paxshm"; }
kill_owner_and_restore() { kill -s KILL "$(owner_pid "$pool")" && restore_pools running; }

test_a_deleted_pool_gives_no_second_holder() { outlasts deleted delete_pools; }
test_a_pool_whose_files_are_deleted_gives_no_second_holder() { keep_running && outlasts emptied delete_files; }
test_a_pool_from_a_backup_gives_no_second_holder() { keep_running && outlasts reverted restore_pools idle; }
test_a_backup_of_the_present_voter_gives_no_second_holder() { outlasts rewound restore_pools running; }
test_a_backup_of_a_voter_that_has_just_ended_gives_no_second_holder() { outlasts unowned kill_owner_and_restore; }

test_a_holder_that_waits_in_a_deleted_pool_does_not_block_the_next() {
	finds_python 'a holder that waits in a deleted pool' || return 0
	export HOME="$work/home.nested"
	keep_running
	create_pool h1 nested --lease $LEASE
	on n1 paxctl job --join nested -- "$python" -c 'import itertools, paxshm
with paxshm.Lock("outer"):
    for i in itertools.count():
        with paxshm.Lock(f"inner{i}"):
            print(i, flush=True)' >"$HOME/holder" 2>"$HOME/said" &
	until_true 'the program holds the lock' [ -s "$HOME/holder" ]
	delete_pools
	task n2 nested timeout 60 paxctl lock k -- true 2>/dev/null || fail 'the next pool grants no lock'
	grep -q 'NoQuorum.*inner.*\(removed\|replaced\)' "$HOME/said" || fail "the program is told: $(cat "$HOME/said")"
}

test_a_pool_outlasts_a_full_disk() {
	disk=$work/small
	mkdir "$disk" && on n1 mount -t tmpfs -o size=8m small "$disk"
	job n1 "$disk/pool" filler
	inside filler paxctl value next 0
	on n1 sh -c 'cat /dev/zero >"$0"' "$disk/results" 2>/dev/null
	last=$(inside filler sh -c 'for i in $(seq 40); do paxctl count -w 60 next; done' | tail -n 1)
	[ "$last" = 39 ] || fail "on a full disk the counter stops at $last"
	end_job filler
	on n1 sh -c 'cat /dev/zero >>"$0"' "$disk/results" 2>/dev/null
	on n1 paxctl job --join "$disk/pool" -- true || fail 'the next voter has no reserve'
	on n1 sh -c 'cat /dev/zero >>"$0"' "$disk/results" 2>/dev/null
	refuses 125 'No space left on device' n1 paxctl job --join "$disk/pool" -- true
	on n1 rm "$disk/results"
	[ "$(on n1 paxctl job --join "$disk/pool" -- paxctl count next)" = 40 ] || fail 'the counter is lost'
}

# These pools have a small disk each, which all hosts see.
for pool in brim heir starved; do
	mkdir -p "$HOME/.paxshm/$pool" && mount -t tmpfs -o size=8m,nr_inodes=40,mode=700 $pool "$HOME/.paxshm/$pool"
done

# small_pool NAME: creates the pool on its $disk. The job NAME.voter runs the voter.
small_pool() { disk=$HOME/.paxshm/$1 && create_pool n1 "$1" --lease $LEASE && job n1 "$1" "$1.voter"; }

fill_disk() { cat /dev/zero >"$disk/results" 2>/dev/null; }

test_a_voter_without_space_renews_leases_and_grants_nothing() {
	small_pool brim
	for label in brim.holder brim.waiter; do job n1 "$pool" $label; done
	inside brim.holder hold brim paxctl lock --no-pause k
	waits brim.waiter brim.holder
	rm "$disk"/data.*/reserve.2 && fill_disk
	inside brim.voter sh -c 'paxctl value next 0; for i in $(seq 99); do paxctl count -w 2 next || break; done' >/dev/null 2>&1
	inside brim.waiter paxctl lock other -- touch "$work/brim.ran" 2>"$work/brim.said" &
	until_true 'the waiter says why' grep -q "waiting: .*directory is full; free" "$work/brim.said"
	inside brim.waiter refuses 75 'directory is full; free' n1 paxctl lock -n third -- true
	refuses 69 "cannot join $disk: .*is full; free" n1 env PAXSHM_POOL="$pool" setsid -w paxctl lock third -- true
	inside brim.holder timeout $patience paxctl holder k >/dev/null || fail 'the holder cannot be looked up'
	sleep $((2 * LEASE))
	[ ! -e "$work/brim.ran" ] || fail 'a lock was granted that the journal lacks'
	let_go brim || fail 'the holder has lost its lock'
	end_job brim.holder
	rm "$disk/results"
	gets_lock brim.waiter
	until_true 'the other waiter gets its lock' [ -e "$work/brim.ran" ]
	end_job brim.waiter && end_job brim.voter
}

test_a_holder_outlasts_its_voter_on_a_full_disk() {
	small_pool heir
	job n1 "$pool" heir.holder
	inside heir.holder hold heir paxctl lock k 2>"$work/heir.said"
	rm "$disk"/data.*/reserve* "$disk"/roster.[12] && fill_disk
	end_job heir.voter
	until_true 'the command is paused' grep -q 'is paused' "$work/heir.said"
	await_log heir.holder "cannot run the pool's voter: .*No space left"
	rm "$disk/results"
	until_true 'the command continues' grep -q 'continues' "$work/heir.said"
	let_go heir || fail 'the holder has lost its lock'
	end_job heir.holder
}

test_a_holder_that_cannot_create_a_sign_of_life_keeps_its_lock() {
	small_pool starved
	job starved starved starved.holder
	inside starved.holder hold starved paxctl lock k 2>/dev/null
	rm "$disk"/data.*/reserve* && seq -f "$disk/file.%g" 40 | xargs touch 2>/dev/null
	ip link set starved nomaster
	sleep $((2 * LEASE))
	rm "$disk"/file.*
	until_true 'the holder shows a sign' voter_logged starved event=guest.cut-off
	! voter_logged starved event=host-down || fail 'the holder has lost its lock'
	kill_job starved.holder
	end_job starved.voter
}

# ---- paxctl serve ----

test_jobs_share_locks_and_know_each_other_by_name() {
	start_pool h1 names
	job n1 names first
	job n1 names second
	job n2 names third
	holds second
	until_true "the lock is held" is_held third k
	is_taken 'the lock of another job' inside third paxctl lock -n k
	name=$(inside second paxctl status | sed -n 's/^host *\([^ ]*\) .*/\1/p')
	case $name in n1+[0-9]*) ;; *) fail "the second job on n1 is called $name" ;; esac
	on h2 paxctl job --join names -- paxctl ls | grep -qF "$name" || fail "a later job does not see who holds the lock"
	lists_three() { [ "$(inside first paxctl status --all | grep -cE '^(n1|n1\+[0-9]+|n2) +[0-9]+ +observer')" = 3 ]; }
	eventually lists_three || fail "the hosts of a job: $(inside first paxctl status --all)"
	PAXSHM_SOCKET=$(cat "$work/first/socket") paxctl recv -w 25 >"$work/received" &
	receiver=$!
	until_true "a message reaches pid:n1" inside third paxctl send "pid:n1/$receiver" hello
	wait $receiver
	grep -q hello "$work/received" || fail "the message to pid:n1 was lost"
	until_true "the voter logs the address of n2" \
		voter_logged names 'event=guest.linked .*name=n2 address=10.9.0.12:'
	let_go second
	end_job third
	end_job second
	end_job first
	refuses 1 'already running on h1, as process' h1 paxctl serve names
	refuses 1 'created with --locks 32768 --lease 30' h2 paxctl serve names --locks 7
	signal h1.names HUP
	on n1 paxctl job --join names -- paxctl lock -n k -- true || fail "the lock of an ended job is not free after SIGHUP"
	stop h1.names
	[ "$(wc -l <"$work/h1.names/log")" = 1 ] || fail "the server printed: $(cat "$work/h1.names/log")"
	on n1 paxctl job --join names -- true || fail "a job does not continue the pool"
}

# An NFS client caches that the pool's directory is missing, until it is forced to ask the server about the parent.
test_a_job_that_comes_before_the_server_asks_the_file_server_again() {
	strace -o /dev/null true 2>/dev/null || { not_tried 'cached lookups (strace does not work here)' && return; }
	mkdir -p "$HOME/.paxshm"
	refuses 125 'there is no pool in' n1 strace -f -s 999 -e trace=statx -o "$work/calls" paxctl job --join early -- true
	[ "$(grep -c "\"$HOME/.paxshm\", AT_STATX_FORCE_SYNC" "$work/calls")" -ge 2 ] || fail "not at each try"
}

test_servers_follow_each_other() {
	serve h1 twice --ports 7000
	serve h2 twice --ports 7000
	await_log h1.twice serving
	await_log h2.twice serving
	[ "$(cat "$HOME"/.paxshm/twice/roster.* | grep '^cluster' | sort -u | wc -l)" = 1 ] || fail "two pools were created"
	if has_voter_on twice h1; then first=h1 second=h2; else first=h2 second=h1; fi
	on n1 paxctl job --join twice -- paxctl value next 5
	signal "$first.twice" KILL
	until_true "the other server takes the voter" has_voter_on twice "$second"
	lists twice ':7000' || fail "--ports is ignored: $(roster twice)"
	[ "$(on n1 paxctl job --join twice -- paxctl count next)" = 5 ] || fail "the counter is lost"
	stop "$second.twice"
}

# The old owner is stopped, as if the home directory hung, while its agent and its job keep running.
test_a_voter_that_does_not_read_the_roster_renews_no_lease() {
	start_pool h1 hangs --lease $LEASE
	job n1 hangs blind
	keep_touching blind "$KEY" "$work/blind/holds"
	follower=$(parent_of "$(parent_of "$(agent_of blind)")")
	kill -STOP "$follower" "${owner:=$(owner_pid hangs)}"
	start_pool h2 hangs --force --lease $LEASE
	holds_alone n2 hangs "$KEY" "$work/blind/holds"
	kill -CONT "$follower" "$owner"
	ends h1.hangs 1
	: >"$work/blind/end"
	stop h2.hangs
}

test_a_server_stops_when_its_folder_is_restored() {
	create_pool h1 restored --lease $LEASE
	start_pool h1 restored
	await_owner_round restored # wait until the owner has read its roster, or it would just write it again
	rm "$HOME/.paxshm/restored/roster.3"
	ends h1.restored 1
	await_log h1.restored 'has reverted to an earlier state'
}

# The host "apart" shares the home directory, and no network with the others.
test_a_voter_behind_a_partition_is_not_replaced() {
	starts_slowly=1
	start_pool apart parted --lease 10
	job apart parted near
	before=$(roster parted)
	(
		refuses 125 'the voter of the pool parted on apart does not answer' n1 paxctl job --join parted -- true
		exit $bad
	) &
	far=$!
	refuses 1 'on apart does not answer' h1 paxctl serve parted
	wait $far || bad=1
	[ "$(roster parted)" = "$before" ] || fail "a job that was refused has changed the roster"
	rises near

	keep_touching near k "$work/holds"
	serve h1 parted --force --lease $LEASE
	await_log h1.parted 'warning: --force'
	holds_alone n1 parted k "$work/holds"
	ends apart.parted 1
	await_log apart.parted 'on h1 has replaced the pool parted'
	await_log near 'on h1 has replaced the pool parted'
	: >"$work/near/end"
	roster parted | grep -qF "$(echo "$before" | grep '^key')" && fail "--force has kept the key"
	remove_tree "$HOME/.paxshm/parted"
	ends h1.parted 1
}

# The pool's previous lease is 600 s, so each `paxctl serve` here is stopped while it still waits for that lease to end.
test_an_interrupted_force_still_waits() {
	create_pool h1 forced --lease 600
	for force in --force '' --force; do
		# shellcheck disable=SC2086
		serve h1 forced $force --lease 1
		await_log h1.forced 'no host for 602 s'
		[ -n "$force" ] || ! on n1 paxctl job --join forced --timeout 2 -- true 2>/dev/null || fail "a job has joined"
		stop h1.forced
	done
	sed -i '$d' "$(find "$HOME/.paxshm/forced" -name 'roster.*' | sort -V | tail -n 1)"
	serve h1 forced --force --lease 1
	await_log h1.forced 'no host for 602 s'
	stop h1.forced
	remove_tree "$HOME/.paxshm/forced"
	serve h1 forced --force --lease 500
	await_log h1.forced 'no host for 502 s'
	stop h1.forced
}

# The first address of the host "split" is unreachable from the other hosts, and drops all packets.
test_a_job_uses_the_address_that_it_reaches() {
	start_pool split reach
	on n2 paxctl job --join reach -- paxctl lock k -- true || fail "a job does not find the second address"
	lists reach ' 10.8.0.1:[0-9]* 10.9.0.7:' || fail "the roster: $(roster reach)"
	stop split.reach
}

test_a_server_needs_no_standard_error() {
	on h1 sh -c 'exec paxctl serve mute 2>&-' &
	until_true "the pool is created" lists mute '^founded yes'
	kill "$(parent_of "$(owner_pid mute)")"
	wait $! || fail "the server has ended with $?"
}

test_faulty_files_are_refused() {
	folder=$HOME/.paxshm/faulty
	create_pool h1 faulty --lease $LEASE
	for path in "$folder" "$folder/roster.2"; do
		chmod g+w "$path"
		refuses 125 "other users can write $path," n1 paxctl job --join faulty -- true
		refuses 1 "chmod -R go= $folder," h1 paxctl serve faulty
		chmod go= "$path"
	done
	sed -i '$d' "$folder/roster.2"
	refuses 125 'roster.2 is damaged' n1 paxctl job --join "$folder" -- true
	refuses 1 'is damaged; create a new pool with paxctl serve faulty --force' h1 paxctl serve faulty
	start_pool h1 faulty --force --lease $LEASE
	on n1 paxctl job --join faulty -- true || fail "--force does not replace a damaged roster"
	stop h1.faulty
	refuses 1 'the interface eth9 does not exist' h1 paxctl serve faulty --interface eth9
	for wrong in '' 'a/b' 'a b' 'a --lease 0' 'a --ports 9-1' 'a --rdma yes' 'a --locks 1x'; do
		# shellcheck disable=SC2086
		on h1 paxctl serve $wrong 2>/dev/null
		[ $? = 64 ] || fail "paxctl serve $wrong is not a usage error"
	done
}

nodes h1=1 h2=2 starved=3 lost=4 apart=5 n1 n2
ip link set apart nomaster
add_host split 10.8.0.1 && on split ip address add 10.9.0.7/24 dev eth0
on n2 ip route add 10.8.0.0/24 via 10.9.0.99
run_cases
