#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# The MPI programs of docs/fortran.md and docs/cxx.md as printed, on three Slurm nodes without agents. The MPI is
# Debian's Open MPI, or the one in $OPENMPI or $MPICH: see tests/jobs/with-mpi.
# shellcheck disable=SC2016
. tests/common.sh
if [ -n "${MPICH:-}" ]; then
	tool=$MPICH/bin/%s visible=$MPICH
	settings="LD_LIBRARY_PATH=$MPICH/lib MPICH_CXX=g++ MPICH_FC=${MPICH_FC:-${FC:-gfortran}}"
	settings="$settings MPIR_CVAR_CH4_NETMOD=ofi FI_PROVIDER=tcp"
else # the nodes share few cores, so a rank that polls must yield
	tool=%s.openmpi
	if [ -n "${OPENMPI:-}" ]; then tool=$OPENMPI/bin/%s visible=$OPENMPI; else needs MPI mpifort.openmpi; fi
	settings='OMPI_MCA_mpi_yield_when_idle=1 OMPI_MCA_hwloc_base_binding_policy=none OMPI_MCA_pml=ob1'
	settings="$settings OMPI_MCA_btl=self,tcp OMPI_MCA_btl_tcp_if_include=eth0 OMPI_CXX=g++ OMPI_FC=${FC:-gfortran}"
fi
. tests/examples/nodes.sh
for program in mpifort mpicxx mpirun; do
	# shellcheck disable=SC2059
	printf "#!/bin/sh\n$settings exec $tool \"\$@\"\n" $program >bin/$program
	chmod 755 bin/$program
done

job() {
	user sbatch --wait --nodes=3 --ntasks=6 --wrap "$1"
}

# printed N PATTERN: checks that the output has exactly N matches. It does not count lines, because mpirun can forward
# one rank's newline after the next rank's text.
printed() {
	[ "$(grep -o "$2" out | wc -l)" = "$1" ] || fail "not $1 times \"$2\": $(cat out)"
}

page=docs/fortran.md
recipe 'Build it with MPI'
cp "$top"/docs/examples/ranks.* .
job 'sh -e "Build it with MPI"'
printed 3 'one rank at a time'

# The same program with `use mpi`, whose communicators are integers. A rank fails if another holds the lock with it.
sed "s/use mpi_f08/use mpi/; s/^  print .*/&; call execute_command_line('mkdir in \&\& sleep 0.2 \&\& rmdir in')/" \
	ranks.f90 >older.f90
user sh -ec 'mpifort -std=f2008 -Wall -Wextra -Werror -c usr/include/paxshm.f90 usr/include/paxshm_mpi.f90
	mpifort older.f90 paxshm.o paxshm_mpi.o -o older $(pkg-config --libs paxshm)'
job 'mpirun ./older'
printed 6 'one rank at a time'
printed 0 mkdir
job '! PAXSHM_PAXSHMD=/nowhere mpirun ./older'
grep -q '^paxshm: .*/nowhere' out || fail "without paxshmd: $(cat out)"

# Both programs with integers that are wider than MPI's.
for program in ranks older; do
	sed 's/integer :: ierr/integer(kind(MPI_SUCCESS)) :: ierr/' $program.f90 >wide.f90
	user sh -c 'mpifort -fdefault-integer-8 usr/include/paxshm.f90 usr/include/paxshm_mpi.f90 wide.f90 -o wide \
		$(pkg-config --libs paxshm)'
	job 'mpirun ./wide'
	printed 6 'one rank at a time'
	printed 0 mkdir
done

user sh -c 'mpicxx -std=c++17 ranks.cpp -o ranks $(pkg-config --cflags --libs paxshm)'
job 'mpirun ./ranks'
printed 6 'one rank at a time'
exit $bad
