! SPDX-License-Identifier: Apache-2.0
!
! probe: the operations of table.py in Fortran.
program probe
  use, intrinsic :: iso_fortran_env, only: int64, output_unit
  use paxshm
  implicit none
  type(paxshm_session) :: s
  character(PAXSHM_KEY_MAX), allocatable :: keys(:)
  character(:), allocatable :: bytes
  character(16) :: name
  integer :: count, bulk, n_keys, status, i
  integer(int64) :: began, ended, rate

  call paxshm_open(s)
  do
    read (*, *, iostat=status) name, count, bulk, n_keys
    if (status /= 0) exit
    allocate (keys(n_keys))
    read (*, '(a)') keys
    bytes = repeat('x', bulk)
    call system_clock(began, rate)
    if (name == 'lock') then ! so short that the choice of the operation would count
      do i = 0, count - 1
        call lock(keys(mod(i, n_keys) + 1))
      end do
    else
      do i = 0, count - 1
        call operate(keys(mod(i, n_keys) + 1))
      end do
    end if
    call system_clock(ended)
    print '(i0)', (ended - began) * (1000000000 / rate)
    flush (output_unit)
    deallocate (keys)
  end do

contains

  subroutine lock(key)
    character(*), intent(in) :: key

    call paxshm_lock(s, key)
    call paxshm_unlock(s, key)
  end subroutine

  subroutine operate(key)
    character(*), intent(in) :: key
    character(:), allocatable :: text
    type(paxshm_permit) :: permit
    type(paxshm_once) :: once
    integer(int64) :: number
    integer :: k

    select case (name)
    case ('several')
      call paxshm_lock_many(s, keys)
      do k = 1, n_keys
        call paxshm_unlock(s, keys(k))
      end do
    case ('file')
      call paxshm_file_key(key, text)
      call lock(text)
    case ('permit')
      call paxshm_acquire_permit(s, key, bulk, permit)
      call paxshm_release_permit(s, permit)
    case ('count')
      call paxshm_count(s, key, number)
    case ('once')
      call paxshm_once_begin(s, key, once)
      if (once%needed) call paxshm_once_end(s, once)
    case ('find')
      call paxshm_find(s, key, text)
    case ('send')
      call paxshm_send(s, key, bytes)
    case ('call')
      call paxshm_call(s, key, bytes, text)
    case default
      error stop 'unknown operation'
    end select
  end subroutine
end program
