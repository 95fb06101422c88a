# SPDX-License-Identifier: Apache-2.0
"""Several locks at once."""

from typing import Any, Iterable, Optional, Tuple

from ._lock import task_holds, tasks
from ._paxshm import Lock, MultiBlock
from ._records import Key


class MultiLock(MultiBlock):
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

    async def _enter_task(self, mark: int) -> Tuple[Lock, ...]:
        await tasks().acquire_many(self.locks, self._timeout, mark)
        return self.locks

    def _exit_task(self, mark: int, raised: bool) -> Any:
        return tasks().release(self.locks, mark, raised)

    _task_holds = task_holds
