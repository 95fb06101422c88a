# SPDX-License-Identifier: Apache-2.0
"""Semaphores and their permits, for threads, tasks and forked children."""

import ctypes
import asyncio
import os
import pickle
import time

import paxshm
from support import PATIENCE, TestCase, in_thread, wait_until, waiters


def malloc_bytes():
    """Return the field uordblks of mallinfo(3)."""
    mallinfo = ctypes.CDLL(None).mallinfo
    mallinfo.restype = type("Info", (ctypes.Structure,), {"_fields_": [("numbers", ctypes.c_int * 10)]})
    return mallinfo().numbers[7]


class SemaphoreCase(TestCase):
    def setUp(self):
        super().setUp()
        self.semaphore = paxshm.Semaphore(self.key, 2, PATIENCE)

    def assert_next_number(self, number):
        with self.semaphore as permit:
            self.assertEqual(permit.number, number)


class Permits(SemaphoreCase):
    def test_each_acquire_takes_a_permit_of_its_own(self):
        with self.semaphore as first, self.semaphore.acquire() as second:
            self.assertEqual((first.number, second.number), (0, 1))
            self.assertLess(first.token, second.token)
            first.check()
            self.assertRaisesRegex(paxshm.Timeout, "2 of 2 permits", self.semaphore.acquire, 0.02)
            self.assertRaises(paxshm.Timeout, self.semaphore.acquire, blocking=False)
            self.assertRaises(paxshm.Timeout, paxshm.Semaphore(self.key, 2, blocking=False).__enter__)
        for use in first.check, first.release, second.__enter__, self.semaphore.release:
            self.assertRaises(RuntimeError, use)
        self.assert_free()

    def test_the_permit_of_a_dead_process_goes_to_a_waiter(self):
        peer = self.peer()
        peer.run("permit = paxshm.Semaphore(key, 2).acquire()")
        with self.semaphore:
            waiter = in_thread(self.semaphore.acquire)
            wait_until(lambda: os.getpid() in waiters(self.key))
            peer.kill()
            with waiter.result(PATIENCE) as permit:
                self.assertEqual(permit.number, 0)

    def test_a_timeout_shows_the_limit_of_the_holders(self):
        with self.semaphore:
            self.assertRaisesRegex(paxshm.Timeout, "1 of 2 permits", paxshm.Semaphore(self.key, 3).acquire, 0.02)

    def test_bad_limits(self):
        for limit in 0, -1, 1024, 2**32 + 1:
            self.assertRaisesRegex(ValueError, "1 to 1023", paxshm.Semaphore, self.key, limit)
        self.assertRaises(TypeError, paxshm.Semaphore, self.key, "4")
        self.assertRaises(TypeError, paxshm.Permit)
        self.assertRaises(paxshm.Error, paxshm.Semaphore.__new__(paxshm.Semaphore).acquire)

    def test_a_block_whose_permit_was_released_leaves_the_others_alone(self):
        with self.semaphore as outer:
            with self.semaphore as inner:
                inner.release()
            outer.check()
            self.assertRaises(RuntimeError, self.semaphore.release)

    def test_it_is_a_decorator_and_can_be_pickled(self):
        copy = pickle.loads(pickle.dumps(paxshm.Semaphore(self.key, 2, 7.5)))
        self.assertEqual(repr(copy), f"Semaphore(b'{self.key}', 2, timeout=7.5, blocking=True)")
        copy(self.assert_next_number)(1)

    def test_garbage_collection_releases_with_a_warning(self):
        permit = paxshm.Semaphore(self.key, 2).acquire()
        self.assert_held()
        with self.assertWarnsRegex(RuntimeWarning, self.key):
            del permit
        self.assert_free()

    def test_blocks_of_one_thread_that_overlap_release_their_own_permits(self):
        def hold():
            with self.semaphore as permit:
                yield permit

        first, second = hold(), hold()
        permits = next(first), next(second)
        first.close()
        self.assertRaises(RuntimeError, permits[0].check)
        permits[1].check()
        second.close()

    def test_a_released_permit_leaves_nothing_behind(self):
        before = malloc_bytes()
        for _ in range(500):
            with self.semaphore:
                pass
        self.assertLess(malloc_bytes() - before, 500 * len(self.key))


class Threads(SemaphoreCase):
    def test_no_two_threads_have_one_number(self):
        users = [None, None]

        def work():
            for _ in range(10):
                with self.semaphore as permit:
                    users[permit.number] = permit
                    time.sleep(0.001)
                    self.assertIs(users[permit.number], permit)
                    permit.check()

        for thread in [in_thread(work) for _ in range(5)]:
            thread.result(PATIENCE)

    def test_a_thread_releases_its_own_permit_first_and_then_that_of_another(self):
        own = self.semaphore.acquire()
        other = in_thread(self.semaphore.acquire).result(PATIENCE)
        self.semaphore.release()
        self.assertRaises(RuntimeError, own.check)
        other.check()
        self.semaphore.release()
        self.assert_free()

    def test_a_forked_child_cannot_release_the_permit_of_its_parent(self):
        with self.semaphore as permit:
            pid = os.fork()
            if not pid:
                try:
                    self.assertRaises(RuntimeError, permit.check)
                    self.semaphore.__exit__()
                    self.assert_next_number(1)
                    os._exit(0)
                finally:
                    os._exit(1)
            self.assertEqual(os.waitpid(pid, 0)[1], 0)
            permit.check()


class Tasks(SemaphoreCase):
    def run_task(self, coroutine):
        loop = asyncio.new_event_loop()
        self.addCleanup(loop.close)
        loop.run_until_complete(coroutine)

    def test_each_task_releases_its_own_permit(self):
        users, most = {}, []

        async def work(seconds):
            async with self.semaphore as permit:
                self.assertNotIn(permit.number, users)
                users[permit.number] = permit
                most.append(len(users))
                while max(most) < 2:
                    await asyncio.sleep(0.001)
                await asyncio.sleep(seconds)
                users.pop(permit.number).check()

        async def main():
            await asyncio.wait_for(asyncio.gather(*(work(0.001 * (i % 4)) for i in range(20))), PATIENCE)

        self.run_task(main())
        self.assert_free()

    def test_a_task_that_times_out_or_is_cancelled_has_no_permit(self):
        async def enter(semaphore):
            async with semaphore:
                pass

        async def main():
            async with self.semaphore, self.semaphore:
                with self.assertRaisesRegex(paxshm.Timeout, "2 of 2 permits"):
                    await enter(paxshm.Semaphore(self.key, 2, 0.02))
                with self.assertRaises(asyncio.TimeoutError):
                    await asyncio.wait_for(enter(self.semaphore), 0.02)
            await enter(self.semaphore)

        self.run_task(main())
        self.assert_free()
