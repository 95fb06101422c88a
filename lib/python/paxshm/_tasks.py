# SPDX-License-Identifier: Apache-2.0
"""Locks and permits whose holder is an asyncio task. This module is imported by the first `async with`.

Ctrl-C can interrupt any line. So an acquire undoes its work after every exception, and each release can be repeated:
the extension does that for the block with the given mark (extension/block.h).
"""

import asyncio
import random
import weakref
from typing import Any, Awaitable, Callable, Dict, List, Optional, Sequence, Set, Tuple

from . import _paxshm, _waiting
from ._errors import Error, NoQuorum, Timeout
from ._paxshm import Lock, Permit, Semaphore

_TASKS: Any = asyncio if hasattr(asyncio, "current_task") else asyncio.Task  # in Python 3.6
_FILES_PATIENCE = 2.0  # seconds


class _Hold(_waiting.Acquire):
    """One Lock of an `async with` block."""

    def __init__(self, lock: Lock, mark: int, loop: asyncio.AbstractEventLoop) -> None:
        task = loop and _TASKS.current_task(loop)
        if not task:
            raise RuntimeError("async with needs a task of asyncio")
        self.key, self.shared, self.handle = lock.key, lock.shared, None
        self.lock, self.mark, self.loop = lock, mark, id(loop)
        self.place = self.key, weakref.ref(task)

    def end(self, release: Callable[[object, int], None]) -> None:
        """Release this hold. It stays listed until then, so that a second call completes an interrupted one."""
        others = 0
        for hold in _holds.get(self.place, ()):
            others += hold is not self and hold.handle is self.handle
        try:
            if self.handle:
                release(self.handle, others)
        except Error:
            self._forget()
            raise
        self._forget()

    def _forget(self) -> None:
        _unlist(self, _holds, self.place)
        _unlist(self, blocks, self.mark)


def _unlist(hold: _Hold, index: Dict[object, List[_Hold]], place: object) -> None:
    listed = index.get(place)
    if not listed or listed == [hold]:
        index.pop(place, None)
    elif hold in listed:
        listed.remove(hold)


async def _done() -> None:
    """The result of __aexit__(), which has nothing to wait for."""


class Held:
    """What a Lock shows to a task that holds it."""

    def __init__(self, handle: object, lock_counter: int, grant: Tuple[int, bool, bool]) -> None:
        self.handle = handle
        self.lock_counter = lock_counter
        self.token, self.owner_died, self.is_locked = grant

    def check(self) -> None:
        _paxshm.task_check(self.handle)


# The holds by key and task, and by the mark of their block. Only one task appends to a list. Another task, or none, may
# end the block of an asynchronous generator or of a collected task.
_holds: Dict[object, List[_Hold]] = {}
blocks: Dict[object, List[_Hold]] = {}


def _running_task() -> Optional["asyncio.Task[Any]"]:
    loop = asyncio._get_running_loop()
    return _TASKS.current_task(loop) if loop else None


def _own(lock: Lock) -> List[_Hold]:
    task = _running_task()
    return [hold for hold in _holds.get((lock.key, weakref.ref(task)), ()) if hold.lock is lock] if task else []


def _held(lock: Lock) -> Optional[Held]:
    own = _own(lock)
    grant = _paxshm.task_grant(own[0].handle) if own else None
    return Held(own[0].handle, len(own), grant) if grant else None


_paxshm.set_task_lookup(_held)


async def acquire(lock: Lock, timeout: float, mark: int, needs_quorum: bool = False,
                  holds_other_link: bool = False) -> Lock:
    loop = asyncio._get_running_loop()
    hold = _Hold(lock, mark, loop)
    try:
        outer = _holds.get(hold.place)
        if outer:
            hold.handle = outer[0].handle
            _paxshm.task_begin(hold.handle, hold.shared, timeout)  # re-enters, or raises
        elif not _waiting.acquire_if_free(loop, hold):
            hold.needs_quorum = needs_quorum
            hold.holds_other_link = holds_other_link
            await _waiting.acquire(hold, timeout)
        blocks.setdefault(mark, []).append(hold)
        _holds.setdefault(hold.place, []).append(hold)
        return lock
    except BaseException:
        hold.end(_paxshm.task_undo)
        raise


