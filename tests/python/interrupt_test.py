# SPDX-License-Identifier: Apache-2.0
"""Ctrl-C at the edge of a `with` block leaves nothing held."""

import asyncio
import contextlib
import glob
import itertools
import os
import pickle
import signal
import warnings

import paxshm
from support import PATIENCE, TestCase

INTERRUPTS = 300  # per kind of `with` block; about one in fifty hits the narrowest race window


def in_block(manager):
    while True:
        with manager:
            pass


def after_acquire(lock):
    while True:
        with lock.acquire(PATIENCE):
            pass


def decorated(lock):
    function = lock(lambda: None)
    while True:
        function()


async def in_async_block(manager, start_timer):
    start_timer()
    while True:
        async with manager:
            pass


class Interrupts(TestCase):
    def setUp(self):
        super().setUp()
        self.keys = [self.key + "-input", self.key + "-output"]
        self.addCleanup(signal.signal, signal.SIGALRM, signal.signal(signal.SIGALRM, self.interrupt))
        self.addCleanup(signal.setitimer, signal.ITIMER_REAL, 0)
        self.delays = itertools.cycle(range(50, 250, 3))

    def interrupt(self, number, frame):
        """Raise KeyboardInterrupt, or rearm the timer if asyncio's code is running, which would not survive it."""
        while frame.f_globals is not globals() or frame.f_code.co_name in ("interrupt", "start_timer"):
            if frame.f_globals["__name__"].startswith("asyncio"):
                return self.start_timer()
            frame = frame.f_back
        signal.setitimer(signal.ITIMER_REAL, PATIENCE / 6)  # repeat the signal, in case a finalizer swallows this
        raise KeyboardInterrupt

    def start_timer(self):
        signal.setitimer(signal.ITIMER_REAL, next(self.delays) / 1e6)

    def interrupt_often(self, run, check):
        """The check runs while the traceback still refers to all frames."""
        for _ in range(INTERRUPTS):
            try:
                run()
            except KeyboardInterrupt:
                signal.setitimer(signal.ITIMER_REAL, 0)
                check()

    def assert_nothing_held(self):
        with paxshm.MultiLock(self.keys, PATIENCE / 6) as locks:  # waits for releases that are still in progress
            pass
        self.assertEqual([lock.key for lock in locks if paxshm.holder(lock.key)], [])

    def check_thread(self, loop, manager, check=None):
        with manager as _:
            pass
        self.interrupt_often(lambda: (self.start_timer(), loop(manager)), check or self.assert_nothing_held)

    def test_locks(self):
        for loop in in_block, after_acquire, decorated:
            with self.subTest(loop.__name__):
                self.check_thread(loop, paxshm.Lock(self.keys[0]))

    def test_a_subclass(self):
        self.check_thread(in_block, type("Subclass", (paxshm.Lock,), {})(self.keys[0]))

    def test_an_outer_block_keeps_its_lock(self):
        with paxshm.Lock(self.key) as lock:
            for loop in in_block, after_acquire:
                self.check_thread(loop, lock, lambda: self.assertEqual(lock.lock_counter, 1))

    def test_several_locks(self):
        self.check_thread(in_block, paxshm.MultiLock(self.keys))

    def test_semaphores(self):
        for loop in in_block, after_acquire, decorated:
            with self.subTest(loop.__name__):
                self.check_thread(loop, paxshm.Semaphore(self.keys[0], 2))

    def test_file_locks(self):
        self.keys[0] = paxshm.file_key(self.folder() + "/datasets/climate-reanalysis/1979-2024/cache.lock")
        lock = paxshm.FileLock(self.keys[0], PATIENCE / 6)
        for loop in in_block, after_acquire, decorated:
            with self.subTest(loop.__name__):
                self.check_thread(loop, lock)
        self.assertNotIn(self.keys[0], map(os.path.realpath, glob.glob("/proc/self/fd/*")))

    def test_once(self):
        self.keys[0] = path = paxshm.file_key(self.folder() + "/datasets/climate-reanalysis/1979-2024/unpacked")

        def work(_):
            while True:
                with contextlib.suppress(FileNotFoundError):
                    os.unlink(path)
                with paxshm.once(path) as _:
                    pass

        self.check_thread(work, paxshm.once(path))

    def test_tasks(self):
        loop = asyncio.new_event_loop()
        self.addCleanup(loop.close)
        loop.set_exception_handler(lambda loop, context: None)

        async def main(manager):
            async with manager:
                pass
            for _ in range(INTERRUPTS):
                try:
                    await in_async_block(manager, self.start_timer)
                except KeyboardInterrupt:
                    signal.setitimer(signal.ITIMER_REAL, 0)
                    self.assert_nothing_held()

        with warnings.catch_warnings():
            warnings.filterwarnings("ignore", "coroutine .* was never awaited")
            for manager in (paxshm.Lock(self.keys[0], PATIENCE), paxshm.MultiLock(self.keys, PATIENCE),
                            paxshm.Semaphore(self.keys[0], 2, PATIENCE)):
                loop.run_until_complete(main(manager))


class OtherExceptions(TestCase):
    """An exception releases a lock only if the program never saw the acquisition succeed."""

    def test_an_acquire_outlasts_an_exception_that_drops_its_result(self):
        lock, semaphore = paxshm.Lock(self.key), paxshm.Semaphore(self.key + "-permits", 1)
        with self.assertRaises(ZeroDivisionError):
            print(lock.acquire(), 1 / 0)
        with self.assertRaises(ZeroDivisionError):
            print(semaphore.acquire(), 1 / 0)
        lock.release()
        semaphore.release()

    def test_it_outlasts_the_failure_of_the_next_one_at_the_same_place(self):
        self.holding_peer()
        locks = [paxshm.Lock(self.key + "-free"), paxshm.Lock(self.key, blocking=False)]
        with self.assertRaises(paxshm.Timeout):
            [lock.acquire() for lock in locks]
        locks[0].release()

    def test_the_methods_work_without_a_statement(self):
        for manager in paxshm.Lock(self.key), paxshm.MultiLock([self.key]), paxshm.Semaphore(self.key, 1):
            manager = pickle.loads(pickle.dumps(manager))
            with contextlib.ExitStack() as stack:
                stack.enter_context(manager)
                self.assert_held()
            self.assertTrue(hasattr(manager, "__exit__"))
            manager.__enter__()
            self.assert_held()
            manager.__exit__(None, None, None)
            self.assert_free()
            self.assertRaises(TypeError, type(manager).__exit__, "no lock", None, None, None)
