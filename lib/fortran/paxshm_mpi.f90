! SPDX-License-Identifier: Apache-2.0
!
! paxshm_mpi: cluster-wide locks for the ranks of an MPI program, under any launcher and without an installed agent.
!
!   call paxshm_mpi_open(MPI_COMM_WORLD, s)
!   ...
!   call paxshm_mpi_close(MPI_COMM_WORLD, s)
!
! Compile this file with your program and its MPI, after paxshm.f90. The program may use mpi_f08, mpi or mpif.h.
! It does what paxshm_mpi.h does for C: it gives the library one collective operation.
module paxshm_mpi
  use mpi_f08
  use paxshm_c
  implicit none
  private

  public :: paxshm_mpi_open, paxshm_mpi_close

  ! Collective. Opens a session on every rank, and starts agents if the ranks find none. Fails on all ranks or on none.
  interface paxshm_mpi_open
    module procedure open_f08, open_integer
  end interface

  ! Collective, before MPI_Finalize. Closes the session, and ends the agents that paxshm_mpi_open started.
  interface paxshm_mpi_close
    module procedure close_f08, close_integer
  end interface

  integer, parameter :: PAXSHM_AMONG_NODES = 1
  integer, parameter :: int_kind = kind(MPI_SUCCESS)  ! A compiler option may make the default integer wider than this.

  type, bind(c) :: struct_group
    integer(c_int32_t) :: size = 0
    integer(c_int32_t) :: rank = 0
    integer(c_int32_t) :: node = -1
    integer(c_int32_t) :: nodes = 0
    type(c_funptr) :: begin_max = c_null_funptr
    type(c_funptr) :: test = c_null_funptr
    type(c_ptr) :: context = c_null_ptr
    type(c_ptr) :: paxshmd = c_null_ptr
  end type

  type :: collective
    type(MPI_Comm) :: ranks, nodes
    type(MPI_Request) :: request
  end type

  interface
    integer(c_int) function c_group_open(s, group, options) bind(c, name='paxshm_group_open')
      import :: c_int, c_ptr, struct_group, struct_options
      type(c_ptr), intent(inout) :: s
      type(struct_group), intent(in) :: group
      type(struct_options), intent(in) :: options
    end function

    integer(c_int) function c_group_close(s, group) bind(c, name='paxshm_group_close')
      import :: c_int, c_ptr, struct_group
      type(c_ptr), value :: s
      type(struct_group), intent(in) :: group
    end function
  end interface

contains

  subroutine open_f08(comm, s, ierr, errmsg, deadlocks, keep_running)
    type(MPI_Comm), intent(in) :: comm
    type(paxshm_session), intent(out) :: s
    integer, intent(out), optional :: ierr
    character(*), intent(inout), optional :: errmsg
    logical, intent(in), optional :: deadlocks, keep_running
    type(collective), target :: c
    type(struct_group) :: group
    type(MPI_Comm) :: node
    integer(int_kind) :: local, number, nodes, failed
    integer(c_int) :: rc

    call MPI_Comm_split_type(comm, MPI_COMM_TYPE_SHARED, 0_int_kind, MPI_INFO_NULL, node, failed)
    if (failed == MPI_SUCCESS) then
      call MPI_Comm_rank(node, local)
      call MPI_Comm_free(node)
      call MPI_Comm_split(comm, merge(0_int_kind, MPI_UNDEFINED, local == 0), 0_int_kind, c%nodes, failed)
    end if
    if (failed /= MPI_SUCCESS) then
      call fail(int(PAXSHM_EINVAL, c_int), 'MPI cannot split the communicator by node', ierr, errmsg)
      return
    end if
    call describe(comm, c, group)
    if (local == 0) then
      call MPI_Comm_rank(c%nodes, number)
      call MPI_Comm_size(c%nodes, nodes)
      group%node = int(number, c_int32_t)
      group%nodes = int(nodes, c_int32_t)
    end if
    rc = c_group_open(s%handle, group, open_options(deadlocks, keep_running))
    if (local == 0) call MPI_Comm_free(c%nodes)
    call finish_open(rc, ierr, errmsg)
  end subroutine

  subroutine close_f08(comm, s, ierr, errmsg)
    type(MPI_Comm), intent(in) :: comm
    type(paxshm_session), intent(inout) :: s
    integer, intent(out), optional :: ierr
    character(*), intent(inout), optional :: errmsg
    type(collective), target :: c
    type(struct_group) :: group

    call describe(comm, c, group)
    call finish(s, c_group_close(s%handle, group), 'close', '', ierr, errmsg)
    s%handle = c_null_ptr
  end subroutine

  subroutine open_integer(comm, s, ierr, errmsg, deadlocks, keep_running)
    integer(int_kind), intent(in) :: comm
    type(paxshm_session), intent(out) :: s
    integer, intent(out), optional :: ierr
    character(*), intent(inout), optional :: errmsg
    logical, intent(in), optional :: deadlocks, keep_running

    call open_f08(MPI_Comm(comm), s, ierr, errmsg, deadlocks, keep_running)
  end subroutine

  subroutine close_integer(comm, s, ierr, errmsg)
    integer(int_kind), intent(in) :: comm
    type(paxshm_session), intent(inout) :: s
    integer, intent(out), optional :: ierr
    character(*), intent(inout), optional :: errmsg

    call close_f08(MPI_Comm(comm), s, ierr, errmsg)
  end subroutine

  subroutine describe(comm, c, group)
    type(MPI_Comm), intent(in) :: comm
    type(collective), intent(inout), target :: c
    type(struct_group), intent(out) :: group
    integer(int_kind) :: rank

    c%ranks = comm
    call MPI_Comm_rank(comm, rank)
    group%size = int(c_sizeof(group), c_int32_t)
    group%rank = int(rank, c_int32_t)
    group%begin_max = c_funloc(begin_max)
    group%test = c_funloc(test)
    group%context = c_loc(c)
  end subroutine

  ! `values` is contiguous, so that MPI gets the library's array and no copy that would be gone when the call returns.
  integer(c_int) function begin_max(context, among, values, count) bind(c, name='paxshm_mpi_fortran_begin_max')
    type(c_ptr), value :: context
    integer(c_int), value :: among, count
    integer(c_int32_t), asynchronous :: values(count)
    type(collective), pointer :: c
    integer(int_kind) :: failed

    call c_f_pointer(context, c)
    call MPI_Iallreduce(MPI_IN_PLACE, values, int(count, int_kind), MPI_INTEGER4, MPI_MAX, &
                        merge(c%nodes, c%ranks, among == PAXSHM_AMONG_NODES), c%request, failed)
    begin_max = merge(0_c_int, -1_c_int, failed == MPI_SUCCESS)
  end function

  integer(c_int) function test(context) bind(c, name='paxshm_mpi_fortran_test')
    type(c_ptr), value :: context
    type(collective), pointer :: c
    logical(kind(MPI_SUBARRAYS_SUPPORTED)) :: done
    integer(int_kind) :: failed

    call c_f_pointer(context, c)
    call MPI_Test(c%request, done, MPI_STATUS_IGNORE, failed)
    test = -1
    if (failed == MPI_SUCCESS) test = merge(1_c_int, 0_c_int, done)
  end function
end module
