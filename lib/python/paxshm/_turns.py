# SPDX-License-Identifier: Apache-2.0
"""Waits in the cluster's queue on behalf of FileLock waiters that cannot block: tasks, and those with cancel_check.

A waiter that only polled would starve, because a released lock goes straight to the first in the queue. So one thread
for each file stands in the queue, wakes the waiters one by one, and lets each take the lock. It releases a lock that
is not taken soon, because the waiter's loop may be blocked, perhaps by a wait for the same file.
"""

import contextlib
import errno
import os
import threading
import time
import types
from typing import Callable, Dict, List, Optional, Tuple

from ._errors import Error
from ._paxshm import Hold

_TAKE_SECONDS = 1  # how long a woken waiter has to take the lock
_ERROR_SECONDS = 0.05  # the pause after an error, before the waiters try for themselves

# Returns how long to sleep before it is called again, or None to stop waiting.
Nap = Callable[[], Optional[float]]


class _Line:
    """The waiters of this process for one file, and their thread."""

    def __init__(self, key: str) -> None:
        self.key, self.hold, self.taken = key, Hold(), threading.Event()
        self.wakes: List[Callable[[], object]] = []
        self.thread = threading.Thread(target=self._run, name="paxshm FileLock", daemon=True)

    def _wake_first(self) -> bool:
        with contextlib.suppress(IndexError, RuntimeError):  # the last waiter has left, or its loop is closed
            self.wakes.pop(0)()
            return True
        return False

    def _hand_over(self) -> bool:
        """Acquire the lock and offer it to the first waiter. Return False if the waiters should try for themselves."""
        self.taken.clear()
        self.hold.unwanted = False
        try:
            self.hold.lock(self.key, -1)
            in_time = not self._wake_first() or self.taken.wait(_TAKE_SECONDS)
            self.hold.release()
            return in_time
        except Error as error:
            if error.errno != errno.ECANCELED:
                time.sleep(_ERROR_SECONDS)
            return error.errno == errno.ECANCELED

    def _run(self) -> None:
        try:
            while self.wakes and self._hand_over():
                pass
        finally:
            _lines.pop((os.getpid(), self.key), None)
            while self.wakes:
                self._wake_first()


_lines: Dict[Tuple[int, str], _Line] = {}  # by pid, because a forked child has none of the threads


class _Turn:
    def __init__(self, key: str, wake: Callable[[], object]) -> None:
        self.place, self.wake, self.line = (os.getpid(), key), wake, _Line(key)

    def __enter__(self) -> "_Turn":
        new = self.line
        try:
            self.line = _lines.setdefault(self.place, new)
            self.line.wakes.append(self.wake)
            if self.line is new:
                new.thread.start()
        except BaseException:
            if _lines.get(self.place) is new:
                del _lines[self.place]
            raise
        return self

    def is_served(self) -> bool:
        return _lines.get(self.place) is self.line

    def __exit__(self, exception_type: object, exception: object, traceback: object) -> None:
        try:
            self.line.wakes.remove(self.wake)
            self.line.hold.unwanted = not self.line.wakes
        except ValueError:
            if exception_type:  # it was woken, but will not take the lock
                self.line.taken.set()


def may_block() -> bool:
    """Return False under gevent, which replaces sleep(). Its threads are greenlets, and a wait would stop them all."""
    return isinstance(time.sleep, types.BuiltinFunctionType)


def lock(hold: Hold, key: str, timeout: float, is_first: bool = False) -> None:
    """As hold.lock(), but take over the lock if the file's waiting thread has been granted it."""
    line = _lines and _lines.get((os.getpid(), key))
    if line and hold.take_from(line.hold):
        line.taken.set()
    else:
        hold.lock(key, timeout, is_first)


def wait(key: Optional[str], nap: Nap) -> None:
    """Return when lock() should be tried again. Without a key, that is after one nap."""
    seconds = nap()
    if not key or not may_block():
        return time.sleep(seconds or 0)
    woken = threading.Lock()
    woken.acquire()
    with _Turn(key, woken.release) as turn:
        while seconds is not None and turn.is_served() and not woken.acquire(timeout=seconds):
            seconds = nap()


async def wait_in_task(key: Optional[str], nap: Nap) -> None:
    import asyncio  # slow to import

    seconds, loop = nap(), asyncio.get_event_loop()
    if not key or not may_block():
        return await asyncio.sleep(seconds or 0)
    woken = loop.create_future()
    with _Turn(key, lambda: loop.call_soon_threadsafe(woken.set_result, None)) as turn:
        while seconds is not None and turn.is_served() and not (await asyncio.wait([woken], timeout=seconds))[0]:
            seconds = nap()


def join_idle_threads() -> None:
    """Wait for the threads without waiters. Each uses the session for up to a second after its last waiter left."""
    for (pid, _), line in list(_lines.items()):
        if pid == os.getpid() and not line.wakes:
            line.thread.join()
