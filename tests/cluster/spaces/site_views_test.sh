#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# What root and two users see of a site with a space for each user: --all-spaces, the space that an answer names, and
# the hosts in paxctl status. The configuration has 1,000 hosts, of which a voter and two observers run.
# shellcheck disable=SC2016,SC2086
set -u

. tests/common.sh
case ${1:-} in
'')
	if [ "$(id -u)" != 0 ] || ! unshare -np --fork setpriv --reuid 1 --regid 1 --clear-groups ip link >/dev/null 2>&1 ||
		[ ! -x /usr/bin/python3 ]; then
		skip 'the views of a site (needs root, setpriv, ip, python3 and namespaces)'
	fi
	share_with_users
	TMPDIR=$work unshare -np --fork --kill-child --mount-proc "$0" isolated
	exit
	;;
isolated)
	ip link set lo up || exit 1
	"$BUILD/paxcluster" run -n 1 --observers 1 --spaces 1 --config default_space=user --config host_lease_ms=1500 \
		--config sessions=64 --config claims=1024 -- "$0" voterless &
	"$BUILD/paxcluster" run -n 1 --observers 2 --spaces 4 --config default_space=user --config space_idle_ms=1000 \
		--config sessions=64 --config claims=1024 --config 'space "team" { gid = 4321 }' \
		--config 'space "user-3" { closed = yes }' \
		--config 'host "node[001-750]" { id = 11  address = "127.1.[1-3].[1-250]:7411"  role = observer }' \
		--config 'host "r[01-13]n[01-19]" { id = 761  address = "127.2.[1-13].[1-19]:7411"  role = observer }' \
		-- "$0" inside
	rc=$?
	wait $! && exit $rc
	exit 1
	;;
esac

. tests/cluster/rigs/expect.sh
chmod 1777 .
three=${PAXSHM_SOCKET_3-}
PATH=$BUILD:/usr/bin:/bin # root's PATH may have directories that other users cannot enter
key=/scratch/projects/climate/run-2031/output/checkpoints/results.lock

user1="user-1\\($(id -un 1)\\)" user2="user-2\\($(id -un 2)\\)"

A() { setpriv --reuid 1 --regid 1 --groups 4321 "$@"; }
B() { setpriv --reuid 2 --regid 2 --clear-groups "$@"; }
C() { setpriv --reuid 3 --regid 3 --clear-groups "$@"; }
is() { # is WHAT EXPRESSION: the Python expression must be true of `j`, the last command's JSON
	python3 -c 'import json, sys; j = json.load(open("out")); sys.exit(not eval(sys.argv[1]))' "$2" ||
		fail "$1: not $2: $(head -c 2000 out)"
}
shows() { # shows PATTERN COMMAND…
	pattern=$1
	shift
	"$@" | grep -qE -- "$pattern"
}
runs_on_two() { shows "^. $1 .* yes " paxctl --socket "$two" spaces; }
is_idle_on_two() { ! runs_on_two "$1"; }

# ---- a second site, which loses its voter meanwhile ----

if [ "$1" = voterless ]; then
	paxcluster kill --keeper "$PAXCLUSTER_DIR" 1
	until_true 'the observer has no quorum' shows '^quorum +NO' paxctl --socket "$two" status
	for command in ls "why $key" 'top -d 0.01'; do
		status "$command without a space or a quorum" 75 A paxctl --socket "$two" $command -A
		says "$command without a space or a quorum" 'no quorum in the space "user-1"'
	done
	exit $bad
fi

# ---- all spaces ----

status 'ls without a space' 0 A paxctl ls --all-spaces
[ "$(wc -l <out)" = 1 ] && [ ! -s err ] || fail "ls without a space: $(cat out err)"
status 'why without a space' 1 A paxctl why -A $key
says 'why without a space' 'or name in 1 space$'
status 'top without a space' 0 A paxctl top -A -d 0.01 --json
is 'top without a space' 'j["quorum"] and j["host"] == "host1" and j["sees_all_spaces"] and not j["locks"]'
status 'status without a space' 0 A paxctl status
says 'status without a space' '^space +does not exist yet: its first lock creates it'
lacks 'status without a space' 'locks work|history|started|era file'
status 'metrics without a space' 0 A paxctl metrics
says 'metrics without a space' '^paxshm_up\{paxshm_cluster="[^"]+"\} 1$'
status 'the spaces after these looks' 0 A paxctl spaces
lacks 'a look founds nothing' ' yes '
for command in ls "why $key" top; do
	status "$command in a closed space" 69 C paxctl $command -A
	says "$command in a closed space" 'the space "user-3" is closed'
done

A paxctl lock $key -- sleep 600 2>/dev/null &
A paxctl --space team run $key -- sleep 600 2>/dev/null &
B paxctl --socket "$three" lock $key -- sleep 600 2>/dev/null &
until_true 'A holds the lock' A paxctl holder $key
until_true 'the name runs' A paxctl --space team alive $key
until_true 'B holds the lock' B paxctl holder $key
A paxctl lock $key.idle -- true

