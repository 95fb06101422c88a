#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# jobs.sh [PART...]: runs in the virtual machine of vm.sh: jobs, MPI and pools on the nodes n1 to n3. Each node has a
# name, a /tmp and a network namespace, with the address of its RDMA device. Prints a line for each check, and fails if
# one fails.
#
# It runs `paxctl job`, paxshm_mpi_open() under Open MPI, pools and `paxbench nodes`, each with and without RDMA.
# shellcheck disable=SC2016,SC2317 # check() calls the functions
set -u
# shellcheck source=tests/rdma/check.sh
. /bin/check.sh

export HOME=/run/home PAXSHM_QUIET=1

make_nodes() {
	mkdir -p $HOME
	echo "root:x:0:0::$HOME:/bin/sh" >/etc/passwd
	ip netns add switch
	ip -n switch link add bridge0 up type bridge
	for n in 1 2 3; do
		ip netns add n$n
		ip -n switch link add port$n master bridge0 up type veth peer name eth0 netns n$n
		printf '%s\n' 'link set lo up' 'link set eth0 up' "address add 10.77.0.$n/24 dev eth0" | ip -n n$n -batch -
		echo "10.77.0.$n n$n" >>/etc/hosts
		mkdir /run/tmp.n$n
	done
	cat >/bin/on <<-'END'
		#!/bin/sh
		# on NODE COMMAND...: like ssh, it gives the words to a shell.
		node=$1
		shift
		exec nsenter --net="/run/netns/$node" unshare -mu sh -c "hostname $node && mount --bind /run/tmp.$node /tmp && $*"
	END
	chmod +x /bin/on
	until [ "$(ip -n switch -details link show master bridge0 | grep -c 'state forwarding')" = 3 ]; do sleep 0.2; done
}

within() { # within SECONDS COMMAND...: retries the command until it succeeds
	deadline=$(($(now_ms) + $1 * 1000))
	shift
	until "$@"; do
		[ "$(now_ms)" -lt "$deadline" ] || return 1
		sleep 0.5
	done
}

# start NAME NODE COMMAND: runs COMMAND until `finish NAME`. COMMAND must link "socket" to its agent's socket.
start() {
	mkdir "$HOME/$1"
	(cd "$HOME/$1" && exec on "$2" "$3") &
	echo $! >"$HOME/$1/pid"
	within 90 test -L "$HOME/$1/socket"
}

STAY='sh -c "ln -s \${PAXSHM_SOCKET:-\$PWD/*/agent.sock} socket; until [ -e go ]; do sleep 0.5; done"'

finish() { touch "$HOME/$1/go" && wait "$(cat "$HOME/$1/pid")"; }

ask() { on "$2" "paxctl --socket $(readlink "$HOME/$1/socket") $3"; } # ask NAME NODE WORDS

# has_links NAME NODE PATTERN: whether that agent's links to voters match a pattern like "n2=rdma n3=sealed".
has_links() {
	links=$(ask "$1" "$2" 'status --all' |
		awk '$3 == "voter" && $4 != "here" { printf "%s%s=%s", n++ ? " " : "", $1, $4 }')
	echo "$links" | grep -qx "$3"
}

await_links() { within 30 has_links "$@" || { echo "        $2 has: $links" && false; }; }

