# SPDX-License-Identifier: Apache-2.0
"""missing_user.py FUNCTION KEY: the Python programs of pool_missing_test.sh. Each of them opens a new session."""

import asyncio
import contextlib
import errno
import os
import signal
import sys
from pathlib import Path
from typing import Any, Callable, Optional, Set, Tuple

import paxshm

SHORT = 0.2  # a timeout that is far shorter than the lease
SERVER = ["paxctl", "recv", "--", "echo", "new"]


def refused(attempt: Callable[[], Any], expected: Any = paxshm.Timeout) -> Any:
    """Return the exception that the attempt must raise."""
    try:
        attempt()
    except expected as error:
        return error
    sys.exit("the attempt has succeeded")


def enter(manager: Any) -> None:
    with manager as _:
        pass


# ---- first calls, which wait for a missing holder ----

def lock_try(key: str) -> None:
    enter(paxshm.Lock(key, blocking=False))


def lock_timeout(key: str) -> None:
    enter(paxshm.Lock(key, SHORT))


def permit_try(key: str) -> None:
    enter(paxshm.Semaphore(key, 1, blocking=False))


def once_timeout(path: str) -> None:
    enter(paxshm.once(path, timeout=SHORT))


def file_try(path: str) -> None:
    enter(paxshm.FileLock(path, 0))


def file_timeout(path: str) -> None:
    enter(paxshm.FileLock(path, SHORT))


def register(name: str) -> None:
    paxshm.register(name)


def several_under_a_timer(key: str) -> None:
    """Each signal restarts the call, whose deadline passes long before the lease. The second key is free."""
    signal.signal(signal.SIGALRM, lambda *_: None)
    signal.setitimer(signal.ITIMER_REAL, 0.1, 0.1)
    enter(paxshm.MultiLock([key, key + ".free"], timeout=SHORT))
    signal.setitimer(signal.ITIMER_REAL, 0)


def interrupted(key: str) -> None:
    def attempt() -> None:
        Path("handles").touch()
        lock_try(key)

    signal.signal(signal.SIGTERM, signal.default_int_handler)
    refused(attempt, KeyboardInterrupt)


# ---- calls that keep their deadlines ----

def later_calls(path: str) -> None:
    enter(paxshm.Lock("free"))
    refused(lambda: lock_try(paxshm.file_key(path)))
    refused(lambda: lock_timeout(paxshm.file_key(path)))
    for attempt in file_try, file_timeout, once_timeout:
        refused(lambda: attempt(path))
    refused(lambda: permit_try("permit"))


def once_try(path: str) -> None:
    with contextlib.suppress(paxshm.Timeout), paxshm.once(path, blocking=False) as is_mine:
        assert not is_mine


def in_task(lock: Any) -> None:
    async def attempt() -> None:
        async with lock:
            pass
    refused(lambda: asyncio.new_event_loop().run_until_complete(attempt()))


def task_try(path: str) -> None:
    in_task(paxshm.Lock(paxshm.file_key(path), blocking=False))


def task_timeout(path: str) -> None:
    in_task(paxshm.Lock(paxshm.file_key(path), SHORT))


def cancel_check(path: str) -> None:
    answers = iter([False, False])
    refused(lambda: paxshm.FileLock(path).acquire(cancel_check=lambda: next(answers, True)))


# ---- names ----

def ensure(name: str) -> None:
    assert paxshm.ensure(name, SERVER).host == os.uname().nodename


def call(name: str) -> None:
    assert paxshm.Name(name, SERVER).call(b"").strip() == b"new"


def processes_with(word: str) -> Set[Tuple[str, bytes]]:
    """Return the processes that have this argument."""
    found = set()
    for path in Path("/proc").glob("[0-9]*/cmdline"):
        with contextlib.suppress(OSError):
            line = path.read_bytes()
            if word.encode() in line.split(b"\0"):
                found.add((path.parent.name, line))
    return found


def names_at_deadline(name: str) -> None:
    """Signals interrupt each wait. The waits must still end at their deadlines, and start no process."""
    word = f"started-by-{os.getpid()}"
    seen: Set[Tuple[str, bytes]] = set()
    dead: Optional[paxshm.Process] = paxshm.lookup(name)

    def look(*_: Any) -> None:
        seen.update(processes_with(word))
        signal.setitimer(signal.ITIMER_REAL, 0.3)

    signal.signal(signal.SIGALRM, look)
    look()
    try:
        for host in None, ".":
            server = paxshm.Name(name, ["echo", word], host=host)
            assert dead and server.ensure(1).token == dead.token
            refused(lambda: server.call(b"", 1))
    finally:
        signal.signal(signal.SIGALRM, signal.SIG_IGN)
    assert not seen | processes_with(word), seen


def call_at_deadline(name: str) -> None:
    """The error must blame the server's host, even if a timer interrupts every wait."""
    signal.signal(signal.SIGALRM, lambda *_: None)
    for interval in 0, 0.01:
        signal.setitimer(signal.ITIMER_REAL, interval, interval)
        error = refused(lambda: paxshm.Name(name, SERVER).call(b"", 1))
        signal.setitimer(signal.ITIMER_REAL, 0)
        assert error.errno == errno.ENETUNREACH, error


globals()[sys.argv[1]](sys.argv[2])
