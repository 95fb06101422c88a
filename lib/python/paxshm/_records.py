# SPDX-License-Identifier: Apache-2.0
"""The types of arguments and results."""

import os
from typing import NamedTuple, Optional, Union

Key = Union[str, bytes, "os.PathLike[str]", "os.PathLike[bytes]"]


class Process(NamedTuple):
    """A process of the cluster. If only its host is known, pid is 0."""

    host: str
    pid: int
    program: str
    token: int

    def __str__(self) -> str:
        if not self.pid:
            return f"a process on {self.host}"
        # The name is escaped, because a process chooses its own.
        program = "".join(c if c.isprintable() else ascii(c)[1:-1] for c in self.program)
        return f"{program or 'a process'} (pid {self.pid}) on {self.host}"


class Holder(NamedTuple):
    """The Process that holds a lock, with its batch job and its rank if these are known."""

    host: str
    pid: int
    program: str
    token: int
    job: Optional[str]
    rank: Optional[int]


class DeadlockMember(NamedTuple):
    """A process that holds the lock `key`, and waits for that of the next member.

    If it is not certain that the lock stays held meanwhile, the cycle is only a possible deadlock.
    """

    process: Process
    key: bytes
    certain: bool


class Program(NamedTuple):
    """The process that has a name, and what it has published."""

    process: Process
    ready: bool
    address: Optional[str]


class Message(NamedTuple):
    """A message that was received. If its sender expects no reply, call is 0. uid is None if it is not known."""

    data: bytes
    sender: Process
    call: int
    uid: Optional[int]


class Status(NamedTuple):
    """What this host knows of the cluster. If it can grant no lock, obstacle says why.

    pid and uid are the caller's, as other programs see them. In a container they may differ from its own.
    """

    cluster: str
    host: str
    leader: Optional[str]
    voter: bool
    quorum: bool
    obstacle: Optional[str]
    locks: int
    locks_max: int
    sessions: int
    pid: int
    uid: int
    space: str


class Space(NamedTuple):
    """A space that admits this process. It is for the user uid, for the group gid, or else for everybody."""

    name: str
    uid: Optional[int]
    gid: Optional[int]
    runs: bool
    default: bool
