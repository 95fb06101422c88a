! SPDX-License-Identifier: Apache-2.0
!
! The module paxshm against a cluster of three hosts; fortran_test.sh runs it. The last test ends two of the hosts.
program module_test
  use, intrinsic :: iso_fortran_env, only: int64, real32, real64
  use paxshm
  implicit none
  type(paxshm_session) :: here, there
  character(400) :: why
  integer :: ierr

  if (command_argument_count() > 0) then
    call paxshm_open(here)
    call paxshm_lock(here, 'table')
    stop
  end if
  call opening()
  call keys()
  call timeouts()
  call shared_locks_and_tokens()
  call several_locks()
  call conversion()
  call permits()
  call values()
  call counters()
  call files()
  call threads()
  call deadlock()
  call nested_command()
  call names_and_messages()
  call idempotent_calls()
  call lost_locks()

contains

  recursive subroutine check(holds, what)
    logical, intent(in) :: holds
    character(*), intent(in) :: what

    if (holds) return
    print '(3a, i0, 2a)', 'FAILED: ', what, '; ierr ', ierr, ', ', trim(why)
    error stop 1
  end subroutine

  subroutine failed(expected, words, what)
    integer, intent(in) :: expected
    character(*), intent(in) :: words, what

    call check(ierr == expected .and. index(why, words) > 0, what)
    why = ''
  end subroutine

  subroutine opening()
    character(200) :: socket

    call paxshm_lock(here, 'k', ierr, why)
    call failed(PAXSHM_EINVAL, 'not open', 'a session that is not open')
    call paxshm_lock(here, '/a'//achar(27)//char(194)//char(155)//char(195)//char(169), ierr, why)
    call failed(PAXSHM_EINVAL, '"/a\x1b\xc2\x9b'//char(195)//char(169)//'"', 'a key with control characters')
    call paxshm_open(here, ierr, why, socket='no-agent.sock')
    call failed(PAXSHM_ECONNREFUSED, 'no-agent.sock', 'no agent')
    call paxshm_open(here, ierr, why, cluster='other  ')
    call failed(PAXSHM_EINVAL, 'other', 'another cluster')
    call paxshm_open(here, ierr, why, space='nowhere  ')
    call failed(PAXSHM_EINVAL, 'nowhere', 'no such space')
    why = 'untouched'
    call paxshm_open(here, ierr, why, keep_running=.true.) ! both sessions hold locks in lost_locks()
    call check(ierr == 0 .and. why == 'untouched', 'opening')
    call get_environment_variable('PAXSHM_SOCKET_2', socket)
    call paxshm_open(there, socket=socket, keep_running=.true.)
  end subroutine

  subroutine deadlock()
    character(*), parameter :: names(0:1) = ['north', 'south']
    type(paxshm_session) :: s
    integer :: i, errors(0:1)

    call paxshm_open(s, deadlocks=.true.)
    !$omp parallel num_threads(2)
    !$omp do schedule(static, 1)
    do i = 0, 1
      call paxshm_lock(s, names(i))
    end do
    !$omp do schedule(static, 1)
    do i = 0, 1
      call paxshm_lock(s, names(1 - i), errors(i))
      call paxshm_unlock(s, names(i))
    end do
    !$omp end parallel
    call check(count(errors == PAXSHM_EDEADLK) == 1 .and. count(errors == 0) == 1, 'one thread of a deadlock fails')
    call paxshm_close(s)
  end subroutine

  subroutine nested_command()
    type(paxshm_deadlock_member), allocatable :: members(:)

    call paxshm_find_deadlock(there, 'nest', members)
    call check(size(members) == 0, 'a free lock is in no deadlock')
    call paxshm_find_deadlock(there, '', members, ierr, why)
    call failed(PAXSHM_EINVAL, 'blank key', 'a search for a blank key')
    call execute_command_line('paxctl lock -o nest -c "paxctl lock nest true & until [ -e found ]; do sleep 0.05; done" &')
    do while (size(members) == 0)
      call execute_command_line('sleep 0.05')
      call paxshm_find_deadlock(there, 'nest', members)
    end do
    call execute_command_line('touch found')
    call check(size(members) == 1 .and. members(1)%key == 'nest' .and. members(1)%host == 'host1' .and. &
      members(1)%pid > 0 .and. .not. members(1)%certain, 'a nested command is a possible deadlock')
  end subroutine

  subroutine keys()
    character(1000) :: padded

    padded = repeat('k', PAXSHM_KEY_MAX)
    call paxshm_lock(here, padded)
    call paxshm_lock(there, trim(padded), ierr, why, timeout=0)
    call failed(PAXSHM_ETIMEDOUT, 'cannot lock "kkk', 'a padded key is the same lock')
    call paxshm_lock(there, ' '//padded(2:), timeout=0)
    call paxshm_unlock(here, trim(padded))
    call paxshm_lock(here, trim(padded)//'k', ierr, why)
    call failed(PAXSHM_ENAMETOOLONG, '255 bytes', 'a long key')
    call paxshm_lock(here, '   ', ierr, why)
    call failed(PAXSHM_EINVAL, 'blank key', 'a blank key')
    call paxshm_lock(here, 'a'//achar(0)//'b', ierr, why)
    call failed(PAXSHM_EINVAL, 'NUL', 'a key with a NUL')
    call paxshm_unlock(here, 'never', ierr, why)
    call failed(PAXSHM_ESTALE, 'cannot unlock "never": not held', 'a lock that is not held')
  end subroutine

  subroutine timeouts()
    integer(int64) :: before, after, rate

    call paxshm_lock(there, 'timed', timeout=huge(1.0_real64))
    call system_clock(before, rate)
    call paxshm_lock(here, 'timed', ierr, why, timeout=0.05_real32)
    call failed(PAXSHM_ETIMEDOUT, 'deadline', 'a timeout of 4 bytes')
    call paxshm_lock(here, 'timed', ierr, why, timeout=0.05_real64)
    call failed(PAXSHM_ETIMEDOUT, 'deadline', 'a timeout of 8 bytes')
    call system_clock(after)
    call check((after - before) * 10 >= rate, 'a timeout is in seconds')
    call paxshm_lock(here, 'timed', ierr, why, timeout=-1)
    call failed(PAXSHM_EINVAL, 'negative', 'a negative timeout')
    call paxshm_lock(here, 'timed', ierr, why, timeout='1')
    call failed(PAXSHM_EINVAL, 'not a number', 'a timeout that is text')
    call paxshm_unlock(there, 'timed')
    call paxshm_lock(here, 'timed', timeout=huge(1_int64))
  end subroutine

  subroutine several_locks()
    character(8), parameter :: both(2) = [character(8) :: 'output', 'in']
    logical :: died(2)

    call paxshm_lock(there, 'output')
    call paxshm_lock_many(here, both, ierr, why, timeout=0)
    call failed(PAXSHM_ETIMEDOUT, 'cannot lock "output"', 'one of several locks is held')
    call paxshm_lock(there, 'in', timeout=60)
    call paxshm_unlock(there, 'in')
    call paxshm_unlock(there, 'output')
    died = .true.
    call paxshm_lock_many(here, both, owner_died=died)
    call check(.not. any(died), 'no holder of several locks died')
    call paxshm_unlock(here, 'in')
    call paxshm_unlock(here, 'output')
    call paxshm_lock_many(here, both, shared=.true.)
    call paxshm_lock_many(there, both, shared=.true., timeout=60)
    call paxshm_lock_many(here, ['k', 'k'], ierr, why)
    call failed(PAXSHM_EINVAL, 'twice', 'a key twice')
    call paxshm_lock_many(here, both(:0))
  end subroutine

  subroutine shared_locks_and_tokens()
    integer(int64) :: first, second, again
    logical :: died

    call paxshm_lock(here, 'table', shared=.true.)
    call paxshm_lock(there, 'table', shared=.true., timeout=60)
    call paxshm_lock(here, 'table', ierr, why)
    call failed(PAXSHM_EDEADLK, 'shared', 'a reader asks to write')
    call paxshm_unlock(here, 'table')
    call paxshm_lock(here, 'table', ierr, why, shared=.false., timeout=0)
    call failed(PAXSHM_ETIMEDOUT, 'table', 'a reader excludes a writer')
    call paxshm_unlock(there, 'table')

    call paxshm_lock(here, 'table', token=first, owner_died=died)
    call paxshm_token(here, 'table', again)
    call check(again == first .and. .not. died, 'the token of an acquisition')
    call paxshm_unlock(here, 'table')
    call execute_command_line('./module die')
    call paxshm_lock(there, 'table', token=second, owner_died=died)
    call check(second > first .and. died, 'the holder died')
  end subroutine

  subroutine conversion()
    call paxshm_downgrade(here, 'convert', ierr, why)
    call failed(PAXSHM_ESTALE, 'cannot downgrade "convert"', 'converting a lock that is not held')
    call paxshm_lock(here, 'convert')
    call paxshm_lock(here, 'convert')
    call paxshm_downgrade(here, 'convert', ierr, why)
    call failed(PAXSHM_EBUSY, 'more than once', 'converting a lock that was acquired twice')
    call paxshm_unlock(here, 'convert')
    call paxshm_downgrade(here, 'convert  ')
    call paxshm_lock(there, 'convert', ierr, why, timeout=0)
    call failed(PAXSHM_ETIMEDOUT, 'convert', 'a converted lock excludes a writer')
    call paxshm_lock(there, 'convert', shared=.true., timeout=60)
    call paxshm_unlock(here, 'convert')
  end subroutine

  subroutine permits()
    type(paxshm_permit) :: first, second, third

    call paxshm_acquire_permit(here, 'permits', 0, first, ierr, why)
    call failed(PAXSHM_EINVAL, '1 to 1023', 'a limit of 0')
    call paxshm_acquire_permit(here, 'permits', PAXSHM_PERMITS_MAX + 1, first, ierr, why)
    call failed(PAXSHM_EINVAL, '1 to 1023', 'a limit that is too high')
    call paxshm_acquire_permit(here, 'permits', 2, first)
    call paxshm_acquire_permit(here, 'permits  ', 2, second)
    call check(first%number == 0 .and. second%number == 1 .and. second%token > first%token, 'two permits')
    call paxshm_acquire_permit(there, 'permits', 2, third, ierr, why, timeout=0)
    call failed(PAXSHM_ETIMEDOUT, 'a permit of "permits"', 'a third permit')
    call check(third%number == -1, 'the number after a failure')
    call paxshm_check_permit(here, second)
    call paxshm_release_permit(here, second)
    call paxshm_check_permit(here, second, ierr, why)
    call failed(PAXSHM_ESTALE, 'not held', 'checking a released permit')
    call paxshm_release_permit(here, second, ierr, why)
    call failed(PAXSHM_ESTALE, 'not held', 'releasing twice')
    call paxshm_acquire_permit(there, 'permits', 2, third, timeout=60)
    call check(second%number == -1 .and. third%number == 1, 'the number that was returned')
  end subroutine

  subroutine values()
    character(PAXSHM_VALUE_MAX), parameter :: padded = 'a'//achar(0)
    character(:), allocatable :: bytes

    call paxshm_get_value(here, 'value', bytes, ierr, why)
    call failed(PAXSHM_ESTALE, 'not held', 'the value of a lock that is not held')
    call paxshm_lock(here, 'value')
    call paxshm_set_value(here, 'value', padded//' ', ierr, why)
    call failed(PAXSHM_EMSGSIZE, '32', 'a long value')
    call paxshm_set_value(here, 'value ', padded)
    call paxshm_unlock(here, 'value')
    call paxshm_lock(there, 'value', shared=.true.)
    call paxshm_get_value(there, 'value', bytes)
    call check(bytes == padded .and. len(bytes) == len(padded), 'a value keeps its blanks')
    call paxshm_set_value(there, 'value', 'reader', ierr, why)
    call failed(PAXSHM_EBADF, 'shared', 'a reader writes the value')
    call paxshm_unlock(there, 'value')
    call paxshm_lock(here, 'value')
    call paxshm_set_value(here, 'value', '')
    call paxshm_get_value(here, 'value', bytes)
    call check(len(bytes) == 0, 'an erased value')
  end subroutine

  subroutine counters()
    integer(int64) :: number

    call paxshm_count(here, 'counter', number, ierr, why)
    call failed(PAXSHM_ENODATA, 'cannot count "counter"', 'a counter that was never set')
    call paxshm_set_counter(here, 'counter', 1.5, ierr, why)
    call failed(PAXSHM_EINVAL, 'not an integer', 'a real start')
    call paxshm_set_counter(here, 'counter ', -1)
    call paxshm_count(there, 'counter  ', number)
    call check(number == -1, 'the first number')
    call paxshm_count(here, 'counter', number, by=huge(number))
    call paxshm_count(here, 'counter', number, ierr, why)
    call failed(PAXSHM_EOVERFLOW, '64 bits', 'an overflow')
    call check(number == 0, 'the number after an error')
    call paxshm_lock(there, 'counter')
    call paxshm_count(here, 'counter', number, ierr, why, by=-1, timeout=0.02)
    call failed(PAXSHM_ETIMEDOUT, 'deadline', 'a counter whose lock is held')
    call paxshm_set_counter(here, 'counter', 0, ierr, why, timeout=0)
    call failed(PAXSHM_ETIMEDOUT, 'cannot set the counter', 'setting a counter whose lock is held')
    call paxshm_count(there, 'counter', number, ierr, why)
    call failed(PAXSHM_EDEADLK, 'holds its lock', 'a counter whose lock this thread holds')
    call paxshm_set_value(there, 'counter', 'text')
    call paxshm_unlock(there, 'counter')
    call paxshm_count(here, 'counter', number, ierr, why)
    call failed(PAXSHM_EILSEQ, 'number', 'a value that is no number')
  end subroutine

  subroutine files()
    character(100), parameter :: marker = 'the-markers-of-work-that-is-done-once-and-only-once/first'
    character(:), allocatable :: key, other
    type(paxshm_once) :: once, second
    integer(int64) :: number

    call paxshm_file_key(marker, key)
    call paxshm_file_key('./'//trim(marker), other)
    call check(key == other .and. len(key) == len_trim(other) .and. key(1:1) == '/', 'two paths of a file')
    call paxshm_file_key('module/a', other, ierr, why)
    call failed(-20, '"module/a": Not a directory', 'a path through a file')
    call execute_command_line('ln -s "blank " link')
    call paxshm_file_key('link', other, ierr, why)
    call failed(PAXSHM_EINVAL, 'make a key', 'a name that ends in a blank')

    call paxshm_once_begin(here, marker, once)
    call paxshm_once_begin(there, marker, second, ierr, why, timeout=0)
    call failed(PAXSHM_ETIMEDOUT, key, 'work in progress')
    call check(once%needed .and. .not. second%needed, 'one caller does the work')
    call execute_command_line('mkdir -p '//trim(marker))
    call paxshm_once_end(here, once, failed=.true.)
    call paxshm_once_begin(there, marker, second, ierr, why, clean=.true., resume=.true.)
    call failed(PAXSHM_EINVAL, key, 'both flags')
    call paxshm_once_begin(there, marker, second, resume=.true.)
    call check(second%needed, 'work that has failed, and has left its output')
    call paxshm_once_end(there, second)
    call paxshm_once_begin(here, marker, once)
    call check(.not. once%needed, 'work that is done')
    call paxshm_once_end(here, once, ierr, why)
    call failed(PAXSHM_ESTALE, 'not held', 'the end of work that was not needed')
    call paxshm_once_begin(here, '/usr', once, ierr, why)
    call failed(-21, 'create .paxshm-done in it', 'a directory without a marker')

    call execute_command_line('touch one longer')
    call paxshm_once_begin(here, 'made', once, inputs=['one   ', 'longer'], stamp='first ')
    call paxshm_once_end(here, once)
    call paxshm_once_begin(here, 'made', once, inputs=['longer', 'one   '], stamp='first')
    call check(.not. once%needed, 'the same inputs')
    call paxshm_once_begin(here, 'made', once, inputs=['longer', 'one   '], stamp='second')
    call check(once%needed, 'another stamp')
    call execute_command_line('rm one')
    call paxshm_once_end(here, once, ierr, why)
    call failed(PAXSHM_ETXTBSY, 'an input has changed', 'an input that changes')
    call paxshm_once_begin(here, 'made', once, ierr, why, inputs=['one'])
    call failed(PAXSHM_ENOENT, 'find an input', 'an absent input')

    call paxshm_set_counter(here, key, 5, if_absent=.true.)
    call paxshm_set_counter(there, key, 9, if_absent=.true.)
    call paxshm_lock(here, key)
    call paxshm_set_value(here, key, '7', if_absent=.true.)
    call paxshm_unlock(here, key)
    call paxshm_count(here, key, number)
    call check(number == 5, 'if_absent')
  end subroutine

  subroutine threads()
    integer, volatile :: total
    integer :: i, seen, members

    total = 0
    members = 0
    !$omp parallel num_threads(4) private(i, seen) reduction(+:members)
    members = members + 1
    do i = 1, 20
      call paxshm_lock(here, 'total')
      seen = total
      call pause_briefly()
      total = seen + 1
      call paxshm_unlock(here, 'total')
    end do
    !$omp end parallel
    call check(members == 4 .and. total == 80, 'threads exclude each other')
  end subroutine

  recursive subroutine pause_briefly()
    character(:), allocatable :: address
    character(100) :: own_why
    integer :: own_ierr

    call paxshm_find(here, 'nobody', address, own_ierr, own_why, timeout=0.001)
    call check(own_why == 'paxshm: cannot find "nobody": the deadline passed', 'the error of a thread')
  end subroutine

  subroutine names_and_messages()
    character(*), parameter :: bytes = 'a'//achar(0)//'b  '
    character(:), allocatable :: address, reply
    type(paxshm_message) :: message

    call paxshm_send(here, 'echo', '', ierr, why)
    call failed(PAXSHM_ESRCH, 'cannot send to "echo"', 'a free name')
    call paxshm_register(there, 'echo  ', address='port 1  ', timeout=0)
    call paxshm_find(here, 'echo ', address)
    call check(address == 'port 1' .and. len(address) == 6, 'the address')
    call paxshm_register(here, 'echo', ierr, why, timeout=0)
    call failed(PAXSHM_ETIMEDOUT, 'cannot register', 'a name that is taken')
    call paxshm_recv(there, message, ierr, why, timeout=0)
    call failed(PAXSHM_ETIMEDOUT, 'cannot receive', 'no message')

    call paxshm_send(here, 'echo', '')
    call paxshm_recv(there, message)
    call check(len(message%bytes) == 0 .and. message%host == 'host1' .and. message%pid > 0, 'an empty message')
    call check(message%uid >= 0, 'the user of the sender')
    call paxshm_reply(there, message, '', ierr, why)
    call failed(PAXSHM_EINVAL, 'nobody expects', 'a reply to what is no call')
    !$omp parallel sections num_threads(2)
    !$omp section
    call paxshm_recv(there, message, timeout=60)
    call paxshm_reply(there, message, message%bytes)
    !$omp section
    call paxshm_call(here, 'echo', bytes, reply, timeout=60)
    !$omp end parallel sections
    call check(reply == bytes .and. len(reply) == len(bytes), 'a message keeps its blanks')
    call paxshm_call(here, 'echo', repeat('x', PAXSHM_MESSAGE_MAX + 1), reply, ierr, why)
    call failed(PAXSHM_EMSGSIZE, 'too long', 'a long message')
    call check(len(reply) == 0, 'no reply')
    call paxshm_unregister(there, 'echo ')
    call paxshm_register(here, 'echo')
  end subroutine

  ! The first receiver ends without a reply. The second one has waited for the name.
  subroutine idempotent_calls()
    character(:), allocatable :: reply
    type(paxshm_message) :: dropped, message
    type(paxshm_session) :: first

    call paxshm_open(first)
    call paxshm_register(first, 'again')
    !$omp parallel sections num_threads(3)
    !$omp section
    call paxshm_register(there, 'again', timeout=60)
    call paxshm_recv(there, message, timeout=60)
    call paxshm_reply(there, message, 'second')
    !$omp section
    call execute_command_line('until paxctl why again | grep -q "^  waits"; do sleep 0.01; done')
    call paxshm_recv(first, dropped, timeout=60)
    call paxshm_close(first)
    !$omp section
    call paxshm_call(here, 'again', '', reply, timeout=60, idempotent=.true.)
    !$omp end parallel sections
    call check(reply == 'second', 'an idempotent call is repeated')
    call paxshm_unregister(there, 'again')
  end subroutine

  subroutine lost_locks()
    call paxshm_lock(there, 'lost')
    call execute_command_line('for n in 2 3; do paxcluster kill --keeper "$PAXCLUSTER_DIR" $n; done')
    call paxshm_lock(there, 'cold', ierr, why)
    call failed(PAXSHM_ENOTCONN, 'has ended', 'an agent that has ended')
    call paxshm_unlock(there, 'lost', ierr, why)
    call failed(PAXSHM_ESTALE, 'was lost', 'a lost lock')
    call paxshm_lock(here, 'cold', ierr, why, timeout=0)
    call failed(PAXSHM_ETIMEDOUT, 'no quorum', 'no quorum')
    call paxshm_close(here)
    call paxshm_close(here, ierr, why)
    call failed(PAXSHM_EINVAL, 'not open', 'closing twice')
  end subroutine
end program
