# SPDX-License-Identifier: Apache-2.0
"""Names: one process in the whole cluster, which others find by a key."""

import os
from typing import Mapping, Optional, Sequence

from . import _paxshm
from ._records import Key, Process, Program


def register(name: Key, address: Optional[str] = None, *, timeout: Optional[float] = 0) -> None:
    """Give this process the name until it ends. With an address it is ready at once, else after publish().

    If the name is taken, raise NameTaken. With a timeout other than 0, wait for the name instead.
    """
    _paxshm.register(name, address, timeout)


def unregister(name: Key) -> None:
    """Undo register(). Raise LockLost if the name was lost meanwhile."""
    _paxshm.unregister(name)


def publish(address: Optional[str] = None) -> None:
    """Mark this process as ready, under the name that it registered last or that ensure() started it for."""
    _paxshm.publish(address)


def find(name: Key, timeout: Optional[float] = -1, *, ready: bool = True, newer: int = 0) -> Program:
    """Wait for a program with this name that is ready, unless `ready` is false, and whose token exceeds `newer`."""
    return Program(*_paxshm.find(name, timeout, ready, newer))


def lookup(name: Key) -> Optional[Process]:
    """Return the process that has the name now, or None."""
    return _paxshm.lookup(name)


def ensure(name: Key, command: Sequence[Key], timeout: Optional[float] = -1, *, restart: bool = False,
           cwd: Key = ".", env: Optional[Mapping[str, str]] = None, host: Optional[str] = None) -> Process:
    """Return the process that has the name. If there is none in the cluster, first start `command`, here or on `host`.

    The program outlives the caller. With `restart`, it is started again whenever it ends, and on another host if its
    host is lost. Without `env`, a program on another host has the environment of the starter there.
    """
    if isinstance(command, (str, bytes)):
        raise TypeError("command must be a list of the program and its arguments, not a string")
    if not command:
        raise ValueError("command is empty")
    words = tuple(os.fsencode(word) for word in command)
    if env is None and not restart and host is None:
        env = os.environ  # a copy is safe from other threads
    variables = None if env is None else tuple(os.fsencode(f"{key}={value}") for key, value in env.items())
    return _paxshm.ensure(name, words, variables, os.path.abspath(os.fsencode(cwd)), restart, host, timeout)


def stop(name: Key, timeout: Optional[float] = -1) -> None:
    """Terminate the program that has the name, and wait until it has exited. Raise NotFound if there is none."""
    _paxshm.stop(name, timeout)
