# SPDX-License-Identifier: Apache-2.0
"""A session for the ranks of an mpi4py program. mpi4py is imported only when it is used, because that starts MPI."""

import atexit
import contextlib
import importlib
import os
import sys
import threading
import time
from typing import Any, List, Optional

from . import _paxshm, _turns
from ._status import status

_NAP_SECONDS = 0.01


class _Collective:
    """The maximum over all ranks, or over the first rank of each node. The extension calls these methods."""

    def __init__(self, ranks: Any, nodes: Any) -> None:
        self._mpi = importlib.import_module("mpi4py.MPI")
        self._ranks = ranks
        self._nodes = nodes

    def begin_max(self, among_nodes: int, values: bytes) -> None:
        comm = self._nodes if among_nodes else self._ranks
        self._values = bytearray(values)
        self._request = comm.Iallreduce(self._mpi.IN_PLACE, [self._values, self._mpi.INT32_T], self._mpi.MAX)

    def test(self) -> Optional[bytes]:
        return bytes(self._values) if self._request.Test() else None


class _Departure:
    """The barrier of close(), which is the only operation of paxshm_group_close(). A rank may enter it early.

    It has a communicator of its own, because a rank that has caught an exception may use the program's meanwhile.
    """

    def __init__(self, comm: Any) -> None:
        self._comm = comm.Dup()
        self._request: Any = None

    def begin(self) -> None:
        if self._request is None:
            self._request = self._comm.Ibarrier()

    def begin_max(self, among_nodes: int, values: bytes) -> None:
        self._values = values
        self.begin()

    def test(self) -> Optional[bytes]:
        return self._values if self._request.Test() else None

    def wait(self) -> None:
        """Poll the barrier, because MPI's own wait would spin, and would ignore Ctrl-C."""
        self.begin()
        while not self._request.Test():
            time.sleep(_NAP_SECONDS)

    def free(self) -> None:
        self._comm.Free()


def _failure_aborts() -> bool:
    """Return whether the program runs under `python -m mpi4py`, which calls MPI_Abort after atexit if it fails."""
    main = getattr(getattr(sys.modules["__main__"], "__spec__", None), "name", "")
    return "mpi4py.run" in sys.modules or main.startswith("mpi4py.")


class MPISession:
    """What mpi_open() returns. The end of a with block closes it."""

    def __init__(self, comm: Any, group: object, socket: str, space: str) -> None:
        self._departure = _Departure(comm)
        self._group: Optional[object] = group
        self._pid = os.getpid()
        self._has_left = self._exits_well = False
        for_children = {"PAXSHM_SOCKET": socket, "PAXSHM_SPACE": space}
        cluster = status().cluster
        # The cluster's name tells a job that is submitted from here that the inherited socket is not its own.
        if cluster.startswith("job-"):
            for_children["PAXSHM_CLUSTER"] = cluster
        self._earlier = {name: os.environ.get(name) for name in for_children}
        os.environ.update(for_children)
        _open_sessions.append(self)

    def close(self) -> None:
        """Wait for all ranks, and stop the agents that mpi_open() started. All ranks must call this."""
        if self._group is None:
            return
        _turns.join_idle_threads()
        _paxshm.group_close(self._departure, self._group)
        self._group = None
        _open_sessions.remove(self)
        self._departure.free()
        for name, value in self._earlier.items():
            if value is None:
                os.environ.pop(name, None)
            else:
                os.environ[name] = value

    def _finish(self) -> None:
        """Wait for the other ranks, also if another thread still uses the session. The agents then end with it."""
        with contextlib.suppress(RuntimeError):
            self.close()
        if self._group is not None:
            self._departure.wait()

    def _leave(self) -> None:
        """Enter the barrier without waiting, so that the other ranks can finish. A wait here could last for ever, and
        would hide the traceback."""
        if self._group is not None and self._pid == os.getpid():
            self._has_left = True
            if not importlib.import_module("mpi4py.MPI").Is_finalized():
                self._departure.begin()

    def __enter__(self) -> "MPISession":
        return self

    def __exit__(self, exception_type: object, exception: object, traceback: object) -> None:
        self._exits_well = isinstance(exception, SystemExit) and exception.code in (None, 0)
        try:
            if exception_type is None:
                self.close()
        finally:
            self._leave()


_open_sessions: List[MPISession] = []


@atexit.register
def _finish_at_exit() -> None:
    """Release this rank's locks, for which others may wait, and keep this node's agent until all ranks have
    finished."""
    sessions = [session for session in reversed(_open_sessions) if session._pid == os.getpid()]
    if not sessions or importlib.import_module("mpi4py.MPI").Is_finalized():
        return
    for session in sessions:
        session._leave()
    if _failure_aborts() and not all(session._exits_well for session in sessions):
        return
    _paxshm.release_all(set(sys._current_frames()) - {threading.get_ident()})
    for session in sessions:
        session._finish()


def mpi_open(comm: Any = None) -> MPISession:
    """Let the ranks of an mpi4py communicator share locks; the default is MPI.COMM_WORLD. All ranks must call this.

    If the ranks find no agents, start one on each node. Either all ranks succeed, or all raise the same Error.
    """
    mpi = importlib.import_module("mpi4py.MPI")
    if comm is None:
        comm = mpi.COMM_WORLD
    if not isinstance(comm, mpi.Intracomm):
        raise TypeError(f"comm must be an intracommunicator of mpi4py, not {type(comm).__name__}")
    for earlier in [session for session in reversed(_open_sessions) if session._has_left]:
        earlier._finish()  # otherwise this rank would find agents that the other ranks have stopped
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
