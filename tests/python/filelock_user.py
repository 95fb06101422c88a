# SPDX-License-Identifier: Apache-2.0
"""A program that knows only the package filelock. It prints what it sees, which --filelock must not change.

    filelock_user.py FOLDER [COMMAND...]

COMMAND, followed by a lock file, must fail whenever this program holds that lock.
"""

import asyncio
import inspect
import multiprocessing
import os
import pickle
import subprocess
import sys
import threading

import filelock

PATH = os.path.join(sys.argv[1], "hub-cache-of-the-models--organisation--name-of-the-model.lock")


def check_held():
    if sys.argv[2:] and subprocess.call([*sys.argv[2:], PATH], stderr=subprocess.DEVNULL) != 1:
        raise SystemExit("the lock was free")


def outcome(function, *args, **kwargs):
    try:
        function(*args, **kwargs)
    except filelock.Timeout as error:
        return "Timeout", error.lock_file == PATH, isinstance(error, TimeoutError)
    except Exception as error:
        return type(error).__name__
    return "ok"


def in_thread(function):
    results = []
    thread = threading.Thread(target=lambda: results.append(function()))
    thread.start()
    thread.join()
    return results


class Counted(filelock.FileLock):
    """A subclass like virtualenv's, whose `with` blocks rely on calls of these overridden methods."""

    def __init__(self, name):
        super().__init__(os.path.join(sys.argv[1], name))
        self.calls = []

    def acquire(self, timeout=None, poll_interval=0.05):
        self.calls.append("acquire")
        super().acquire(timeout, poll_interval)

    def release(self, force=False):
        self.calls.append("release")
        super().release(force=force)


def hold_in_child():
    with filelock.FileLock(PATH):
        check_held()


async def hold_in_task():
    async with filelock.AsyncFileLock(PATH):
        check_held()
        print("task", outcome(filelock.FileLock(PATH).acquire, 0))


def show_threads(lock):
    with lock:
        print("threads", in_thread(lambda: (lock.is_locked, outcome(lock.acquire, 0), outcome(lock.release))))
        in_thread(lock.release)
        print("released by another", lock.is_locked)


def show_newer(lock):
    show_threads(filelock.FileLock(PATH, thread_local=False))
    settings = inspect.signature(filelock.BaseFileLock.__init__).parameters
    defaults = {name: setting.default for name, setting in settings.items() if setting.default is not setting.empty}
    print("arguments", outcome(filelock.FileLock, PATH, **defaults))
    print([(name, getattr(lock, name)) for name, member in sorted(vars(filelock.BaseFileLock).items())
           if isinstance(member, property) and name not in ("lock_file", "timeout")])
    print("pickle", outcome(pickle.dumps, lock))
    if hasattr(filelock, "AsyncFileLock"):
        asyncio.run(hold_in_task())


def main():
    lock = filelock.FileLock(PATH, timeout=60)
    print(isinstance(lock, filelock.BaseFileLock), isinstance(lock, filelock.UnixFileLock), lock.timeout == 60)
    with lock as entered, lock.acquire(1, 0.01) as acquired:
        check_held()
        print(entered is lock, acquired is lock, lock.is_locked, lock.lock_file == PATH)
        print("two objects", [outcome(filelock.FileLock(PATH).acquire, timeout) for timeout in (0, 0.01)])
    print("released", lock.is_locked, outcome(lock.release))
    print("decorator", lock(lambda: lock.is_locked)())
    lock.acquire(), lock.acquire(), lock.release(force=True)
    filelock.FileLock(PATH).acquire()
    print("forced, and collected", lock.is_locked, outcome(lock.acquire, 0), outcome(lock.release))
    with Counted(os.path.basename(PATH)) as counted:
        check_held()
    print(counted.calls)
    show_threads(lock)
    if hasattr(filelock.BaseFileLock, "is_thread_local"):
        show_newer(lock)
    for method in "fork", "spawn":
        child = multiprocessing.get_context(method).Process(target=hold_in_child)
        child.start()
        child.join()
        print(method, child.exitcode)


if __name__ == "__main__":
    main()
