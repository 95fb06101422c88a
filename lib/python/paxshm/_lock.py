# SPDX-License-Identifier: Apache-2.0
"""What Lock adds to its base class in the extension."""

import functools
from typing import Any, Callable, Tuple, Type, TypeVar, cast

from . import _paxshm

_Function = TypeVar("_Function", bound=Callable[..., Any])


class Lock(_paxshm.Lock):
    """Lock(key, timeout=-1, *, shared=False, blocking=True)

    A lock that all processes of the cluster know by its key: a str, bytes or a path. Threads exclude each other, and
    a thread that holds the lock may acquire it again. An acquire raises Timeout after `timeout` seconds, or at once
    if `blocking` is false. With `shared`, the lock admits other shared holders.
    """

    def __call__(self, function: _Function) -> _Function:
        """As a decorator: hold the lock during each call of the function."""
        import inspect  # slow to import, and rarely needed

        if (inspect.isgeneratorfunction(function) or inspect.iscoroutinefunction(function)
                or inspect.isasyncgenfunction(function)):
            raise TypeError("the body of a generator or coroutine would run without the lock: use a with statement")

        @functools.wraps(function)
        def locked(*args: Any, **kwargs: Any) -> Any:
            with self:
                return function(*args, **kwargs)

        return cast(_Function, locked)

    def __reduce__(self) -> Tuple[Any, ...]:
        """A copy has the same key and settings, and is not acquired."""
        return _restore, (type(self), self.key, self.timeout, self.shared, self.blocking), vars(self) or None

    def __repr__(self) -> str:
        return (f"{type(self).__name__}({self.key!r}, timeout={self.timeout:g}, shared={self.shared}, "
                f"blocking={self.blocking})")


def _restore(cls: Type[Lock], key: bytes, timeout: float, shared: bool, blocking: bool) -> Lock:
    """Stored pickles name this function. It skips the __init__() of a subclass, whose arguments are not known."""
    lock = cls.__new__(cls)
    Lock.__init__(lock, key, timeout, shared=shared, blocking=blocking)
    return lock
