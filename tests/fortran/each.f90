! SPDX-License-Identifier: Apache-2.0
! Tests the calls paxshm_each_* in the working directory. The tests of lib/each cover how workers share a list.
program each_test
  use paxshm
  implicit none
  character(8), parameter :: items(3) = [character(8) :: 'a', 'b b', 'c']
  type(paxshm_session) :: s
  type(paxshm_each) :: each, other, third
  character(200) :: why
  integer :: ierr, unit

  call paxshm_open(s)

  ! Only the second piece is marked, so the others fail.
  call paxshm_each_open(s, items, 'out.d/{}.out  ', each)
  do
    call paxshm_each_next(s, each, ierr, why)
    if (.not. each%has_piece) exit
    call check(each%item == items(each%index), 'the index is that of the item')
    call check(each%output == 'out.d/'//trim(items(each%index))//'.out', 'the output has no trailing blanks')
    if (each%index == 2) call paxshm_each_done(s, each)
  end do
  call check(ierr == PAXSHM_INCOMPLETE, 'the end is an error')
  call check(why == 'paxshm: these pieces are not done: "a" and 1 more', why)
  call paxshm_each_done(s, each, ierr)
  call check(ierr == PAXSHM_EINVAL, 'there is no piece to mark')
  call paxshm_each_close(s, each)
  call check(all(each%undone == [1, 3]), 'the failed items are listed')
  call paxshm_each_next(s, each, ierr)
  call check(ierr == PAXSHM_EINVAL, 'a closed list has no piece')

  ! A second worker waits for the piece of the first, and gets it when that one closes.
  call paxshm_each_open(s, items(:1), 'out.d/{}.out', each)
  call paxshm_each_open(s, items(:1), 'out.d/{}.out', other, leave=.true.)
  call paxshm_each_next(s, each)
  call paxshm_each_next(s, other, ierr, timeout=0.5)
  call check(each%has_piece .and. ierr == PAXSHM_ETIMEDOUT, 'the piece is taken')
  call paxshm_each_open(s, items(:1), 'out.d/{}.out', third, leave=.true.)
  call paxshm_each_next(s, third, timeout=60)
  call check(.not. third%has_piece, 'only one idle worker stays')
  call paxshm_each_close(s, third)
  call paxshm_each_close(s, each)
  call paxshm_each_next(s, other)
  call check(other%has_piece, 'a killed piece is begun again')
  call paxshm_each_done(s, other)
  call paxshm_each_close(s, other)
  call check(finish_all() == 1, 'only the last piece is left')

  open (newunit=unit, file='reference')
  close (unit)
  call check(finish_all(['reference'], 'v1') == 3, 'a stamp repeats the work')
  call check(finish_all(['reference'], 'v1') == 0, 'the same stamp does not')
  call check(finish_all(stamp='v1') == 3, 'the inputs count')

  call paxshm_each_open(s, items, 'clean/{}', each, clean=.true., max_failures=1)
  call paxshm_each_next(s, each)
  call paxshm_each_done(s, each, ierr)
  call check(ierr == PAXSHM_ENOENT, 'clean requires the output')
  call paxshm_each_next(s, each, ierr)
  call check(ierr == PAXSHM_TOO_MANY_FAILURES, 'the worker stops')
  call paxshm_each_close(s, each)

  call paxshm_each_open(s, items, 'one', each, ierr, why)
  call check(ierr == PAXSHM_EINVAL .and. index(why, 'the same output') > 0, why)
  call paxshm_each_close(s, each)

contains

  subroutine check(holds, what)
    logical, intent(in) :: holds
    character(*), intent(in) :: what

    if (holds) return
    print '(2a)', 'failed: ', trim(what)
    error stop 1
  end subroutine

  ! Does all pieces, and returns how many there were.
  integer function finish_all(inputs, stamp) result(n)
    character(*), intent(in), optional :: inputs(:), stamp

    n = 0
    call paxshm_each_open(s, items, 'out.d/{}.out', each, inputs=inputs, stamp=stamp)
    do
      call paxshm_each_next(s, each)
      if (.not. each%has_piece) exit
      n = n + 1
      if (present(stamp)) then
        open (newunit=unit, file=each%output)
        close (unit)
      end if
      call paxshm_each_done(s, each)
    end do
    call paxshm_each_close(s, each)
  end function
end program
