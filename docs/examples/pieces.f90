! SPDX-License-Identifier: Apache-2.0
! The processes share ten pieces of work, and at most four write at a time.
program pieces
  use paxshm
  implicit none
  type(paxshm_session) :: s
  type(paxshm_once) :: once
  type(paxshm_permit) :: writer
  character(200) :: marker, why
  integer :: piece, ierr

  call paxshm_open(s)
  do piece = 0, 9
    write (marker, '(a, i0)') 'done/', piece
    call paxshm_once_begin(s, marker, once, ierr, why, timeout=0)
    if (ierr /= 0 .and. ierr /= PAXSHM_ETIMEDOUT) print '(a)', trim(why)
    if (.not. once%needed) cycle  ! the piece is done, or another process has it
    call paxshm_acquire_permit(s, 'writers', 4, writer)
    print '(i0, a, i0)', piece, ' goes to file ', writer%number
    call paxshm_release_permit(s, writer)
    call paxshm_once_end(s, once)
  end do
end program
