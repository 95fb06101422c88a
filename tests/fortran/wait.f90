! SPDX-License-Identifier: Apache-2.0
! wait KEY SECONDS: for tests/cluster/spaces/spaces_wait_test.sh.
program wait_for_space
  use paxshm
  implicit none
  type(paxshm_session) :: s
  character(256) :: key, text
  real :: seconds
  integer :: ierr

  call get_command_argument(1, key)
  call get_command_argument(2, text)
  read (text, *) seconds
  if (seconds < 0) seconds = huge(seconds)
  call paxshm_open(s, ierr, timeout=seconds)
  if (ierr == PAXSHM_ENETUNREACH) stop 75
  call paxshm_lock(s, key, timeout=seconds)
  call paxshm_close(s)
end program
