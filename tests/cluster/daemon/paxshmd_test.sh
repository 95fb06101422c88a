#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# paxshmd starts in awkward settings: a full disk, a shared state directory, a small control group, a terminal, cron.
# The test has its own namespaces, so its ports and directories are private.
set -u

. tests/common.sh
in_namespaces 'paxshmd as people start it' -rmn

state=$work/state
PATH=$BUILD:$PATH
export PAXSHM_SOCKET="$work/agent.sock"
ip link set lo up

after_failure() { for log in "$work"/log*; do echo "$log" && cat "$log"; done; }

end() { # end PID WHAT
	kill "$1"
	wait "$1" || fail "$2: it did not end in peace"
}

# ---- a bootstrap on a full disk fails without effect, and succeeds when there is space ----

found() { exec paxshmd --config "$work/conf" --host a --bootstrap --state "$state"; } # replaces its shell

mkdir "$state"
mount -t tmpfs -o size=4k state "$state" || exit 1
printf 'cluster = p\ndefault_space = shared\nhost a { id = 1 address = 127.0.0.1:7400 }\n' >"$work/conf"

cat /dev/zero >"$state/full" 2>/dev/null
(found 2>"$work/log1") && fail 'it founds without a mark'
grep -q 'cannot write the founding mark: No space left on device; free some space there' "$work/log1" ||
	fail 'it does not say what is wrong'
rm "$state/full"

found 2>"$work/log2" &
keeper=$!
eventually paxctl status
paxctl lock -w 10 k -- true || fail 'the voter does not vote'
end $keeper founding

found 2>"$work/log3" &
keeper=$!
eventually grep -q "event=voter.memory_lost text=.*$state/founded" "$work/log3" || fail 'a voter that lost its memory founds again'
end $keeper 'without memory'

# ---- the hosts of two clusters share one state directory, as in a home that is mounted everywhere ----

mkdir "$work/home"
voters() { # voters CLUSTER PORT…: starts one voter for each port at once, and checks the quorum
	cluster=$1 id=0 keepers=
	shift
	echo "cluster = $cluster default_space = shared" >"$work/$cluster"
	for port in "$@"; do
		id=$((id + 1))
		echo "host $cluster$id { id = $id address = 127.0.0.1:$port }" >>"$work/$cluster"
	done
	while [ $id -gt 0 ]; do
		paxshmd --config "$work/$cluster" --host "$cluster$id" --bootstrap --state "$work/home" --socket "$work/$cluster$id" 2>"$work/log.$cluster$id" &
		keepers="$keepers $!"
		id=$((id - 1))
	done
	eventually paxctl status --socket "$work/${cluster}1"
	paxctl lock --socket "$work/${cluster}1" -w 10 k -- true || fail "$cluster was not founded"
}
voters p 7401 7402 7403
first=$keepers
voters q 7404
for keeper in $first $keepers; do end "$keeper" 'a shared state directory'; done
[ "$(cat "$work"/home/founded* | grep -c ^cluster=)" = 4 ] || fail "each host has its mark: $(ls "$work/home")"

# ---- a control group with too little memory for the segments, imitated by a tmpfs over the kernel's files ----

groups=$(awk '/ - cgroup2 / { print $5; exit }' /proc/self/mountinfo)
if [ -n "$groups" ] && mount -t tmpfs groups "$groups"; then
	echo 40000000 >"$groups/memory.max"
	echo 1000000 >"$groups/memory.current"
	paxshmd --single 2>"$work/log4" && fail 'it starts where the kernel will kill it'
	grep -q "39 MB are left of the 40 MB that $groups/memory.max allows: raise that limit" "$work/log4" ||
		fail 'it does not name the limit of its control group'
	umount "$groups"
fi

# ---- a kernel with RT_GROUP_SCHED under cgroup v2, imitated by mounts over the kernel's files ----

# on_such_a_kernel ARGUMENT…: executes paxshmd on the imitated kernel. It replaces the shell and keeps its pid.
on_such_a_kernel() {
	# shellcheck disable=SC2016
	exec unshare -m sh -c 'mount -t tmpfs boot /boot && echo CONFIG_RT_GROUP_SCHED=y >"/boot/config-$(uname -r)" &&
		echo 0::/system.slice/paxshmd.service >/boot/cgroup && mount --bind /boot/cgroup /proc/$$/cgroup && exec paxshmd "$@"' sh "$@"
}
if [ -d /boot ]; then
	on_such_a_kernel --single 2>"$work/log8" &
	keeper=$!
	eventually grep -q 'event=agent.priority wanted=nice' "$work/log8" || fail 'it asks for real-time priority where that does harm'
	end $keeper 'with RT_GROUP_SCHED'
	(on_such_a_kernel --single --check) | grep -q '^priority nice: .*RT_GROUP_SCHED' || fail '--check does not explain the priority'
	{ cat "$work/conf" && echo 'priority = realtime'; } >"$work/realtime"
	(on_such_a_kernel --config "$work/realtime" --host a --state "$state" --check) | grep '^priority' && fail 'it overrides the setting'
else
	not_tried 'a kernel with RT_GROUP_SCHED (there is no /boot)'
fi

# ---- paxshmd --single as a background job of a terminal with tostop, which stops a job that writes to it ----

cat >"$work/terminal" <<END
stty tostop
paxshmd --single &
until paxctl status >/dev/null 2>&1 || [ \$((n += 1)) -gt 500 ]; do sleep 0.01; done
paxctl lock -w 10 k -- touch "$work/mine"
kill \$!
wait \$!
END
timeout 60 script -qec "sh $work/terminal" /dev/null >"$work/log5" </dev/null
[ -e "$work/mine" ] || fail 'an agent that logs to a terminal stands still'
[ -z "$(ls "$work" | grep agent)" ] || fail "it leaves something behind: $(ls "$work")"

# ---- a user without XDG_RUNTIME_DIR, as under cron; the test mounts a private /tmp ----

mount -t tmpfs programs /mnt && mkdir /mnt/build && mount --bind "$BUILD" /mnt/build && mkdir /mnt/work && mount --bind "$work" /mnt/work &&
	mount -t tmpfs tmp /tmp || exit 1
work=/mnt/work
PATH=/mnt/build:$PATH
unset PAXSHM_SOCKET XDG_RUNTIME_DIR
cat >"$work/user" <<END
paxshmd --single 2>"$work/log6" &
until [ -S /tmp/paxshm-4321/agent.sock ] || [ \$((n += 1)) -gt 500 ]; do sleep 0.01; done
paxctl lock -w 10 k -- touch "$work/user's"
kill \$!
wait \$!
END
cd / && unshare -U --map-user=4321 sh "$work/user" >"$work/log7" 2>&1 || fail 'it did not end in peace'
[ -e "$work/user's" ] || fail 'a user without XDG_RUNTIME_DIR finds no agent'
exit $bad
