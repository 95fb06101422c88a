! SPDX-License-Identifier: Apache-2.0
program first
  use paxshm
  implicit none
  type(paxshm_session) :: s
  integer :: u

  call paxshm_open(s)
  call paxshm_lock(s, 'results.txt')
  open (newunit=u, file='results.txt', position='append')
  write (u, '(a)') 'hello from Fortran'
  close (u)
  call paxshm_unlock(s, 'results.txt')
  call paxshm_close(s)
end program
