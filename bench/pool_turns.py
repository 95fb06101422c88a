# SPDX-License-Identifier: Apache-2.0
"""pool_turns.py KIND END: one contender of bench/pool-slurm.

Until the time END, it takes turns at adding 1 to the number in a file. It then prints the number of its turns. Each
lock has its default settings.
"""

import importlib
import sys
import time
from pathlib import Path
from typing import Any, Callable, ContextManager

SECONDS = 10
WORK_SECONDS = 0.005


def lock_of(kind: str) -> Callable[[], ContextManager[Any]]:
    lock = getattr(importlib.import_module("paxshm" if kind == "Lock" else "filelock"), kind)(f"{kind}.lock")
    plain: ContextManager[Any] = lock
    return getattr(lock, "write_lock", lambda: plain)


def main(kind: str, end: float) -> None:
    locked, number, turns = lock_of(kind), Path("number"), 0
    with locked():  # joins the pool
        pass
    time.sleep(max(end - SECONDS - time.time(), 0))
    while time.time() < end:
        with locked():
            if time.time() < end:
                number.write_text(str(int(number.read_text()) + 1))
                time.sleep(WORK_SECONDS)
                turns += 1
        time.sleep(WORK_SECONDS)
    print(turns)


if __name__ == "__main__":
    main(sys.argv[1], float(sys.argv[2]))
