# SPDX-License-Identifier: Apache-2.0
"""What `paxctl job --filelock` changes in the package filelock. _site/sitecustomize.py calls this after its import."""

import abc
import os
import re
import warnings
from typing import Any

from . import _file_lock, _paxshm
from ._errors import NoQuorum, Timeout
from ._file_lock import FileLock


class SharedFileLock(FileLock):
    """Before filelock 3.11, threads that use one object hold the lock together, and any of them may release it."""

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        kwargs.setdefault("thread_local", False)
        super().__init__(*args, **kwargs)


def _add_cluster_lock(original: Any) -> None:
    """AsyncFileLock inherits from filelock's own class, which polls with _acquire(). So that never waits."""
    try_flock, release_flock = original._acquire, original._release

    def acquire(self: Any) -> None:
        hold, key = _paxshm.Hold(), _paxshm.file_key(self.lock_file)
        try:
            hold.lock(key, 0)
            try_flock(self)
            if self.is_locked and isinstance(self, original):  # without flock, the object turns into a SoftFileLock
                self._paxshm_hold, hold = hold, _paxshm.Hold()
                self._paxshm_hold.record(key, False)
                fd = getattr(getattr(self, "_context", None), "lock_file_fd", None)
                if fd is not None:  # so that a rank that exits releases the flock, too
                    self._paxshm_hold.fd = os.dup(fd)
        except (Timeout, NoQuorum):
            pass
        finally:
            hold.release()

    def release(self: Any) -> None:
        hold = vars(self).pop("_paxshm_hold", _paxshm.Hold())
        try:
            release_flock(self)
        finally:
            hold.release()

    if try_flock.__module__ != __name__:
        original._acquire, original._release = acquire, release


def take_over(filelock: Any) -> None:
    original = getattr(filelock, "UnixFileLock", None)
    if not original:
        warnings.warn(f"paxctl job --filelock leaves {filelock!r} as it is: that is not the package filelock of PyPI",
                      RuntimeWarning)
        return
    if issubclass(original, FileLock):  # the hook of an enclosing job was first
        return
    version = [int(number) for number in re.findall(r"\d+", filelock.__version__)[:2]]
    filelock.FileLock = filelock.UnixFileLock = FileLock if version >= [3, 11] else SharedFileLock
    if isinstance(filelock.BaseFileLock, abc.ABCMeta):
        filelock.BaseFileLock.register(FileLock)
    _add_cluster_lock(original)
    _file_lock.needs_agent = True
