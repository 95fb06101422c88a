# SPDX-License-Identifier: Apache-2.0
"""Tests the error when greenlets, tasks or an executor's calls share a thread, and would enter one lock together."""

import asyncio
import os
import subprocess
import sys
import types
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import paxshm
from support import HERE, PATIENCE, TestCase


class WithLock(TestCase):
    def setUp(self):
        super().setUp()
        self.lock = paxshm.Lock(self.key, PATIENCE)


class Tasks(WithLock):
    def run_two(self, manager):
        """Return the exceptions of two tasks that await inside a plain with block."""
        async def hold():
            with manager(), manager():
                await asyncio.sleep(0)

        loop = asyncio.new_event_loop()
        self.addCleanup(loop.close)
        tasks = [loop.create_task(hold()) for _ in range(2)]
        loop.run_until_complete(asyncio.wait(tasks))
        return [task.exception() for task in tasks]

    def assert_second_is_refused(self, manager):
        first, second = self.run_two(manager)
        self.assertIsNone(first)
        self.assertRegex(repr(second), f"RuntimeError.*{self.key}.*if it awaits this task, do not.*async with")

    def test_the_second_task_is_refused(self):
        for manager in (lambda: self.lock, lambda: paxshm.Lock(self.key), self.lock.acquire,
                        lambda: paxshm.MultiLock([self.key + "-other", self.key])):
            self.assert_second_is_refused(manager)
        self.assert_free()

    def test_one_task_at_a_time_may_enter_the_lock_of_the_thread_that_runs_its_loop(self):
        with self.lock:
            for _ in range(2):
                self.assert_second_is_refused(lambda: self.lock)
            with self.lock:
                pass

    async def acquire(self):
        self.lock.acquire()

    def test_a_task_that_has_ended_is_no_rival_if_no_other_task_can_run(self):
        async def in_subtask():
            await asyncio.ensure_future(self.acquire())

        loop = asyncio.new_event_loop()
        self.addCleanup(loop.close)
        for keeps_task in True, False:
            tasks = [loop.create_task(self.acquire())]
            loop.run_until_complete(tasks[0])
            if not keeps_task:
                tasks.clear()
            loop.run_until_complete(in_subtask())
            with self.lock:
                self.assertEqual(self.lock.lock_counter, 3)
            self.lock.release(force=True)
            self.assert_free()

    def test_workers_that_acquire_in_subtasks_are_not_both_inside(self):
        async def work(start):
            await start(self.acquire())
            for _ in range(10):
                await asyncio.sleep(0)
            self.lock.release()

        loop = asyncio.new_event_loop()
        self.addCleanup(loop.close)
        for start in loop.create_task, asyncio.gather, lambda call: asyncio.wait_for(call, PATIENCE):
            workers = [loop.create_task(work(start)) for _ in range(2)]
            loop.run_until_complete(asyncio.wait(workers))
            self.assertIsNone(workers[0].exception())
            self.assertRegex(repr(workers[1].exception()), "RuntimeError.*another task")
        self.assert_free()

    def test_the_cells_of_a_notebook_are_one_task(self):
        """The kernel runs each cell as a task, beside tasks of its own. This stands in for IPython's shell."""
        shell = types.ModuleType("IPython.core.interactiveshell")
        exec("async def run_code(cell): await cell", vars(shell))
        loop = asyncio.new_event_loop()
        self.addCleanup(loop.close)
        other = loop.create_task(asyncio.sleep(PATIENCE))
        with mock.patch.dict(sys.modules, {shell.__name__: shell}):
            for _ in range(2):
                loop.run_until_complete(shell.run_code(self.acquire()))
            self.assertRaisesRegex(RuntimeError, "another task", loop.run_until_complete, self.acquire())
        other.cancel()
        loop.run_until_complete(asyncio.wait([other]))
        self.assertEqual(self.lock.lock_counter, 2)
        self.lock.release(force=True)

    def test_readers_are_not_refused(self):
        self.assertEqual(self.run_two(lambda: paxshm.Lock(self.key, shared=True)), [None, None])


class Executors(WithLock):
    """A thread pool reuses its thread for unrelated calls, as under asyncio.to_thread() and run_in_executor()."""

    def setUp(self):
        super().setUp()
        self.executor = ThreadPoolExecutor(1)
        self.addCleanup(self.executor.shutdown)

    def call(self, function):
        return self.executor.submit(function).result(PATIENCE)

    def reenter(self):
        with self.lock, self.lock.acquire(), self.lock:
            return self.lock.lock_counter

    def test_a_later_call_is_refused(self):
        for acquire in self.lock.acquire, self.lock.__enter__, lambda: self.lock.acquire():
            self.call(acquire)
            for later in paxshm.Lock(self.key).acquire, self.reenter:
                self.assertRaisesRegex(RuntimeError, "to_thread", self.call, later)
            self.call(self.lock.release)
            self.assertEqual(self.call(self.reenter), 3)

    def test_a_call_may_reenter(self):
        def acquire_first():
            with self.lock.acquire():
                return self.reenter()

        self.assertEqual([self.call(acquire_first), self.call(self.reenter)] * 2, [4, 3] * 2)


class Greenlets(TestCase):
    def check(self, package):
        command = [self.python_with(package), os.path.join(HERE, "greenlets.py"), package, self.key]
        # Importing eventlet and patching with it take seconds of CPU time, which a busy machine multiplies.
        done = subprocess.run(command, stderr=subprocess.PIPE, universal_newlines=True, timeout=4 * PATIENCE)
        self.assertEqual(done.returncode, 0, done.stderr)

    def test_gevent(self):
        self.check("gevent")

    def test_eventlet(self):
        self.check("eventlet")
