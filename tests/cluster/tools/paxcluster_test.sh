#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Checks paxcluster(1): the variables that `start` prints for a shell, the error messages, and that a cluster leaves
# nothing behind, however it ends.
set -u

. tests/common.sh
make_work
export TMPDIR="$work/tmp"
mkdir "$TMPDIR"
ulimit -c 0
said=$work/said

after_failure() { sed 's/^/    /' "$said"; }

# ends_with WHAT EXPECTED PATTERN COMMAND…: checks the command's exit status and its standard error.
ends_with() {
	what=$1 expected=$2 pattern=$3
	shift 3
	"$@" 2>"$said" >/dev/null
	rc=$?
	[ $rc = "$expected" ] || fail "$what: exit $rc, not $expected"
	[ -z "$pattern" ] || grep -qE -- "$pattern" "$said" || fail "$what: does not say \"$pattern\""
}

left_nothing() { [ -z "$(ls -A "$TMPDIR")" ] || fail "$1 left behind: $(ls -A "$TMPDIR")"; }

paxcluster=$BUILD/paxcluster

# ---- the variables that start prints ----

lines=$($paxcluster start -n 1 --observers=1) || fail 'start'
echo "$lines" >"$said"
for name in PAXCLUSTER_DIR PAXCLUSTER_HOSTS PAXSHM_SOCKET_1 PAXCLUSTER_PID_1 PAXSHM_SOCKET_2 PAXCLUSTER_PID_2; do
	echo "$lines" | grep -qE "^$name='.*'\$" || fail "start: no line for $name"
	(eval "$lines" && printenv $name >/dev/null) || fail "start: programs do not see $name"
done
eval "$lines"

# links WHAT EXPECTED: checks whether the link from host 1 to host 2 is "sealed" or "plain".
links() {
	PAXSHM_SOCKET=$PAXSHM_SOCKET_1 "$BUILD/paxctl" status >"$said"
	[ "$(awk '$1 == "host2" { print $4 }' "$said")" = "$2" ] || fail "$1: its links are not $2"
}
ends_with 'stop with a host' 64 'concerns the whole cluster' $paxcluster stop "$PAXCLUSTER_DIR" 2
links 'start' sealed
ends_with 'stop' 0 '' $paxcluster stop "$PAXCLUSTER_DIR"
left_nothing 'start, stop'
eval "$($paxcluster start -n 1 --observers=1 --plain)"
links 'start --plain' plain
ends_with 'stop' 0 '' $paxcluster stop "$PAXCLUSTER_DIR"
(set -e; eval "$(PAXSHMD=/nonexistent $paxcluster start 2>"$said")"; exit 7)
[ $? = 1 ] || fail 'a shell with set -e goes on after eval of a start that failed'

said_name=$($paxcluster run -n 1 --config 'cluster=my "own" \one' -- sh -c "PAXSHM_SOCKET=\$PAXSHM_SOCKET_1 '$BUILD/paxctl' status" 2>"$said")
case $(printf '%s\n' "$said_name" | grep '^cluster ') in 'cluster   my "own" \one,'*) ;; *) fail "--config with quotes: $said_name" ;; esac

ends_with 'a directory with characters that the configuration quotes' 0 '' $paxcluster run -n 1 --config LOCKS=64 --dir="$TMPDIR"/'a"b\n${c}' -- true

# ---- error messages ----

ends_with 'a ~ that the shell left' 64 'has not expanded' $paxcluster start --dir='~/cluster'
ends_with 'a ~ that the shell left to paxshmd' 1 'has not expanded' "$BUILD/paxshmd" --single --check --socket='~/agent.sock'

