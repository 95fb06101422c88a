# SPDX-License-Identifier: Apache-2.0
"""A warm `with` block of paxshm.Lock beside that of threading.Lock: make python-bench."""

import platform
import statistics
import threading
import time
import timeit
from typing import Dict, List

import paxshm

ROUNDS = 201
BLOCKS = 20000
AIM = 1.5

YARDSTICK = "with threading_lock: pass"
WARM = "with paxshm_lock: pass"
STATEMENTS = [YARDSTICK, WARM, "with paxshm.Lock(key): pass"]
DIRECTORY = "research/projects/climate/ensemble-0041/member-017/paxbench/"


def measure() -> Dict[str, List[float]]:
    """Return the processor time of one block in each round, in nanoseconds. The statements take turns."""
    names = {"paxshm": paxshm, "threading_lock": threading.Lock(), "paxshm_lock": paxshm.Lock(DIRECTORY + "warm.nc"),
             "key": DIRECTORY + "ocean.nc"}
    timers = {statement: timeit.Timer(statement, timer=time.process_time, globals=names) for statement in STATEMENTS}
    for timer in timers.values():
        timer.timeit(BLOCKS)
    rounds = [{text: timer.timeit(BLOCKS) / BLOCKS * 1e9 for text, timer in timers.items()} for _ in range(ROUNDS)]
    return {statement: [one[statement] for one in rounds] for statement in STATEMENTS}


def main() -> None:
    times = measure()
    print(f"Python {platform.python_version()}, median of {ROUNDS} rounds of {BLOCKS} blocks")
    for statement, values in times.items():
        ratio = statistics.median(value / yardstick for value, yardstick in zip(values, times[YARDSTICK]))
        aim = f"  (aim: at most {AIM})" if statement == WARM else ""
        print(f"  {statement:32} {statistics.median(values):5.0f} ns  {ratio:5.2f} times{aim}")


if __name__ == "__main__":
    main()
