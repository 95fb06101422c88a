# SPDX-License-Identifier: Apache-2.0
"""Tests that the caches for keys, threads, tasks and loops stay bounded under ten times their capacity."""

import asyncio
import contextlib
import gc
import os
import sys
import threading
import warnings

import paxshm
from support import PATIENCE, TestCase

HOLDERS_KEPT = 1024  # must match the constant in lib/python/extension/claim.c
CALLS_MAX = 256
TIMES = 10


def path(number):
    """Return an absolute path of 60 to 250 bytes."""
    name = f"/{number}.nc"
    return "/scratch/capacity/".ljust(60 + number * 37 % 191 - len(name), "d") + name


def sessions():
    with open("/proc/self/maps") as maps:
        return maps.read().count("paxshm-session")


async def hold(lock):
    async with lock:
        pass


async def until(condition):
    while not condition():
        await asyncio.sleep(0.005)


def run(loop, coroutine):
    async def in_time():
        return await asyncio.wait_for(coroutine, PATIENCE)

    return loop.run_until_complete(in_time())


class Capacity(TestCase):
    def setUp(self):
        super().setUp()
        self.key = path(0)
        self.keys = [path(number) for number in range(1, CALLS_MAX + 2)]
        gc.collect()
        gc.disable()  # a program cannot rely on when the collector runs
        self.addCleanup(gc.enable)
        paxshm.status()

    def holder_of_keys(self):
        peer = self.peer()
        peer.run(f"locks = paxshm.MultiLock({self.keys!r}); _ = locks.__enter__()")
        return peer

    def test_a_thread_keeps_the_handles_of_its_latest_keys(self):
        def use(key):
            """Return how many blocks Python allocates for the lock. A new handle needs two more than a cached one."""
            before = sys.getallocatedblocks()
            with paxshm.Lock(key):
                return sys.getallocatedblocks() - before

        keys = [path(number) for number in range(TIMES * HOLDERS_KEPT)]
        before = sys.getallocatedblocks()
        last_cost = [use(key) for key in keys][-100:]
        self.assertLess(sys.getallocatedblocks() - before, 3 * HOLDERS_KEPT)
        self.assertLess(sum(use(key) for key in keys[-100:]), sum(last_cost) - 100)

    def test_tasks_leave_nothing_behind_however_their_wait_ends(self):
        async def wait_for_all(end, timeout=-1):
            tasks = [loop.create_task(hold(paxshm.Lock(key, timeout))) for key in self.keys]
            await asyncio.sleep(0)
            self.assertEqual(sessions(), before + 1)
            end(tasks)
            return {type(result) for result in await asyncio.gather(*tasks, return_exceptions=True)}

        def cancel(tasks):
            for task in tasks:
                task.cancel()

        loop, peer = asyncio.new_event_loop(), self.holder_of_keys()
        self.addCleanup(loop.close)
        run(loop, hold(paxshm.Lock(self.key)))
        before = sessions()
        for _ in range(TIMES):
            self.assertEqual(run(loop, wait_for_all(lambda _: None, 0.01)), {paxshm.Timeout})
            self.assertEqual(run(loop, wait_for_all(cancel)), {asyncio.CancelledError})
            self.assertEqual(run(loop, wait_for_all(lambda _: peer.run("locks.__exit__()"))), {type(None)})
            peer.run("_ = locks.__enter__()")
            self.assertEqual(run(loop, wait_for_all(lambda _: peer.kill())), {type(None)})
            peer = self.holder_of_keys()
        run(loop, until(lambda: sessions() == before))
        self.assertFalse(paxshm._tasks._holds or any(paxshm._waiting._loops[loop].lines.values()))

    def test_closed_loops_give_their_sessions_back(self):
        self.holding_peer()
        before, errors = sessions(), []
        for _ in range(100):
            with contextlib.closing(asyncio.new_event_loop()) as loop:
                try:
                    run(loop, hold(paxshm.Lock(self.key, 0.001)))
                except paxshm.Timeout as error:
                    errors.append(error)
            self.assertLessEqual(sessions(), before + 1)
        self.assertEqual(len(errors), 100)

    def test_threads_that_end_leave_nothing_behind(self):
        def use():
            for key in self.keys[:32]:
                with paxshm.Lock(key):
                    pass
            lock.acquire()

        def run_threads(count):
            for _ in range(count):
                thread = threading.Thread(target=use)
                thread.start()
                thread.join()
            gc.collect()
            # Clear Python's own caches, which keep a varying number of attribute names.
            (sys._clear_internal_caches if sys.version_info >= (3, 13) else sys._clear_type_cache)()
            return sys.getallocatedblocks(), len(os.listdir("/proc/self/fd"))

        lock = paxshm.Lock(self.key)
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")
            blocks, descriptors = run_threads(10)
            blocks_after, descriptors_after = run_threads(TIMES * HOLDERS_KEPT // 32)
        self.assertLess(blocks_after - blocks, HOLDERS_KEPT / 4)
        self.assertLessEqual(descriptors_after, descriptors)
        self.assert_free()