ends_with 'no agent' 1 'cannot start host1: cannot run /nonexistent: No such file .*PAXSHMD' env PAXSHMD=/nonexistent $paxcluster start
ends_with 'no program' 1 'cannot start host1: cannot run /etc/passwd: Permission denied' env PAXSHMD=/etc/passwd $paxcluster run -- true
ends_with 'an agent that ends at once' 1 'has ended, with status 1$' $paxcluster run --config locks=none -- true
grep -q 'locks = none is not a whole number' "$said" || fail 'an agent that ends at once: the end of its log is not shown'
printf '#!/bin/sh\nkill -9 $$\n' >"$work/killed" && chmod +x "$work/killed"
ends_with 'an agent that is killed' 1 'was killed by signal 9' env PAXSHMD="$work/killed" $paxcluster run -- true
head -c 4096 "$BUILD/paxctl" >"$work/half" && chmod +x "$work/half"
ends_with 'an agent that is killed before anybody looks' 1 'was killed by signal (7|11)' env PAXSHMD="$work/half" $paxcluster run -- true
ends_with 'no folder above' 1 'No such file or directory; create its parent directory first' $paxcluster start --dir="$TMPDIR/a/b"
ends_with 'a folder that is in use' 1 'the directory must be new or empty' $paxcluster start --dir="$BUILD"
ends_with 'a long name' 1 'too long.* 107 bytes; choose a shorter one' $paxcluster start --dir="$TMPDIR/$(printf '%090d' 0)"
ends_with 'nobody hears where it is' 1 'cannot write to standard output: No space left' sh -c "$paxcluster start -n 1 >/dev/full"
left_nothing 'what failed'

# in_namespace COMMAND: runs it as root of namespaces without a network, and with a small disk at /mnt.
in_namespace() { unshare -rmn sh -c "mount -t tmpfs -o size=64k t /mnt; $1"; }
if may_unshare 'a full disk, no loopback' -rmn; then
	full='ip link set lo up; cat /dev/zero >/mnt/full 2>/dev/null; export TMPDIR=/mnt'
	for command in 'start' 'run -- true'; do
		ends_with "a full disk: $command" 1 'cannot write /mnt/.*: No space left on device; free some space, or choose another directory' \
			in_namespace "$full; $paxcluster $command"
	done
	ends_with 'a disk with little room' 1 'No space left on device' in_namespace "ip link set lo up; TMPDIR=/mnt $paxcluster run -- true"
	ends_with 'no loopback' 1 'ip link set lo up' in_namespace "$paxcluster run -- true"
fi

# ---- a voter that has lost its state ----

lines=$($paxcluster start) || fail 'start'
eval "$lines"
ends_with 'kill --keeper' 0 '' $paxcluster kill --keeper "$PAXCLUSTER_DIR" 3
ends_with 'kill --keeper' 0 '' $paxcluster kill --keeper "$PAXCLUSTER_DIR" 2
ends_with 'restart' 0 '' $paxcluster restart "$PAXCLUSTER_DIR" 2
$paxcluster status "$PAXCLUSTER_DIR" >"$said"
grep -qE '^host2 +[1-9][0-9]* +[1-9][0-9]* +no vote +NO ' "$said" || fail 'status: a voter without a vote'
ends_with 'stop' 0 '' $paxcluster stop "$PAXCLUSTER_DIR"
left_nothing 'hosts that were killed'

# ---- nothing is left behind ----

mkdir "$TMPDIR/given"
$paxcluster run -n 1 --dir="$TMPDIR/given" -- sh -c "touch '$work/runs'; exec sleep 60" 2>"$said" &
pid=$!
until_true 'run runs its command' test -e "$work/runs"
keeper=$(cut -d ' ' -f 1 "$TMPDIR/given/1/keeper")
kill -9 $pid
wait $pid 2>/dev/null
is_gone() { [ ! -e "$TMPDIR/given" ] && [ ! -e "/proc/$keeper" ]; }
until_true 'kill -9 of run: the cluster goes, and its folder' is_gone

ends_with '--keep' 0 'kept' $paxcluster run -n 1 --keep --dir="$TMPDIR/kept" -- true
[ -s "$TMPDIR/kept/1/log" ] || fail '--keep: no log'
ends_with 'stop of a kept one' 0 '' $paxcluster stop "$TMPDIR/kept"
left_nothing 'stop of a kept one'

if [ "$(id -u)" = 0 ] && ip netns list >/dev/null 2>&1; then
	lines=$($paxcluster start -n 1 --netns) || fail 'start --netns'
	eval "$lines"
	is_there() { ip netns list | grep -q "^$PAXCLUSTER_NETNS-"; }
	is_there || fail 'start --netns: no namespace'
	ends_with 'stop --keep' 0 'kept' $paxcluster stop --keep "$PAXCLUSTER_DIR"
	! is_there || fail 'stop --keep leaves its network namespaces'
	[ -s "$PAXCLUSTER_DIR/1/log" ] || fail 'stop --keep: no log'
	ends_with 'stop' 0 '' $paxcluster stop "$PAXCLUSTER_DIR"
else
	not_tried '--netns (it needs root and ip)'
fi
left_nothing 'all'
exit $bad
