# SPDX-License-Identifier: Apache-2.0
"""values.py save|load: carries a site's values and counters over a restart of all voters. admin.md has the steps."""

import json
import os
import sys
from concurrent.futures import ProcessPoolExecutor

import paxshm


def carry(space, rows):
    os.environ["PAXSHM_SPACE"] = space
    for row in rows:
        with paxshm.Lock(bytes.fromhex(row["key_hex"]), timeout=60) as lock:
            if sys.argv[1] == "load":
                lock.set_value(bytes.fromhex(row["value_hex"]) or None)
            row["value_hex"] = (lock.get_value() or b"").hex()
    return rows


if __name__ == "__main__":
    rows = [row for row in json.load(sys.stdin)["locks"] if row["value_bytes"]]
    done = []
    for space in {row["space"] for row in rows}:
        part = [row for row in rows if row["space"] == space]
        with ProcessPoolExecutor(1) as process:  # a process uses only one space
            done += process.submit(carry, space or "", part).result()
    json.dump({"locks": done}, sys.stdout)
