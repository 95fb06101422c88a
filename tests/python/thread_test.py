# SPDX-License-Identifier: Apache-2.0
"""Locks and threads."""

import os
import subprocess
import sys
import threading
import time

import paxshm
from support import PATIENCE, TestCase, in_thread, wait_until, waiters


class Threads(TestCase):
    def count_in_threads(self, get_lock):
        counter = [0]

        def count():
            for _ in range(100):
                with get_lock():
                    value = counter[0]
                    time.sleep(0)  # lets another thread run
                    counter[0] = value + 1

        for future in [in_thread(count) for _ in range(4)]:
            future.result(PATIENCE)
        self.assertEqual(counter[0], 400)

    def test_threads_with_one_object_exclude_each_other(self):
        lock = paxshm.Lock(self.key)
        self.count_in_threads(lambda: lock)

    def test_threads_with_objects_of_their_own_exclude_each_other(self):
        self.count_in_threads(lambda: paxshm.Lock(self.key))

    def test_only_the_holding_thread_has_the_lock(self):
        with paxshm.Lock(self.key) as lock:
            self.assertFalse(in_thread(lambda: lock.is_locked).result(PATIENCE))
            self.assertRaises(RuntimeError, in_thread(lock.release).result, PATIENCE)
            self.assertRaises(paxshm.Timeout, in_thread(lambda: lock.acquire(blocking=False)).result, PATIENCE)

    def test_other_threads_run_while_one_waits(self):
        def wait():
            with paxshm.Lock(self.key, PATIENCE):
                pass

        peer, waiter = self.holding_peer(1), in_thread(wait)
        wait_until(lambda: os.getpid() in waiters(self.key))
        peer.run("lock.release()")
        waiter.result(PATIENCE)

    def test_the_end_of_a_thread_releases_with_a_warning(self):
        lock = paxshm.Lock(self.key)
        thread = threading.Thread(target=lambda: (lock.acquire(), lock.acquire()))
        with self.assertWarnsRegex(RuntimeWarning, f"{self.key}.*thread ended"):
            thread.start()
            thread.join()
        with lock.acquire(blocking=False):
            pass

    def test_an_object_may_be_collected_by_another_thread(self):
        locks, acquired, collected = [paxshm.Lock(self.key)], threading.Event(), threading.Event()

        def hold():
            locks[0].acquire()
            acquired.set()
            collected.wait(PATIENCE)
            with paxshm.Lock(self.key, PATIENCE) as lock:
                return lock.lock_counter

        holder = in_thread(hold)
        acquired.wait(PATIENCE)
        with self.assertWarns(RuntimeWarning):
            locks.clear()
        self.assert_free()
        collected.set()
        self.assertEqual(holder.result(PATIENCE), 1)

    def test_threads_that_start_together_share_one_session(self):
        peer = self.peer()
        sockets = "sum(os.path.exists(fd.path) and 'socket' in os.readlink(fd.path) for fd in os.scandir('/dev/fd'))"
        before = peer.run(sockets)
        peer.run("from concurrent.futures import ThreadPoolExecutor")
        peer.run("list(ThreadPoolExecutor(8).map(lambda _: paxshm.status(), range(8)))")
        self.assertEqual(peer.run(sockets), before + 1)

    def test_a_program_exits_while_a_daemon_thread_waits(self):
        code = (f"import paxshm, threading; lock = paxshm.Lock({self.key!r}); "
                "threading.Thread(target=lock.acquire, daemon=True).start(); input()")
        with paxshm.Lock(self.key), subprocess.Popen([sys.executable, "-c", code], stdin=subprocess.PIPE,
                                                     stderr=subprocess.PIPE) as program:
            wait_until(lambda: program.pid in waiters(self.key))
            self.assertEqual((program.communicate(b"\n", PATIENCE)[1], program.returncode), (b"", 0))
