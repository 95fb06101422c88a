#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# The table of features has a figure in each cell, leaves out a language that was not built, and cleans up.
# A pool is tried only with one feature, because its syncs take long.
# shellcheck disable=SC2031
set -u

. tests/common.sh
needs 'the table of features' "${PYTHON:-python3}"
has_json || skip_rest
if readelf -d "$BUILD/paxctl" | grep -q 'NEEDED.*lib[at]san'; then
	skip 'the table of features (Python cannot load an extension that is built with a sanitizer)'
fi
make_work
cd "$work" || exit 1
mkdir tmp

# table ROWS WORD...: checks the selection, whose output has ROWS rows for C.
table() {
	rows=$1
	shift
	status "$*" 0 env TMPDIR="$work/tmp" "${PYTHON:-python3}" -B "$top/bench/features/table.py" \
		--seconds 0 --small 1 --save csv "$@"
	[ "$(grep -c ',C,' csv)" = "$rows" ] || fail "$*: not $rows rows for C: $(cat csv)"
	! sed 1d csv | grep -vE '(,[1-9][0-9]*){4}$' || fail "$*: a cell has no figure"
	[ -z "$(ls -A tmp)" ] || fail "$*: files are left behind"
}

table 12 job
for interface in C++ Fortran Python asyncio paxctl; do
	grep -qF ",$interface," csv || grep -F "$interface is left out" out || fail "$interface has no row"
done
table 2 pool nfs C several

mkdir -p partial/features
ln -s "$BUILD/paxctl" "$BUILD/paxshmd" partial
ln -s "$BUILD/features/c" partial/features
BUILD=$work/partial
table 1 job warm C Fortran
grep -q '^Fortran is left out' out || fail "a missing probe is not reported: $(cat out)"

exit $bad
