#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# The upgrade tests build earlier releases below the build directory. Their dependency files name the same objects as
# ours, and other headers: make must not read them. It must still read its own.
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
exit $bad
