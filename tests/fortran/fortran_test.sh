#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# The Fortran module agrees with paxshm.h and is clean under strict warnings, the programs of docs/fortran.md work as
# printed, and module.f90 passes. FC and STRICT select another compiler and its options.
# shellcheck disable=SC2016,SC2086
. tests/examples/installed.sh
page=docs/fortran.md
export FC="${FC:-gfortran}"
src=$(pkg-config --variable=includedir paxshm)

# Without a compiler, or with one that fails, the source is still installed. The record of the build's flags must stay,
# or the next make would rebuild the programs under other tests.
for compiler in no-such-compiler false; do
	status "FC=$compiler" 0 make -s -C "$top" -o lib -o tools -o "$BUILD/flags" all install-fortran BUILD="$BUILD" \
		FORTRAN_BUILD="$work/unbuilt" FC=$compiler WERROR= PREFIX="$work/$compiler" DESTDIR=
	[ "$(cd $compiler && find . -type f | sort | xargs)" = './include/paxshm.f90 ./include/paxshm_mpi.f90' ] ||
		fail "FC=$compiler installs $(find $compiler -type f)"
done

needs Fortran "${FC%% *}" gfortran
strict="${STRICT:--std=f2008 -Wall -Wextra -Wpedantic -Wimplicit-interface -Werror -fcheck=all} -fopenmp"

awk -f "$top/tests/fortran/compare.awk" "$src/paxshm.f90" "$src/paxshm_mpi.f90"
status layout.c 0 sh -c "${CC:-gcc} layout.c -o layout $flags && ./layout >layout.c.out"
status layout.f90 0 sh -c "$FC layout.f90 -o layout && ./layout >layout.f90.out"
status 'constants and structures are those of paxshm.h' 0 diff layout.c.out layout.f90.out
grep -q '^struct_grant.token 8$' layout.c.out && grep -q '^PAXSHM_ESTALE -' layout.c.out || fail 'nothing was compared'

for file in append.f90 'Build and run' 'compile the source'; do recipe "$file"; done
cp "$top"/docs/examples/*.f90 .
status 'the first program' 0 env -u PAXSHM_SOCKET -u PAXSHM_CLUSTER sh -e 'Build and run'
[ "$(wc -l <results.txt)" = 3 ] || fail "three programs wrote: $(cat results.txt)"
status 'compile the source' 0 sh -e 'compile the source'
waits_for_lock "$(pwd -P)/results.txt" ./append
waits_for_other_job results.txt ./append || bad=1
status 'an error without ierr' 1 env PAXSHM_SOCKET="$work/none" ./append
says 'an error without ierr' "^paxshm: .*$work/none"

status paxshm.f90 0 $FC $strict -c "$src/paxshm.f90"
# gfortran keeps some hidden variables in static memory, where threads would share them.
! nm paxshm.o | grep ' b ' || fail 'the module has static variables'
for program in threads.f90 pieces.f90 tickets.f90 "$top/tests/fortran/module.f90" \
	"$top/tests/fortran/join.f90" "$top/tests/fortran/wait.f90" "$top/tests/fortran/each.f90"; do
	status "$program" 0 $FC $strict "$program" paxshm.o -o "$(basename "$program" .f90)" $flags
done
status wait.f90 0 env -C "$top" tests/cluster/spaces/spaces_wait_test.sh "$work/wait"
sed -n '/^not tried: /p' out
status threads.f90 0 env OMP_NUM_THREADS=4 ./threads
[ "$(sort -u out | grep -c '^writing with token')" = 4 ] || fail "four threads wrote: $(cat out)"
shares_out_pieces ./pieces
status each.f90 0 timeout 100 ./each
hands_out_tickets ./tickets
joins_a_pool ./join

status module.f90 0 env OMP_WAIT_POLICY=passive timeout 100 ./module

# module.f90 has ended two hosts, so its second run needs a new cluster.
mkdir wide && cd wide || exit 1
status '8-byte integers' 0 gfortran -fdefault-integer-8 -fcheck=all -fopenmp "$src/paxshm.f90" \
	"$top/tests/fortran/module.f90" -o module $flags
status 'module.f90 with 8-byte integers' 0 env OMP_WAIT_POLICY=passive paxcluster run -- \
	sh -c 'PAXSHM_SOCKET=$PAXSHM_SOCKET_1 exec timeout 100 ./module'
exit $bad
