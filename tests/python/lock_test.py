# SPDX-License-Identifier: Apache-2.0
"""Tests paxshm.Lock, whose interface follows that of the package filelock."""

import copy
import errno
import os
import pathlib
import pickle
import subprocess
import sys
import time
import warnings
import weakref

import paxshm
from support import PATIENCE, TestCase, in_thread, on_host, wait_until, waiters


class Acquiring(TestCase):
    def test_with_holds_the_lock_until_the_block_ends(self):
        lock = paxshm.Lock(self.key)
        for _ in range(2):  # a cold acquire, then a warm one
            with lock as entered:
                pass
        with self.assertRaises(ZeroDivisionError), lock as entered:
            self.assertIs(entered, lock)
            self.assertTrue(lock.is_locked)
            self.assert_held()
            1 / 0
        self.assertFalse(lock.is_locked)
        self.assert_free()

    def test_the_result_of_acquire_is_true_and_a_context_manager(self):
        lock = paxshm.Lock(self.key)
        self.assertTrue(lock.acquire())
        lock.release()
        with lock.acquire(timeout=PATIENCE) as entered:
            self.assertIs(entered, lock)
            self.assertEqual(lock.lock_counter, 1)
        self.assert_free()

    def test_it_has_the_names_of_filelock(self):
        lock = paxshm.Lock(self.key, poll_interval=0.1)
        with lock.acquire(timeout=PATIENCE, poll_interval=0.1):
            self.assertEqual(lock.lock_file, self.key)
        self.holding_peer()
        with self.assertRaises(paxshm.Timeout) as caught:
            lock.acquire(0)
        self.assertEqual(pickle.loads(pickle.dumps(caught.exception)).lock_file, self.key)
        self.assertEqual(paxshm.Lock(paxshm.Lock(b"\xff").lock_file).key, b"\xff")

    def test_it_is_reentrant_also_across_objects(self):
        first, second = paxshm.Lock(self.key), paxshm.Lock(self.key, blocking=False)
        with first:
            with first, second:
                self.assertEqual((first.lock_counter, second.lock_counter), (2, 1))
                self.assertEqual(first.token, second.token)
            self.assertFalse(second.is_locked)
            self.assertRaises(RuntimeError, second.release)
            self.assert_held()
        self.assert_free()

    def test_force_undoes_every_acquire(self):
        lock = paxshm.Lock(self.key)
        lock.acquire()
        lock.acquire()
        lock.release(force=True)
        self.assert_free()
        lock.release(force=True)

    def test_force_leaves_the_acquires_of_another_object(self) -> None:
        with paxshm.Lock(self.key):
            second = paxshm.Lock(self.key)
            second.acquire()
            second.release(force=True)
            self.assertFalse(second.is_locked)
            self.assert_held()

    def test_a_lock_that_is_not_held_has_no_token(self):
        lock = paxshm.Lock(self.key)
        for use in lock.release, lock.check, lambda: lock.token, lambda: lock.owner_died:
            self.assertRaisesRegex(RuntimeError, "has not acquired", use)

    def test_a_waiter_gets_the_lock_at_its_release(self):
        lock, peer = paxshm.Lock(self.key), self.peer(1)
        with lock:
            peer.start("lock.acquire() and lock.token")
            wait_until(lambda: peer.pid in waiters(self.key))
            token = lock.token
        self.assertGreater(peer.result(), token)

    def test_tokens_rise(self):
        lock, tokens = paxshm.Lock(self.key), []
        for _ in range(100):
            with lock:
                tokens.append(lock.token)
        self.assertEqual(tokens, sorted(set(tokens)))

    def test_owner_died_is_reported_once(self):
        self.holding_peer().kill()
        with paxshm.Lock(self.key, PATIENCE) as lock, lock:
            self.assertTrue(lock.owner_died)
        with lock:
            self.assertFalse(lock.owner_died)

    def test_a_holder_that_raises_passes_owner_died_on(self):
        self.holding_peer().kill()
        lock = paxshm.Lock(self.key, PATIENCE)
        for block in lambda: lock, lock.acquire, lambda: paxshm.MultiLock([self.key]):
            with self.assertRaises(KeyError), block():
                raise KeyError
        with self.assertRaises(KeyError):
            lock.acquire()
            try:
                raise KeyError
            finally:
                lock.release()
        with lock:
            self.assertTrue(lock.owner_died)
        with self.assertRaises(KeyError), lock:
            raise KeyError
        with lock:
            self.assertFalse(lock.owner_died)

    def test_shared_holders_admit_only_each_other(self):
        peer = self.peer()
        with paxshm.Lock(self.key, shared=True):
            self.assertTrue(peer.run("paxshm.Lock(key, shared=True).acquire(blocking=False).__exit__() is None"))
            self.assert_held()
            with self.assertRaisesRegex(paxshm.Error, "release it first") as caught:
                paxshm.Lock(self.key).acquire()
            self.assertEqual(caught.exception.errno, errno.EDEADLK)
        self.assert_free()

    def test_it_is_a_decorator(self):
        lock = paxshm.Lock(self.key)

        @lock
        def add(a, *, b):
            self.assert_held()
            return a + b

        self.assertEqual((add(1, b=2), add.__name__), (3, "add"))
        self.assert_free()

    def test_it_refuses_to_decorate_what_runs_later(self):
        def generator():
            yield

        async def coroutine():
            pass

        for function in generator, coroutine:
            self.assertRaisesRegex(TypeError, "without the lock", paxshm.Lock(self.key), function)

    def test_more_keys_than_a_thread_keeps_handles_for(self):
        with paxshm.Lock(self.key):
            for number in range(1100):
                with paxshm.Lock(f"{self.key}-{number}"), paxshm.Lock(self.key, blocking=False):
                    pass
            self.assert_held()


