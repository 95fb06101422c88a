#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Programs in C and C++ that were built with the headers and the shared library of the previous release run with this
# library and these agents. Their sources come from that release, too.
# shellcheck disable=SC2086
set -u

. tests/cluster/rigs/old_release.sh
build_old "build/libpaxshm.so.$old_release"
. tests/examples/installed.sh
CXX=${CXX:-g++}
old_flags="-pthread -I$old -I$old/lib -I$old/lib/cxx -L$old/build -lpaxshm"

symbols() { nm -D --defined-only --with-symbol-versions "$1/libpaxshm.so" | sed 's/.* //; s/@@/@/'; }
symbols "$LD_LIBRARY_PATH" >new.symbols
! symbols "$old/build" | grep -vxFf new.symbols || fail 'these symbols are gone'

status 'build counting' 0 ${CC:-cc} "$old/tests/programs/counting.c" -o counting $old_flags
status 'threads count under a lock' 0 ./counting close
# This proves that the programs load the new library: the agent refuses the old one.
LD_LIBRARY_PATH=$old/build ./counting 2>/dev/null && fail 'the library of the previous release is not refused'

needs C++ "${CXX%% *}"
for program in pieces tickets; do
	status "build $program" 0 $CXX -std=c++17 "$old/docs/examples/$program.cpp" -o $program $old_flags
done
shares_out_pieces ./pieces
hands_out_tickets ./tickets
exit $bad
