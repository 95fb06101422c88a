#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Tests paxbench against real agents: every case prints its rows, in every format. A failed measurement is reported, and
# changes the exit status. No test checks a speed.
set -u

. tests/common.sh
PATH=$BUILD:$PATH
make_work
page=$PWD/docs/paxbench.1 figures=$PWD/docs/performance.md fill_in=$PWD/scripts/fill-in
cd "$work" || exit 1

after_failure() { sed 's/^/    /' out err 2>/dev/null | tail -n 30; }

# begin DIR COMMAND… starts a slow command in the background, in DIR. ended WHAT EXPECTED DIR waits and checks it.
begin() {
	folder=$1
	shift
	mkdir "$folder"
	(
		cd "$folder" || exit
		"$@" >out 2>err
		echo $? >rc
	) &
}

ended() {
	while [ ! -s "$3/rc" ]; do sleep 0.2; done
	cp "$3/out" "$3/err" .
	[ "$(cat "$3/rc")" = "$2" ] || fail "$1: exit $(cat "$3/rc"), not $2"
}

file_says() { grep -q -- "$2" "$1" || fail "$what: $1 does not say \"$2\""; }

unset PAXSHM_SOCKET PAXCLUSTER_HOSTS
quick='--seconds 0.1 --keys 50 --processes 4 --observers 1'

# ---- the command line ----

status 'list' 0 paxbench --list
for case in quorum permit local contended handoff fairness lookup throughput warm threads table repair crowd once message names link sealed death failover power; do file_says out "^$case "; done
status 'no case' 64 paxbench
status 'unknown case' 64 paxbench quorun
file_says err 'no case "quorun"'
file_says err '^throughput '
status 'two voters' 64 paxbench quorum --cluster 2
status 'no number' 64 paxbench quorum --seconds often
status 'no agents' 69 env PAXSHM_SOCKET="$work/none.sock" paxbench quorum
file_says err 'no cluster'
file_says err -- '--cluster 3'
status 'no folder' 73 paxbench quorum --cluster 3 --save /proc/none
file_says err 'cannot write into /proc/none'
status 'no folder to draw into' 73 paxbench quorum --cluster 3 --plot /dev/null

for form in --json --csv; do
	# shellcheck disable=SC2086
	status "lost output, $form" 73 sh -c "paxbench local --cluster 1 $quick $form >/dev/full"
	file_says err 'cannot write to standard output: No space left'
done
status 'a lost list' 73 sh -c 'paxbench --list >/dev/full'

# ---- slow commands, whose results are checked further down ----

# shellcheck disable=SC2086
begin rate paxcluster run -n 1 -- paxbench quorum $quick --rate 1e7 --json --pin
# Kills an agent during a measurement; its keeper restarts it. Every row of that measurement must report an error.
cat >killing <<'END'
paxbench "$1" --seconds 3 --processes 4 --keys 50 --json &
until paxctl ls --socket "$PAXSHM_SOCKET_1" | grep -q "$1/"; do sleep 0.1; done
paxcluster kill "$PAXCLUSTER_DIR" 1
wait $!
END
begin killed paxcluster run -- sh ../killing throughput
begin killed-fairness paxcluster run -- sh ../killing fairness

# ---- links, which need no agents ----

# shellcheck disable=SC2086
status 'links' 0 env PAXSHM_SOCKET="$work/none.sock" paxbench link $quick --json
file_says out '"link","metric":"tcp, plain",.*"limit_name":"tcp ping-pong"'
file_says out '"link","metric":"tcp, plain, awake",.*"limit_name":"polling tcp"'
for row in 'tcp, sealed' 'tcp, sealed, awake'; do file_says out "\"link\",\"metric\":\"$row\".*\"limit_name\":\"tcp, plain"; done
file_says out '"agents":"none"'
paxbench --listen=127.0.0.1:0 2>far &
until grep -q 'until it is stopped' far; do sleep 0.1; done
# shellcheck disable=SC2086
status 'links to another host' 0 paxbench link $quick --to="$(sed -n 's/.*answers at \([^ ]*\) .*/\1/p' far)" --csv
file_says out '^link,"tcp, sealed",us,.*,"tcp, plain",'
kill $!
status 'nowhere to listen' 1 paxbench --listen=192.0.2.1:0
file_says err 'cannot listen at 192.0.2.1:0'
status 'nobody to link with' 69 paxbench link --to=nowhere

