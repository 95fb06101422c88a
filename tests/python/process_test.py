# SPDX-License-Identifier: Apache-2.0
"""Locks and fork(), multiprocessing and concurrent.futures."""

import multiprocessing
import os
import pathlib
import sys
import time
from concurrent.futures import ProcessPoolExecutor

import paxshm
from support import PATIENCE, TestCase, wait_until, waiters

# Code that forks inside a `with` block. The child runs `in_child()`, which may end that block, and exits.
FORK = """
import sys, threading, warnings
warnings.simplefilter("ignore", DeprecationWarning)  # about fork() with threads

def is_refused():
    try:
        lock.acquire(blocking=False)
    except paxshm.Timeout:
        return True

def in_child(function):
    pid = os.fork()
    if pid == 0:
        try:
            os._exit(0 if function() else 1)
        finally:
            os._exit(2)
    return pid
"""


def increment(lock, path):
    with lock:
        value = int(path.read_text())
        time.sleep(0.001)
        path.write_text(str(value + 1))


def try_lock(lock):
    with lock.acquire(blocking=False):
        pass


class Fork(TestCase):
    def forking_peer(self):
        peer = self.peer(1)
        peer.run(FORK)
        return peer

    def assert_true_in_child(self, peer, expression):
        self.assertEqual(peer.run(f"os.waitpid(in_child(lambda: {expression}), 0)[1]"), 0)

    def test_a_child_does_not_hold_the_lock_of_its_parent(self):
        peer = self.forking_peer()
        peer.run("_ = lock.acquire()")
        self.assert_true_in_child(peer, "not lock.is_locked and is_refused()")

    def test_a_child_cannot_release_the_lock_of_its_parent(self):
        peer = self.forking_peer()
        peer.run("_ = lock.acquire(); del _")
        self.assert_true_in_child(peer, "is_refused() and lock.__exit__() is None")
        self.assert_true_in_child(peer, "warnings.simplefilter('error') or globals().pop('lock').key")
        self.assert_held()
        peer.run("lock.release()")

    def test_a_child_waits_for_its_parent(self):
        peer = self.forking_peer()
        child = peer.run("lock.acquire() and in_child(lambda: lock.acquire() and not lock.owner_died)")
        wait_until(lambda: child in waiters(self.key))
        self.assertEqual(peer.run(f"lock.release() or os.waitpid({child}, 0)[1]"), 0)

    def test_fork_while_another_thread_waits(self):
        peer = self.forking_peer()
        with paxshm.Lock(self.key):
            peer.run("waiter = threading.Thread(target=lock(lambda: None)); waiter.start()")
            wait_until(lambda: peer.pid in waiters(self.key))
            child = peer.run("in_child(lambda: lock.acquire() and lock.release() is None)")
            wait_until(lambda: child in waiters(self.key))
        self.assertEqual(peer.run(f"waiter.join() or os.waitpid({child}, 0)[1]"), 0)

    def test_a_child_does_not_keep_the_lock_of_a_dead_parent(self):
        peer = self.forking_peer()
        child = peer.run("lock.acquire() and in_child(signal.pause)")
        self.addCleanup(os.kill, child, 9)
        peer.kill()
        self.assert_free()


class Imports(TestCase):
    def test_all_imports_may_be_lazy(self):
        if sys.version_info < (3, 15):
            self.not_tried("lazy imports (they need Python 3.15)")
        peer = self.peer(command=(sys.executable, "-X", "lazy_imports=all"))
        self.assertEqual(peer.run("{getattr(paxshm, name).__module__ for name in paxshm.__all__}"), {"paxshm"})
        peer.run("_ = lock.acquire()")
        self.assertRaises(paxshm.Timeout, try_lock, peer.run("lock"))


class Pools(TestCase):
    def setUp(self):
        super().setUp()
        self.path = pathlib.Path(self.folder(), "count")
        self.lock = paxshm.Lock(self.key, PATIENCE)

    def test_multiprocessing_with_every_start_method(self):
        for method in multiprocessing.get_all_start_methods():
            with self.subTest(method):
                with self.lock:  # the workers start while the lock is held
                    self.path.write_text("0")
                    pool = multiprocessing.get_context(method).Pool(2)
                with pool:
                    pool.starmap_async(increment, [(self.lock, self.path)] * 40, 1).get(PATIENCE)
                self.assertEqual(self.path.read_text(), "40")

    def test_concurrent_futures(self):
        self.path.write_text("0")
        with ProcessPoolExecutor(2) as pool:
            list(pool.map(increment, [self.lock] * 40, [self.path] * 40, timeout=PATIENCE))
            with self.lock:
                error = pool.submit(try_lock, self.lock).exception(PATIENCE)
        self.assertEqual(self.path.read_text(), "40")
        self.assertEqual((type(error), error.holder.pid, error.key), (paxshm.Timeout, os.getpid(), self.lock.key))
