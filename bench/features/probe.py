# SPDX-License-Identifier: Apache-2.0
"""probe.py [asyncio]: the operations of table.py in Python, in a thread or in a task."""

import fcntl
import itertools
import os
import sys
import threading
import time
from typing import Any, Callable, Dict, Iterator, List

import paxshm

IN_TASK = sys.argv[1:] == ["asyncio"]
PIPE = os.pipe()
if IN_TASK:
    import asyncio  # slow to import


def once(path: str) -> bool:
    with paxshm.once(path) as needed:
        return needed


def flock(_: str) -> None:
    fd = os.open("flock", os.O_RDONLY | os.O_CREAT)
    fcntl.flock(fd, fcntl.LOCK_EX)
    os.close(fd)


async def measure(name: str, count: int, size: int, keys: List[str]) -> float:
    data = bytes(size)
    locks: Dict[str, Callable[[str], Any]] = {
        "lock": paxshm.Lock,
        "several": lambda _: paxshm.MultiLock(keys),
        "file": lambda path: paxshm.Lock(paxshm.file_key(path)),
        "permit": lambda key: paxshm.Semaphore(key, size),
        "mutex": lambda _: asyncio.Lock() if IN_TASK else threading.Lock(),
    }
    calls: Dict[str, Callable[[str], object]] = {
        "count": lambda key: paxshm.Counter(key).add(),
        "once": once,
        "find": paxshm.find,
        "send": lambda key: paxshm.send("name:" + key, data),
        "call": lambda key: paxshm.call("name:" + key, data),
        "flock": flock,
        "stat": os.stat,
        "pipe": lambda _: os.read(PIPE[0], os.write(PIPE[1], data)),
    }
    # As in C++, only these two are made beforehand.
    made: Iterator[Any] = itertools.cycle(list(map(locks[name], keys)) if name in ("lock", "mutex") else keys)
    if name in ("several", "file", "permit"):
        made = map(locks[name], made)
    items, call, began = itertools.islice(made, count), calls.get(name), time.perf_counter()
    if call:
        for key in items:
            call(key)
    elif IN_TASK:
        for lock in items:
            async with lock:
                pass
    else:
        for lock in items:
            with lock:
                pass
    return time.perf_counter() - began


def main() -> None:
    loop = asyncio.new_event_loop() if IN_TASK else None
    for line in sys.stdin:
        name, count, size, n_keys = line.split()
        work = measure(name, int(count), int(size), [input() for _ in range(int(n_keys))])
        try:  # a plain `with` in a task would pay for the check that no other task holds the lock
            seconds = loop.run_until_complete(work) if loop else work.send(None)
        except StopIteration as end:
            seconds = end.value
        print(round(seconds * 1e9), flush=True)


if __name__ == "__main__":
    main()