# ---- paxbench all ----

# shellcheck disable=SC2086
status 'all' 0 paxbench all --cluster 3 $quick --save saved --json
for case in quorum permit local contended handoff fairness lookup throughput warm threads table repair crowd once message names link sealed death failover power limit; do file_says out "^{\"bench\":\"$case\","; done
head -n 1 out | grep -q '"machine":.*"kernel":.*"clock":.*"pinning":.*"loop":.*"agents":.*"keys":"paths of' || fail 'all: no header'
file_says out '"agents":"own, .*, 3 voters on this machine (lookup, warm, table: 1)"'
fields='{"bench":"[^"]*","metric":"[^"]*","unit":"[^"]*","p50":[^,]*,"p90":[^,]*,"p99":[^,]*,"p999":[^,]*,"max":[^,]*,"n":[0-9]*,"limit_name":[^:]*,"limit":[^,]*,"ratio":[^,]*,"ratio_p99":[^,]*,"spread":[^,]*}'
[ "$(sed 1d out | grep -cvx "$fields")" = 0 ] || fail 'all: a row has other fields'
for row in leader voter observer 'voter, two cores'; do file_says out "\"quorum\",\"metric\":\"$row\""; done
for row in leader voter observer 'voter, one key'; do file_says out "\"permit\",\"metric\":\"$row\".*\"limit_name\":\"cold exclusive\""; done
for row in 'same host' 'same host, slept' 'other host' 'other host, rested' 'between observers'; do
	file_says out "\"handoff\",\"metric\":\"$row\""
done
for row in 'same host' 'other host' 'batches, 4 to one' 'locks beside batches' 'singles, 64 to one' 'locks beside singles'; do file_says out "\"message\",\"metric\":\"$row\""; done
for row in 'distinct keys' 'own keys, warm' 'hot key' 'hot key, one host'; do file_says out "\"throughput\",\"metric\":\"$row\",\"unit\":\"1/s\""; done
for row in '50 names, lookup' '50 names, ensure' register publish '50 programs, start' 'minder + guard, each' 'agent while idle'; do file_says out "\"names\",\"metric\":\"$row\""; done
for case in lookup local names; do
	grep "\"bench\":\"$case\",\"metric\":\"system calls\"" out | grep -q '"p50":0,' || grep -q "$case: .*not counted" err ||
		fail "all: $case makes system calls"
done
file_says out '"contended","metric":"two processes","unit":"1/s".*"limit_name":"fair ticket lock"'
file_says out '"contended","metric":"overtaken","unit":"turns"'
file_says out '"contended","metric":"out of order","unit":"in 1M"'
file_says out '"fairness","metric":"most turns, p99.9".*"limit_name":"65 x hosts + line","limit":196,' # 65 x 3 hosts + 1
for row in '50 locks, hot' '50 locks, random'; do file_says out "\"warm\",\"metric\":\"$row\""; done
for row in pair 'pair, by key' '50 keys, 1 thread' '50 keys, 2 threads'; do
	file_says out "\"threads\",\"metric\":\"$row\",\"unit\":\"ns\".*\"n\":[1-9][0-9]*,\"limit_name\":\"robust mutex pair\""
done
grep -q '"metric":"50 locks, a pair","unit":"instr."' out || grep -q 'instructions are not counted' err || fail 'all: no instructions'
for row in 'last of 50' 'all 50' 'quorum meanwhile'; do file_says out "\"repair\",\"metric\":\"$row\""; done
file_says out '"crowd","metric":"beside 200 programs".*"limit_name":"nobody else runs"'
file_says out '"crowd","metric":"the slowest","unit":"ms".*"limit":500,'
file_says out '"quorum","metric":"leader",.*"limit_name":"polling tcp + memory"'
for row in 'polling tcp' 'polling memory' 'tcp ping-pong' 'futex ping-pong' 'futex wake'; do file_says out "\"limit\",\"metric\":\"$row\",\"unit\":\"us\""; done
file_says out '"table","metric":"fill anew"'
for row in elsewhere owned; do file_says out "\"table\",\"metric\":\"beside key, $row\",\"unit\":\"B\".*\"limit\":256,"; done
[ -s saved/paxbench.md ] && [ -s saved/paxbench.csv ] && diff -q out saved/paxbench.json >/dev/null || fail 'all: not saved as printed'

