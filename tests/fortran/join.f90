! SPDX-License-Identifier: Apache-2.0
!
! join POOL KEY: holds the lock in the pool while a child process lists the locks.
program join
  use paxshm
  implicit none
  type(paxshm_session) :: s
  character(255) :: pool, key

  call get_command_argument(1, pool)
  call get_command_argument(2, key)
  call paxshm_join(pool)
  call paxshm_open(s)
  call paxshm_lock(s, key)
  call execute_command_line('paxctl status && paxctl ls')
end program