class Timeouts(TestCase):
    def test_a_timeout_is_a_timeout_error_that_names_the_holder(self):
        peer, start = self.holding_peer(1), time.monotonic()
        with self.assertRaisesRegex(TimeoutError, rf"'{self.key}'.*\(pid {peer.pid}\) on host1") as caught:
            with paxshm.Lock(self.key, timeout=0.1):
                pass
        self.assertGreaterEqual(time.monotonic() - start, 0.1)
        self.assertIsInstance(caught.exception, paxshm.Timeout)
        self.assertEqual((caught.exception.key, caught.exception.holder.pid), (self.key.encode(), peer.pid))

    def test_every_way_of_not_waiting(self):
        self.holding_peer()
        changed = paxshm.Lock(self.key)
        changed.blocking = False
        for acquire in (paxshm.Lock(self.key, 0).acquire, paxshm.Lock(self.key, blocking=False).__enter__,
                        lambda: paxshm.Lock(self.key).acquire(0), changed.acquire,
                        lambda: paxshm.Lock(self.key, 1e6).acquire(blocking=False)):
            self.assertRaisesRegex(paxshm.Timeout, "not free: held by .* on host2", acquire)

    def test_the_name_of_a_holder_cannot_harm_a_terminal(self):
        self.assertEqual(str(paxshm.Process("host2", 7, "caf\xe9\x1b[2J\x9b\n", 1)),
                         "caf\xe9\\x1b[2J\\x9b\\n (pid 7) on host2")

    def test_not_waiting_gets_a_free_lock_from_another_host(self):
        self.holding_peer().run("lock.release()")
        with paxshm.Lock(self.key, blocking=False):
            self.assert_held()

    def test_no_limit(self):
        for timeout in None, -1, float("inf"), 10**30:
            with paxshm.Lock(f"{self.key}-{timeout}", timeout) as lock:
                self.assertTrue(lock.is_locked)

    def test_bad_timeouts(self):
        lock = paxshm.Lock(self.key)
        for timeout, error in (True, TypeError), ("1", TypeError), (float("nan"), ValueError):
            self.assertRaises(error, paxshm.Lock, self.key, timeout)
            self.assertRaises(error, lock.acquire, timeout)
            self.assertRaises(error, setattr, lock, "timeout", timeout)
        self.assertRaises(AttributeError, delattr, lock, "timeout")
        self.assertEqual((lock.timeout, lock.is_locked), (-1, False))

    def test_every_wait_checks_its_timeout(self):
        for call in (paxshm.receive, paxshm.Semaphore(self.key, 2).acquire,
                     lambda timeout: paxshm.once(self.key, timeout),
                     lambda timeout: paxshm.stop(self.key, timeout),
                     lambda timeout: paxshm.call("name:" + self.key, b"", timeout),
                     lambda timeout: paxshm.MultiLock([self.key], timeout).__enter__()):
            self.assertRaises(TypeError, call, True)
            self.assertRaises(ValueError, call, float("nan"))

    def test_a_new_timeout_applies_to_the_next_wait(self):
        self.holding_peer()
        lock = paxshm.Lock(self.key)
        lock.timeout = 0.02
        self.assertRaises(paxshm.Timeout, in_thread(lock.acquire).result, PATIENCE)


