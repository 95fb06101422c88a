# SPDX-License-Identifier: Apache-2.0
"""Eight tasks share two devices. The number of a semaphore's permit chooses the device.

$ paxctl job -- python3 devices.py
True
"""

import multiprocessing
import socket
import paxshm

devices = paxshm.Semaphore("gpu." + socket.gethostname(), 2)


def work(task):
    with devices as permit:
        return permit.number


if __name__ == "__main__":
    with multiprocessing.Pool(4) as pool:
        print(set(pool.map(work, range(8))) <= {0, 1})
