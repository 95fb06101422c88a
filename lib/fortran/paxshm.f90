! SPDX-License-Identifier: Apache-2.0
!
! paxshm for Fortran 2008: cluster-wide locks, names and messages.
!
!   use paxshm
!   type(paxshm_session) :: s
!   call paxshm_open(s)
!   call paxshm_lock(s, 'results.h5')
!   ...
!   call paxshm_unlock(s, 'results.h5')
!
! A compiled module fits only the compiler that made it, so this file is installed too. Compile it with your program.
!
! Any thread may call these procedures. So each is recursive, which keeps its variables on the stack, and no function
! returns a string of deferred length, because gfortran keeps that length in a static variable.

! The part of paxshm.h that the modules paxshm and paxshm_mpi need, and their error handling. Not for programs.
module paxshm_c
  use, intrinsic :: iso_c_binding
  use, intrinsic :: iso_fortran_env, only: error_unit
  implicit none

  integer, parameter :: PAXSHM_VERSION_MAJOR = 0
  integer, parameter :: PAXSHM_VERSION_MINOR = 2
  integer, parameter :: PAXSHM_VERSION_PATCH = 0
  integer, parameter :: PAXSHM_KEY_MAX = 255
  integer, parameter :: PAXSHM_ADDRESS_MAX = 1023
  integer, parameter :: PAXSHM_MESSAGE_MAX = 4096
  integer, parameter :: PAXSHM_NAME_BYTES = 64
  integer, parameter :: PAXSHM_PROGRAM_BYTES = 16
  integer, parameter :: PAXSHM_PR = 3
  integer, parameter :: PAXSHM_RETRY = 0
  integer, parameter :: PAXSHM_RETURN = 2
  integer, parameter :: PAXSHM_NOWAIT = 1
  integer, parameter :: PAXSHM_OWNER_DIED = 1
  integer, parameter :: PAXSHM_FIND_READY = 1

  ! Values of ierr: Linux's errno, negated.
  integer, parameter :: PAXSHM_EPERM = -1
  integer, parameter :: PAXSHM_ESRCH = -3
  integer, parameter :: PAXSHM_EAGAIN = -11
  integer, parameter :: PAXSHM_EBUSY = -16
  integer, parameter :: PAXSHM_EEXIST = -17
  integer, parameter :: PAXSHM_EINVAL = -22
  integer, parameter :: PAXSHM_ENOSPC = -28
  integer, parameter :: PAXSHM_EPIPE = -32
  integer, parameter :: PAXSHM_EDEADLK = -35
  integer, parameter :: PAXSHM_ENAMETOOLONG = -36
  integer, parameter :: PAXSHM_EMSGSIZE = -90
  integer, parameter :: PAXSHM_ENETUNREACH = -101
  integer, parameter :: PAXSHM_ENOTCONN = -107
  integer, parameter :: PAXSHM_ETIMEDOUT = -110
  integer, parameter :: PAXSHM_ECONNREFUSED = -111
  integer, parameter :: PAXSHM_ESTALE = -116

  type :: paxshm_session
    type(c_ptr) :: handle = c_null_ptr ! the paxshm_session * of C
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

    integer(c_size_t) function c_strlen(text) bind(c, name='strlen')
      import
      type(c_ptr), value :: text
    end function
  end interface

