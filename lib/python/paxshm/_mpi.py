# SPDX-License-Identifier: Apache-2.0
"""A session for the ranks of an mpi4py program. mpi4py is imported only when it is used, because that starts MPI."""

import importlib
import os
from typing import Any, Optional

from . import _paxshm


class _Collective:
    """The maximum over all ranks, or over the first rank of each node. The extension calls these methods."""

    def __init__(self, ranks: Any, nodes: Any = None) -> None:
        self._mpi = importlib.import_module("mpi4py.MPI")
        self._ranks = ranks
        self._nodes = nodes

    def begin_max(self, among_nodes: int, values: bytes) -> None:
        comm = self._nodes if among_nodes else self._ranks
        self._values = bytearray(values)
        self._request = comm.Iallreduce(self._mpi.IN_PLACE, [self._values, self._mpi.INT32_T], self._mpi.MAX)

    def test(self) -> Optional[bytes]:
        return bytes(self._values) if self._request.Test() else None


class MPISession:
    """What mpi_open() returns. The end of a with block closes it."""

    def __init__(self, comm: Any, group: object, socket: str, space: str) -> None:
        self._comm = comm
        self._group: Optional[object] = group
        for_children = {"PAXSHM_SOCKET": socket, "PAXSHM_SPACE": space}
        self._earlier = {name: os.environ.get(name) for name in for_children}
        os.environ.update(for_children)

    def close(self) -> None:
        """Wait for all ranks, and end the agents that mpi_open() started. All ranks must call this."""
        if self._group is None:
            return
        _paxshm.group_close(_Collective(self._comm), self._group)
        self._group = None
        for name, value in self._earlier.items():
            if value is None:
                os.environ.pop(name, None)
            else:
                os.environ[name] = value

    def __enter__(self) -> "MPISession":
        return self

    def __exit__(self, exception_type: object, *details: object) -> None:
        # After an exception, a wait for the other ranks could last for ever and hide the traceback.
        if exception_type is None:
            self.close()


def mpi_open(comm: Any = None) -> MPISession:
    """Let the ranks of an mpi4py communicator share locks; the default is MPI.COMM_WORLD. All ranks must call this.

    If the ranks find no agents, start one on each node. Either all ranks succeed, or all raise the same Error.
    """
    mpi = importlib.import_module("mpi4py.MPI")
    if comm is None:
        comm = mpi.COMM_WORLD
    if not isinstance(comm, mpi.Intracomm):
        raise TypeError(f"comm must be an intracommunicator of mpi4py, not {type(comm).__name__}")
    node = comm.Split_type(mpi.COMM_TYPE_SHARED)
    is_first = node.rank == 0
    node.Free()
    nodes = comm.Split(0 if is_first else mpi.UNDEFINED)
    try:
        place = (nodes.rank, nodes.size) if is_first else (-1, 0)
        return MPISession(comm, *_paxshm.group_open(_Collective(comm, nodes), comm.rank, *place))
    finally:
        if is_first:
            nodes.Free()
