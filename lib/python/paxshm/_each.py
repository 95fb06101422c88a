# SPDX-License-Identifier: Apache-2.0
"""each(): a loop over the pieces of a list, which any number of workers share.

Only the `for` statement refers to its worker, so Python closes that worker as soon as the loop is left. For the same
reason, a piece has only a weak reference to it, and no frame that a traceback could keep has it in a variable.
"""

import numbers
import os
import weakref
from typing import Any, Callable, Generic, Iterable, List, Optional, Tuple, TypeVar, Union, overload

from . import _paxshm
from ._errors import make_incomplete
from ._records import Key

_Item = TypeVar("_Item")
_Path = TypeVar("_Path")
_Inputs = Union[Key, Iterable[Key]]
_PATH_TYPES = str, bytes, os.PathLike


class Piece(Generic[_Item, _Path]):
    """One item of each(), while this worker holds the lock of its output."""

    def __init__(self, item: _Item, number: int, output: _Path, worker: _paxshm.Worker, attempt: int) -> None:
        self.item = item
        self.number = number  # the value of {#}
        self.output = output
        self._worker = worker  # a weak proxy
        self._attempt = attempt

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.item!r}: {self.output!r}>"

    def done(self) -> None:
        """Mark the piece as done, and release its lock. Close the output before this call."""
        try:
            is_marked = self._worker._finish(self._attempt, self.output)
        except ReferenceError:
            is_marked = False
        if not is_marked:
            raise RuntimeError(f"the piece {self.item!r} has ended: call done() once, before the loop goes on")


class _Worker(_paxshm.Worker, Generic[_Item, _Path]):
    items: List[_Item]
    output_of: Callable[[int, bytes], _Path]

    def __iter__(self) -> "_Worker[_Item, _Path]":
        return self

    def __next__(self) -> Piece[_Item, _Path]:
        try:
            taken = self._take()
            if isinstance(taken, tuple):
                attempt, index, number, path = taken
                return Piece(self.items[index], number, self.output_of(index, path), weakref.proxy(self), attempt)
            self.close()
            if taken:
                raise make_incomplete([self.items[index] for index in taken])
            raise StopIteration
        finally:
            del self  # A traceback would keep this frame, and so the worker.


def _encode(text: Any, what: str) -> bytes:
    encoded = os.fsencode(text)
    if b"\0" in encoded:
        raise ValueError(f"{what} {text!r} contains a NUL")
    return encoded


def _spell(item: object, allows_any: bool) -> bytes:
    """Return the text of an item. That of an arbitrary object may differ between workers, so it cannot name a file."""
    if isinstance(item, _PATH_TYPES):
        text = _encode(item, "the item")
    elif allows_any or isinstance(item, numbers.Number):
        text = _encode(str(item), "the item")
    else:
        raise TypeError(f"the item {item!r} is neither a text, a path nor a number: pass a function as the output")
    if text.endswith((b"\n", b"\r")):
        raise ValueError(f"the item {item!r} ends with a line break: read a list with read().splitlines()")
    return text


def _in_type_of(pattern: Any, path: bytes) -> Any:
    text = path if isinstance(os.fspath(pattern), bytes) else os.fsdecode(path)
    return type(pattern)(text)


class each(Generic[_Item, _Path]):
    """Share the items among all programs that run this loop, and yield a Piece for each that this one is to do.

        for piece in paxshm.each(samples, "out/{}.bam"):
            align(piece.item, piece.output)
            piece.done()

    The output is a pattern with the fields of paxctl-each(1), or a function that returns an item's path. A piece
    without done() has failed if the loop goes on, and counts as killed if the loop is left. The loop waits for the
    pieces of the other workers, and raises Incomplete if any are not done.
    """

    @overload
    def __init__(self, items: Iterable[_Item], output: Callable[[_Item], _Path], *, inputs: _Inputs = ...,
                 stamp: Optional[str] = ..., clean: bool = ..., resume: bool = ..., leave: bool = ...,
                 max_failures: int = ...) -> None: ...

    @overload
    def __init__(self, items: Iterable[_Item], output: _Path, *, inputs: _Inputs = ...,
                 stamp: Optional[str] = ..., clean: bool = ..., resume: bool = ..., leave: bool = ...,
                 max_failures: int = ...) -> None: ...

    def __init__(self, items: Iterable[_Item], output: Any, *, inputs: _Inputs = (), stamp: Optional[str] = None,
                 clean: bool = False, resume: bool = False, leave: bool = False, max_failures: int = 0) -> None:
        if isinstance(items, _PATH_TYPES):
            raise TypeError(f"{items!r} is not a list of items: read a list with read().splitlines()")
        if not 0 <= max_failures < 2**32:
            raise ValueError(f"max_failures cannot be {max_failures}")
        # The order of a set differs between processes, but all workers must number the items alike.
        self._items = sorted(items, key=str) if isinstance(items, (set, frozenset)) else list(items)
        self._output = output
        self._paths = [output(item) for item in self._items] if callable(output) else None
        self._arguments: Tuple[Any, ...] = (
            [_spell(item, callable(output)) for item in self._items], self._encode_outputs(),
            inputs if isinstance(inputs, _PATH_TYPES) else list(inputs),
            None if stamp is None else _encode(stamp, "the stamp"), clean, resume, leave, max_failures)

    def _encode_outputs(self) -> Union[bytes, List[bytes]]:
        if self._paths is None:
            return _encode(self._output, "the output")
        return [_encode(path, "the output") for path in self._paths]

    def _output_of(self, index: int, path: bytes) -> Any:
        return _in_type_of(self._output, path) if self._paths is None else self._paths[index]

    def __iter__(self) -> _Worker[_Item, _Path]:
        worker: _Worker[_Item, _Path] = _Worker(*self._arguments)
        worker.items = self._items
        worker.output_of = self._output_of
        return worker
