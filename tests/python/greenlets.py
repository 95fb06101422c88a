# SPDX-License-Identifier: Apache-2.0
"""greenlets.py PACKAGE KEY: threads that gevent or eventlet has patched, for runner_test.py."""

import contextlib
import importlib
import sys

import paxshm

package, key = sys.argv[1:]
lock = paxshm.Lock(key, 60)
with lock:  # use the lock once before the monkey patching
    pass
if package == "gevent":
    importlib.import_module("gevent.monkey").patch_all()
else:
    importlib.import_module("eventlet").monkey_patch()
threading, time = importlib.import_module("threading"), importlib.import_module("time")


def count(local_lock):
    """Let five threads increment a sum under the lock. Return the sum and their errors."""
    total, told = [0], []

    def add():
        try:
            with local_lock, lock, paxshm.Lock(key):
                before = total[0]
                for _ in range(100):  # yield until the other greenlets have tried to acquire
                    time.sleep(0)
                total[0] = before + 1
        except RuntimeError as error:
            told.append(str(error))

    threads = [threading.Thread(target=add) for _ in range(5)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    return total[0], told


total, told = count(contextlib.suppress())
assert total + len(told) == 5 and told and all("threading.RLock" in text for text in told), (total, told)
assert count(threading.RLock()) == (5, []), "the cure does not work"
with lock:
    assert count(threading.RLock())[0] == 0, "a greenlet has entered the lock of the main thread"
