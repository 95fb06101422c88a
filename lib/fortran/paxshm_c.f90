! SPDX-License-Identifier: Apache-2.0
!
! The part of paxshm.h that the modules paxshm and paxshm_mpi need, their timeouts and errors. Not for programs.
module paxshm_c
  use, intrinsic :: iso_c_binding
  use, intrinsic :: iso_fortran_env, only: error_unit, int32, int64, real32, real64
  implicit none

  integer, parameter :: PAXSHM_VERSION_MAJOR = 0
  integer, parameter :: PAXSHM_VERSION_MINOR = 16
  integer, parameter :: PAXSHM_VERSION_PATCH = 0
  integer, parameter :: PAXSHM_KEY_MAX = 255
  integer, parameter :: PAXSHM_ADDRESS_MAX = 1023
  integer, parameter :: PAXSHM_MESSAGE_MAX = 4096
  integer, parameter :: PAXSHM_PERMITS_MAX = 1023
  integer, parameter :: PAXSHM_VALUE_MAX = 32
  integer, parameter :: PAXSHM_VALUE_KEY_MAX = 192
  integer, parameter :: PAXSHM_FILE_KEY_BYTES = 193
  integer, parameter :: PAXSHM_NAME_BYTES = 64
  integer, parameter :: PAXSHM_PROGRAM_BYTES = 16
  integer, parameter :: PAXSHM_PR = 3
  integer, parameter :: PAXSHM_RETRY = 0
  integer, parameter :: PAXSHM_RETURN = 2
  integer, parameter :: PAXSHM_NOWAIT = 1
  integer, parameter :: PAXSHM_ONCE_CLEAN = 8
  integer, parameter :: PAXSHM_ONCE_RESUME = 16
  integer, parameter :: PAXSHM_OWNER_DIED = 1
  integer, parameter :: PAXSHM_FIND_READY = 1
  integer, parameter :: PAXSHM_DEADLOCKS = 16
  integer, parameter :: PAXSHM_KEEP_RUNNING = 64
  integer, parameter :: PAXSHM_DEADLOCK_MAX = 64

  ! Values of ierr: Linux's errno, negated.
  integer, parameter :: PAXSHM_EPERM = -1
  integer, parameter :: PAXSHM_ENOENT = -2
  integer, parameter :: PAXSHM_ESRCH = -3
  integer, parameter :: PAXSHM_EBADF = -9
  integer, parameter :: PAXSHM_EAGAIN = -11
  integer, parameter :: PAXSHM_EACCES = -13
  integer, parameter :: PAXSHM_EBUSY = -16
  integer, parameter :: PAXSHM_EEXIST = -17
  integer, parameter :: PAXSHM_ENOTEMPTY = -39
  integer, parameter :: PAXSHM_EINVAL = -22
  integer, parameter :: PAXSHM_ETXTBSY = -26
  integer, parameter :: PAXSHM_ENOSPC = -28
  integer, parameter :: PAXSHM_EROFS = -30
  integer, parameter :: PAXSHM_EDQUOT = -122
  integer, parameter :: PAXSHM_EPIPE = -32
  integer, parameter :: PAXSHM_EDEADLK = -35
  integer, parameter :: PAXSHM_ENAMETOOLONG = -36
  integer, parameter :: PAXSHM_ENOSYS = -38
  integer, parameter :: PAXSHM_ENODATA = -61
  integer, parameter :: PAXSHM_EOVERFLOW = -75
  integer, parameter :: PAXSHM_EILSEQ = -84
  integer, parameter :: PAXSHM_EMSGSIZE = -90
  integer, parameter :: PAXSHM_EOPNOTSUPP = -95
  integer, parameter :: PAXSHM_ENETUNREACH = -101
  integer, parameter :: PAXSHM_ECONNRESET = -104
  integer, parameter :: PAXSHM_ENOTCONN = -107
  integer, parameter :: PAXSHM_ETIMEDOUT = -110
  integer, parameter :: PAXSHM_ECONNREFUSED = -111
  integer, parameter :: PAXSHM_ESTALE = -116
  integer, parameter :: PAXSHM_ENOTRECOVERABLE = -131

  type :: paxshm_session
    type(c_ptr) :: handle = c_null_ptr ! the paxshm_session * of C
  end type

  ! A struct_inputs points to these.
  type :: input_strings
    character(kind=c_char), allocatable :: text(:) ! all strings, each with its NUL
    type(c_ptr), allocatable :: paths(:)
  end type

  ! struct_NAME is struct paxshm_NAME.

  type, bind(c) :: struct_options
    integer(c_int32_t) :: size = 0
    integer(c_int32_t) :: flags = 0
    type(c_ptr) :: socket = c_null_ptr
    type(c_ptr) :: cluster = c_null_ptr
    type(c_ptr) :: space = c_null_ptr
    integer(c_int32_t) :: agent_timeout_ms = 0
    integer(c_int32_t) :: spare = 0
    type(c_funptr) :: fatal = c_null_funptr
    type(c_ptr) :: fatal_context = c_null_ptr
    integer(c_int64_t) :: deadline_ns = 0
  end type

  type, bind(c) :: struct_who
    integer(c_int32_t) :: size
    integer(c_int32_t) :: host_id
    character(kind=c_char) :: host(PAXSHM_NAME_BYTES)
    integer(c_int32_t) :: pid
    integer(c_int32_t) :: session
    integer(c_int64_t) :: start_time
    integer(c_int64_t) :: token
    integer(c_int64_t) :: since_ns
    character(kind=c_char) :: program(PAXSHM_PROGRAM_BYTES)
  end type

  type, bind(c) :: struct_acquire
    integer(c_int32_t) :: size = 0
    integer(c_int32_t) :: flags = 0
    integer(c_int32_t) :: mode = 0
    integer(c_int32_t) :: no_quorum = PAXSHM_RETRY
    integer(c_int64_t) :: deadline_ns = 0
  end type

  type, bind(c) :: struct_grant
    integer(c_int32_t) :: size
    integer(c_int32_t) :: flags
    integer(c_int64_t) :: token
    type(struct_who) :: holder
    integer(c_int64_t) :: stamp_ns(4)
  end type

  type, bind(c) :: struct_inputs
    integer(c_int32_t) :: size = 0
    integer(c_int32_t) :: n_paths = 0
    type(c_ptr) :: paths = c_null_ptr
    type(c_ptr) :: stamp = c_null_ptr
  end type

  type, bind(c) :: struct_deadlock_member
    integer(c_int32_t) :: size
    integer(c_int32_t) :: flags
    type(struct_who) :: who
    integer(c_int32_t) :: held_mode
    integer(c_int32_t) :: wanted_mode
    integer(c_int32_t) :: spare
    integer(c_int32_t) :: key_len
    character(kind=c_char) :: key(PAXSHM_KEY_MAX + 1)
  end type

  type, bind(c) :: struct_find
    integer(c_int32_t) :: size = 0
    integer(c_int32_t) :: flags = 0
    integer(c_int64_t) :: newer = 0
    integer(c_int64_t) :: deadline_ns = 0
  end type

  type, bind(c) :: struct_name_info
    integer(c_int32_t) :: size
    integer(c_int32_t) :: key_len
    character(kind=c_char) :: key(PAXSHM_KEY_MAX + 1)
    type(struct_who) :: who
    integer(c_int32_t) :: uid
    integer(c_int32_t) :: state
    integer(c_int32_t) :: reason
    integer(c_int32_t) :: retry_ms
    integer(c_int32_t) :: failures
    integer(c_int32_t) :: waiting
    integer(c_int32_t) :: address_len
    character(kind=c_char) :: address(PAXSHM_ADDRESS_MAX + 1)
  end type

  type, bind(c) :: struct_name
    integer(c_int32_t) :: size
    integer(c_int32_t) :: key_len
    character(kind=c_char) :: key(PAXSHM_KEY_MAX + 1)
    type(c_ptr) :: child
  end type

  type, bind(c) :: struct_message
    integer(c_int32_t) :: size
    integer(c_int32_t) :: len
    type(c_ptr) :: bytes
    type(struct_who) :: from
    integer(c_int64_t) :: call
    integer(c_int32_t) :: uid
    integer(c_int32_t) :: reserved
  end type

  interface
    integer(c_int) function c_open(s, options) bind(c, name='paxshm_open')
      import
      type(c_ptr), intent(inout) :: s
      type(struct_options), intent(in) :: options
    end function

    integer(c_int) function c_join(pool) bind(c, name='paxshm_join')
      import
      character(kind=c_char), intent(in) :: pool(*)
    end function

    type(c_ptr) function c_open_reason() bind(c, name='paxshm_open_reason')
      import
    end function

    integer(c_int) function c_close(s) bind(c, name='paxshm_close')
      import
      type(c_ptr), value :: s
    end function

    integer(c_int) function c_lock_with(s, key, how, grant) bind(c, name='paxshm_lock_with')
      import
      type(c_ptr), value :: s
      character(kind=c_char), intent(in) :: key(*)
      type(struct_acquire), intent(in) :: how
      type(struct_grant), intent(inout) :: grant
    end function

    integer(c_int) function c_lock_keys(s, keys, n, how, grants) bind(c, name='paxshm_lock_keys')
      import
      type(c_ptr), value :: s
      type(c_ptr), intent(in) :: keys(*)
      integer(c_size_t), value :: n
      type(struct_acquire), intent(in) :: how
      type(struct_grant), intent(inout) :: grants(*)
    end function

    integer(c_int) function c_unlock(s, key) bind(c, name='paxshm_unlock')
      import
      type(c_ptr), value :: s
      character(kind=c_char), intent(in) :: key(*)
    end function

    integer(c_int) function c_token(s, key, token) bind(c, name='paxshm_token')
      import
      type(c_ptr), value :: s
      character(kind=c_char), intent(in) :: key(*)
      integer(c_int64_t), intent(inout) :: token
    end function

    integer(c_int) function c_handle(s, key, l) bind(c, name='paxshm_handle')
      import
      type(c_ptr), value :: s
      character(kind=c_char), intent(in) :: key(*)
      type(c_ptr), intent(inout) :: l
    end function

    integer(c_int) function c_semaphore_ref(s, key, length, limit, l) bind(c, name='paxshm_semaphore_ref')
      import
      type(c_ptr), value :: s
      character(kind=c_char), intent(in) :: key(*)
      integer(c_size_t), value :: length
      integer(c_int32_t), value :: limit
      type(c_ptr), intent(inout) :: l
    end function

    integer(c_int) function c_lock_unref(l) bind(c, name='paxshm_lock_unref')
      import
      type(c_ptr), value :: l
    end function

    integer(c_int) function c_lock_acquire(l, how, grant) bind(c, name='paxshm_lock_acquire')
      import
      type(c_ptr), value :: l
      type(struct_acquire), intent(in) :: how
      type(struct_grant), intent(inout) :: grant
    end function

    integer(c_int) function c_lock_release(l) bind(c, name='paxshm_lock_release')
      import
      type(c_ptr), value :: l
    end function

    integer(c_int) function c_lock_check(l) bind(c, name='paxshm_lock_check')
      import
      type(c_ptr), value :: l
    end function

    integer(c_int) function c_convert(s, key, mode) bind(c, name='paxshm_convert')
      import
      type(c_ptr), value :: s
      character(kind=c_char), intent(in) :: key(*)
      integer(c_int32_t), value :: mode
    end function

    integer(c_int) function c_lock_value(l, bytes, capacity, length) bind(c, name='paxshm_lock_value')
      import
      type(c_ptr), value :: l
      character(kind=c_char), intent(inout) :: bytes(*)
      integer(c_size_t), value :: capacity
      integer(c_size_t), intent(inout) :: length
    end function

    integer(c_int) function c_lock_set_value(l, bytes, length) bind(c, name='paxshm_lock_set_value')
      import
      type(c_ptr), value :: l
      character(kind=c_char), intent(in) :: bytes(*)
      integer(c_size_t), value :: length
    end function

    integer(c_int) function c_lock_init_value(l, bytes, length) bind(c, name='paxshm_lock_init_value')
      import
      type(c_ptr), value :: l
      character(kind=c_char), intent(in) :: bytes(*)
      integer(c_size_t), value :: length
    end function

    integer(c_int) function c_file_key(path, key) bind(c, name='paxshm_file_key')
      import
      character(kind=c_char), intent(in) :: path(*)
      character(kind=c_char), intent(inout) :: key(*)
    end function

    integer(c_int) function c_once_begin(s, path, from, how, grant, once) bind(c, name='paxshm_once_begin_from')
      import
      type(c_ptr), value :: s, grant
      character(kind=c_char), intent(in) :: path(*)
      type(struct_inputs), intent(in) :: from
      type(struct_acquire), intent(in) :: how
      type(c_ptr), intent(inout) :: once
    end function

    integer(c_int) function c_once_end(once, done) bind(c, name='paxshm_once_end')
      import
      type(c_ptr), value :: once
      integer(c_int), value :: done
    end function

    integer(c_int) function c_count(s, key, length, by, deadline, before) bind(c, name='paxshm_count')
      import
      type(c_ptr), value :: s
      character(kind=c_char), intent(in) :: key(*)
      integer(c_size_t), value :: length
      integer(c_int64_t), value :: by, deadline
      integer(c_int64_t), intent(inout) :: before
    end function

    integer(c_int) function c_deadlock(s, key, length, deadline, members, room) bind(c, name='paxshm_deadlock')
      import
      type(c_ptr), value :: s
      character(kind=c_char), intent(in) :: key(*)
      integer(c_size_t), value :: length, room
      integer(c_int64_t), value :: deadline
      type(struct_deadlock_member), intent(inout) :: members(*)
    end function

    integer(c_int) function c_register_wait(s, key, length, address, deadline) bind(c, name='paxshm_register_wait')
      import
      type(c_ptr), value :: s
      character(kind=c_char), intent(in) :: key(*), address(*)
      integer(c_size_t), value :: length
      integer(c_int64_t), value :: deadline
    end function

    integer(c_int) function c_unregister(s, key, length) bind(c, name='paxshm_unregister')
      import
      type(c_ptr), value :: s
      character(kind=c_char), intent(in) :: key(*)
      integer(c_size_t), value :: length
    end function

    integer(c_int) function c_find(s, key, length, how, info) bind(c, name='paxshm_find')
      import
      type(c_ptr), value :: s
      character(kind=c_char), intent(in) :: key(*)
      integer(c_size_t), value :: length
      type(struct_find), intent(in) :: how
      type(struct_name_info), intent(inout) :: info
    end function

    integer(c_int) function c_name_init(name, key, length, child) bind(c, name='paxshm_name_init')
      import
      type(struct_name), intent(out) :: name
      character(kind=c_char), intent(in) :: key(*)
      integer(c_size_t), value :: length
      type(c_ptr), value :: child
    end function

    integer(c_int) function c_name_send(s, name, bytes, length, deadline) bind(c, name='paxshm_name_send')
      import
      type(c_ptr), value :: s
      type(struct_name), intent(in) :: name
      character(kind=c_char), intent(in) :: bytes(*)
      integer(c_size_t), value :: length
      integer(c_int64_t), value :: deadline
    end function

    integer(c_int) function c_name_call(s, name, bytes, length, deadline, reply) bind(c, name='paxshm_name_call')
      import
      type(c_ptr), value :: s
      type(struct_name), intent(in) :: name
      character(kind=c_char), intent(in) :: bytes(*)
      integer(c_size_t), value :: length
      integer(c_int64_t), value :: deadline
      type(struct_message), intent(inout) :: reply
    end function

    integer(c_int) function c_recv(s, message, deadline) bind(c, name='paxshm_recv')
      import
      type(c_ptr), value :: s
      type(struct_message), intent(inout) :: message
      integer(c_int64_t), value :: deadline
    end function

    integer(c_int) function c_reply(s, to, bytes, length) bind(c, name='paxshm_reply')
      import
      type(c_ptr), value :: s
      type(struct_message), intent(in) :: to
      character(kind=c_char), intent(in) :: bytes(*)
      integer(c_size_t), value :: length
    end function

    integer(c_int64_t) function c_deadline_ms(ms) bind(c, name='paxshm_deadline_ms')
      import
      integer(c_int64_t), value :: ms
    end function

    type(c_ptr) function c_obstacle(s) bind(c, name='paxshm_obstacle')
      import
      type(c_ptr), value :: s
    end function

    type(c_ptr) function c_strerror(rc) bind(c, name='paxshm_strerror')
      import
      integer(c_int), value :: rc
    end function

    type(c_ptr) function c_system_error(errno) bind(c, name='strerror')
      import
      integer(c_int), value :: errno
    end function

    integer(c_size_t) function c_strlen(text) bind(c, name='strlen')
      import
      type(c_ptr), value :: text
    end function

    integer(c_size_t) function c_strnlen(text, most) bind(c, name='strnlen')
      import
      character(kind=c_char), intent(in) :: text(*)
      integer(c_size_t), value :: most
    end function
  end interface

  procedure(c_name_call), bind(c, name='paxshm_name_call_idempotent') :: c_name_call_idempotent

