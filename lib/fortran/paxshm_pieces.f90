! SPDX-License-Identifier: Apache-2.0
!
! A list of pieces that any number of workers share: paxshm_each(3). Programs get these names from the module paxshm.
module paxshm_pieces
  use paxshm_c
  implicit none
  private

  public :: paxshm_each, paxshm_each_open, paxshm_each_next, paxshm_each_done, paxshm_each_close
  public :: PAXSHM_INCOMPLETE, PAXSHM_TOO_MANY_FAILURES

  integer, parameter :: PAXSHM_INCOMPLETE = -42
  integer, parameter :: PAXSHM_TOO_MANY_FAILURES = -52
  integer, parameter :: FLAG_LEAVE = 1 ! PAXSHM_EACH_LEAVE

  type, bind(c) :: struct_each_options
    integer(c_int32_t) :: size = 0
    integer(c_int32_t) :: flags = 0
    type(c_ptr) :: items = c_null_ptr
    integer(c_size_t) :: n_items = 0
    type(c_ptr) :: output = c_null_ptr
    type(c_ptr) :: outputs = c_null_ptr
    type(c_ptr) :: inputs = c_null_ptr
    type(c_ptr) :: stamp = c_null_ptr
    integer(c_int32_t) :: n_inputs = 0
    integer(c_int32_t) :: max_failures = 0
  end type

  type, bind(c) :: struct_piece
    integer(c_int32_t) :: size = 0
    integer(c_int32_t) :: state = 0
    integer(c_int32_t) :: index = 0
    integer(c_int32_t) :: number = 0
    type(c_ptr) :: item = c_null_ptr
    type(c_ptr) :: output = c_null_ptr
  end type

  ! The library reads these until the close.
  type :: list_strings
    type(input_strings) :: items_and_output, inputs_and_stamp
  end type

  ! One worker. Do not use a copy: both would refer to one handle.
  type :: paxshm_each
    logical :: has_piece = .false.            ! the caller is to do the piece, and then to call paxshm_each_done
    integer :: index = 0                      ! of the piece's item in the array, from 1
    character(:), allocatable :: item, output ! of the piece
    integer, allocatable :: undone(:)         ! after PAXSHM_INCOMPLETE, the indexes of the items that are not done
    type(c_ptr), private :: handle = c_null_ptr
    type(list_strings), pointer, private :: strings => null()
  end type

  interface
    integer(c_int) function c_each_open(s, options, each) bind(c, name='paxshm_each_open')
      import
      type(c_ptr), value :: s
      type(struct_each_options), intent(in) :: options
      type(c_ptr), intent(inout) :: each
    end function

    integer(c_int) function c_each_next(each, deadline, piece) bind(c, name='paxshm_each_next')
      import
      type(c_ptr), value :: each
      integer(c_int64_t), value :: deadline
      type(struct_piece), intent(inout) :: piece
    end function

    integer(c_int) function c_each_next_undone(each, cursor, piece) bind(c, name='paxshm_each_next_undone')
      import
      type(c_ptr), value :: each
      integer(c_int32_t), intent(inout) :: cursor
      type(struct_piece), intent(inout) :: piece
    end function

    integer(c_int) function c_each_done(each) bind(c, name='paxshm_each_done')
      import
      type(c_ptr), value :: each
    end function

    integer(c_int) function c_each_close(each) bind(c, name='paxshm_each_close')
      import
      type(c_ptr), value :: each
    end function
  end interface

