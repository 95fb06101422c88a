#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# The MPI programs of docs/fortran.md and docs/cxx.md work as printed, with the MPI that is first in PATH.
# shellcheck disable=SC2086
. tests/examples/installed.sh
has 'MPI in Fortran and C++' mpifort mpicxx mpirun || exit 0
src=$(pkg-config --variable=includedir paxshm)

# Open MPI refuses root, more ranks than cores, and networks that are loopback, unless told otherwise.
export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1 OMPI_MCA_rmaps_base_oversubscribe=1 \
	OMPI_MCA_oob_tcp_if_include=lo OMPI_MCA_btl_tcp_if_include=lo

# three_ranks WHAT COMMAND...: the ranks find no agent, and start one.
three_ranks() {
	what=$1
	shift
	status "$what" 0 env -u PAXSHM_SOCKET timeout 60 "$@"
	[ "$(grep -c '^one rank at a time' out)" = 3 ] || fail "$what: $(cat out err)"
}

page=docs/fortran.md
for file in ranks.f90 'Build it with MPI'; do recipe "$file"; done
three_ranks 'use mpi_f08' sh -e 'Build it with MPI'

status paxshm_mpi.f90 0 mpifort -std=f2008 -Wall -Wextra -Wpedantic -Werror -c "$src/paxshm.f90" "$src/paxshm_mpi.f90"
sed 's/use mpi_f08/use mpi/' ranks.f90 >older.f90
status older.f90 0 mpifort older.f90 paxshm.o paxshm_mpi.o -o older $flags
three_ranks 'use mpi' mpirun -n 3 ./older
waits_for_lock output mpirun -n 2 ./older
status 'an agent is missing' 1 timeout 60 mpirun -n 1 ./older : -n 1 env PAXSHM_SOCKET="$work/none" ./older
says 'an agent is missing' '^paxshm: .*none'

page=docs/cxx.md
recipe ranks.cpp
status ranks.cpp 0 mpicxx -std=c++17 ranks.cpp -o ranks $flags
three_ranks C++ mpirun -n 3 ./ranks
exit $bad
