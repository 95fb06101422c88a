# SPDX-License-Identifier: Apache-2.0
"""Locks and the tasks of asyncio; several locks at once."""

import asyncio
import gc
import os
import subprocess
import threading
from unittest import mock

import paxshm
from support import PATIENCE, TestCase, in_thread, on_host, wait_until, waiters


async def hold(lock):
    async with lock:
        pass


async def until(condition):
    while not condition():
        await asyncio.sleep(0.005)


class Tasks(TestCase):
    def setUp(self):
        super().setUp()
        self.loop = asyncio.new_event_loop()
        self.addCleanup(self.loop.close)

    def run_task(self, coroutine):
        async def in_time():
            return await asyncio.wait_for(coroutine, PATIENCE)

        return self.loop.run_until_complete(in_time())

    def start_waiting(self, lock):
        task = self.loop.create_task(hold(lock))
        self.run_task(until(lambda: os.getpid() in waiters(self.key)))
        return task

    def wait_for_unseen_grant(self):
        wait_until(lambda: getattr(paxshm.holder(self.key), "pid", 0) == os.getpid())

    def test_a_thousand_tasks_exclude_each_other_in_order_and_without_threads(self):
        lock, order, threads = paxshm.Lock(self.key), [], threading.active_count()

        async def enter(number):
            async with lock:
                order.append(number)
                await asyncio.sleep(0)
                self.assertEqual(order[-1], number)
                self.assertLessEqual(threading.active_count(), threads)

        self.run_task(asyncio.gather(*[self.loop.create_task(enter(number)) for number in range(1000)]))
        self.assertEqual(order, list(range(1000)))

    def test_a_task_does_not_overtake_one_whose_turn_has_come(self):
        lock, order = paxshm.Lock(self.key, shared=True), []

        async def enter_twice(number):
            for _ in range(2):
                async with lock:
                    order.append(number)

        with paxshm.Lock(self.key):
            tasks = [self.loop.create_task(enter_twice(number)) for number in range(2)]
            self.run_task(until(lambda: os.getpid() in waiters(self.key)))
        self.run_task(asyncio.gather(*tasks))
        self.assertEqual(order, [0, 1, 0, 1])

    def test_several_free_locks_are_fetched_at_once(self):
        async def main():
            await hold(paxshm.Lock(self.key))  # opens the loop's session
            task = self.loop.create_task(hold(paxshm.MultiLock([self.key + "-first", self.key + "-last"])))
            await asyncio.sleep(0)
            task.cancel()  # while it waits for the first lock
            await asyncio.wait([task])

        self.run_task(main())
        wait_until(lambda: os.fsencode(self.key + "-last") in subprocess.check_output(["paxctl", "ls"]))

    def test_an_announcement_does_not_join_the_pool_again(self):
        """paxshm_lock_ref() would do that for a file whose session has ended, and block the loop meanwhile."""
        self.run_task(hold(paxshm.Lock(self.key)))
        with mock.patch("paxshm._paxshm.task_serves", return_value=False), \
                mock.patch("paxshm._paxshm.task_handle", side_effect=AssertionError):
            self.assertEqual(paxshm._waiting.announce(self.loop, [paxshm.Lock(self.key)], 0), 0)

    def test_more_keys_than_a_session_has_calls(self):
        keys = [f"{self.key}-{number}" for number in range(600)]

        async def main():
            async with paxshm.MultiLock(keys):
                tasks = [self.loop.create_task(hold(paxshm.Lock(key))) for key in keys]
                await asyncio.sleep(0)
                await hold(paxshm.Lock(self.key))  # the waiting tasks must not block the holder
                self.assertFalse(any(task.done() for task in tasks))
            await asyncio.gather(*tasks)

        self.run_task(main())

    def test_the_lock_shows_the_state_of_the_running_task(self):
        lock = paxshm.Lock(self.key)

        async def other():
            self.assertEqual((lock.is_locked, lock.lock_counter), (False, 0))
            self.assertRaises(RuntimeError, lock.check)

        async def main():
            async with lock as same, lock, paxshm.Lock(self.key) as again:
                lock.check()
                self.assertEqual((same, lock.is_locked, lock.lock_counter, lock.owner_died), (lock, True, 2, False))
                self.assertEqual(lock.token, again.token)
                await self.loop.create_task(other())
                self.assertRaises(paxshm.Timeout, lock.acquire, blocking=False)  # the task holds it, not its thread
                self.assert_held()
            await other()

        self.run_task(main())
        self.assert_free()

    def test_readers_share(self):
        lock = paxshm.Lock(self.key, shared=True)

        async def main():
            async with lock:
                await self.loop.create_task(hold(lock))
                self.assert_held()

        self.run_task(main())
        self.assert_free()

    def test_timeouts_name_the_holder(self):
        peer = self.holding_peer()
        with self.assertRaises(paxshm.Timeout) as caught:
            self.run_task(hold(paxshm.Lock(self.key, blocking=False)))
        self.assertEqual(caught.exception.holder.pid, peer.pid)
        self.assertRaises(paxshm.Timeout, self.run_task, hold(paxshm.Lock(self.key, 0.02)))
        first = self.start_waiting(paxshm.Lock(self.key))
        self.assertRaisesRegex(paxshm.Timeout, self.key, self.run_task, hold(paxshm.Lock(self.key, 0.02)))
        peer.run("lock.release()")
        self.run_task(first)

    def test_a_cancelled_task_leaves_the_queue_to_the_next(self):
        peer = self.holding_peer()
        tasks = [self.start_waiting(paxshm.Lock(self.key)) for _ in range(3)]
        tasks[0].cancel()
        tasks[1].cancel()
        self.run_task(asyncio.wait(tasks[:2]))
        peer.run("lock.release()")
        self.run_task(tasks[2])
        self.assertTrue(tasks[0].cancelled() and tasks[1].cancelled())

    def test_a_cancel_at_any_turn_after_the_grant_leaks_nothing_and_hides_no_death(self):
        for turns in range(2):  # cancel after 0 or 1 turns of the event loop, before the task sees its grant
            peer = self.holding_peer()
            task = self.start_waiting(paxshm.Lock(self.key))
            peer.kill()
            self.wait_for_unseen_grant()
            for _ in range(turns):
                self.loop.call_soon(self.loop.stop)
                self.loop.run_forever()
            task.cancel()
            self.assertRaises(asyncio.CancelledError, self.loop.run_until_complete, task)
            with paxshm.Lock(self.key, PATIENCE) as lock:
                self.assertTrue(lock.owner_died)

    def test_a_block_that_raises_passes_owner_died_on(self):
        async def main():
            with self.assertRaises(KeyError):
                async with paxshm.Lock(self.key):
                    raise KeyError
            for died in True, False:
                async with paxshm.Lock(self.key) as lock:
                    self.assertEqual(lock.owner_died, died)

        self.holding_peer().kill()
        self.run_task(main())

    def test_a_task_of_a_closed_loop_gives_its_grant_back(self):
        peer = self.holding_peer()
        self.loop.set_exception_handler(lambda loop, context: None)
        self.start_waiting(paxshm.Lock(self.key))
        peer.run("lock.release()")
        self.wait_for_unseen_grant()
        self.loop.close()
        gc.collect()
        self.assert_free()

    def test_another_task_may_end_the_block(self):
        async def generate():
            async with paxshm.Lock(self.key):
                yield

        generator = generate()
        self.run_task(generator.__anext__())
        self.assert_held()
        self.run_task(generator.aclose())
        self.assert_free()

    def test_a_forked_child_neither_holds_nor_releases(self):
        async def main():
            async with paxshm.Lock(self.key) as lock:
                child = os.fork()
                if child:
                    self.assertEqual(os.waitpid(child, 0)[1], 0)
                    self.assert_held()
                held = lock.is_locked
            if not child:
                os._exit(held)

        self.run_task(main())

    def test_several_locks_are_all_or_none(self):
        peer = self.holding_peer()
        keys = [self.key, "a-" + self.key]
        with self.assertRaises(paxshm.Timeout) as caught:
            self.run_task(hold(paxshm.MultiLock(keys, blocking=False)))
        self.assertEqual(caught.exception.key, self.key.encode())
        with self.assertRaises(paxshm.Timeout) as caught, paxshm.MultiLock(keys, blocking=False):
            pass
        self.assertEqual((caught.exception.key, caught.exception.holder.pid), (self.key.encode(), peer.pid))
        peer.run(f"with paxshm.Lock({keys[1]!r}, {PATIENCE}): lock.release()")
        with paxshm.MultiLock(keys) as locks:
            self.assertEqual([lock.key.decode() for lock in locks if lock.token], keys)
            self.assert_held()
        self.assert_free()

    def test_tasks_threads_and_paxctl_take_several_locks_in_one_order(self):
        keys = [self.key + "é", self.key + "z", self.key]

        def in_threads():
            for _ in range(50):
                with paxshm.MultiLock(keys[::-1]):
                    pass

        script = 'for i in 1 2 3 4 5; do paxctl lock "$1" --also "$0" --also "$2" -- true || exit; done'
        with subprocess.Popen(["sh", "-c", script, *(key.encode() for key in keys)], env=on_host(2)) as shell:
            thread = in_thread(in_threads)
            while shell.poll() is None or not thread.done():
                self.run_task(hold(paxshm.MultiLock(keys)))
        self.assertEqual((shell.returncode, thread.result()), (0, None))

    def test_a_task_keeps_no_file_during_a_long_wait_for_another(self):
        """Another path may have the two files in the opposite order."""
        first, second = (paxshm.file_key(f"/no-such-directory/{self.key}.{name}") for name in "ab")
        with paxshm.Lock(second):
            task = self.loop.create_task(hold(paxshm.MultiLock([first, second])))
            self.run_task(until(lambda: os.getpid() in waiters(second)))
            self.run_task(hold(paxshm.Lock(first)))
        self.run_task(task)

    def test_a_task_takes_two_hard_links_together_and_excludes_a_third(self):
        folder = self.folder()
        first, second, third = (os.path.join(folder, name) for name in "abc")
        open(first, "w").close()
        os.link(first, second)
        os.link(first, third)

        async def main():
            async with paxshm.MultiLock([first, second], blocking=False):
                with self.assertRaises(paxshm.Timeout):
                    await hold(paxshm.Lock(third, blocking=False))

        self.run_task(main())

    def test_bad_keys_for_several_locks(self):
        self.assertRaisesRegex(ValueError, "twice", paxshm.MultiLock, ["a", b"a"])
        self.assertRaises(TypeError, paxshm.MultiLock, "ab")
        with paxshm.MultiLock([]) as locks:
            self.assertEqual(locks, ())
