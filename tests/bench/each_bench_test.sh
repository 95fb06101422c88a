#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# The benchmark of paxctl each prints its figures and cleans up. It waits for the agent's end after each of its runs, so
# only LONG=1 runs the parts that have many.
# shellcheck disable=SC2031
set -u

. tests/common.sh
needs 'the benchmark of paxctl each' "${PYTHON:-python3}" parallel strace
make_work
cd "$work" || exit 1
mkdir tmp

# part NAME PATTERN COUNT: runs a part at a small size, and expects so many rows with that pattern and a figure.
part() {
	status "$1" 0 env TMPDIR="$work/tmp" "${PYTHON:-python3}" -B "$top/bench/each.py" \
		--pieces 20 --finished 100 --rounds 1 "$1"
	[ "$(grep -cE "$2 +[0-9]+\.[0-9]{2} " out)" = "$3" ] || fail "$1: not $3 rows with \"$2\": $(cat out)"
	[ -z "$(ls -A tmp)" ] || fail "$1: files are left behind"
}

part speed 'ratio to paxctl' 4
if [ -n "${LONG:-}" ]; then
	part growth ratio 3
	part calls 'workers: [0-9]+' 3
	! grep -E 'workers: .* 0\.00' out || fail 'a kind of call was not recognized in the trace'
fi

exit $bad
