# SPDX-License-Identifier: Apache-2.0
"""Tests that Ctrl-C ends every wait, and that a wait continues after a signal handler that returns."""

import os
import select
import signal

import paxshm
from support import PATIENCE, TestCase, sleeps_in_futex, wait_until, waiters

INTERRUPT_MAIN = """import _thread, threading
paxshm.status()
from support import sleeps_in_futex, wait_until
begun = threading.Event()

def interrupt():
    begun.wait()
    samples = []  # the main thread also sleeps for a moment while it waits for the GIL
    wait_until(lambda: samples.append(sleeps_in_futex(os.getpid())) or samples[-10:] == [True] * 10)
    _thread.interrupt_main()

threading.Thread(target=interrupt, daemon=True).start()"""


class Signals(TestCase):
    def signal_when_asleep(self, peer, number):
        wait_until(lambda: sleeps_in_futex(peer.pid))
        os.kill(peer.pid, number)

    def assert_interrupted(self, peer):
        self.signal_when_asleep(peer, signal.SIGINT)
        self.assertRaises(KeyboardInterrupt, peer.result)

    def test_a_timer_that_is_faster_than_the_agent_does_not_fail_a_wait(self):
        holder, peer = self.peer(2), self.peer(1)
        holder.run("_ = lock.acquire()")
        peer.run("paxshm.status(); signal.signal(signal.SIGALRM, lambda *_: None)")
        self.assertRaises(paxshm.Timeout, peer.run, "signal.setitimer(signal.ITIMER_REAL, 1e-4, 1e-4)\n"
                          "try: lock.acquire(timeout=0.3)\nfinally: signal.setitimer(signal.ITIMER_REAL, 0)")

    def peer_with_handler(self):
        """Return a peer, and a function that signals the peer and waits until its handler has run."""
        path = os.path.join(self.folder(), "handled")
        os.mkfifo(path)
        handled = os.open(path, os.O_RDWR)
        self.addCleanup(os.close, handled)
        peer = self.peer(1)
        peer.run(f"fifo = os.open({path!r}, os.O_RDWR); signal.signal(signal.SIGUSR1, lambda *_: os.write(fifo, b'x'))")
        peer.run("paxshm.status()")

        def handle():
            self.signal_when_asleep(peer, signal.SIGUSR1)
            self.assertTrue(select.select([handled], [], [], PATIENCE)[0])
            os.read(handled, 1)

        return peer, handle

    def test_ctrl_c_ends_an_acquire(self):
        for host in 1, 2:  # the holder is on the waiter's host, then on another
            holder, peer = self.holding_peer(host), self.peer(1)
            peer.start("with lock: pass")
            wait_until(lambda: peer.pid in waiters(self.key))
            self.assert_interrupted(peer)
            holder.run("lock.release()")
            self.assert_free()
            peer.run("with lock: pass")

    def test_ctrl_c_ends_the_wait_for_a_permit_or_a_number_and_a_handler_does_not(self):
        paxshm.Counter(self.key).set(0)
        self.addCleanup(paxshm.Counter(self.key).delete)
        peer, handle = self.peer_with_handler()
        for draw in "paxshm.Semaphore(key, 1).acquire().__exit__() or 0", "next(paxshm.Counter(key))":
            with paxshm.Lock(self.key):
                peer.start(draw)
                wait_until(lambda: peer.pid in waiters(self.key))
                self.assert_interrupted(peer)
                peer.start(draw)
                wait_until(lambda: peer.pid in waiters(self.key))
                handle()
            self.assertEqual(peer.result(), 0)

    def test_ctrl_c_ends_the_other_waits(self):
        paxshm.register(self.key)
        self.addCleanup(paxshm.unregister, self.key)
        peer = self.peer(1)
        peer.start("paxshm.call('name:' + key, b'')")
        paxshm.receive(PATIENCE)
        self.assert_interrupted(peer)
        peer.start("paxshm.receive()")
        self.assert_interrupted(peer)

    def test_a_signal_that_interrupts_no_sleep_ends_every_wait(self):
        """Such a signal arrives between two sleeps, or in another thread. The waits run concurrently."""
        name = self.key
        paxshm.register(name)
        self.addCleanup(paxshm.unregister, name)
        self.key = os.path.realpath(self.folder()) + "/file"
        waits = [(2, "lock.acquire()")] + [(1, wait) for wait in (
            "lock.acquire()", "paxshm.MultiLock([key, key + '.2']).__enter__()", "paxshm.Semaphore(key, 2).acquire()",
            "paxshm.FileLock(key).acquire()", "paxshm.once(key).__enter__()", "next(paxshm.Counter(key))",
            "paxshm.receive()", "paxshm.find(key + '.absent')", "paxshm.call('name:' + name, b'')",
            "paxshm.register(name, timeout=-1)")]
        peers = [self.peer(host) for host, _ in waits]
        with paxshm.Lock(self.key):
            for peer, (_, wait) in zip(peers, waits):
                peer.run(f"name = {name!r}")
                peer.run(INTERRUPT_MAIN)
                peer.start(f"begun.set(); {wait}")
            for peer, (_, wait) in zip(peers, waits):
                with self.subTest(wait):
                    self.assertRaises(KeyboardInterrupt, peer.result)
            paxshm.receive(PATIENCE)  # discards the message of the interrupted call

    def test_asyncio_gets_a_signal_that_came_during_a_wait(self):
        peer = self.peer(1)
        peer.run("import asyncio; loop = asyncio.new_event_loop(); loop.add_signal_handler(signal.SIGUSR1, loop.stop)")
        with paxshm.Lock(self.key):
            peer.start("with lock: pass")
            wait_until(lambda: peer.pid in waiters(self.key))
            os.kill(peer.pid, signal.SIGUSR1)
        peer.result()
        peer.run("loop.run_forever()")
        peer.run("os.kill(os.getpid(), signal.SIGUSR1); loop.run_forever()")

    def test_a_child_that_is_forked_during_a_wait_has_the_programs_wakeup_descriptor(self):
        if not hasattr(os, "register_at_fork"):
            self.skipTest("Python 3.6")
        peer = self.peer(1)
        peer.run("import threading, warnings; from support import wait_until, waiters; warnings.simplefilter('ignore')")
        peer.run("""def fork():
    wait_until(lambda: os.getpid() in waiters(key))
    if not os.fork():
        os._exit(signal.set_wakeup_fd(-1) != -1)
    paxshm.send(f"name:{key}.name", b"%d" % os.wait()[1])""")
        paxshm.register(self.key + ".name")
        self.addCleanup(paxshm.unregister, self.key + ".name")
        with paxshm.Lock(self.key):
            peer.start("threading.Thread(target=fork).start(); lock.acquire()")
            self.assertEqual(paxshm.receive(PATIENCE).data, b"0")

    def test_an_acquire_goes_on_after_a_handler(self):
        peer, handle = self.peer_with_handler()
        with paxshm.Lock(self.key):
            peer.start("lock.acquire() and lock.lock_counter")
            wait_until(lambda: peer.pid in waiters(self.key))
            handle()
        self.assertEqual(peer.result(), 1)

    def test_handlers_do_not_extend_a_timeout(self):
        peer = self.peer(1)
        peer.run("signal.signal(signal.SIGALRM, lambda *_: None); signal.setitimer(signal.ITIMER_REAL, 0.02, 0.02)")
        with paxshm.Lock(self.key):
            for wait in "lock.acquire(0.1)", "paxshm.receive(0.1)", "paxshm.find(key, 0.1)":
                self.assertRaises(paxshm.Timeout, peer.run, wait)

    def test_handlers_make_a_counter_skip_no_number(self):
        peer = self.peer(1)
        peer.run("counter = paxshm.Counter(key); counter.set(0)")
        peer.run("signal.signal(signal.SIGALRM, lambda *_: None); signal.setitimer(signal.ITIMER_REAL, 0.001, 0.001)")
        self.assertEqual(peer.run("[next(counter) for _ in range(300)]"), list(range(300)))

    def test_a_call_goes_on_after_a_handler_and_is_delivered_once(self):
        paxshm.register(self.key)
        self.addCleanup(paxshm.unregister, self.key)
        peer, handle = self.peer_with_handler()
        peer.start("paxshm.call('name:' + key, b'question')")
        message = paxshm.receive(PATIENCE)
        handle()
        paxshm.reply(message, b"answer")
        self.assertEqual(peer.result(), b"answer")
        self.assertRaises(paxshm.Timeout, paxshm.receive, 0)