contains

  ! Checks the list, and begins no piece. `output` and `inputs` may have the fields of paxctl-each(1).
  recursive subroutine paxshm_each_open(s, items, output, each, ierr, errmsg, inputs, stamp, clean, resume, leave, &
                                        max_failures)
    type(paxshm_session), intent(in) :: s
    character(*), intent(in) :: items(:), output
    type(paxshm_each), intent(out) :: each
    integer, intent(out), optional :: ierr
    character(*), intent(inout), optional :: errmsg
    character(*), intent(in), optional :: inputs(:), stamp
    logical, intent(in), optional :: clean, resume, leave
    integer, intent(in), optional :: max_failures
    type(struct_each_options) :: options
    type(struct_inputs) :: list, from
    integer(c_int) :: rc

    each%item = ''
    each%output = ''
    allocate (each%undone(0))
    if (.not. c_associated(s%handle)) then
      call finish(s, int(PAXSHM_EINVAL, c_int), 'open a list', '', ierr, errmsg)
      return
    end if
    allocate (each%strings)
    call describe_inputs(items, output, each%strings%items_and_output, list)
    call describe_inputs(inputs, stamp, each%strings%inputs_and_stamp, from)
    options = struct_each_options(items=list%paths, n_items=list%n_paths, output=list%stamp, inputs=from%paths, &
                                  n_inputs=from%n_paths, stamp=from%stamp)
    options%size = int(storage_size(options) / 8, c_int32_t)
    if (is_true(clean)) options%flags = options%flags + PAXSHM_ONCE_CLEAN
    if (is_true(resume)) options%flags = options%flags + PAXSHM_ONCE_RESUME
    if (is_true(leave)) options%flags = options%flags + FLAG_LEAVE
    if (present(max_failures)) options%max_failures = int(max_failures, c_int32_t)
    rc = c_each_open(s%handle, options, each%handle)
    if (rc < 0) deallocate (each%strings)
    call finish_open(rc, ierr, errmsg)
  end subroutine

  ! Fails the previous piece unless it is done, and waits for another. At the end, each%has_piece is false.
  recursive subroutine paxshm_each_next(s, each, ierr, errmsg, timeout)
    type(paxshm_session), intent(in) :: s
    type(paxshm_each), intent(inout) :: each
    integer, intent(out), optional :: ierr
    character(*), intent(inout), optional :: errmsg
    class(*), intent(in), optional :: timeout
    type(struct_piece) :: piece
    integer(c_int64_t) :: deadline
    integer(c_int) :: rc

    each%has_piece = .false.
    if (.not. is_open(s, each)) then
      call fail(int(PAXSHM_EINVAL, c_int), 'cannot take a piece: the list or its session is not open', ierr, errmsg)
      return
    end if
    piece%size = int(storage_size(piece) / 8, c_int32_t)
    rc = deadline_after(timeout, deadline)
    if (rc == 0) rc = c_each_next(each%handle, deadline, piece)
    if (rc == 1) then
      each%has_piece = .true.
      each%index = piece%index + 1
      call copy_string(piece%item, each%item)
      call copy_string(piece%output, each%output)
    end if
    if (rc == PAXSHM_INCOMPLETE) then
      call report_undone(each, ierr, errmsg)
    else
      call finish(s, rc, 'take a piece', '', ierr, errmsg)
    end if
  end subroutine

  ! Marks the piece as done, and releases its lock. After an error, the piece is not done, and the worker may go on.
  recursive subroutine paxshm_each_done(s, each, ierr, errmsg)
    type(paxshm_session), intent(in) :: s
    type(paxshm_each), intent(inout) :: each
    integer, intent(out), optional :: ierr
    character(*), intent(inout), optional :: errmsg
    integer(c_int) :: rc

    if (.not. (each%has_piece .and. is_open(s, each))) then
      call fail(int(PAXSHM_EINVAL, c_int), 'cannot finish a piece: the worker has none', ierr, errmsg)
      return
    end if
    each%has_piece = .false.
    rc = c_each_done(each%handle)
    if (any(rc == [PAXSHM_ESTALE, PAXSHM_ENETUNREACH, PAXSHM_ETXTBSY])) then
      call finish(s, rc, 'rely on', each%output, ierr, errmsg)
    else
      call finish_file(rc, 'finish the output', each%output, ierr, errmsg)
    end if
  end subroutine

  ! Ends the worker, and keeps each%undone. A piece that is not done counts as killed. Call it before paxshm_close.
  recursive subroutine paxshm_each_close(s, each, ierr, errmsg)
    type(paxshm_session), intent(in) :: s
    type(paxshm_each), intent(inout) :: each
    integer, intent(out), optional :: ierr
    character(*), intent(inout), optional :: errmsg
    integer(c_int) :: rc

    rc = 0
    if (c_associated(each%handle)) rc = PAXSHM_EINVAL
    if (is_open(s, each)) rc = c_each_close(each%handle)
    if (associated(each%strings)) deallocate (each%strings)
    each%handle = c_null_ptr
    each%has_piece = .false.
    call finish(s, rc, 'close a list', '', ierr, errmsg)
  end subroutine

  ! The handle cannot be used after paxshm_close, which has freed its locks.
  pure recursive logical function is_open(s, each)
    type(paxshm_session), intent(in) :: s
    type(paxshm_each), intent(in) :: each

    is_open = c_associated(s%handle) .and. c_associated(each%handle)
  end function

  ! Sets each%undone, and reports PAXSHM_INCOMPLETE with the first of those items.
  recursive subroutine report_undone(each, ierr, errmsg)
    type(paxshm_each), intent(inout) :: each
    integer, intent(out), optional :: ierr
    character(*), intent(inout), optional :: errmsg
    character(:), allocatable :: first
    integer, allocatable :: indexes(:)
    type(struct_piece) :: piece
    integer(c_int32_t) :: cursor
    character(40) :: others
    integer :: n

    allocate (indexes(size(each%strings%items_and_output%paths)))
    piece%size = int(storage_size(piece) / 8, c_int32_t)
    allocate (character(0) :: first)
    cursor = 0
    n = 0
    do while (c_each_next_undone(each%handle, cursor, piece) == 1)
      n = n + 1
      indexes(n) = piece%index + 1
      if (n == 1) call copy_string(piece%item, first)
    end do
    each%undone = indexes(:n)
    others = ''
    if (n > 1) write (others, '(a, i0, a)') ' and ', n - 1, ' more'
    call fail(int(PAXSHM_INCOMPLETE, c_int), 'these pieces are not done: "'//first//'"'//trim(others), ierr, errmsg)
  end subroutine
end module
