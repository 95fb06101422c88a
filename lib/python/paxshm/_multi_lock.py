# SPDX-License-Identifier: Apache-2.0
"""Several locks at once."""

import contextlib
from typing import Callable, Iterable, Optional, Tuple

from . import _paxshm
from ._paxshm import Lock
from ._records import Key


class MultiLock:
    """Holds the locks of all keys during a `with` or `async with` block, or none. `as` gives a Lock for each key.

    The locks are acquired in the order of their keys, so holders that have no other lock cannot deadlock.
    """

    def __init__(self, keys: Iterable[Key], timeout: Optional[float] = -1, *, shared: bool = False,
                 blocking: bool = True) -> None:
        if isinstance(keys, (str, bytes)):
            raise TypeError("keys must be a list of keys, not one key")
        self.locks = tuple(Lock(key, timeout, shared=shared, blocking=blocking) for key in keys)
        if len({lock.key for lock in self.locks}) < len(self.locks):
            raise ValueError("a key is given twice")
        self._timeout = self.locks[0].timeout if self.locks and blocking else 0

    def _release(self, release: Callable[[Lock], None]) -> None:
        """Release all, even if some were lost."""
        with contextlib.ExitStack() as stack:
            for lock in self.locks:
                stack.callback(release, lock)

    def __enter__(self) -> Tuple[Lock, ...]:
        _paxshm.acquire_many(self.locks, self._timeout)
        return self.locks

    def __exit__(self, *exception: object) -> None:
        self._release(Lock.release)

    async def __aenter__(self) -> Tuple[Lock, ...]:
        from . import _tasks  # asyncio is slow to import

        await _tasks.acquire_many(self.locks, self._timeout)
        return self.locks

    async def __aexit__(self, *exception: object) -> None:
        from . import _tasks

        self._release(_tasks.release)
