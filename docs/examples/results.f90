! SPDX-License-Identifier: Apache-2.0
! Every rank adds its results to one HDF5 file, with the serial library.
program results
  use, intrinsic :: iso_fortran_env, only: real64
  use hdf5
  use h5lt
  use paxshm
  implicit none
  character(*), parameter :: path = 'results.h5'
  type(paxshm_session) :: s
  character(:), allocatable :: key
  character(64) :: procid, name
  integer :: rank = 0, step, i, status

  call get_environment_variable('SLURM_PROCID', procid, status=status)
  if (status == 0) read (procid, *) rank
  call h5open_f(status)
  call paxshm_open(s)
  call paxshm_file_key(path, key)
  do step = 0, 19
    write (name, '(a, i0, a, i0)') 'rank', rank, '-step', step
    call save(trim(name), [(real(rank + step * i, real64), i = 0, 999)]) ! ranks compute at the same time
  end do

contains

  subroutine save(dataset, values)
    character(*), intent(in) :: dataset
    real(real64), intent(in) :: values(:)
    integer(hid_t) :: file
    logical :: died, exists

    call paxshm_lock(s, key, owner_died=died)
    inquire (file=path, exist=exists)
    if (died .and. exists) error stop 'a rank died while it wrote '//path//'; remove that file'

    if (exists) then
      call h5fopen_f(path, H5F_ACC_RDWR_F, file, status)
    else
      call h5fcreate_f(path, H5F_ACC_EXCL_F, file, status)
    end if
    if (status == 0) call h5ltmake_dataset_double_f(file, dataset, 1, shape(values, hsize_t), values, status)
    if (status == 0) call h5fclose_f(file, status)
    if (status /= 0) error stop 'cannot write '//path

    call paxshm_unlock(s, key)
  end subroutine
end program