status 'ls' 0 paxctl ls --all-spaces
says 'ls' '^SPACE +HOST +PID +WAITS +KEY$'
says 'ls' "^$user1 +host1 +[0-9]+ +0  $key\$"
says 'ls' "^$user2 +host3 +- +0  $key\$"
says 'ls' "^team +host1 +[0-9]+ +0  [a-z]+ +$key\$"
[ ! -s err ] || fail "ls on a voter says: $(cat err)"
status 'ls of a user' 0 A env PAXSHM_SPACE=team paxctl ls -A --json
is 'ls of a user' 'j["spaces"] == ["team", "user-1"] and j["sees_all_spaces"] and not j["silent_spaces"]'
is 'ls of a user' '{l["space"] for l in j["locks"]} == {"user-1"} and [n["space"] for n in j["names"]] == ["team"]'
status 'both options' 64 paxctl --space team ls -A
status 'both options of top' 64 paxctl top -A --space team

status 'why' 0 paxctl why -A $key
[ "$(grep -cE "^space (team|$user1|$user2)\$" out)" = 3 ] || fail "why: $(cat out)"
says 'why' 'held by pid [0-9]+ \(sleep\) on host3'
lacks 'why' 'space default'
status 'why in JSON' 0 paxctl why -A --json $key
is 'why in JSON' '[(f["space"], f["given_to"]) for f in j["found"]][1:] == [("user-1", "host1"), ("user-2", "host3")]'
status 'why of an idle lock' 1 paxctl why -A $key.idle
says 'why of an idle lock' 'no holder, waiter, value or name in 4 spaces'

# A space that is in use is neither removed nor resized, and root is told whose programs would lose what.
status 'remove a space with a holder' 1 paxctl spaces remove user-2
says 'remove a space with a holder' '^  host3 +[0-9]+ +1 +0 +0  sleep$'
says 'remove a space with a holder' 'user-2 is in use; to proceed anyway, add --force$'
status 'resize a space with a name' 1 paxctl spaces resize --json team 100
is 'resize a space with a name' 'not j["changed"] and j["locks_max"] == j["locks_before"] != 100 and j["sessions"]'
is 'resize a space with a name' '[(p["host"], p["locks"], p["names"]) for p in j["programs"]] == [("host1", 0, 1)]'
status 'a user removes his own space' 71 B paxctl spaces remove --force user-2
status 'remove a space by a bare uid' 66 paxctl spaces remove 2
says 'remove a space by a bare uid' 'write user-2$'
for words in 'delete team' remove 'remove team 5' 'resize team' 'resize team 0' 'resize team 4294967296' --force; do
	status "spaces $words" 64 paxctl spaces $words
done
status 'the holder after these refusals' 0 B paxctl holder $key

A sh -c "while paxctl --space team lock $key.busy -- true; do :; done" 2>/dev/null &
until_true 'top shows the busy lock first' shows "^team +[1-9][0-9.]+ .*busy\$" sh -c 'paxctl top -A -d 0.2 | sed -n 5p'
status 'top' 0 paxctl top -A -d 0.01
says 'top' '^host1 in .*: 4 spaces$'
says 'top' "^$user1 +0\.0 .* sleep +$key\$"
says 'top' "^team +[a-z]+ +0 +[0-9]+ sleep +$key\$"
status 'top in JSON' 0 paxctl top -A -d 0.01 --json
is 'top in JSON' '{l["space"] for l in j["locks"]} == {"team", "user-1"} and j["names"][0]["space"] == "team"'

for command in ls "why $key" 'top -d 0.01'; do
	status "$command on an observer" 0 paxctl --socket "$three" $command -A
	says "$command on an observer" 'user-2'
	says "$command on an observer" 'observer, and sees only the spaces that run on it'
	lacks "$command on an observer" 'user-1'
done
status 'the spaces after all this' 0 paxctl spaces
says 'the space of root was not founded' '^  user-0 .* no$'

