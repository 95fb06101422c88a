#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# The demo passes and leaves no files behind. It fails if one of its programs takes another lock than the rest.
set -u

. tests/common.sh
make_work
mkdir "$work/tmp"

demo() { TMPDIR=$work/tmp "$BUILD/paxcluster" run --config host_lease_ms=3000 -- env "$@" "$BUILD/demo" >"$work/said" 2>&1; }

demo || fail "$(cat "$work/said")"
demo PAXSHM_DEMO_CHEAT=1 && fail "a program without the lock was not noticed: $(cat "$work/said")"
[ -z "$(ls -A "$work/tmp")" ] || fail "left behind: $(ls -A "$work/tmp")"
exit $bad