# scripts/fill-in puts a table between a page's two markers. It must be idempotent, and change nothing else.
outside() { sed '/^<!-- make bench-peers writes/,/ to here -->$/d' "$1"; }
cp "$figures" page.md
status 'filling in' 0 "$fill_in" page.md saved/summary.md
status 'filling in again' 0 "$fill_in" page.md saved/summary.md
sed '/^<!-- make bench-peers writes/,/ to here -->$/!d' page.md | sed '1d;$d' | diff - saved/summary.md >out || fail 'filling in: not the table'
outside page.md >now
outside "$figures" | diff - now >out || fail 'filling in: the page has changed elsewhere'
grep -v ' to here -->$' "$figures" | tee unmarked >page.md
status 'nowhere to fill in' 1 "$fill_in" page.md saved/summary.md
diff unmarked page.md >out || fail 'nowhere to fill in: the page has changed'

# shellcheck disable=SC2086
status 'a table' 0 paxbench local --cluster 1 $quick --pin --loop epoll
file_says out 'epoll'
file_says out 'hosts spread over the cores'
[ "$(awk 'length > 80' out | wc -l)" = 0 ] || fail 'a table: wider than 80 columns'
status 'threads with all their keys' 0 paxbench threads --cluster 1 --seconds 0.1 --csv
for row in '1 thread' '2 threads'; do file_says out "^threads,\"1000 keys, $row\",ns,[0-9].*,robust mutex pair,"; done
# shellcheck disable=SC2086
status 'an open loop' 0 paxbench quorum --cluster 3 $quick --rate 200 --csv --pin
file_says out '^# loop .*open, 200 a second'
file_says out '^bench,metric,unit,'
file_says out '^quorum,voter,us,'
[ -s err ] && fail 'an open loop: something has no effect'
grep -q 'two cores' out && fail 'pinned: a row beside peers that are placed otherwise'

# shellcheck disable=SC2086
status 'no open loop' 0 paxbench local table --cluster 3 $quick --rate 100
file_says out '^loop .*closed: '
file_says out '^agents .* 3 voters on this machine (table: 1)'
file_says err '--rate has no effect on local, table'
# shellcheck disable=SC2086
status 'an open loop for some' 0 paxbench quorum lookup --cluster 1 $quick --rate 100
file_says out '^loop .*open, 100 a second, in quorum; closed in the others'
file_says out '^agents .* 1 voter on this machine$'
# shellcheck disable=SC2086
status 'a cluster of one' 0 paxbench table --cluster 3 $quick
file_says out '^agents .* 1 voter on this machine$'
ended 'a rate that nobody reaches' 1 rate
file_says out '"quorum","metric":"leader".*"errors":1,"error":"the rate was not reached'

# shellcheck disable=SC2086
status 'a breakdown' 0 paxcluster run -- paxbench quorum $quick --breakdown --json --pin
for leg in 'to agent' sending agreeing granting 'to program'; do file_says out "\"breakdown\",\"metric\":\"leader: $leg\".*\"max\":null,.*\"limit_name\":\"the whole\""; done
sed -n 's/^{"bench":"breakdown","metric":"leader: .*"ratio":\([^,]*\),.*/\1/p' out | awk '{ sum += $1 } END { exit !(sum > 0.999 && sum < 1.001) }' ||
	fail 'a breakdown: its legs do not add up to the whole'

# ---- on a terminal ----

if has_programs 'progress on a terminal' script; then
	status 'progress' 0 script -qec 'paxcluster run -n 1 -- paxbench quorum --seconds 1 --pin' /dev/null </dev/null
	file_says out 'quorum: round 4 of 5, '
fi

# ---- --plot, with and without gnuplot ----

# shellcheck disable=SC2086
status 'no gnuplot' 0 env PATH="$BUILD:/nowhere" paxbench local --cluster 1 $quick --plot drawn
file_says err 'gnuplot is not installed'
status 'no gnuplot is seen at once' 69 env PATH=/nowhere PAXSHM_SOCKET="$work/none.sock" "$BUILD/paxbench" local --plot drawn
file_says err 'gnuplot is not installed'
if has_programs pictures gnuplot; then
	# shellcheck disable=SC2086
	status 'gnuplot' 0 paxbench local --cluster 1 $quick --plot drawn
	for name in local ratios; do grep -q '</svg>' drawn/$name.svg || fail "gnuplot: no drawn/$name.svg"; done
fi

# ---- agents that are already running ----

