# SPDX-License-Identifier: Apache-2.0
"""A lock can be pickled, so it works with every start method of multiprocessing.

$ paxctl job -- python3 pool.py
$ wc -l <log.txt
20
"""

import multiprocessing
import paxshm


def log(lock, number):
    with lock, open("log.txt", "a") as file:
        print("task", number, file=file)


if __name__ == "__main__":
    lock = paxshm.Lock(paxshm.file_key("log.txt"))
    with multiprocessing.Pool(3) as pool:
        pool.starmap(log, [(lock, number) for number in range(20)])