class Keys(TestCase):
    def test_a_key_is_its_bytes(self):
        for key, expected in (("größe", b"gr\xc3\xb6\xc3\x9fe"), (b"a\0\xff", b"a\0\xff"), ("a\udcff", b"a\xff"),
                              (pathlib.Path("/a/b.h5"), b"/a/b.h5"), ("k" * 255, b"k" * 255)):
            self.assertEqual(paxshm.Lock(key).key, expected)

    def test_every_byte_counts(self):
        peer = self.peer()
        with paxshm.Lock(self.key + "\0a"):
            peer.run("with paxshm.Lock(key + '\\0b', 0), paxshm.Lock(key, 0): pass")
            self.assertRaises(paxshm.Timeout, peer.run, "with paxshm.Lock(key + '\\0a', 0): pass")

    def test_bad_keys(self):
        for key in "", "k" * 256, "ö" * 128:
            self.assertRaisesRegex(ValueError, "1 to 255 bytes", paxshm.Lock, key)
        for key in None, 7, ["k"]:
            self.assertRaises(TypeError, paxshm.Lock, key)

    def test_every_call_checks_its_key(self):
        for call in (paxshm.holder, paxshm.find_deadlock, paxshm.register, paxshm.unregister, paxshm.find,
                     paxshm.lookup, paxshm.stop, lambda key: paxshm.ensure(key, ["true"]),
                     lambda key: paxshm.Counter(key).add(), lambda key: paxshm.Semaphore(key, 2)):
            self.assertRaisesRegex(ValueError, "1 to 255 bytes", call, "k" * 256)
            self.assertRaises(TypeError, call, 7)

    def test_the_key_of_a_used_lock_cannot_change(self):
        with paxshm.Lock(self.key) as lock:
            self.assertRaises(RuntimeError, lock.__init__, "other")
        self.assertRaises(paxshm.Error, paxshm.Lock.__new__(paxshm.Lock).acquire)


class Labelled(paxshm.Lock):
    def __init__(self, label):
        super().__init__("labelled-" + label, 5)
        self.label = label


