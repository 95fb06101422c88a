#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# pool.pml under spin: the search is whole and finds no error; each planted mistake is found.
set -eu

command -v spin >/dev/null || { echo 'spin is missing: scripts/deps test'; exit 1; }
. tests/common.sh
make_work
cd "$work"

search() {
	spin "$@" -a "$top/tests/model/pool.pml" >said 2>&1 || { cat said; exit 1; }
	gcc -O1 -w -DSAFETY -o pan pan.c
	./pan -E -m100000 -w24 >said 2>&1 || true
	states=$(sed -n 's/^ *\([0-9.e+]*\) states, stored.*/\1/p' said)
}

search -DMUTANT=0
if ! grep -q 'errors: 0' said || grep -qE 'Search not completed|max search depth too small|out of memory' said; then
	cat said
	exit 1
fi
echo "pool.pml: whole: $states states"
for mutant in 1 2 3 4 5; do
	search -DMUTANT=$mutant
	grep -q 'assertion violated' said || { echo "pool.pml: mistake $mutant is not found"; exit 1; }
	echo "pool.pml: planted: $mutant found after $states states"
done
