#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Tests the Makefile. The upgrade tests build earlier releases below the build directory, whose dependency files name
# our objects with other headers. make must ignore those files, and still read its own. Also tests how many jobs make
# runs, what it builds for the demo, and when it uses a profile.
set -u
. tests/common.sh
make_work
object=$work/build/lib/strerror.o

# compiles [OPTION...]: whether make compiles the object.
compiles() { MAKEFLAGS='' make BUILD="$work/build" CFLAGS=-O0 "$@" "$object" | grep -c ' lib/strerror\.c' >/dev/null; }

compiles || fail 'the object is not compiled'
mkdir -p "$work/build/release/build/lib"
printf '%s: removed.h\nremoved.h:\n' "$object" >"$work/build/release/build/lib/strerror.d"
! compiles || fail 'the object is compiled again after an earlier release was built'
compiles -W lib/paxshm.h || fail 'the object is not compiled again after a change of its header'

jobs_with() { env -u MAKEFLAGS -u MAKELEVEL -u JOBS "$1" make -s BUILD="$work/build" --eval 'jobs:; @echo $(JOBS)' jobs; }
[ "$(jobs_with OMP_NUM_THREADS=1)" = "$(jobs_with OMP_NUM_THREADS=3)" ] || fail 'the build obeys OMP_NUM_THREADS'

MAKEFLAGS='' make -n BUILD="$work/build" demo >"$work/commands"
grep -q ' tests/demo/main\.c' "$work/commands" || fail 'make demo does not compile the demo'
! grep -qE ' -c (tools/paxctl|bench)/' "$work/commands" || fail 'make demo compiles programs that it does not run'

# trains ARGUMENT...: whether make would run the training, and compile the agent with its profile.
trains() {
	env -u PGO MAKEFLAGS='' make -n BUILD="$work/build" "$@" "$work/build/paxshmd" >"$work/commands"
	grep -q 'GCOV_PREFIX.*/training;' "$work/commands" && grep -q 'echo -fprofile-use .*/done' "$work/commands" &&
		grep -q 'agent/apply\.c .*@.*/profile/done' "$work/commands"
}
! gcc -x c -flto -c /dev/null -o "$work/lto.o" 2>/dev/null || trains CC=gcc || fail 'gcc builds paxshmd without a profile'
! trains PGO=no || fail 'PGO=no does not switch the profile off'
! trains SAN=address || fail 'a build with a sanitizer uses the profile'
! trains LDFLAGS=-fuse-ld=lld || fail "lld gets gcc's link-time objects"

# training_ends_with COMMAND: whether the build goes on after a training that runs this command.
training_ends_with() {
	rm -rf "$work/trial" && mkdir "$work/trial" && printf '#!/bin/sh\n%s\n' "$1" >"$work/trial/training"
	chmod +x "$work/trial/training"
	MAKEFLAGS='' make -s -o "$work/trial/training" BUILD="$work/trial" "$work/trial/profile/done" 2>/dev/null
}
training_ends_with 'exit 132' && [ ! -s "$work/trial/profile/done" ] || fail 'a build for a newer processor fails'
! training_ends_with 'exit 1' || fail 'a failure of the training is ignored'
! command -v clang-22 >/dev/null || ! trains CC=clang-22 || fail "clang gets the options of gcc's profile"

MAKEFLAGS='' make -s all-libraries WITHOUT=jansson 2>&1 | grep -q 'lacks.* jansson' || fail 'make check-ci may lack a library'
exit $bad