# uses rdma|tcp NAME NODE PATTERN: the status shows these links, and the node's device agrees when a lock is taken.
uses() {
	[ "$1" = rdma ] || sleep 3 # wait, because a link begins with TCP and may change to RDMA within a second
	await_links "$2" "$3" "$4" || return 1
	before=$(sent "${3#n}")
	ask "$2" "$3" "lock -w 20 key.$(now_ms) -- true" || return 1
	if [ "$(sent "${3#n}")" -gt "$before" ]; then [ "$1" = rdma ]; else [ "$1" = tcp ]; fi
}

# all_use rdma|tcp NAME: checks the transport between the three nodes of a job, which are all voters.
all_use() {
	[ "$1" = rdma ] && link=rdma || link=sealed
	uses "$1" "$2" n1 "n2=$link n3=$link" && uses "$1" "$2" n3 "n1=$link n2=$link"
}

pins() { # pins NAME NODE KIB: succeeds if that agent has pinned this much memory
	grep -q "^VmPin:[^0-9]*$3 kB" "/proc/$(ask "$1" "$2" status | awk '$1 == "agent" { print $3 + 0 }')/status"
}

job() {
	job="paxctl job --launcher 'on {host}' --hosts n1,n2,n3"
	check 'a job starts with --rdma=auto, against its variable' start auto n1 "PAXSHM_JOB_RDMA=no $job --rdma=auto -- $STAY"
	check 'its nodes use RDMA' all_use rdma auto
	check 'an agent pins 512 KiB for each of its two links' pins auto n2 1024
	check 'it ends' finish auto
	check 'a job starts without that option' start no n1 "$job -- $STAY"
	check 'its nodes use TCP' all_use tcp no
	check 'it ends' finish no
	check 'a job starts without enough locked memory' \
		start low n1 "prlimit --memlock=65536 setpriv --bounding-set=-ipc_lock $job --rdma=auto -- $STAY"
	check 'its nodes use TCP' all_use tcp low
	check 'it ends' finish low
}

# In the first run only rank 0 gets PAXSHM_JOB_RDMA=auto, which must apply to all nodes.
mpi() {
	export PMIX_MCA_pcompress_base_silence_warning=1 # the machine lacks PMIx's compression plug-in
	mpirun='orterun --allow-run-as-root --mca plm_rsh_agent on --mca mpi_yield_when_idle 1 --bind-to none'
	others='-n 2 --host n2,n3 mpi_ranks hold'
	check 'three ranks call paxshm_mpi_open() with PAXSHM_JOB_RDMA=auto' \
		start mpi n1 "$mpirun -n 1 --host n1 env PAXSHM_JOB_RDMA=auto mpi_ranks hold : $others"
	check 'their nodes use RDMA' all_use rdma mpi
	check 'they end' finish mpi
	check 'three ranks call it without that' start mpi.no n1 "$mpirun -n 1 --host n1 mpi_ranks hold : $others"
	check 'their nodes use TCP' all_use tcp mpi.no
	check 'they end' finish mpi.no
}

# member NAME NODE [VARIABLE]: a program that joins the pool by the library, and holds the lock NAME.
member() { start "$1" "$2" "PAXSHM_POOL=mine PAXSHM_JOB_TMPDIR=$HOME/$1 ${3:-} paxctl lock $1 -- $STAY"; }

both_use_rdma() { uses rdma second n2 "$1+voter=rdma" && uses rdma third n3 "$1+voter=rdma"; } # VOTER

pool() {
	auto=PAXSHM_JOB_RDMA=auto
	check "a program creates a pool with $auto" member first n1 $auto
	check 'a second one joins' member second n2 $auto
	check 'a third one joins' member third n3 $auto
	check 'both reach the voter by RDMA' both_use_rdma n1
	check 'the first ends' finish first
	check 'both reach the next voter by RDMA' both_use_rdma 'n[23]'
	check 'a fourth one joins without the variable' member fourth n1
	check 'it reaches the voter by TCP' uses tcp fourth n1 'n[23]+voter=sealed'
	check 'the second has kept its lock, and ends' finish second
	check 'the third has kept its lock, and ends' finish third
	check 'the fourth takes the voter' await_links fourth n1 n1+voter=sealed
	check 'a fifth one joins with the variable' member fifth n3 $auto
	check 'it reaches that voter by TCP' uses tcp fifth n3 n1+voter=sealed
	check 'the fifth ends' finish fifth
	check 'the fourth ends' finish fourth
}

# serve_by rdma|tcp LINK [OPTION]: starts `paxctl serve` with OPTION. A job that allows RDMA must get that transport.
serve_by() {
	on n1 "exec paxctl serve served.$1 ${3:-}" 2>"/tmp/serve.$1.log" &
	server=$!
	check "paxctl serve starts with ${3:-no option}" within 60 grep -q serving "/tmp/serve.$1.log"
	check 'a job joins with --rdma=auto' start "guest.$1" n2 "paxctl job --rdma=auto --join served.$1 -- $STAY"
	check "its link to the voter is $2" uses "$1" "guest.$1" n2 "n1+voter=$2"
	check 'the job ends' finish "guest.$1"
	kill "$server"
	check 'the server ends' wait "$server"
}

serve() {
	serve_by tcp sealed
	serve_by rdma rdma --rdma=auto
}

# bench_says TRANSPORT OPTION [WRAPPER]: paxbench must name this transport, and the devices' counters must agree.
bench_says() {
	before=$(($(sent 1) + $(sent 2) + $(sent 3)))
	on n1 "${3:-} paxctl job --launcher 'on {host}' --hosts n1,n2,n3 $2 -- sh $HOME/bench" >"$HOME/result" || return 1
	packets=$(($(sent 1) + $(sent 2) + $(sent 3) - before))
	echo "        $packets packets by RDMA; $(grep '^links' "$HOME/result" | tr -s ' \n' ' ')"
	[ "$(grep -c "^links  *encrypted $1\(;\|$\)" "$HOME/result")" = 2 ] && grep -q '^TCP round trip' "$HOME/result" &&
		[ "$(grep -o "\"transport\":\"$1\"" "$HOME/saved/paxbench.json" | wc -l)" = 4 ] || return 1
	if [ "$1" = RDMA ]; then [ $packets -gt 100 ]; else [ $packets = 0 ]; fi
}

bench() {
	cat >"$HOME/bench" <<-'END'
		for node in n1 n2 n3; do on $node "paxbench nodes --ranks 3 --seconds 0.2 --save $HOME/saved" & done
		wait
		paxbench local --seconds 0.01
	END
	check 'paxbench names RDMA in a job with --rdma=auto' bench_says RDMA --rdma=auto
	check 'it names TCP in a job with --rdma=no' bench_says TCP --rdma=no
	check 'it names TCP after a fallback for lack of locked memory' \
		bench_says TCP --rdma=auto 'prlimit --memlock=65536 setpriv --bounding-set=-ipc_lock'
}

make_nodes
[ $# != 0 ] || set -- job mpi pool serve bench
for part; do "$part"; done
exit "$wrong"
