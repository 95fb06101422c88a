# SPDX-License-Identifier: Apache-2.0
"""The methods of Semaphore that are not in the extension."""

from typing import Any, Optional, Tuple, Type

from ._lock import decorate, pickled_path, restore_path, tasks
from ._paxshm import Permit, Semaphore

__all__ = ["Permit", "Semaphore"]


def _enter_task(semaphore: Semaphore, mark: int) -> Any:
    return tasks().acquire_permit(semaphore, mark)


def _exit_task(semaphore: Semaphore, mark: int, raised: bool) -> Any:
    return tasks().release_permit(semaphore, mark)


def _describe(semaphore: Semaphore) -> str:
    return (f"{type(semaphore).__name__}({semaphore.key!r}, {semaphore.limit}, timeout={semaphore.timeout:g}, "
            f"blocking={semaphore.blocking})")


def _describe_permit(permit: Permit) -> str:
    return f"<Permit number={permit.number} token={permit.token}>"


def _reduce(semaphore: Semaphore) -> Tuple[Any, ...]:
    """A copy has the same key and settings, and no permit."""
    settings = semaphore.key, semaphore.limit, semaphore.timeout, semaphore.blocking
    return _restore, (type(semaphore), *settings, *pickled_path(semaphore.key)), getattr(semaphore, "__dict__", None)


def _restore(cls: Type[Semaphore], key: bytes, limit: int, timeout: float, blocking: bool,
             path: Optional[bytes] = None) -> Semaphore:
    """Stored pickles name this function. It skips the __init__() of a subclass, whose arguments are not known."""
    restore_path(path)
    semaphore = cls.__new__(cls)
    Semaphore.__init__(semaphore, key, limit, timeout, blocking=blocking)
    return semaphore


setattr(Semaphore, "_enter_task", _enter_task)
setattr(Semaphore, "_exit_task", _exit_task)
setattr(Semaphore, "__call__", decorate)
setattr(Semaphore, "__repr__", _describe)
setattr(Semaphore, "__reduce__", _reduce)
setattr(Permit, "__repr__", _describe_permit)
