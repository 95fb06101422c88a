# SPDX-License-Identifier: Apache-2.0
"""The methods of Lock that are not in the extension.

They are added to its class, because the interpreter calls a method in C more slowly on the instance of a subclass.
"""

import contextlib
import functools
from typing import Any, Callable, ContextManager, Optional, Tuple, Type, Union

from . import _paxshm
from ._paxshm import Lock

__all__ = ["Lock"]


def decorate(lock: ContextManager[object], function: Callable[..., Any]) -> Callable[..., Any]:
    """As a decorator: hold the lock or a permit during each call of the function."""
    import inspect  # slow to import, and rarely needed

    if (inspect.isgeneratorfunction(function) or inspect.iscoroutinefunction(function)
            or inspect.isasyncgenfunction(function)):
        raise TypeError("the body of a generator or coroutine would run without the lock: use with or async with")

    @functools.wraps(function)
    def locked(*args: Any, **kwargs: Any) -> Any:
        with lock:
            return function(*args, **kwargs)

    return locked


@functools.lru_cache(maxsize=None)
def tasks() -> Any:
    """Return the module _tasks. asyncio is slow to import, and even a repeated import statement takes a microsecond."""
    from . import _tasks

    return _tasks


def _enter_task(lock: Lock, mark: int) -> Any:
    return tasks().acquire(lock, lock.timeout if lock.blocking else 0, mark)


def _exit_task(lock: Lock, mark: int, raised: bool) -> Any:
    return tasks().release((lock,), mark, raised)


def task_holds(_: object, mark: int) -> bool:
    return bool(tasks().blocks.get(mark))


def _downgrade(lock: Lock) -> None:
    """Convert the exclusive lock to a shared one, with no writer in between."""
    _paxshm.downgrade(lock)


def _get_value(lock: Lock) -> Optional[bytes]:
    """Return the bytes beside the lock, or None. The caller holds the lock."""
    return _paxshm.get_value(lock)


def _set_value(lock: Lock, value: Union[bytes, bytearray, memoryview, None], *, if_absent: bool = False) -> None:
    """Store up to 32 bytes beside the lock. None erases them. The caller holds the lock exclusively.

    With if_absent, leave a value that exists.
    """
    if not if_absent or _paxshm.get_value(lock) is None:
        _paxshm.set_value(lock, value)


def _describe(lock: Lock) -> str:
    return (f"{type(lock).__name__}({lock.key!r}, timeout={lock.timeout:g}, shared={lock.shared}, "
            f"blocking={lock.blocking})")


def pickled_path(key: bytes) -> Tuple[bytes, ...]:
    """Return the path of a shortened key for a pickle. Without it, the receiving process would refuse that key."""
    path = _paxshm.file_path(key)
    return (path,) if path and path != key else ()


def restore_path(path: Optional[bytes]) -> None:
    if path:
        # Errors are ignored, because this process may only lock the key, and not use the file.
        with contextlib.suppress(OSError, ValueError):
            _paxshm.file_key(path)


def _reduce(lock: Lock) -> Tuple[Any, ...]:
    """A copy has the same key and settings, and is not acquired."""
    settings = lock.key, lock.timeout, lock.shared, lock.blocking
    return _restore, (type(lock), *settings, *pickled_path(lock.key)), getattr(lock, "__dict__", None)


def _restore(cls: Type[Lock], key: bytes, timeout: float, shared: bool, blocking: bool, path: Optional[bytes] = None
             ) -> Lock:
    """Stored pickles name this function. It skips the __init__() of a subclass, whose arguments are not known."""
    restore_path(path)
    lock = cls.__new__(cls)
    Lock.__init__(lock, key, timeout, shared=shared, blocking=blocking)
    return lock


setattr(Lock, "downgrade", _downgrade)
setattr(Lock, "get_value", _get_value)
setattr(Lock, "set_value", _set_value)
setattr(Lock, "_enter_task", _enter_task)
setattr(Lock, "_exit_task", _exit_task)
setattr(Lock, "_task_holds", task_holds)
setattr(Lock, "__call__", decorate)
setattr(Lock, "__repr__", _describe)
setattr(Lock, "__reduce__", _reduce)
