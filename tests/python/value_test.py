# SPDX-License-Identifier: Apache-2.0
"""Tests counters, and what the holder of a Lock can do: read and write its value, and convert its mode."""

import asyncio
import errno
import pickle

import paxshm
from support import PATIENCE, TestCase, in_thread


class Values(TestCase):
    def test_a_value_outlasts_the_release_until_it_is_erased(self):
        peer, value = self.peer(), bytes(range(32))
        with paxshm.Lock(self.key) as lock:
            self.assertIsNone(lock.get_value())
            lock.set_value(bytearray(value))
        peer.run("with paxshm.Lock(key, shared=True) as reader: value = reader.get_value()")
        self.assertEqual(peer.run("value"), value)
        peer.run("with lock: lock.set_value(None)")
        with lock:
            self.assertIsNone(lock.get_value())

    def test_only_a_holder_reads_and_only_an_exclusive_one_writes(self):
        with paxshm.Lock(self.key, shared=True) as lock:
            self.assertRaisesRegex(paxshm.Error, "shared", lock.set_value, b"reader")
            self.assertRaises(RuntimeError, in_thread(lock.get_value).result, PATIENCE)
        self.assertRaises(RuntimeError, lock.set_value, b"nobody")

    def test_a_value_may_be_any_buffer(self):
        with paxshm.Lock(self.key) as lock:
            for value in bytearray(b"array"), memoryview(b"a view")[2:]:
                lock.set_value(value)
                self.assertEqual(lock.get_value(), bytes(value))

    def test_bad_values(self):
        with paxshm.Lock(self.key) as lock:
            self.assertRaisesRegex(ValueError, "32 bytes, not 33", lock.set_value, bytes(33))
            for value in "text", 7, [7]:
                self.assertRaises(TypeError, lock.set_value, value)
        with paxshm.Lock("k" * 193) as lock:
            self.assertRaisesRegex(paxshm.Error, "192", lock.set_value, b"x")


class Conversion(TestCase):
    def test_a_writer_becomes_a_reader(self):
        peer = self.peer()
        with paxshm.Lock(self.key) as lock:
            token = lock.token
            with lock:
                self.assertRaisesRegex(RuntimeError, "more than once", lock.downgrade)
            lock.downgrade()
            self.assertEqual(lock.token, token)
            peer.run("with paxshm.Lock(key, shared=True): pass")
            self.assert_held()
        self.assertRaises(RuntimeError, lock.downgrade)
        with lock:  # the next acquire is exclusive again
            self.assertRaises(paxshm.Timeout, peer.run, "paxshm.Lock(key, 0, shared=True).acquire()")

    def test_a_task_writes_converts_and_reads(self):
        async def main():
            async with paxshm.Lock(self.key) as lock:
                lock.set_value(b"task")
                lock.downgrade()
                with paxshm.Lock(self.key, PATIENCE, shared=True):
                    return lock.get_value()

        loop = asyncio.new_event_loop()
        self.addCleanup(loop.close)
        self.assertEqual(loop.run_until_complete(main()), b"task")
        self.assert_free()


class Counters(TestCase):
    def assert_fails(self, code, words, function):
        with self.assertRaisesRegex(paxshm.Error, words) as caught:
            function()
        self.assertEqual(caught.exception.errno, code)

    def test_threads_and_hosts_draw_each_number_once(self):
        counter, peer = paxshm.Counter(self.key), self.peer()
        counter.set(-10)
        peer.start("[number for _, number in zip(range(20), paxshm.Counter(key))]")
        threads = [in_thread(lambda: [next(counter) for _ in range(20)]) for _ in range(3)]
        numbers = sum((thread.result(PATIENCE) for thread in threads), peer.result())
        self.assertEqual(sorted(numbers), list(range(-10, 70)))
        self.assertEqual((counter.add(-5), pickle.loads(pickle.dumps(counter)).add(0)), (70, 65))

    def test_a_counter_exists_between_set_and_delete(self):
        counter = paxshm.Counter(self.key)
        self.assertRaisesRegex(paxshm.NoValue, self.key, next, counter)
        counter.set(0)
        counter.delete()
        self.assertRaises(paxshm.NoValue, counter.add)

    def test_if_absent_creates_a_counter_and_leaves_one_that_exists(self):
        counter = paxshm.Counter(self.key)
        for expected in 5, 6:
            counter.set(5, if_absent=True)
            self.assertEqual(next(counter), expected)

    def test_bad_numbers(self):
        counter = paxshm.Counter(self.key)
        for call in counter.set, counter.add:
            self.assertRaises(OverflowError, call, 2**63)
            self.assertRaises(TypeError, call, "1")
        counter.set(2**63 - 1)
        self.assert_fails(errno.EOVERFLOW, "64 bits", counter.add)
        with paxshm.Lock(self.key) as lock:
            lock.set_value(b"text")
            self.assert_fails(errno.EDEADLK, "this thread holds", counter.add)
        self.assert_fails(errno.EILSEQ, "number", counter.add)

    def test_a_counter_waits_for_its_lock(self):
        paxshm.Counter(self.key).set(0)
        self.holding_peer()
        for timeout in 0, 0.02:
            self.assertRaises(paxshm.Timeout, paxshm.Counter(self.key, timeout).add)
            self.assertRaises(paxshm.Timeout, paxshm.Counter(self.key, timeout).set, 0)
