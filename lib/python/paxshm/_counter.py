# SPDX-License-Identifier: Apache-2.0
"""Counters: values in decimal digits."""

import operator
from typing import Optional

from . import _paxshm
from ._paxshm import Lock
from ._records import Key


class Counter:
    """A number of 64 bits that all processes of the cluster know by its key.

    One process calls set(). Then next(counter), or a for loop, yields numbers in any process, and none twice.
    """

    def __init__(self, key: Key, timeout: Optional[float] = -1) -> None:
        self._lock = Lock(key, timeout)

    def __repr__(self) -> str:
        return f"{type(self).__name__}({self.key!r}, timeout={self._lock.timeout:g})"

    @property
    def key(self) -> bytes:
        return self._lock.key

    def set(self, number: int, *, if_absent: bool = False) -> None:
        """Create the counter, or make it count again from this number. With if_absent, leave one that exists."""
        if not -2**63 <= operator.index(number) < 2**63:
            raise OverflowError(f"{number} does not fit into a counter's 64 bits")
        with self._lock:
            self._lock.set_value(b"%d" % number, if_absent=if_absent)

    def delete(self) -> None:
        """Delete the counter if it exists."""
        with self._lock:
            self._lock.set_value(None)

    def add(self, by: int = 1) -> int:
        """Add to the counter, and return the number that it had before. Raise NoValue if it does not exist."""
        return _paxshm.count(self.key, by, self._lock.timeout)

    def __iter__(self) -> "Counter":
        return self

    def __next__(self) -> int:
        return self.add()
