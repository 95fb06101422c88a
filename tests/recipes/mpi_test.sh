#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tests the MPI recipe of docs/names.md: one job publishes its port under a name, and a job on another host finds it.
# It runs with Open MPI 4, or with the MPICH in $MPICH (tests/jobs/with-mpi). Debian 12's MPICH cannot open a port.
. tests/recipes/recipe.sh

for file in solver.c viewer.c switchboard.sh connected.sh; do install "$top/docs/examples/$file" .; done
export CPATH="$top/lib" LIBRARY_PATH="$BUILD" LD_LIBRARY_PATH="$BUILD"

two_jobs() { # MPI COMPILER STARTER
	for job in solver viewer; do status "$1: $job.c" 0 "$2" -Wall -Wextra -Werror -o $job $job.c -lpaxshm; done
	PAXSHM_SOCKET=$one "$3" -n 2 ./solver >solver.out 2>&1 &
	solver=$!
	status "$1: the viewer finds the solver" 0 via "$two" timeout 60 "$3" -n 2 ./viewer
	wait $solver || fail "$1: the solver: $(cat solver.out)"
	[ "$(grep -c 'rank [01] was asked 42' solver.out)" = 2 ] || fail "$1: two ranks were asked: $(cat solver.out)"
}

if [ -n "${MPICH:-}" ]; then
	export MPIR_CVAR_CH4_NETMOD=ofi MPICH_CC=gcc LD_RUN_PATH="$MPICH/lib"
	two_jobs MPICH "$MPICH/bin/mpicc" "$MPICH/bin/mpiexec"
	exit $bad
fi

needs 'two MPI jobs with Open MPI' mpicc.openmpi mpirun.openmpi ompi-server
ln -s "$(command -v mpirun.openmpi)" mpirun

# Without these settings, Open MPI refuses root, more ranks than cores, and loopback networks.
export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1 OMPI_MCA_rmaps_base_oversubscribe=1 \
	OMPI_MCA_oob_tcp_if_include=lo OMPI_MCA_btl_tcp_if_include=lo
two_jobs 'Open MPI' mpicc.openmpi connected.sh
status 'the switchboard ends' 0 paxctl stop switchboard

exit $bad
