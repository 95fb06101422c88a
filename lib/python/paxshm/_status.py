# SPDX-License-Identifier: Apache-2.0
"""Questions about locks and the cluster."""

from typing import List, Optional

from . import _paxshm
from ._records import DeadlockMember, Holder, Key, Space, Status


def holder(key: Key) -> Optional[Holder]:
    """Return the process that holds the lock, or None. Of a shared lock, return one of the holders."""
    found = _paxshm.holder(key)
    if found is None:
        return None
    process, job, rank = found
    return Holder(*process, job, rank)


def find_deadlock(key: Key) -> List[DeadlockMember]:
    """Return the cycle of waits that keeps the lock held, or an empty list. Only waits of over a second count."""
    return [DeadlockMember(*fields) for fields in _paxshm.find_deadlock(key)]


def keep_running() -> None:
    """Do not pause or kill this process if its lease ends inside a lock. Call it before the first lock.

    It may then write under the next holder, so its storage must check fencing tokens.
    """
    _paxshm.keep_running()


def raise_on_deadlock(enabled: bool = True) -> None:
    """Let a wait of this process that is part of a deadlock raise Deadlock. Of each cycle, one wait does."""
    _paxshm.raise_on_deadlock(bool(enabled))


def spaces() -> List[Space]:
    """Return the spaces that admit this process. PAXSHM_SPACE chooses one, before the first lock, name or message."""
    return [Space(*fields) for fields in _paxshm.spaces()]


def status() -> Status:
    """Return what this host knows of the cluster."""
    return Status(*_paxshm.status())