class Objects(TestCase):
    def test_a_copy_has_the_settings_and_is_not_acquired(self):
        with paxshm.Lock(self.key, 2.5, shared=True, blocking=False) as lock:
            pickles = [pickle.dumps(lock, protocol) for protocol in range(pickle.HIGHEST_PROTOCOL + 1)]
            for other in [copy.copy(lock), copy.deepcopy(lock), *map(pickle.loads, pickles)]:
                self.assertEqual(repr(other), f"Lock(b'{self.key}', timeout=2.5, shared=True, blocking=False)")
                self.assertFalse(other.is_locked)

    def test_the_process_that_gets_a_pickle_knows_the_file_of_the_key(self):
        """Without the path, the process would refuse a shortened key."""
        path = "/no-such-folder/" + "a" * 250
        key = paxshm.file_key(path)
        for lock in paxshm.Lock(key), paxshm.Semaphore(key, 2), paxshm.MultiLock([key]).locks:
            peer, question = self.peer(1), f"paxshm._paxshm.file_path({key!r})"
            self.assertIsNone(peer.run(question))
            peer.run(f"lock = __import__('pickle').loads({pickle.dumps(lock)!r})")
            self.assertEqual(peer.run(question), path.encode())

    def test_a_subclass_can_be_pickled(self):
        with pickle.loads(pickle.dumps(Labelled("a"))) as lock:
            self.assertEqual((type(lock), lock.label, lock.key, lock.timeout), (Labelled, "a", b"labelled-a", 5))

    def test_garbage_collection_releases_with_a_warning(self):
        kept, lock = paxshm.Lock(self.key), paxshm.Lock(self.key)
        with kept:
            lock.acquire()
            lock.acquire()
            with self.assertWarnsRegex(RuntimeWarning, f"{self.key}.*garbage collected"):
                del lock
            self.assert_held()
        self.assert_free()

    def test_a_released_lock_leaves_nothing_behind(self):
        def use(count):
            for _ in range(count):
                with paxshm.Lock(self.key).acquire() as lock:
                    lock.check()
            return sys.getallocatedblocks(), sys.getrefcount(None)

        with warnings.catch_warnings(record=True) as warned:
            warnings.simplefilter("always")
            for before, after in zip(use(10), use(5000)):
                self.assertAlmostEqual(before, after, delta=1000)
        self.assertEqual(warned, [])

    def test_weak_references(self):
        lock = paxshm.Lock(self.key) if sys.version_info >= (3, 9) else Labelled("weak")
        reference = weakref.ref(lock)
        del lock
        self.assertIsNone(reference())

    def test_a_program_that_exits_with_the_lock_has_died(self):
        code = f"import paxshm; lock = paxshm.Lock({self.key!r}); lock.acquire()"
        done = subprocess.run([sys.executable, "-c", code], env=on_host(2), stderr=subprocess.PIPE)
        self.assertEqual((done.returncode, done.stderr), (0, b""))
        with paxshm.Lock(self.key, PATIENCE) as lock:
            self.assertTrue(lock.owner_died)


class Questions(TestCase):
    def test_holder(self):
        self.assertIsNone(paxshm.holder(self.key))
        peer = self.holding_peer()
        holder = paxshm.holder(self.key)
        self.assertEqual((holder.host, holder.pid, holder.token), ("host2", peer.pid, peer.run("lock.token")))
        peer.run("lock.release()")
        with paxshm.Lock(self.key):
            self.assertEqual(peer.run("paxshm.holder(key).pid"), os.getpid())

    def test_holder_has_job_and_rank(self):
        plain = {name: value for name, value in on_host(2).items() if not name.startswith("SLURM_")}
        for variables, expected in ({}, (None, None)), ({"SLURM_JOB_ID": "4711", "PMI_RANK": "3"}, ("4711", 3)):
            peer = self.peer(environment=dict(plain, **variables))
            peer.run("_ = lock.acquire()")
            self.assertEqual(paxshm.holder(self.key)[-2:], expected)
            peer.run("lock.release()")

    def test_status(self):
        with paxshm.Lock(self.key):
            status = paxshm.status()
        self.assertEqual((status.host, status.voter, status.quorum, status.obstacle), ("host1", True, True, None))
        self.assertIn(status.leader, ("host1", "host2", "host3"))
        self.assertTrue(0 < status.locks <= status.locks_max)

    def test_version(self):
        self.assertIn(paxshm.__version__.encode(), subprocess.check_output(["paxctl", "--version"]).split())
