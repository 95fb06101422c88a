# SPDX-License-Identifier: Apache-2.0
"""mypy checks this file, and nothing runs it. With --strict, each `type: ignore` must hide a real error."""

import pathlib

import paxshm

lock = paxshm.Lock(pathlib.Path("/data/results.h5"), timeout=30, shared=True)


@lock
def token(offset: int) -> int:
    with lock.acquire(blocking=False) as held:
        return held.token + offset


async def tokens() -> int:
    async with lock as held, paxshm.MultiLock(["in", b"out"]) as (first, _):
        return held.token + first.token


async def devices() -> int:
    semaphore = paxshm.Semaphore("gpu", 4, timeout=30)
    async with semaphore as first:
        with semaphore as second, semaphore.acquire(5) as third:
            return first.number + second.number + third.token + next(paxshm.Counter("next"))


def echo() -> bytes:
    paxshm.serve(lambda data: data)
    return paxshm.Name("echo", ["./echo"], idempotent=True).call(b"text", 5)


lock.set_value("text")  # type: ignore[arg-type]
len(lock.get_value())  # type: ignore[arg-type]
token("one")  # type: ignore[arg-type]
paxshm.Lock(7)  # type: ignore[arg-type]
lock.token = 7  # type: ignore[misc]
paxshm.send("name:server", "text")  # type: ignore[arg-type]
paxshm.holder("results.h5").pid  # type: ignore[union-attr]


def pieces() -> pathlib.Path:
    for text in paxshm.each(["a"], "out/{}"):
        text.output.startswith(text.item)
    for piece in paxshm.each(range(3), lambda number: pathlib.Path(str(number + 1))):
        piece.item.upper()  # type: ignore[attr-defined]
    return piece.output
