#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Tests paxbench peers and counter against the installed peers (scripts/deps peers). Each peer gets its rows, a missing
# or broken one is named, and nothing is left behind. No test checks a speed.
set -u

# Rerun the test in a new network namespace if that is allowed, because Open MPI listens on all addresses.
if [ "${1:-}" != inside ] && unshare -rn ip link set lo up 2>/dev/null; then
	exec unshare -rn sh -c 'ip link set lo up && exec "$0" inside' "$0"
fi

. tests/common.sh
agree=$(realpath bench/agree)
make_work
cd "$work" || exit 1
mkdir tmp bin
export TMPDIR="$work/tmp"
quick='--seconds 0.01 --keys 50 --processes 2'
patience=60

after_failure() { sed 's/^/    /' out err | tail -n 30; }

file_says() { grep -q -- "$2" "$1" || fail "$1 does not say \"$2\""; }

# Succeeds if no file or process is left. Servers and ranks run below tmp, and all other processes in $work.
is_clean() {
	[ -z "$(ls tmp)$(find /proc/[0-9]*/cwd -maxdepth 0 -lname "$work/tmp/*" 2>/dev/null)" ] &&
		! find /proc/[0-9]*/cwd -maxdepth 0 -lname "$work" -printf '%h/comm\n' 2>/dev/null | xargs -r grep -qs '^pax'
}

left_nothing() { eventually is_clean || fail "$1: files or processes are left: $(ls tmp)"; }

# measured PEER WORK…: expects a result above 0 for this lock service in each workload, and the service in the table.
measured() {
	peer=$1
	shift
	for row in "$@"; do file_says out "^{\"bench\":\"peers-$row\",\"metric\":\"$peer\",\"unit\":\"[^\"]*\",\"p50\":[0-9.]*[1-9]"; done
	file_says out "^{\"peer\":\"$peer\",\"state\":\"measured\""
	file_says saved/peers.md "^| .*| $peer |"
}

# ratio METRIC PEER [-PLACEMENT]: expects this ratio of paxshm to another service in the output and the saved table.
ratio() {
	file_says out "^{\"bench\":\"peers-ratios${3:-}\",\"metric\":\"$1\",.*\"limit_name\":\"$2\",\"limit\":[^,]*,\"ratio\":[0-9].*\"spread\":[0-9]"
	file_says saved/peers-ratios.md "^| $1  *| $2  *| ${3:+${3#-}}"
}

# unable PEER WORK…: expects no result for this lock service in these workloads.
unable() {
	peer=$1
	shift
	for row in "$@"; do ! grep -q "^{\"bench\":\"peers-$row\",\"metric\":\"$peer\"" out || fail "$peer has a row $row"; done
}

# ---- all installed peers ----

# shellcheck disable=SC2086
"$BUILD/paxbench" peers $quick --json --save saved --plot saved >out 2>err || fail "exit $?"
left_nothing 'a whole run'
wire='cold-wire moved-wire ranks-wire-wait'
if grep 'skipped "wire"' err; then
	not_tried 'paxbench peers on the wire'
	file_says saved/peers.md '^Not measured: the wire: '
	wire=
fi
# shellcheck disable=SC2086
all() { measured "$1" again ranks ranks-pairs ranks-wait keys cold cold-busy handoff-busy cold-one-core programs hot $wire; }
for hosts in voters observers 'one voter'; do
	all "paxshm, $hosts"
	measured "paxshm, $hosts" shared catalogue death flight flight-leader cold-frames cold-one-core-frames
done
unable 'paxshm, five voters' cold
ratio 'hand-off, one voter' 'paxshm, observers' -busy
file_says out '^{"peer":"paxshm, one voter",.*"replicates":false,"encrypts":true'
all 'flock, one host'
measured 'flock, one host' shared catalogue death
unable 'flock, one host' flight cold-frames cold-leader
ratio 'shared, observer' 'pthread rwlock'
file_says out '"peers-cold","metric":"paxshm, voters",.*"limit_name":"polling tcp","limit":[0-9]'
file_says saved/peers.md '^| \.\.\. 99th percentile | [0-9.]* [mun]*s |'
file_says saved/peers.md '^| replicates; encrypts | yes; yes | .* no; no |$'

if command -v redis-server >/dev/null && pkg-config --exists hiredis; then
	for peer in Redis 'Redis, replicated'; do
		all "$peer"
		measured "$peer" shared catalogue death flight flight-leader
	done
	measured 'Redis, queue' again ranks keys hot
	unable 'Redis, queue' shared catalogue death cold
	# An acquire and its release are two requests and two answers, so four frames.
	file_says out '"peers-cold-frames","metric":"Redis","unit":"frames","p50":4[.,]'
	ratio 'ranks, observers' 'Redis, queue'
	ratio 'cold, voter' Redis -one-core
	[ -z "$wire" ] || file_says out '"peers-ratios-wire","metric":"hand-off, observers",.*"limit_name":"Redis, queue"'
	ratio 'cold, voter' Redis
	ratio 'cold, one voter' Redis
	ratio 'cold, observer' 'Redis, replicated'
	ratio 'programs, observers' Redis
	ratio 'in flight, observers' Redis
	redis=yes
else
	not_tried 'paxbench peers with Redis (no redis-server or no hiredis)'
	redis=
fi
if command -v etcd >/dev/null && pkg-config --exists libnghttp2; then
	all etcd
	measured etcd death
	unable etcd shared catalogue flight
else
	not_tried 'paxbench peers with etcd (no etcd or no nghttp2)'
fi
echo '#include <mpi.h>' >mpi.c
if mpirun --version 2>/dev/null | grep -q '(Open MPI) [34]' && mpicc -E mpi.c >/dev/null 2>&1; then
	all 'MPI_Win_lock, TCP'
	measured 'MPI_Win_lock, TCP' shared catalogue cold-frames
	unable 'MPI_Win_lock, TCP' death flight
	ratio 'one key, observers' 'MPI_Win_lock, TCP'
else
	not_tried 'paxbench peers with MPI (no Open MPI 4)'
fi
if command -v gnuplot >/dev/null; then
	file_says saved/peers.svg 'paxshm, observers'
	file_says saved/peers.svg '</svg>'
else
	not_tried 'the picture of paxbench peers (no gnuplot)'
fi

# ---- bench/agree ----

run_with() { echo "{\"bench\":\"peers-ratios\",\"metric\":\"cold, voter\",\"p50\":9,\"ratio\":$1,\"ratio_p99\":7}" >"$1.json"; }
run_with 2 && run_with 2.3 && run_with 2.5
"$agree" 2.json 2.3.json >out 2>err || fail 'agree: 15 % is too much'
file_says out '^ratios  *cold, voter  *2  *2.3  *15 %$'
"$agree" 2.3.json 2.5.json 2.json >out 2>err && fail 'agree: 25 % is not too much'
file_says out ' 25 % !$'
"$agree" saved/paxbench.json saved/paxbench.json >out 2>err
file_says out '^cold-frames  *paxshm, voters .* 0 %$'

# ---- choosing workloads, placements and peers ----

"$BUILD/paxbench" peers --seconds 0.01 --work catalogue --placement one-core --peer flock,rwlock --json >out 2>err ||
	fail "a choice: exit $?"
[ "$(grep -o '^{"bench":"[^"]*","metric":"[^"]*"' out)" = '{"bench":"peers-catalogue-one-core","metric":"flock, one host"' ] ||
	fail 'a choice: other rows than the chosen one'
"$BUILD/paxbench" peers --seconds 0.01 --work cold --placement free --peer rwlock >out 2>err
file_says err 'skipped "cold": none of these peers can do it'
# Five voters are measured only on request. A grant then needs two followers, so expect at least six frames.
"$BUILD/paxbench" peers --seconds 0.05 --keys 50 --work cold --placement one-core --peer observers,five --json \
	--save saved >out 2>err || fail "five voters: exit $?"
ratio 'cold, five voters' 'paxshm, observers' -one-core
file_says out '"peers-cold-one-core-frames","metric":"paxshm, five voters","unit":"frames","p50":\([6-9]\|[1-9][0-9]\)'
"$BUILD/paxbench" peers --work cold,warm >out 2>err
[ $? = 64 ] || fail 'an unknown work: not exit 64'
file_says err '"warm" is none of: again, shared, '

# ---- counters ----

# shellcheck disable=SC2086
"$BUILD/paxbench" counter $quick --json >out 2>err || fail "counter: exit $?"
left_nothing counter
for hosts in voters observers; do
	file_says out "^{\"bench\":\"counter\",\"metric\":\"paxshm, $hosts\",\"unit\":\"1/s\",\"p50\":[0-9.]*[1-9]"
	[ -z "$redis" ] || file_says out "\"paxshm, $hosts\".*\"limit_name\":\"Redis, replicated\",\"limit\":[^,]*,\"ratio\":[0-9]"
done

# ---- no peer is installed, except a Redis that fails to start ----

cat >bin/redis-server <<'END'
#!/bin/sh
[ "$1" != --version ] || { echo 'Redis server v=1.2.3' && exit; }
echo 'out of order' >&2
exit 1
END
chmod +x bin/redis-server
# shellcheck disable=SC2086
PATH=$work/bin "$BUILD/paxbench" peers $quick --pin --work cold,flight --placement free >out 2>err
status=$?
if [ -n "$redis" ]; then
	[ $status = 1 ] || fail "a Redis that does not start: exit $status"
	file_says out '^Not measured: Redis: redis-[0-9]* has ended: out of order$'
fi
file_says out '^Not measured: etcd: .*(Debian: .*etcd-server)$'
file_says out '^Not measured: MPI_Win_lock, TCP: mpirun is not installed (Debian: openmpi-bin libopenmpi-dev)$'
file_says out '^cold  *time\(  *[0-9.]* [mun]*s\)\{4\}  *-$'
file_says out '^  no flight: a call takes one lock, and waits for it$'
file_says out '^pinning  *hosts spread over the cores'
left_nothing 'a failed start'

# ---- Ctrl-C while the helpers run that keep cores awake and delay packets ----

# env restores SIGINT, which a shell ignores in background commands.
"$BUILD/default-signals" "$BUILD/paxbench" peers --seconds 0.5 --keys 50 --peer voters,flock --work ranks,keys,cold,hot \
	--placement "$([ -n "$wire" ] && echo wire || echo free)" >out 2>err &
until grep -q '^peers-ranks' out || ! kill -0 $!; do sleep 0.05; done
kill -INT $!
wait $! 2>/dev/null
left_nothing Ctrl-C

# ---- paxbench is killed while servers run ----

if [ -n "$redis" ]; then
	"$BUILD/paxbench" peers --keys 50 >out 2>err &
	until grep -qs 'Ready to accept' tmp/paxbench.*/redis-*.log || ! kill -0 $!; do sleep 0.1; done
	is_clean && fail 'a running server is not seen'
	kill -9 $!
	wait $! 2>/dev/null
	left_nothing 'kill -9'
fi

TMPDIR=$work/none "$BUILD/paxbench" peers >out 2>err
[ $? = 73 ] || fail 'no folder: not exit 73'
file_says err "cannot create a directory in $work/none"

exit $bad