def _unmarked(lock: Lock) -> _Hold:
    """Choose the hold that a direct call of __aexit__(), outside an `async with` statement, releases."""
    candidates = _own(lock)[-1:] or [hold for block in list(blocks.values()) for hold in block if hold.lock is lock]
    if not candidates:
        raise RuntimeError("no task has acquired this Lock")
    return min(candidates, key=lambda hold: hold.loop != id(asyncio._get_running_loop()))


def release(locks: Sequence[Lock], mark: int, raised: bool) -> Awaitable[None]:
    """Release all, even if some were lost. A block that has raised keeps owner_died for the next holder."""
    errors = []
    for hold in (blocks.get(mark) or list(map(_unmarked, locks)))[::-1]:
        grant = _paxshm.task_grant(hold.handle) if raised else None
        try:
            hold.end(_paxshm.task_undo if grant and grant[1] else _paxshm.task_release)
        except Error as error:
            errors.append(error)
    if errors:
        raise errors.pop()
    return _done()


def _undo(mark: int) -> None:
    for hold in blocks.get(mark, [])[::-1]:
        hold.end(_paxshm.task_undo)


async def acquire_many(locks: Sequence[Lock], timeout: float, mark: int) -> None:
    """As paxshm_lock_many(), and in the same order. It holds no lock while it waits for a quorum, because a pool keeps
    the locks of a host that is cut off while a program holds them. Nor does it hold a file's lock during a long wait,
    because another path may have the files in the opposite order."""
    loop = asyncio.get_event_loop()
    timeout = await _waiting.prepare(loop, [lock.key for lock in locks], timeout)
    start = loop.time()
    locks = sorted(locks, key=lambda lock: lock.key)
    try:
        while True:
            try:
                holds_file, announced = False, 0
                inodes: Set[int] = set()
                for i, lock in enumerate(locks):
                    left, is_file = _waiting.time_left(loop, timeout, start), lock.key.startswith((b"/", b"..."))
                    is_brief = holds_file and is_file and not 0 <= left <= _FILES_PATIENCE
                    left = random.SystemRandom().uniform(0.5, _FILES_PATIENCE) if is_brief else left
                    if announced <= i:
                        announced = _waiting.announce(loop, locks, i)
                    inode = _paxshm.task_linked_inode(lock.key)
                    await acquire(lock, left, mark, lock is not locks[0], inode in inodes)
                    if inode:
                        inodes.add(inode)
                    holds_file |= is_file
            except (NoQuorum, Timeout) as error:
                if not timeout or not (is_brief or isinstance(error, NoQuorum)):
                    raise
                _undo(mark)
                await acquire(lock, _waiting.time_left(loop, timeout, start), mark)
                _undo(mark)
                continue
            if all([lock.is_locked for lock in locks]):  # the first ones may have been lost during the wait
                return
            _undo(mark)
    except BaseException:
        _undo(mark)
        raise


def _task_id() -> int:
    task = _running_task()
    return id(task) if task else 0


async def acquire_permit(semaphore: Semaphore, mark: int) -> Permit:
    task = _task_id()
    if not task:
        raise RuntimeError("async with needs a task of asyncio")
    wanted = _waiting.Acquire(semaphore.key, True, semaphore.limit)
    try:
        await _waiting.acquire(wanted, semaphore.timeout if semaphore.blocking else 0)
        return semaphore._task_granted(wanted.handle, task, mark)
    except BaseException:
        if semaphore._task_holds(mark):
            semaphore._task_exit(task, mark)
        elif wanted.handle:
            _paxshm.task_undo(wanted.handle, 0)
        raise


def release_permit(semaphore: Semaphore, mark: int) -> Awaitable[None]:
    semaphore._task_exit(_task_id(), mark)
    return _done()
