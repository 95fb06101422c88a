#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# gate.pml under spin. Each search says what it was: whole (every state there is, told apart exactly), or in part
# (by bits of hashes, and for some seconds only). A search that should be whole and is not has failed, and so has a planted
# mistake that is not found. MODEL_LONG=1 adds what takes minutes.
set -eu

command -v spin >/dev/null || { echo 'spin is missing: scripts/deps test'; exit 1; }
. tests/common.sh
make_work
cd "$work"
long_mb=${MODEL_LONG_MB:-8000}

# search CFLAGS LIMITS SETTINGS…: what was said is in `said`.
search() {
	cflags=$1 limits=$2
	shift 2
	spin "$@" -a "$top/tests/model/gate.pml" >spin.log 2>&1 || { cat spin.log; exit 1; }
	# shellcheck disable=SC2086
	gcc -w -DSAFETY $cflags -o pan pan.c
	# shellcheck disable=SC2086
	timeout -s INT -k 5 "${seconds:-600}" ./pan -E -m20000 $limits >said 2>&1 || true
	states=$(sed -n 's/^ *\([0-9.e+]*\) states, stored.*/\1/p' said)
	took=$(sed -n 's/^pan: elapsed time \(.*\) seconds/\1/p' said)
	[ -n "$states" ] || { cat said; exit 1; }
}

failed() {
	bad=1
	cat said
	echo "gate.pml: $1: $2"
}

# true: the search came to its own end.
ended() { ! grep -qE 'Search not completed|max search depth too small|out of memory|reached -DMEMLIM' said; }

whole() {
	search "$opt" -w22 "$@"
	if ! grep -q 'errors: 0' said; then failed 'an error' "$*"; return; fi
	if ! ended; then failed 'not whole' "$*"; return; fi
	echo "gate.pml: whole:   $states states, $took s: $*"
}

# A bit or two for each state are no proof: how thinly the states lie in them is said (above 100: few were taken for others).
in_part() {
	seconds=$1
	shift
	search '-O0 -DBITSTATE' -w30 "$@"
	seconds=
	if ! grep -q 'errors: 0' said; then failed 'an error' "$*"; return; fi
	echo "gate.pml: in part: $states states, $took s, hash factor $(sed -n 's/^hash factor: \([0-9.]*\).*/\1/p' said), $(ended && echo 'to its end' || echo 'stopped'): $*"
}

# The agent's steps are tried first: there the mistakes are nearest.
found() {
	search '-O0 -DREVERSE -DMEMLIM=1400' -w20 "$@"
	if ! grep -q 'assertion violated' said; then failed 'planted and not found' "$*"; return; fi
	echo "gate.pml: planted: found after $states states, $took s: $*"
}

opt='-O0 -DMEMLIM=1400'
whole -DTURNS_1=3 -DTURNS_2=3 -DCANCELS=6
whole -DTURNS_1=2 -DTURNS_2=1 -DCANCELS=6 -DKILLS=1 -DSTOPS=1
whole -DCLOSES=1 -DKILLS=1 -DCANCELS=2
whole -DASKS=4 -DKILLS=1 -DAGENT_KILLS=1
whole -DASKS=4 -DLAPSES=1 -DKILLS=1
whole -DCONVERTS=2 -DCANCELS=4 -DKILLS=1 -DAGENT_KILLS=1
whole -DSESSIONS=3
whole -DOFFERS=6 -DTURNS_1=2 -DKILLS=1
whole -DOFFERS=6 -DCLOSES=1 -DKILLS=1
whole -DOFFERS=6 -DLAPSES=1
in_part 3 -DCLOSES=1 -DKILLS=1 -DAGENT_KILLS=1 -DCANCELS=6
in_part 3 -DASKS=4 -DCANCELS=6 -DCLOSES=1 -DLAPSES=1 -DKILLS=1 -DAGENT_KILLS=1 -DTURNS_1=2
found -DNO_HELP -DTURNS_1=2 -DSTOPS=1
found -DLATE_WAKE -DTURNS_1=2 -DSTOPS=1
found -DSWEEP_FIRST -DTURNS_1=2 -DKILLS=1
found -DONE_LOOK -DTURNS_1=2 -DLAPSES=1
found -DNO_VOID -DCLOSES=2 -DAGENT_KILLS=1
found -DGIVE_ONCE -DASKS=4 -DAGENT_KILLS=1
found -DBURY_WATCH -DKILLS=1
found -DOFFERS=6 -DTURNS_1=2 -DNO_DOUBT
found -DLAPSE_WATCH -DLAPSES=1
found -DKEEP_DIED -DCLOSES=1 -DKILLS=1

[ "${MODEL_LONG:-0}" != 0 ] || exit $bad
opt="-O2 -DCOLLAPSE -DMEMLIM=$long_mb"
whole -DTURNS_1=2 -DCANCELS=2 -DCLOSES=1 -DKILLS=1
whole -DCLOSES=1 -DKILLS=1 -DAGENT_KILLS=1
found -DGONE_SOON -DTURNS_1=2 -DCANCELS=2 -DCLOSES=1 -DKILLS=1
in_part 120 -DSESSIONS=3 -DCANCELS=4 -DCLOSES=1 -DKILLS=1 -DAGENT_KILLS=1
exit $bad
