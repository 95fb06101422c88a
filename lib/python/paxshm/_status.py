# SPDX-License-Identifier: Apache-2.0
"""Questions about locks and the cluster."""

from typing import Optional

from . import _paxshm
from ._records import Key, Process, Status


def holder(key: Key) -> Optional[Process]:
    """Return the process that holds the lock, or None. Of a shared lock, return one of the holders."""
    return _paxshm.holder(key)


def status() -> Status:
    """Return what this host knows of the cluster."""
    return Status(*_paxshm.status())
