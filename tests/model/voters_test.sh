#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# voters.pml under spin: each search is whole and finds no error; each planted mistake is found. MODEL_LONG=1 adds four hosts.
set -eu

command -v spin >/dev/null || { echo 'spin is missing: scripts/deps test'; exit 1; }
. tests/common.sh
make_work
cd "$work"

search() {
	spin "$@" -a "$top/tests/model/voters.pml" >said 2>&1 || { cat said; exit 1; }
	gcc -O1 -w -DSAFETY -DCOLLAPSE -o pan pan.c
	./pan -E -m100000 -w22 >said 2>&1 || true
	states=$(sed -n 's/^ *\([0-9.e+]*\) states, stored.*/\1/p' said)
}

whole() {
	search "$@"
	if ! grep -q 'errors: 0' said || grep -qE 'Search not completed|max search depth too small|out of memory' said; then
		cat said
		exit 1
	fi
	echo "voters.pml: whole: $states states: $*"
}

planted() {
	search "$@"
	grep -q 'assertion violated' said || { echo "voters.pml: not found: $*"; exit 1; }
	echo "voters.pml: planted: found after $states states: $*"
}

whole -DHOSTS=2 -DFIRST=1 -DLOSSES=2 -DCHANGES=3
whole -DHOSTS=3 -DFIRST=1 -DLOSSES=1 -DCHANGES=2
planted -DMUTANT=1 -DHOSTS=3 -DFIRST=1 -DLOSSES=1 -DCHANGES=3
for mutant in 2 3 4; do
	planted -DMUTANT=$mutant -DHOSTS=2 -DFIRST=1 -DLOSSES=1 -DCHANGES=2
done
[ "${MODEL_LONG:-0}" = 0 ] || whole -DHOSTS=4 -DFIRST=7 -DLOSSES=1 -DCHANGES=1
