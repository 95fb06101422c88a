#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Checks each statement of paxctl-value(1) with real agents.
# shellcheck disable=SC2016,SC2153
set -u

. tests/common.sh
in_cluster --config locks=96
export SHELL=/bin/sh

prints() { # prints TEXT ARGUMENT...: paxctl succeeds, and prints this and nothing else
	text=$1
	shift
	status "$*" 0 paxctl "$@"
	[ "$(cat out err)" = "$text" ] || fail "$*: prints $(cat out err), not $text"
}
refuses() { # refuses STATUS PATTERN ARGUMENT...
	code=$1 pattern=$2
	shift 2
	status "$*" "$code" timeout 30 paxctl "$@"
	says "$*" "$pattern"
	[ ! -s out ] || fail "$*: prints $(cat out)"
}
manual() { sed -n "s/\\\\-/-/g; /^$1/p" "$top/docs/paxctl-value.1"; }

# ---- values ----

refuses 66 'v: the key has no value' value v
prints '' value v 'a b'
prints 'a b' --socket "$two" value v
prints '' value --if-absent v other
prints 'a b' value v
status ls 0 paxctl ls
says ls '^  value: 3 bytes$'
status 'why' 1 paxctl why v
says why '^  value    3 bytes'
if has_json; then
	status --json 0 paxctl value --json v
	says --json '"value": "a b"'
	says --json '"value_hex": "612062"'
	says --json '"written": false'
fi
prints '' value --delete v
prints '' value --delete v
if has_json; then
	status '--json without a value' 66 paxctl value --json v
	says '--json without a value' '"value": null'
fi
prints '' value --if-absent v -12
prints -12 value v
prints '' value -w 30 v -3
prints -3 value v
prints '' value v -- -x
prints -x value v

prints '' value "$(printf %0192d 0)" "$(printf %032d 0)"
prints '' value --delete "$(printf %0192d 0)"
refuses 64 'at most 32 bytes; this one has 33' value v "$(printf %033d 0)"
refuses 64 '1 to 192 bytes; this one has 193' count "$(printf %0193d 0)"
refuses 64 'the value is empty' value v ''
refuses 64 'no key given' value
refuses 64 'this one has 0' count ''
refuses 64 'decimal number of 64 bits, not "1k"' count --by 1k v
refuses 64 'decimal number of 64 bits, not ""' count --by '' v
refuses 64 'unexpected "b"' value v a b
refuses 64 'takes no value' value --delete v 1
refuses 64 'needs a value' value --if-absent v
refuses 64 'more than 0' value -w 0 v

# ---- counters ----

refuses 66 'n: the key has no value' count n
refuses 65 'not a decimal number' count v
refuses 64 'decimal number of 64 bits' count --by 9223372036854775808 n
prints '' value n -2
prints -2 count n
prints -1 count n --by -9
prints -10 --socket "$two" count --by=20 n
if has_json; then
	status 'count --json' 0 paxctl count --json n
	says 'count --json' '"number": "10"'
fi
prints '' value n 9223372036854775807
refuses 65 'does not fit into 64 bits' count n
prints 9223372036854775807 value n

printf '#!/bin/sh\necho "$1" >>pieces\n' >piece && chmod +x piece
eval "$(manual 'paxctl value next')"
prints 0 count next --by 970
for socket in "$one" "$two" "$PAXSHM_SOCKET_3"; do
	PAXSHM_SOCKET=$socket sh -c "$(manual while)" &
done
wait
[ "$(sort -n pieces)" = "$(seq 970 999)" ] || fail "not each piece once: $(xargs <pieces)"
until_true 'the last count has released its lock' sh -c "paxctl ls | grep '^(value) .* next$'"
status 'a value without a holder' 0 paxctl ls
says 'a value without a holder' '^\(value\) +- +0  next$'
if has_json; then
	status 'a value without a holder' 0 paxctl ls --json
	grep -A 2 '"key": "next"' out | grep -q '"owner": null' || fail "a value has an owner: $(cat out)"
fi

# ---- values and locks ----

for inner in 'value n' 'value n 1' 'count n'; do
	refuses 64 'would wait for the paxctl lock around it' lock n -c "paxctl $inner"
done
refuses 64 'would wait for' lock -s n -- paxctl count n
refuses 64 'would wait for' lock -s n -- env -u PAXSHM_ENCLOSING paxctl lock -s n -- paxctl count n
refuses 64 'would wait for' lock n -c true --then-shared 'paxctl count n'
refuses 64 'would wait for' lock -j 2 n -- paxctl value n
refuses 64 'would wait for' lock n -c "paxctl --socket $two value n"
refuses 64 'would wait for' lock other --also n -- paxctl lock third -- paxctl value n
# A background process outlives `paxctl lock -o` but keeps its variables. Its `paxctl count` must not count as nested.
prints '' lock -o next -c '(until [ -e released ]; do sleep 0.05; done; paxctl count next >late 2>&1) >/dev/null 2>&1 &'
touch released
until_true 'a count after the lock' grep -qx 1003 late
prints '' value best 7
eval "$(manual 'paxctl lock best')"
prints 42 value best

paxctl lock n -c 'echo $$ >pid; exec sleep 1000' &
holder=$!
until_true 'the lock is held' [ -s pid ]
refuses 1 "timed out: held by pid $(cat pid) on host1" value -w 0.1 n
refuses 1 "timed out: held by pid $(cat pid) on host1" --socket "$two" count -w 0.5 n
kill -KILL $holder
wait $holder
kill "$(cat pid)"
status 'after a death' 0 paxctl value $maybe_json n 5
! has_json || says 'after a death' '"owner_died": true'
prints 5 count n
prints 1 lock n -c 'echo "$PAXSHM_OWNER_DIED"'

# ---- a full table, and no quorum ----

n=0
while [ $n -lt 100 ] && paxctl value "full.$n" 1 2>/dev/null; do n=$((n + 1)); done
refuses 71 'no room for another value: .*delete some' value "full.$n" 1
prints '' value full.0 2
prints '' value --delete full.0
prints '' value "full.$n" 1

prints '' value n 0 # the lock is now idle on this host, so only the write itself will wait
pause STOP
refuses 75 'timed out: .*may have been changed' value -w 0.2 n 1
refuses 75 'timed out: no quorum' count -w 0.2 absent
paxctl value n 2 >out 2>err &
writer=$!
is_writing() { paxctl ls | grep -q " $writer .* n$"; }
until_true 'the writer has the lock' is_writing
kill -KILL "$PAXCLUSTER_PID_1"
wait $writer && fail 'a write without an agent succeeds'
says 'a write whose agent ends' 'may have been changed'
pause CONT
exit $bad
