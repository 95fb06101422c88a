# SPDX-License-Identifier: Apache-2.0
"""Joins a pool."""

import importlib
import os
import threading
from typing import Any, Dict, Union

from . import _paxshm

# Serialises the threads that call join(). There is a lock for each pid, because a forked child may inherit one that is
# held.
_joining: Dict[int, Any] = {}


def join(pool: Union[str, "os.PathLike[str]"], *, filelock: bool = False) -> None:
    """Share locks with all programs in a pool that exists. Child processes do so, too.

    Setting PAXSHM_POOL does the same, and creates the pool. A second call does nothing, unless the agent has ended.
    With filelock, it also does what PAXSHM_FILELOCK=1 does.
    """
    name = os.fsencode(pool)
    if b"\0" in name:
        raise ValueError("the name of a pool has no NUL")
    package = importlib.import_module("filelock") if filelock else None
    with _joining.setdefault(os.getpid(), threading.RLock()):
        changed = _paxshm.join(name)
        if changed:  # os.environ does not see what the library sets
            os.environ.pop("PAXSHM_CLUSTER", None)
            os.environ.pop("PAXSHM_JOB", None)
            os.environ.update(PAXSHM_SOCKET=changed[0], PAXSHM_JOIN=changed[1], PAXSHM_SPACE="default")
        if package:
            from . import _takeover  # few programs need it

            _takeover.take_over_with_children(package)
