# SPDX-License-Identifier: Apache-2.0
"""Locks and permits whose holder is an asyncio task. This module is imported by the first `async with`."""

import asyncio
import sys
import weakref
from typing import Any, Dict, List, NamedTuple, Optional, Sequence, Tuple

from . import _paxshm, _waiting
from ._paxshm import Lock, Permit, Semaphore

_Task = Optional["weakref.ref[asyncio.Task[Any]]"]


class _Hold(NamedTuple):
    """One `async with` block."""

    task: _Task
    lock: Lock
    handle: object


class Held:
    """What a Lock shows to a task that holds it."""

    def __init__(self, handle: object, lock_counter: int, grant: Tuple[int, bool, bool]) -> None:
        self.handle = handle
        self.lock_counter = lock_counter
        self.token, self.owner_died, self.is_locked = grant

    def check(self) -> None:
        _paxshm.task_check(self.handle)


# A key's list is never removed while another thread could append to it: each loop has its own entry.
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


async def acquire(lock: Lock, timeout: float) -> None:
    task, loop = _current()
    if not task:
        raise RuntimeError("async with needs a task of asyncio")
    for hold in _holds.get((lock.key, loop), ()):
        if hold.task == task:
            handle = hold.handle
            _paxshm.task_begin(handle, lock.shared, timeout)  # re-enters, or raises
            break
    else:
        handle = await _waiting.acquire(lock.key, lock.shared, timeout)
    _holds.setdefault((lock.key, loop), []).append(_Hold(task, lock, handle))


def _take(lock: Lock) -> object:
    """Forget one hold of this object, and return its handle.

    Another task, or none, may end a block: that of an asynchronous generator, or of a task that is garbage collected.
    """
    task, loop = _current()
    places = [(lock.key, loop)] if (lock.key, loop) in _holds else [at for at in list(_holds) if at[0] == lock.key]
    for place in places:
        holds = _holds.get(place, [])
        mine = [hold for hold in holds if hold.lock is lock]
        if mine:
            hold = next((hold for hold in mine if hold.task == task), mine[0])
            holds.remove(hold)
            if not holds:
                del _holds[place]
            return hold.handle
    raise RuntimeError("no task has acquired this Lock")


def release(lock: Lock) -> None:
    _paxshm.task_release(_take(lock))


async def acquire_many(locks: Sequence[Lock], timeout: float) -> None:
    """As paxshm_lock_many(), and in the same order."""
    loop = asyncio.get_event_loop()
    start = loop.time()
    while True:
        held: List[Lock] = []
        try:
            for lock in sorted(locks, key=lambda lock: lock.key):
                await acquire(lock, _waiting.time_left(loop, timeout, start))
                held.append(lock)
            if all(lock.is_locked for lock in held):  # the first ones may have been lost during the wait
                held.clear()
                return
        finally:
            for lock in reversed(held):
                _paxshm.task_undo(_take(lock))


def _task_id() -> int:
    task, _ = _current()
    return id(task()) if task else 0


async def acquire_permit(semaphore: Semaphore) -> Permit:
    task = _task_id()
    if not task:
        raise RuntimeError("async with needs a task of asyncio")
    timeout = semaphore.timeout if semaphore.blocking else 0
    return semaphore._task_granted(await _waiting.acquire(semaphore.key, True, timeout, semaphore.limit), task)


def release_permit(semaphore: Semaphore) -> None:
    semaphore._task_exit(_task_id())
