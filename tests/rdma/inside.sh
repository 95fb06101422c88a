#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# inside.sh: tests faults of RDMA links, in the virtual machine of vm.sh. Each of up to five hosts has an RDMA device,
# rxeN; TCP uses another network. The script prints a line for each check, and fails if one fails.
# shellcheck disable=SC2317 # check() calls the functions
set -u
# shellcheck source=tests/rdma/check.sh
. /bin/check.sh

socket() { eval "echo \$PAXSHM_SOCKET_$1"; }

# ends KIND: counts the link ends, over all hosts, that paxctl status shows as rdma, sealed (TCP) or DOWN.
ends() {
	for h in $(seq "$PAXCLUSTER_HOSTS"); do
		PAXSHM_SOCKET=$(socket "$h") paxctl status
	done | awk -v kind="$1" '$4 == kind { n++ } END { print n + 0 }'
}

# until_ends SECONDS NUMBER KIND: waits until at least NUMBER link ends are of this kind.
until_ends() {
	deadline=$(($(now_ms) + $1 * 1000))
	while [ "$(ends "$3")" -lt "$2" ]; do
		[ "$(now_ms)" -lt "$deadline" ] || { echo "  (only $(ends "$3") of $2 ends: $3)"; return 1; }
		sleep 2
	done
}

grows() {
	before=$(sent 1)
	PAXSHM_SOCKET=$(socket 2) paxctl lock growing -- true
	[ "$(sent 1)" -gt "$before" ]
}

manual() { PAXSHM_SOCKET=$(socket 1) sh -eu /bin/manual.sh | grep -q ' rdma '; }

lock_everywhere() {
	for h in $(seq "$PAXCLUSTER_HOSTS"); do
		PAXSHM_SOCKET=$(socket "$h") paxctl lock everywhere -- true || return 1
	done
}

# no_long_wait COMMAND...: while it runs, hosts 1 to 4 take a lock in turn. Fails if a wait exceeds 500 ms.
no_long_wait() {
	rm -f /tmp/enough
	longest_wait 60 /tmp/enough "$(socket 1)" "$(socket 2)" "$(socket 3)" "$(socket 4)" >/tmp/waits &
	waiting=$!
	sleep 0.3
	"$@"
	did=$?
	touch /tmp/enough
	wait "$waiting" || return 1
	read -r longest locks </tmp/waits
	echo "        longest wait $longest ms of $locks"
	[ "$longest" -le 500 ] && [ "$did" = 0 ]
}

lose_all() { tc -n rdma qdisc add dev port2 root netem loss 100% && tc qdisc add dev r2 root netem loss 100% && sleep 1; }
mend() { tc -n rdma qdisc del dev port2 root && tc qdisc del dev r2 root; }
pull_cable() { ip -n rdma link set port3 down && sleep 1; }
# Removes host 4's RDMA device. That blocks until every agent has closed the device.
remove_device() { timeout 5 rdma link delete rxe4 && sleep 1; }
kill_agent() { paxcluster kill "$PAXCLUSTER_DIR" 3 && sleep 1; }

# The cluster has three voters and two observers. The observers have no link to each other, so there are 9 links.
faults() {
	check 'all 18 ends of links go by RDMA' until_ends 20 18 rdma
	check 'frames of a lock are packets of the device' grows
	check 'locks from each host' lock_everywhere
	check 'the commands of paxshmd(8) work and show it' manual
	check 'RDMA of host 2 is cut in silence: no lock waits for 500 ms' no_long_wait lose_all
	check 'its links that are in use go on by TCP' until_ends 1 2 sealed
	mend
	check 'the device of host 4 is removed: no lock waits for 500 ms' no_long_wait remove_device
	rdma link add rxe4 type rxe netdev r4
	check 'the cable of host 3 is pulled: no lock waits for 500 ms' no_long_wait pull_cable
	ip -n rdma link set port3 up
	check 'all links go by RDMA again within a minute of mending' until_ends 60 18 rdma
	check 'an agent is killed: no lock waits for 500 ms' no_long_wait kill_agent
	check 'its links go by RDMA again' until_ends 60 18 rdma
}