if has_programs completion bash; then
	offered=$(bash --norc -c '. "$0/tools/paxctl/completion.bash"
		COMP_LINE="paxctl why -A $1.i" COMP_POINT=999 COMP_WORDS=(paxctl) COMP_CWORD=1
		_paxctl && echo "${COMPREPLY[*]}" && _paxctl_hosts | wc -l' "$top" $key | xargs)
	[ "$offered" = "$key.idle 1000" ] || fail "completion offers: $offered"
fi

# ---- a directory service (NSS) that never answers ----

${CC:-cc} -shared -fPIC -o slow.so -x c - <<'END' || exit 1
#include <fcntl.h>
#include <unistd.h>
static void *hang(void) { creat("asked", 0600); sleep(600); return 0; }
void *getpwuid_r(void) { return hang(); }
void *getpwnam_r(void) { return hang(); }
void *getgrgid_r(void) { return hang(); }
END
slowly() { timeout 9 env LD_PRELOAD="$PWD/slow.so" ASAN_OPTIONS=verify_asan_link_order=0 paxctl "$@"; }
for command in status metrics 'spaces --numeric' 'ls -A --json'; do
	status "$command without a directory" 0 slowly $command
	[ ! -e asked ] || fail "$command has looked up a name"
done
slowly ls -A >listed &
ls=$!
slowly why -A $key >explained &
why=$!
status 'spaces without a directory' 0 slowly spaces
says 'spaces without a directory' '^  user-2 +user 2 +yes'
says 'spaces without a directory' 'some names are missing'
wait $ls && grep -q '^user-2 ' listed || fail "ls without a directory: $(cat listed)"
wait $why && grep -q '^space user-2$' explained || fail "why without a directory: $(cat explained)"

# ---- one space ----

status 'ls in one space' 0 paxctl ls
[ "$(wc -l <out)" = 1 ] && grep -q 'only in the space "default"; --all-spaces' err || fail "ls: $(cat out err)"
status 'ls in one space, in JSON' 0 A paxctl ls --json
is 'ls in one space, in JSON' 'j["space"] == "user-1"'
names_space() { # names_space STATUS COMMAND…
	wanted=$1
	shift
	status "$1" "$wanted" paxctl "$@"
	says "$1" 'the space "default"'
	status "$1 of a user" "$wanted" B paxctl "$@"
	says "$1 of a user" 'the space "user-2"'
}
for command in why holder lookup stop unregister; do
	names_space 1 $command $key.none
done
names_space 66 value $key.none
names_space 66 count $key.none
names_space 1 send $key.none text
names_space 1 call $key.none text
names_space 69 exec --host host2 -- true
names_space 0 children
names_space 0 starter --list
names_space 0 top -d 0.01

# ---- hosts ----

status 'status' 0 paxctl status
[ "$(fold -w 80 out | wc -l)" -le 24 ] || fail "status does not fit a screen: $(cat out)"
says 'status' '^hosts +1000, with 1 voter: 3 up, 997 down'
says 'status' '^links +2 sealed$'
says 'status' '^observers DOWN node\[001-750\],r01n\[01-19\],r02n\[01-19\],r03n\[01-19\] and 190 more$'
status 'status --all' 0 paxctl status --all
[ "$(grep -c ' DOWN ' out)" = 997 ] || fail "status --all: $(head -n 30 out)"
until_true 'an observer sees another as up' shows '^host3 .* none ' paxctl --socket "$two" status --all

status 'a space that never ran on a host' 0 B paxctl status --all
says 'a space that never ran on a host' '^host2 .* idle '
says 'a space that runs there' '^host3 .* sealed '
says 'a host that never ran' '^node001 .* DOWN '

# An unused space must stop on host2, although `paxctl top` keeps reading it.
status 'B uses host2' 0 B paxctl --socket "$two" lock $key.two -- true
paxctl --socket "$two" top -A -n 1000 -d 0.3 >/dev/null 2>&1 &
until_true 'the space stops' is_idle_on_two user-2
until_true 'a space that has become idle' shows '^hosts .* 3 up \(1 idle\), 997 down' B paxctl status
status 'an idle host in JSON' 0 B paxctl status --json
is 'an idle host in JSON' 'len(j["hosts"]) == 1000 and [j["hosts"][1][f] for f in ("up", "idle", "linked")] == [1, 1, 0]'

for host in 2 3; do
	paxcluster kill --keeper "$PAXCLUSTER_DIR" $host
done
until_true 'lost hosts are DOWN in a space' shows '^observers DOWN host\[2-3\],' B paxctl status

# ---- a space that hangs ----

status 'the agent of a space' 0 paxctl --space user-2 spaces --json
agent=$(sed -n 's/.*"agent_pid": \([0-9]*\).*/\1/p' out)
keeper=$(awk '$1 == "PPid:" { print $2 }' "/proc/$agent/status")
kill -STOP "$keeper" "$agent" # stop the keeper too, or it would replace the stopped agent
timeout 9 paxctl why -A $key.none >why 2>&1 &
why=$!
timeout 9 paxctl top -A -d 0.01 >top 2>&1 &
status 'ls beside a space that hangs' 69 timeout 9 paxctl ls -A
says 'ls beside a space that hangs' "^$user1 .* $key\$"
says 'ls beside a space that hangs' 'left out the space "user-2": its agent on this host does not answer'
status 'top beside a space that hangs' 69 wait $!
grep -q '3 spaces; NO ANSWER from 1 more' top || fail "top beside a space that hangs: $(cat top)"
status 'why beside a space that hangs' 69 wait $why
kill -CONT "$agent" "$keeper"
exit $bad
