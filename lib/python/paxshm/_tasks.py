# SPDX-License-Identifier: Apache-2.0
"""Locks and permits whose holder is an asyncio task. This module is imported by the first `async with`.

Ctrl-C can interrupt any line. So an acquire undoes its work after every exception, and each release can be repeated:
the extension does that for the block with the given mark (extension/block.h).
"""

import asyncio
import random
import sys
import weakref
from typing import Any, Awaitable, Callable, Dict, List, Optional, Sequence, Tuple

from . import _paxshm, _waiting
from ._errors import Error, NoQuorum, Timeout
from ._paxshm import Lock, Permit, Semaphore

_Task = Optional["weakref.ref[asyncio.Task[Any]]"]
_FILES_PATIENCE = 2.0  # seconds


class _Hold(_waiting.Acquire):
    """One Lock of an `async with` block."""

    def __init__(self, lock: Lock, mark: int) -> None:
        super().__init__(lock.key, lock.shared)
        self.task, loop = _current()
        self.lock, self.mark, self.place = lock, mark, (lock.key, loop)

    def end(self, release: Callable[[object, int], None]) -> None:
        """Release this hold. It stays listed until then, so that a second call completes an interrupted one."""
        others = [hold for hold in _holds.get(self.place, ()) if hold is not self]
        try:
            if self.handle:
                release(self.handle, sum(hold.handle is self.handle for hold in others))
        except Error:
            self._forget()
            raise
        self._forget()

    def _forget(self) -> None:
        listed = _holds.get(self.place, [])
        if self in listed:
            listed.remove(self)
        if not listed:
            _holds.pop(self.place, None)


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


# The key includes the loop, so a list is never removed while another thread could append to it.
_holds: Dict[Tuple[bytes, int], List[_Hold]] = {}


def _current() -> Tuple[_Task, int]:
    """Return the running task, and a number for its loop; (None, 0) outside a task."""
    loop = asyncio._get_running_loop()
    if sys.version_info >= (3, 7):
        task = asyncio.current_task(loop) if loop else None
    else:
        task = asyncio.Task.current_task(loop) if loop else None
    return (weakref.ref(task), id(loop)) if task else (None, 0)


def _held(lock: Lock) -> Optional[Held]:
    task, loop = _current()
    own = [hold for hold in _holds.get((lock.key, loop), ()) if hold.task == task and hold.lock is lock]
    grant = _paxshm.task_grant(own[0].handle) if own else None
    return Held(own[0].handle, len(own), grant) if grant else None


_paxshm.set_task_lookup(_held)


async def acquire(lock: Lock, timeout: float, mark: int, needs_quorum: bool = False) -> None:
    hold = _Hold(lock, mark)
    hold.needs_quorum = needs_quorum
    if not hold.task:
        raise RuntimeError("async with needs a task of asyncio")
    try:
        for outer in _holds.get(hold.place, ()):
            if outer.task == hold.task:
                hold.handle = outer.handle
                _paxshm.task_begin(hold.handle, hold.shared, timeout)  # re-enters, or raises
                break
        else:
            await _waiting.acquire(hold, timeout)
        _holds.setdefault(hold.place, []).append(hold)
    except BaseException:
        hold.end(_paxshm.task_undo)
        raise


def _holds_of(lock: Lock) -> List[_Hold]:
    """Return the holds of a Lock, also those of other tasks and loops. Another task, or none, may end the block of an
    asynchronous generator or of a collected task."""
    here = lock.key, _current()[1]
    places = [here] if here in _holds else [place for place in list(_holds) if place[0] == lock.key]
    return [hold for place in places for hold in _holds.get(place, ()) if hold.lock is lock]


def _marked(locks: Sequence[Lock], mark: int) -> List[_Hold]:
    return [hold for lock in locks for hold in _holds_of(lock) if hold.mark == mark]


def _unmarked(lock: Lock) -> _Hold:
    """Choose the hold that a direct call of __aexit__(), outside an `async with` statement, releases."""
    task, _ = _current()
    candidates = _holds_of(lock)
    if not candidates:
        raise RuntimeError("no task has acquired this Lock")
    return ([hold for hold in candidates if hold.task == task] or candidates[:1])[-1]


def holds(locks: Sequence[Lock], mark: int) -> bool:
    return bool(_marked(locks, mark))


def release(locks: Sequence[Lock], mark: int, raised: bool) -> Awaitable[None]:
    """Release all, even if some were lost. A block that has raised keeps owner_died for the next holder."""
    errors = []
    for hold in reversed(_marked(locks, mark) or [_unmarked(lock) for lock in locks]):
        grant = _paxshm.task_grant(hold.handle) if raised else None
        try:
            hold.end(_paxshm.task_undo if grant and grant[1] else _paxshm.task_release)
        except Error as error:
            errors.append(error)
    if errors:
        raise errors.pop()
    return _done()


def _undo(locks: Sequence[Lock], mark: int) -> None:
    for hold in reversed(_marked(locks, mark)):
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
                holds_file = False
                for lock in locks:
                    left, is_file = _waiting.time_left(loop, timeout, start), lock.key.startswith((b"/", b"..."))
                    is_brief = holds_file and is_file and not 0 <= left <= _FILES_PATIENCE
                    left = random.SystemRandom().uniform(0.5, _FILES_PATIENCE) if is_brief else left
                    await acquire(lock, left, mark, lock is not locks[0])
                    holds_file |= is_file
            except (NoQuorum, Timeout) as error:
                if not timeout or not (is_brief or isinstance(error, NoQuorum)):
                    raise
                _undo(locks, mark)
                await acquire(lock, _waiting.time_left(loop, timeout, start), mark)
                _undo(locks, mark)
                continue
            if all([lock.is_locked for lock in locks]):  # the first ones may have been lost during the wait
                return
            _undo(locks, mark)
    except BaseException:
        _undo(locks, mark)
        raise


def _task_id() -> int:
    task, _ = _current()
    return id(task()) if task else 0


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
