! SPDX-License-Identifier: Apache-2.0
! OpenMP threads take turns, and each waits for at most 30 s.
program threads
  use, intrinsic :: iso_fortran_env, only: int64
  use paxshm
  implicit none
  type(paxshm_session) :: s
  character(200) :: why
  integer(int64) :: token
  integer :: ierr

  call paxshm_open(s)
  !$omp parallel private(ierr, why, token)
  call paxshm_lock(s, 'table', ierr, why, timeout=30, token=token)
  if (ierr == 0) then
    print '(a, i0)', 'writing with token ', token
    call paxshm_unlock(s, 'table')
  else
    print '(a)', trim(why)
  end if
  !$omp end parallel
end program
