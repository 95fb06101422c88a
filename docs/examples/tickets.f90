! SPDX-License-Identifier: Apache-2.0
! The process with an argument hands out numbers, and the others ask for one.
program tickets
  use paxshm
  implicit none
  type(paxshm_session) :: s
  type(paxshm_message) :: request
  character(:), allocatable :: address, reply
  integer :: n = 0

  call paxshm_open(s)
  if (command_argument_count() > 0) then
    call paxshm_register(s, 'tickets')
    do
      call paxshm_recv(s, request)
      n = n + 1
      call paxshm_reply(s, request, transfer(n, repeat(' ', storage_size(n) / 8)))
    end do
  end if
  call paxshm_find(s, 'tickets', address)
  call paxshm_call(s, 'tickets', 'next', reply)
  print '(i0)', transfer(reply, n)
end program
