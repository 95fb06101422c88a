#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# The MPI programs of docs/fortran.md and docs/cxx.md as printed, on three Slurm nodes without agents. The MPI is Open
# MPI, or the MPICH that is installed below the folder $MPICH; FC is then the compiler that built its modules.
# shellcheck disable=SC2016
. tests/common.sh
if [ -n "${MPICH:-}" ]; then
	tool=$MPICH/bin/%s visible=$MPICH
	settings="LD_LIBRARY_PATH=$MPICH/lib MPICH_CXX=g++ MPICH_FC=${FC:-gfortran}"
	settings="$settings MPIR_CVAR_CH4_NETMOD=ofi FI_PROVIDER=tcp"
else # the nodes share few cores, so a rank that polls must yield
	needs MPI mpifort.openmpi
	tool=%s.openmpi
	settings='OMPI_MCA_mpi_yield_when_idle=1 OMPI_MCA_hwloc_base_binding_policy=none OMPI_MCA_pml=ob1'
	settings="$settings OMPI_MCA_btl=self,tcp OMPI_MCA_btl_tcp_if_include=eth0"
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

# printed N PATTERN: checks that exactly N lines of the output match.
printed() {
	[ "$(grep -c "$2" out)" = "$1" ] || fail "not $1 times \"$2\": $(cat out)"
}

page=docs/fortran.md
for file in ranks.f90 'Build it with MPI'; do recipe "$file"; done
job 'sh -e "Build it with MPI"'
printed 3 '^one rank at a time'

# The same program with `use mpi`, whose communicators are integers. A rank fails if another holds the lock with it.
sed "s/use mpi_f08/use mpi/; s/^  print .*/&; call execute_command_line('mkdir in \&\& sleep 0.2 \&\& rmdir in')/" \
	ranks.f90 >older.f90
user sh -ec 'mpifort -std=f2008 -Wall -Wextra -Werror -c usr/include/paxshm.f90 usr/include/paxshm_mpi.f90
	mpifort older.f90 paxshm.o paxshm_mpi.o -o older $(pkg-config --libs paxshm)'
job 'mpirun ./older'
printed 6 '^one rank at a time'
printed 0 mkdir
job '! PAXSHM_PAXSHMD=/nowhere mpirun ./older'
grep -q '^paxshm: .*/nowhere' out || fail "without paxshmd: $(cat out)"

page=docs/cxx.md
recipe ranks.cpp
user sh -c 'mpicxx -std=c++17 ranks.cpp -o ranks $(pkg-config --cflags --libs paxshm)'
job 'mpirun ./ranks'
printed 6 '^one rank at a time'
exit $bad
