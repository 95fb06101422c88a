# SPDX-License-Identifier: Apache-2.0
#
# Functions that search the Promela file $model with spin. A test may set $cflags for the verifier, and $hash_bits for
# the size of its hash table.
# shellcheck shell=sh disable=SC2086,SC2154

. tests/common.sh
needs 'the model' spin gcc
make_work
cd "$work" || exit 1

search() {
	spin "$@" -a "$top/tests/model/$model" >said 2>&1 || { cat said; exit 1; }
	gcc -O1 -w -DSAFETY ${cflags:-} -o pan pan.c
	./pan -E -m100000 -w"${hash_bits:-22}" >said 2>&1 || true
	states=$(sed -n 's/^ *\([0-9.e+]*\) states, stored.*/\1/p' said)
}

whole() {
	search "$@"
	if ! grep -q 'errors: 0' said || grep -qE 'Search not completed|max search depth too small|out of memory' said; then
		cat said
		exit 1
	fi
	echo "$model: whole: $states states: $*"
}

planted() {
	search "$@"
	grep -q 'assertion violated' said || { echo "$model: not found: $*"; exit 1; }
	echo "$model: planted: found after $states states: $*"
}
