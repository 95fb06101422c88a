# SPDX-License-Identifier: Apache-2.0
"""Handles a dead holder, a timeout and a lost lock.

$ paxctl job -- python3 store.py
writing with a token: True
"""

import paxshm

paxshm.keep_running()  # only for a store that rejects old tokens

try:
    with paxshm.Lock("store", timeout=30) as lock:
        if lock.owner_died:
            print("repairing what the last writer left")
        lock.check()
        print("writing with a token:", lock.token > 0)
except paxshm.Timeout as error:
    print("not written:", error)
except paxshm.LockLost as error:
    print("another process may have written, too:", error)
