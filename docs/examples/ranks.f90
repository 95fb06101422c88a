! SPDX-License-Identifier: Apache-2.0
! MPI ranks take turns. The program starts the agents itself, so it needs only mpirun.
program ranks
  use mpi_f08
  use paxshm
  use paxshm_mpi
  implicit none
  type(paxshm_session) :: s
  integer :: ierr

  call MPI_Init(ierr)
  call paxshm_mpi_open(MPI_COMM_WORLD, s)
  call paxshm_lock(s, 'output')
  print '(a)', 'one rank at a time'
  call paxshm_unlock(s, 'output')
  call paxshm_mpi_close(MPI_COMM_WORLD, s)
  call MPI_Finalize(ierr)
end program
