! SPDX-License-Identifier: Apache-2.0
! The processes share ten pieces of work, and at most four write at a time.
program pieces
  use paxshm
  implicit none
  type(paxshm_session) :: s
  type(paxshm_each) :: each
  type(paxshm_permit) :: writer
  character(8) :: items(10)
  integer :: i

  write (items, '(i0)') (i, i = 0, 9)
  call paxshm_open(s)
  call paxshm_each_open(s, items, 'done/{}', each)
  do
    call paxshm_each_next(s, each)  ! stops the program if a piece has failed
    if (.not. each%has_piece) exit
    call paxshm_acquire_permit(s, 'writers', 4, writer)
    print '(2a, i0)', each%item, ' goes to file ', writer%number
    call paxshm_release_permit(s, writer)
    call paxshm_each_done(s, each)
  end do
  call paxshm_each_close(s, each)
end program