# shellcheck disable=SC2086
status 'found agents' 0 paxcluster run --observers=1 -- paxbench quorum handoff $quick --json
for row in leader voter observer 'other host'; do file_says out "\"metric\":\"$row\""; done
file_says out '"agents":"found'
# shellcheck disable=SC2086
status 'one host' 0 paxcluster run -n 1 -- paxbench quorum handoff throughput $quick
file_says err 'quorum: skipped "voter": no other voter is on this machine'
file_says err 'quorum: skipped "observer": no observer is on this machine'
file_says err 'handoff: skipped "other host": the leader and another voter are not both on this machine'
file_says err 'throughput: skipped "one host": '

# Without PAXCLUSTER_HOSTS, paxbench sees only the local agent. These cases must work even if that is not the leader.
cat >each <<'END'
for i in 1 2 3; do
	eval "PAXSHM_SOCKET=\$PAXSHM_SOCKET_$i"
	export PAXSHM_SOCKET
	env -u PAXCLUSTER_HOSTS paxbench local threads contended handoff repair --keys 50 --seconds 0.1 --json || exit
done
END
status 'each host by itself' 0 paxcluster run -- sh each

# shellcheck disable=SC2086
status 'found agents are not pinned' 0 paxcluster run -n 1 -- paxbench local $quick --pin
file_says out '^pinning .*not the agents'
file_says err '--pin pins only the programs'
# shellcheck disable=SC2086
status 'a small table' 1 paxcluster run -n 1 --config locks=16 -- paxbench table lookup threads $quick --json
file_says out 'the table is too small: it has room for 4 locks with long keys, and 50 are needed'
file_says out '"bench":"table".*"errors":1'
file_says out '"bench":"lookup".*"errors":1'
file_says out '"bench":"threads".*"errors":1'
status 'nobody elses agents are killed' 1 paxcluster run -- paxbench failover
file_says err 'needs agents of its own'

ended 'an agent that dies' 1 killed
file_says out '"errors":[0-9]*,"error":".*died during the measurement'
ended 'an agent that dies, and one series with many rows' 1 killed-fairness
[ "$(grep -c '^{"bench":"fairness".*died during the measurement' out)" = 4 ] || fail 'an agent that dies: a row of fairness hides it'

# The mount stands for a home directory, where a hidden file of paxbench's cluster would refuse the user's next lock.
if may_unshare "once in the user's own directory" -m; then
	mkdir home
	# shellcheck disable=SC2016
	status 'once leaves no hidden file' 0 unshare_as_root -m sh -c 'mount -t tmpfs -o mode=700 none home &&
		TMPDIR=$PWD/home paxbench once --cluster 1 --seconds 0.05 && ! find home -mindepth 1 | grep .'

	if has_programs 'once on a shared file system' bindfs; then
		mkdir -m 700 exported
		# The PID namespace ends bindfs. The directory's time shows that the markers were there.
		touch -d 2000-01-01 exported
		# shellcheck disable=SC2016
		status 'once leaves no hidden file on a shared file system' 0 unshare_as_root -mpf --mount-proc sh -c '
			bindfs --no-allow-other exported home && TMPDIR=$PWD/home paxbench once --cluster 1 --seconds 0.05'
		[ -z "$(ls -A exported)" ] || fail "once has left on a shared file system: $(ls -A exported)"
		[ -n "$(find exported -newermt 2001-01-01)" ] || fail 'once has not used the shared file system'
	fi
fi

# Kill paxbench: none of its agents may be left.
TMPDIR=$work paxbench throughput --cluster 3 --seconds 30 >out 2>err &
sleep 1
kill -9 $!
wait $! 2>/dev/null
for try in 1 2 3 4 5 6 7 8 9 10; do
	left=$(ps -eo args | grep -F "$work" | grep -c '[p]axshmd') || true
	[ "$left" = 0 ] && break
	sleep 1
done
[ "$left" = 0 ] || fail 'agents are left behind'

# ---- the manual ----

long_options() { grep -oE -- '--[a-z][a-z-]+' | grep -vxE -- '--(help|usage|version)' | sort -u; }
paxbench --help | long_options >taken
sed -e '/^#SBATCH/d' -e 's/\\-/-/g' -e 's/\\f.//g' "$page" | long_options | grep -vxE -- '--(bootstrap|config)' >told
diff taken told >out || fail 'options in paxbench(1) and of paxbench'

exit $bad
