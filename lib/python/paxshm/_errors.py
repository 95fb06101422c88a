# SPDX-License-Identifier: Apache-2.0
"""The exceptions."""

import errno
from typing import Any, Dict, List, Optional, Type

from ._records import Process


class Error(OSError):
    """A call failed. errno is the library's code, and strerror its reason in words."""

    key: Optional[bytes] = None  # the lock, name or address


class Timeout(Error, TimeoutError):
    """The timeout expired, or an acquire that must not block found another holder."""

    holder: Optional[Process] = None
    lock_file: Optional[str] = None  # the key, by its name in the package filelock


class LockLost(Error):
    """Another process may have held the lock or name while this one believed that it held it."""


class Deadlock(Error):
    """This wait could never end. Release the locks of this thread, and begin again."""


class NoAgent(Error, ConnectionError):
    """No agent runs on this host, or it has ended or does not answer."""


class NoQuorum(Error):
    """This host cannot reach a majority of the cluster's voters."""


class NotFound(Error, LookupError):
    """No process has this name or address."""


class NoValue(Error, LookupError):
    """The counter does not exist: it was never set, or the cluster has lost its state."""


class NameTaken(Error):
    """A process has this name already."""


class Incomplete(Error):
    """A loop over each() has ended, and some pieces are not done."""

    items: List[Any]  # of those pieces, in the order of the list


class NotFoundTimeout(Timeout, NotFound):
    """A call has found no receiver until its timeout."""


class NoQuorumTimeout(Timeout, NoQuorum):
    """A call has not reached the receiver's host until its timeout."""


_TIMEOUTS: Dict[int, Type[Error]] = {errno.ESRCH: NotFoundTimeout, errno.ENETUNREACH: NoQuorumTimeout}
_CLASSES: Dict[int, Type[Error]] = {
    errno.ETIMEDOUT: Timeout,
    errno.EBUSY: Timeout,
    errno.ESTALE: LockLost,
    errno.EDEADLK: Deadlock,
    errno.ECONNREFUSED: NoAgent,
    errno.ENOTCONN: NoAgent,
    errno.ENETUNREACH: NoQuorum,
    errno.ESRCH: NotFound,
    errno.ENODATA: NoValue,
    errno.EEXIST: NameTaken,
}


def show_key(key: bytes) -> str:
    return repr(key.decode(errors="backslashreplace"))


def make_incomplete(items: List[Any]) -> Incomplete:
    shown = items[:10]
    rest = f" and {len(items) - len(shown)} more" if len(items) > len(shown) else ""
    error = Incomplete(errno.ENOMSG, f"these pieces are not done: {', '.join(map(repr, shown))}{rest}")
    error.items = items
    return error


def make_error(code: int, reason: str, key: Optional[bytes], holder: Optional[Process], timed_out: bool) -> Error:
    """Return the exception for an error of the library. The extension calls this."""
    if key is not None:
        reason = f"{show_key(key)}: {reason}"
    if holder is not None:
        reason += f": held by {holder}"
    # EBUSY without a key, as from join(), is no Timeout, because no holder is in the way.
    is_refusal = code == errno.EBUSY and key is None
    cls = _TIMEOUTS.get(code, Timeout) if timed_out else _CLASSES.get(code, Error)
    error = Error(code, reason) if is_refusal else cls(code, reason)
    error.key = key
    if isinstance(error, Timeout):
        error.holder = holder
        error.lock_file = None if key is None else key.decode(errors="surrogateescape")
    return error
