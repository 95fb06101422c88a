# SPDX-License-Identifier: Apache-2.0
"""slow_switch.py N MS: creates the devices eth1 to ethN, and delivers each IPv4 packet after MS milliseconds.

The last byte of the destination address selects the device. The program prints a line when the devices exist.
"""
import collections
import fcntl
import os
import select
import struct
import sys
import time
from typing import Deque, Tuple

TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x1, 0x1000


def new_device(name: bytes) -> int:
    fd = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(fd, TUNSETIFF, struct.pack("16sH22x", name, IFF_TUN | IFF_NO_PI))
    return fd


def main(nodes: int, delay_s: float) -> None:
    devices = {n: new_device(b"eth%d" % n) for n in range(1, nodes + 1)}
    in_flight: Deque[Tuple[float, int, bytes]] = collections.deque()
    print("up", flush=True)
    while True:
        timeout = max(in_flight[0][0] - time.monotonic(), 0) if in_flight else None
        for fd in select.select(list(devices.values()), [], [], timeout)[0]:
            packet = os.read(fd, 65535)
            if packet[0] >> 4 == 4 and packet[19] in devices:
                in_flight.append((time.monotonic() + delay_s, devices[packet[19]], packet))
        while in_flight and in_flight[0][0] <= time.monotonic():
            _, fd, packet = in_flight.popleft()
            os.write(fd, packet)


if __name__ == "__main__":
    main(int(sys.argv[1]), float(sys.argv[2]) / 1000)
