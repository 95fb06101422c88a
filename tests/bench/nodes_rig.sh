# SPDX-License-Identifier: Apache-2.0
#
# The nodes n1 to n5 for the tests of paxbench nodes. Each has its own network, host name, and directory $work/local.
# None has a way out. With $delay_ms, each packet takes that long, and the nodes' clocks differ by hours.
# shellcheck shell=bash disable=SC2154

. tests/jobs/expect.sh
. tests/bench/nodes_result.sh
needs 'paxbench nodes' ip nsenter python3
in_namespaces 'paxbench nodes' -nmupf --kill-child --mount-proc
leave_job
use_home "$work"
export PATH=$work:$BUILD:$PATH PAXSHM_JOB_TMPDIR=$work/local PAXSHM_QUIET=1
cd "$work" && mkdir local && ip link set lo up && mount -t tmpfs run /run && hostname head || exit 1
echo '127.0.0.1 localhost head' >hosts && mount --bind hosts /etc/hosts || exit 1

if [ -n "${delay_ms:-}" ]; then
	may_unshare 'a known delay' -Tf || skip_rest
	read -r _ < <(exec python3 "$top/tests/bench/slow_switch.py" 5 "$delay_ms") || skip 'a known delay (no /dev/net/tun)'
else
	ip link add switch up type bridge || skip 'paxbench nodes (no bridge)'
fi
for n in 1 2 3 4 5; do
	[ -n "${delay_ms:-}" ] || ip link add port$n master switch up type veth peer name eth$n
	ip netns add n$n && ip link set eth$n netns n$n && mkdir local.n$n || exit 1
	printf '%s\n' 'link set lo up' "link set eth$n up" "address add 10.9.0.$n/24 dev eth$n" | ip -n n$n -batch -
	echo "10.9.0.$n n$n" >>hosts
done

# on NODE WORD...: like ssh. The boot time must move with the monotonic clock, or a keeper takes its agent for hung.
clocks='-Tf --monotonic ${node#n}0000 --boottime ${node#n}0000'
program on <<END
node=\$1
shift
exec nsenter --net=/run/netns/\$node unshare -mu ${delay_ms:+$clocks} sh -c \\
	"hostname \$node && mount --bind $work/local.\$node $work/local && \$*"
END

# each 'NUMBER...' WORD...: starts a task on each of these nodes. Like pbsdsh, it gives them no rank and no count.
program each <<'END'
nodes=$1
shift
: >statuses
for n in $nodes; do
	{ on "n$n" "exec $*"; echo $? >>statuses; } &
done
wait
END

on_nodes() { paxctl job --launcher "$work/on {host}" --hosts "n[1-$1]" -- "${@:2}"; } # on_nodes NODES COMMAND...

# ranks_end 'STATUS...' COMMAND...: the tasks that the command starts with `each` must have just these exit statuses.
ranks_end() {
	exits 0 "${@:2}"
	[ "$(sort -nu statuses | xargs)" = "$1" ] || fail "the ranks have exited with $(xargs <statuses): $(cat out)"
}