locks_known() { PAXSHM_SOCKET=$(socket "$1") paxctl status | awk '$1 == "capacity" { print $3 }'; }

# Restarts host 2 with empty tables. It must get a snapshot by RDMA: at least 10 MB, in packets of 1 KiB.
snapshot() {
	before=$(sent 1)
	paxcluster restart "$PAXCLUSTER_DIR" 2 >/dev/null || return 1
	deadline=$(($(now_ms) + 30000))
	while [ "$(locks_known 2)" -lt 100000 ]; do
		[ "$(now_ms)" -lt "$deadline" ] || { echo "  (it knows $(locks_known 2) locks)"; return 1; }
		sleep 1
	done
	packets=$(($(sent 1) - before))
	bytes=$(sed -n 's/.*event=snapshot-sent .* bytes=\([0-9]*\) .*/\1/p' "$PAXCLUSTER_DIR/1/log" | tail -n 1)
	echo "        $packets packets for a snapshot of ${bytes:=0} bytes"
	[ "$bytes" -gt 10000000 ] && [ "$packets" -gt 10000 ]
}

hold_many() {
	rm -f /tmp/enough
	many_locks "$(socket 1)" 100000 /tmp/enough >/tmp/has &
	holder=$!
	until [ -s /tmp/has ]; do
		kill -0 "$holder" 2>/dev/null || return 1
		sleep 1
	done
}

said() { grep -c "event=link.tcp.*$1" "$PAXCLUSTER_DIR/2/log"; }

# Restarts the agent of host 2, which lacks a prerequisite of RDMA. It must log WORDS once, and work over TCP.
goes_without() { # goes_without WORDS
	paxcluster kill "$PAXCLUSTER_DIR" 2 || return 1
	deadline=$(($(now_ms) + 3000))
	until [ "$(said "$1")" != 0 ]; do
		[ "$(now_ms)" -lt "$deadline" ] || { echo "  (no line with: $1)"; return 1; }
		sleep 0.2
	done
	PAXSHM_SOCKET=$(socket 2) paxctl lock -w 1 "$1" -- sleep 4 && [ "$(ends sealed) $(said "$1")" = '2 1' ]
}

rename_library() { for at in /lib /lib/*-gnu; do [ ! -e "$at/libibverbs.$1" ] || mv "$at/libibverbs.$1" "$at/libibverbs.$2"; done; }

lacks() {
	keeper=$(cut -d ' ' -f 1 "$PAXCLUSTER_DIR/2/keeper")
	rename_library so.1 hidden
	check 'without the library: TCP, and one line' goes_without 'libibverbs.so.1 cannot be opened'
	rename_library hidden so.1
	chmod 0 /dev/infiniband/uverbs*
	check 'without the right to open the device: TCP, and one line' goes_without /dev/infiniband/uverbs
	chmod 666 /dev/infiniband/uverbs*
	prlimit --pid "$keeper" --memlock=65536:
	check 'without locked memory: TCP, and one line' goes_without 'limit of locked memory'
}

snapshots() {
	check 'both ends of the link go by RDMA' until_ends 20 2 rdma
	check '100,000 locks are held' hold_many
	check 'a host that lacks them gets a snapshot by RDMA' snapshot
	touch /tmp/enough
}

cluster() { # cluster PART OPTION...: runs PART in a new cluster, where file modes and memlock also bind root
	part=$1
	shift
	setpriv --bounding-set=-dac_override,-ipc_lock paxcluster run --netns "$@" -- inside.sh "$part"
}

if [ $# = 0 ]; then
	export LD_PRELOAD=slow_card.so
	cluster faults -n 3 --observers 2 --config=sessions=64 &&
		cluster snapshots -n 1 --observers 1 --config=sessions=128 --config=locks=131072 --config=claims=131072 &&
		cluster lacks -n 1 --observers 1 --config=sessions=64 --config=locks=1024
	exit
fi
"$1"
grep -h 'event=link\.' "$PAXCLUSTER_DIR"/*/log | tail -n "${LOG:-0}"
exit "$wrong"