contains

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

  ! Passes an error to the caller, or stops the program if the caller did not ask for errors.
  recursive subroutine fail(rc, line, ierr, errmsg)
    integer(c_int), intent(in) :: rc
    character(*), intent(in) :: line
    integer, intent(out), optional :: ierr
    character(*), intent(inout), optional :: errmsg

    if (.not. present(ierr)) then
      write (error_unit, '(2a)') 'paxshm: ', line
      flush (error_unit)
      error stop 1
    end if
    ierr = rc
    if (present(errmsg)) errmsg = 'paxshm: '//line
  end subroutine

  ! Ends a procedure that opens a session.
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

  ! Ends any other procedure. `key` may be empty.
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
      &character, a timeout that is negative or no number, or a reply that nobody expects'
    if (rc == PAXSHM_EINVAL .and. .not. c_associated(s%handle)) reason = 'the session is not open (call paxshm_open)'
    if (len_trim(key) == 0) then
      call fail(rc, 'cannot '//verb//': '//reason, ierr, errmsg)
    else
      call fail(rc, 'cannot '//verb//' "'//trim(key)//'": '//reason, ierr, errmsg)
    end if
  end subroutine
end module

! Trailing blanks are not part of a key, a name or an address; they are part of a message.
! ierr is 0 or a negative errno. Without it an error stops the program. errmsg is assigned the reason of an error.
! timeout is an integer or a real number of seconds. Without it a procedure waits as long as it takes.
module paxshm
  use, intrinsic :: iso_fortran_env, only: int32, int64, real32, real64
  use paxshm_c
  implicit none
  private

  public :: paxshm_session, paxshm_open, paxshm_close, paxshm_lock, paxshm_lock_many, paxshm_unlock, paxshm_token
  public :: paxshm_register, paxshm_unregister, paxshm_find
  public :: paxshm_message, paxshm_send, paxshm_call, paxshm_recv, paxshm_reply
  public :: PAXSHM_VERSION_MAJOR, PAXSHM_VERSION_MINOR, PAXSHM_VERSION_PATCH
  public :: PAXSHM_KEY_MAX, PAXSHM_ADDRESS_MAX, PAXSHM_MESSAGE_MAX
  public :: PAXSHM_EPERM, PAXSHM_ESRCH, PAXSHM_EAGAIN, PAXSHM_EEXIST, PAXSHM_EINVAL, PAXSHM_ENOSPC, PAXSHM_EPIPE
  public :: PAXSHM_EDEADLK, PAXSHM_ENAMETOOLONG, PAXSHM_EMSGSIZE, PAXSHM_ENETUNREACH, PAXSHM_ENOTCONN
  public :: PAXSHM_ETIMEDOUT, PAXSHM_ECONNREFUSED, PAXSHM_ESTALE

  type :: paxshm_message
    character(:), allocatable :: bytes
    character(PAXSHM_NAME_BYTES) :: host = '' ! of the sender
    integer :: pid = 0                        ! of the sender
    integer(int64) :: call = 0                ! 0: the sender expects no reply
    integer(int64) :: uid = -1                ! of the sender; -1: not known
  end type

contains

  ! Opens a session with this host's agent. The options replace PAXSHM_SOCKET, PAXSHM_CLUSTER and PAXSHM_SPACE.
  recursive subroutine paxshm_open(s, ierr, errmsg, socket, cluster, space)
    type(paxshm_session), intent(out) :: s
    integer, intent(out), optional :: ierr
    character(*), intent(inout), optional :: errmsg
    character(*), intent(in), optional :: socket, cluster, space
    character(kind=c_char), allocatable, target :: c_socket(:), c_cluster(:), c_space(:)
    type(struct_options) :: options

    options%size = int(c_sizeof(options), c_int32_t)
    if (present(socket)) then
      c_socket = transfer(trim(socket)//c_null_char, [c_null_char])
      options%socket = c_loc(c_socket)
    end if
    if (present(cluster)) then
      c_cluster = transfer(trim(cluster)//c_null_char, [c_null_char])
      options%cluster = c_loc(c_cluster)
    end if
    if (present(space)) c_space = transfer(trim(space)//c_null_char, [c_null_char])
    if (present(space)) options%space = c_loc(c_space)
    call finish_open(c_open(s%handle, options), ierr, errmsg)
  end subroutine

  ! Releases the locks and names of the session. No other thread may be using it.
  recursive subroutine paxshm_close(s, ierr, errmsg)
    type(paxshm_session), intent(inout) :: s
    integer, intent(out), optional :: ierr
    character(*), intent(inout), optional :: errmsg

    call finish(s, c_close(s%handle), 'close', '', ierr, errmsg)
    s%handle = c_null_ptr
  end subroutine

  ! Acquires the lock for this thread. With timeout=0 it does not wait for another holder.
  recursive subroutine paxshm_lock(s, key, ierr, errmsg, timeout, shared, token, owner_died)
    type(paxshm_session), intent(in) :: s
    character(*), intent(in) :: key
    integer, intent(out), optional :: ierr
    character(*), intent(inout), optional :: errmsg
    class(*), intent(in), optional :: timeout
    logical, intent(in), optional :: shared
    integer(int64), intent(inout), optional :: token ! inout: a failure must not overwrite the holder's variable
    logical, intent(inout), optional :: owner_died
    character(PAXSHM_KEY_MAX + 2, c_char) :: c_key
    type(struct_acquire) :: how
    type(struct_grant) :: grant
    integer(c_int) :: rc

    grant%size = int(c_sizeof(grant), c_int32_t)
    rc = acquire_options(timeout, shared, how)
    call terminate(key, c_key)
    if (rc == 0) rc = c_lock_with(s%handle, c_key, how, grant)
    if (rc == 0 .and. present(token)) token = grant%token
    if (rc == 0 .and. present(owner_died)) owner_died = iand(int(grant%flags), PAXSHM_OWNER_DIED) /= 0
    call finish(s, acquire_result(rc, how), 'lock', key, ierr, errmsg)
  end subroutine

  ! Acquires all locks or none, in an order that cannot deadlock. owner_died has an element for each key.
  recursive subroutine paxshm_lock_many(s, keys, ierr, errmsg, timeout, shared, owner_died)
    type(paxshm_session), intent(in) :: s
    character(*), intent(in) :: keys(:)
    integer, intent(out), optional :: ierr
    character(*), intent(inout), optional :: errmsg
    class(*), intent(in), optional :: timeout
    logical, intent(in), optional :: shared
    logical, intent(inout), optional :: owner_died(size(keys))
    character(PAXSHM_KEY_MAX + 2, c_char), target :: c_keys(size(keys))
    type(c_ptr) :: pointers(size(keys))
    type(struct_grant) :: grants(size(keys))
    type(struct_acquire) :: how
    integer(c_int) :: rc
    integer :: i

    do i = 1, size(keys)
      call terminate(keys(i), c_keys(i))
      pointers(i) = c_loc(c_keys(i)(1:1))
    end do
    grants%size = int(storage_size(grants) / 8, c_int32_t)
    grants%flags = 0
    rc = acquire_options(timeout, shared, how)
    if (rc == 0) rc = c_lock_keys(s%handle, pointers, size(keys, kind=c_size_t), how, grants)
    if (rc == 0 .and. present(owner_died)) owner_died = iand(int(grants%flags), PAXSHM_OWNER_DIED) /= 0
    if (rc == 0 .or. all(grants%flags == 0)) then
      call finish(s, rc, 'lock', '', ierr, errmsg)
    else
      call finish(s, acquire_result(rc, how), 'lock', keys(maxloc(grants%flags, 1)), ierr, errmsg)
    end if
  end subroutine

  ! Undoes one paxshm_lock of this thread. PAXSHM_ESTALE: the lock was lost, or is not this thread's.
  recursive subroutine paxshm_unlock(s, key, ierr, errmsg)
    type(paxshm_session), intent(in) :: s
    character(*), intent(in) :: key
    integer, intent(out), optional :: ierr
    character(*), intent(inout), optional :: errmsg
    character(PAXSHM_KEY_MAX + 2, c_char) :: c_key

    call terminate(key, c_key)
    call finish(s, c_unlock(s%handle, c_key), 'unlock', key, ierr, errmsg)
  end subroutine

  ! Checks that this thread still holds the lock, and returns its fencing token.
  recursive subroutine paxshm_token(s, key, token, ierr, errmsg)
    type(paxshm_session), intent(in) :: s
    character(*), intent(in) :: key
    integer(int64), intent(inout) :: token
    integer, intent(out), optional :: ierr
    character(*), intent(inout), optional :: errmsg
    character(PAXSHM_KEY_MAX + 2, c_char) :: c_key

    call terminate(key, c_key)
    call finish(s, c_token(s%handle, c_key, token), 'rely on', key, ierr, errmsg)
  end subroutine

  ! Gives this process the name, and publishes the address. Waits while another process has the name.
  recursive subroutine paxshm_register(s, name, ierr, errmsg, address, timeout)
    type(paxshm_session), intent(in) :: s
    character(*), intent(in) :: name
    integer, intent(out), optional :: ierr
    character(*), intent(inout), optional :: errmsg
    character(*), intent(in), optional :: address
    class(*), intent(in), optional :: timeout
    character(:), allocatable :: text
    integer(c_int64_t) :: deadline
    integer(c_int) :: rc

    text = ''
    if (present(address)) text = trim(address)
    rc = deadline_after(timeout, deadline)
    if (index(text, c_null_char) > 0) rc = PAXSHM_EINVAL
    if (rc == 0) rc = c_register_wait(s%handle, name, len_trim(name, c_size_t), text//c_null_char, deadline)
    call finish(s, rc, 'register', name, ierr, errmsg)
  end subroutine

  recursive subroutine paxshm_unregister(s, name, ierr, errmsg)
    type(paxshm_session), intent(in) :: s
    character(*), intent(in) :: name
    integer, intent(out), optional :: ierr
    character(*), intent(inout), optional :: errmsg

    call finish(s, c_unregister(s%handle, name, len_trim(name, c_size_t)), 'unregister', name, ierr, errmsg)
  end subroutine

  ! Waits until a process that has the name is ready, and returns its address.
  recursive subroutine paxshm_find(s, name, address, ierr, errmsg, timeout)
    type(paxshm_session), intent(in) :: s
    character(*), intent(in) :: name
    character(:), allocatable, intent(out) :: address
    integer, intent(out), optional :: ierr
    character(*), intent(inout), optional :: errmsg
    class(*), intent(in), optional :: timeout
    type(struct_find) :: how
    type(struct_name_info) :: info
    character(PAXSHM_ADDRESS_MAX) :: text
    integer(c_int) :: rc

    how%size = int(c_sizeof(how), c_int32_t)
    how%flags = PAXSHM_FIND_READY
    info%size = int(c_sizeof(info), c_int32_t)
    info%address_len = 0
    rc = deadline_after(timeout, how%deadline_ns)
    if (rc == 0) rc = c_find(s%handle, name, len_trim(name, c_size_t), how, info)
    text = transfer(info%address, text)
    address = text(:info%address_len)
    call finish(s, rc, 'find', name, ierr, errmsg)
  end subroutine

  ! Sends to the process that has the name. Waits until that process has called paxshm_recv once.
  recursive subroutine paxshm_send(s, name, bytes, ierr, errmsg, timeout)
    type(paxshm_session), intent(in) :: s
    character(*), intent(in) :: name, bytes
    integer, intent(out), optional :: ierr
    character(*), intent(inout), optional :: errmsg
    class(*), intent(in), optional :: timeout
    type(struct_name) :: to
    integer(c_int64_t) :: deadline
    integer(c_int) :: rc

    rc = deadline_after(timeout, deadline)
    if (rc == 0) rc = c_name_init(to, name, len_trim(name, c_size_t), c_null_ptr)
    if (rc == 0) rc = c_name_send(s%handle, to, bytes, len(bytes, c_size_t), deadline)
    call finish(s, rc, 'send to', name, ierr, errmsg)
  end subroutine

  ! Like paxshm_send, and waits for the reply.
  recursive subroutine paxshm_call(s, name, bytes, reply, ierr, errmsg, timeout)
    type(paxshm_session), intent(in) :: s
    character(*), intent(in) :: name, bytes
    character(:), allocatable, intent(out) :: reply
    integer, intent(out), optional :: ierr
    character(*), intent(inout), optional :: errmsg
    class(*), intent(in), optional :: timeout
    type(struct_name) :: to
    type(struct_message) :: m
    integer(c_int64_t) :: deadline
    integer(c_int) :: rc

    m = empty_message()
    rc = deadline_after(timeout, deadline)
    if (rc == 0) rc = c_name_init(to, name, len_trim(name, c_size_t), c_null_ptr)
    if (rc == 0) rc = c_name_call(s%handle, to, bytes, len(bytes, c_size_t), deadline, m)
    call copy_bytes(m%bytes, int(m%len), reply)
    call finish(s, rc, 'call', name, ierr, errmsg)
  end subroutine

  ! Takes the next message for this session.
  recursive subroutine paxshm_recv(s, message, ierr, errmsg, timeout)
    type(paxshm_session), intent(in) :: s
    type(paxshm_message), intent(out) :: message
    integer, intent(out), optional :: ierr
    character(*), intent(inout), optional :: errmsg
    class(*), intent(in), optional :: timeout
    type(struct_message) :: m
    integer(c_int64_t) :: deadline
    integer(c_int) :: rc

    m = empty_message()
    rc = deadline_after(timeout, deadline)
    if (rc == 0) rc = c_recv(s%handle, m, deadline)
    call copy_bytes(m%bytes, int(m%len), message%bytes)
    message%host = transfer(m%from%host, message%host)
    message%host(index(message%host, c_null_char):) = ''
    message%pid = m%from%pid
    message%call = m%call
    if (m%uid /= -1) message%uid = modulo(int(m%uid, int64), 2_int64**32)
    call finish(s, rc, 'receive', '', ierr, errmsg)
  end subroutine

  recursive subroutine paxshm_reply(s, message, bytes, ierr, errmsg)
    type(paxshm_session), intent(in) :: s
    type(paxshm_message), intent(in) :: message
    character(*), intent(in) :: bytes
    integer, intent(out), optional :: ierr
    character(*), intent(inout), optional :: errmsg
    type(struct_message) :: m

    m = empty_message()
    m%call = message%call
    call finish(s, c_reply(s%handle, m, bytes, len(bytes, c_size_t)), 'reply', '', ierr, errmsg)
  end subroutine

  recursive integer(c_int) function acquire_options(timeout, shared, how) result(rc)
    class(*), intent(in), optional :: timeout
    logical, intent(in), optional :: shared
    type(struct_acquire), intent(out) :: how

    how%size = int(c_sizeof(how), c_int32_t)
    rc = deadline_after(timeout, how%deadline_ns)
    if (milliseconds(timeout) == 0) how = struct_acquire(how%size, flags=PAXSHM_NOWAIT, no_quorum=PAXSHM_RETURN)
    if (present(shared)) how%mode = merge(PAXSHM_PR, 0, shared)
  end function

  ! A timeout that was computed gives the same error whether or not it happens to be 0.
  recursive integer(c_int) function acquire_result(rc, how)
    integer(c_int), intent(in) :: rc
    type(struct_acquire), intent(in) :: how

    acquire_result = rc
    if (how%flags /= 0 .and. any(rc == [PAXSHM_EBUSY, PAXSHM_ENETUNREACH])) acquire_result = PAXSHM_ETIMEDOUT
  end function

  ! Makes a C string of a key. The library then refuses a key that is too long, or empty because it contained a NUL.
  recursive subroutine terminate(key, c_key)
    character(*), intent(in) :: key
    character(PAXSHM_KEY_MAX + 2, c_char), intent(out) :: c_key
    integer :: length

    length = min(len_trim(key), PAXSHM_KEY_MAX + 1)
    if (index(key(:length), c_null_char) > 0) length = 0
    c_key(:length) = key(:length)
    c_key(length + 1:length + 1) = c_null_char
  end subroutine

  ! Rounds up. Returns huge() for a wait without end, and -1 for what is not a timeout.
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

  recursive type(struct_message) function empty_message() result(m)
    m = struct_message(0, 0, c_null_ptr, struct_who(0, 0, c_null_char, 0, 0, 0, 0, 0, c_null_char), 0, -1, 0)
    m%size = int(c_sizeof(m), c_int32_t)
  end function
end module