contains

  recursive type(struct_options) function open_options(deadlocks, keep_running) result(options)
    logical, intent(in), optional :: deadlocks, keep_running

    options%size = int(c_sizeof(options), c_int32_t)
    options%flags = int(merge(PAXSHM_DEADLOCKS, 0, is_true(deadlocks)) + &
                        merge(PAXSHM_KEEP_RUNNING, 0, is_true(keep_running)), c_int32_t)
  end function

  recursive logical function is_true(option)
    logical, intent(in), optional :: option

    is_true = .false.
    if (present(option)) is_true = option
  end function

  ! Converts a timeout to milliseconds, rounded up. Returns huge() for no limit, and -1 for an invalid timeout.
  recursive integer(c_int64_t) function milliseconds(timeout)
    class(*), intent(in), optional :: timeout
    real(real64), parameter :: century = 100 * 365 * 86400.0_real64
    real(real64) :: seconds

    milliseconds = huge(milliseconds)
    if (.not. present(timeout)) return
    select type (timeout)
    type is (integer(int32))
      seconds = real(timeout, real64)
    type is (integer(int64))
      seconds = real(timeout, real64)
    type is (real(real32))
      seconds = real(timeout, real64)
    type is (real(real64))
      seconds = timeout
    class default
      seconds = -1
    end select
    if (.not. (seconds >= 0)) then
      milliseconds = -1
    else if (seconds <= century) then
      milliseconds = ceiling(seconds * 1000, c_int64_t)
    end if
  end function

  recursive integer(c_int) function deadline_after(timeout, deadline) result(rc)
    class(*), intent(in), optional :: timeout
    integer(c_int64_t), intent(out) :: deadline
    integer(c_int64_t) :: ms

    ms = milliseconds(timeout)
    rc = 0
    if (ms < 0) rc = PAXSHM_EINVAL
    deadline = 0
    if (ms >= 0 .and. ms < huge(ms)) deadline = c_deadline_ms(ms)
  end function

  recursive subroutine copy_bytes(from, length, to)
    type(c_ptr), intent(in) :: from
    integer, intent(in) :: length
    character(:), allocatable, intent(out) :: to
    character(kind=c_char), pointer :: bytes(:)

    allocate (character(length) :: to)
    if (length == 0) return
    call c_f_pointer(from, bytes, [length])
    to(:) = transfer(bytes, to)
  end subroutine

  recursive subroutine copy_string(from, to)
    type(c_ptr), intent(in) :: from
    character(:), allocatable, intent(out) :: to

    call copy_bytes(from, int(c_strlen(from)), to)
  end subroutine

  ! Escapes the control characters of ASCII, and C1 in UTF-8. A key may contain them, and a terminal would interpret
  ! them.
  pure recursive function shown(line) result(text)
    character(*), intent(in) :: line
    character(*), parameter :: digits = '0123456789abcdef'
    character(4 * len(line)) :: text
    integer :: i, n, byte

    text = ''
    n = 0
    do i = 1, len(line)
      byte = modulo(ichar(line(i:i)), 256)
      if (byte < 32 .or. byte == 127 .or. is_c1(line(i:)) .or. is_c1(line(max(i - 1, 1):))) then
        text(n + 1:n + 4) = achar(92)//'x'//digits(byte / 16 + 1:byte / 16 + 1)// &
                            digits(mod(byte, 16) + 1:mod(byte, 16) + 1)
        n = n + 4
      else
        text(n + 1:n + 1) = line(i:i)
        n = n + 1
      end if
    end do
  end function

  pure recursive logical function is_c1(text)
    character(*), intent(in) :: text

    is_c1 = .false.
    if (len(text) > 1) is_c1 = modulo(ichar(text(1:1)), 256) == 194 .and. modulo(ichar(text(2:2)), 256) / 32 == 4
  end function

  ! Passes an error to the caller, or stops the program if the caller did not ask for errors.
  recursive subroutine fail(rc, line, ierr, errmsg)
    integer(c_int), intent(in) :: rc
    character(*), intent(in) :: line
    integer, intent(out), optional :: ierr
    character(*), intent(inout), optional :: errmsg

    if (.not. present(ierr)) then
      write (error_unit, '(2a)') 'paxshm: ', trim(shown(line))
      flush (error_unit)
      error stop 1
    end if
    ierr = rc
    if (present(errmsg)) errmsg = 'paxshm: '//shown(line)
  end subroutine

  ! Reports the result of a procedure that opens a session.
  recursive subroutine finish_open(rc, ierr, errmsg)
    integer(c_int), intent(in) :: rc
    integer, intent(out), optional :: ierr
    character(*), intent(inout), optional :: errmsg
    character(:), allocatable :: reason

    if (present(ierr)) ierr = 0
    if (rc >= 0) return
    call copy_string(c_open_reason(), reason)
    call fail(rc, reason, ierr, errmsg)
  end subroutine

  ! Fills in `from`, which is valid as long as `strings` is.
  recursive subroutine describe_inputs(paths, stamp, strings, from)
    character(*), intent(in), optional :: paths(:), stamp
    type(input_strings), intent(out), target :: strings
    type(struct_inputs), intent(out) :: from
    integer :: i, bytes, used

    from%size = int(storage_size(from) / 8, c_int32_t)
    bytes = 0
    if (present(paths)) then
      from%n_paths = size(paths)
      bytes = size(paths) * (len(paths) + 1)
    end if
    if (present(stamp)) bytes = bytes + len(stamp) + 1
    allocate (strings%text(bytes), strings%paths(from%n_paths))
    used = 0
    do i = 1, from%n_paths
      call append_string(paths(i), strings%text, used, strings%paths(i))
    end do
    if (from%n_paths > 0) from%paths = c_loc(strings%paths(1))
    if (present(stamp)) call append_string(stamp, strings%text, used, from%stamp)
  end subroutine

  ! Copies a string, as one of C, behind the `used` bytes of `text`.
  recursive subroutine append_string(string, text, used, address)
    character(*), intent(in) :: string
    character(kind=c_char), intent(inout), target :: text(:)
    integer, intent(inout) :: used
    type(c_ptr), intent(out) :: address
    integer :: bytes

    bytes = len_trim(string) + 1
    text(used + 1:used + bytes) = transfer(trim(string)//c_null_char, text, bytes)
    address = c_loc(text(used + 1))
    used = used + bytes
  end subroutine

  ! Reports the result of a procedure whose errors are those of the file system.
  recursive subroutine finish_file(rc, verb, path, ierr, errmsg)
    integer(c_int), intent(in) :: rc
    character(*), intent(in) :: verb, path
    integer, intent(out), optional :: ierr
    character(*), intent(inout), optional :: errmsg
    character(:), allocatable :: reason

    if (present(ierr)) ierr = 0
    if (rc >= 0) return
    call copy_string(c_system_error(-rc), reason)
    call fail(rc, 'cannot '//verb//' "'//trim(path)//'": '//reason, ierr, errmsg)
  end subroutine

  ! Reports the result of any other procedure. `key` may be empty.
  recursive subroutine finish(s, rc, verb, key, ierr, errmsg)
    type(paxshm_session), intent(in) :: s
    integer(c_int), intent(in) :: rc
    character(*), intent(in) :: verb, key
    integer, intent(out), optional :: ierr
    character(*), intent(inout), optional :: errmsg
    character(:), allocatable :: reason
    type(c_ptr) :: text

    if (present(ierr)) ierr = 0
    if (rc >= 0) return
    text = c_null_ptr
    if (rc == PAXSHM_ETIMEDOUT .or. rc == PAXSHM_ENETUNREACH) text = c_obstacle(s%handle)
    if (.not. c_associated(text)) text = c_strerror(rc)
    call copy_string(text, reason)
    if (rc == PAXSHM_EINVAL) reason = 'bad argument: a blank key or one given twice, a NUL or control &
      &character, a timeout that is negative or not a number, a limit outside 1 to 1023, a count that is not an &
      &integer, or a reply that nobody expects'
    if (rc == PAXSHM_EINVAL .and. .not. c_associated(s%handle)) reason = 'the session is not open (call paxshm_open)'
    if (rc == PAXSHM_EBUSY .and. verb == 'downgrade') reason = 'this thread has locked it more than once'
    if (rc == PAXSHM_EDEADLK .and. verb == 'count') reason = 'this thread holds its lock'
    if (rc == PAXSHM_EOVERFLOW .and. verb == 'count') reason = 'the sum would overflow 64 bits'
    if (len_trim(key) == 0) then
      call fail(rc, 'cannot '//verb//': '//reason, ierr, errmsg)
    else
      call fail(rc, 'cannot '//verb//' "'//trim(key)//'": '//reason, ierr, errmsg)
    end if
  end subroutine
end module
