# SPDX-License-Identifier: Apache-2.0
"""raise_on_deadlock() and find_deadlock()."""

import threading

import paxshm
from support import PATIENCE, TestCase, in_thread, wait_until


class Deadlocks(TestCase):
    def test_one_of_two_threads_raises_and_the_other_goes_on(self):
        both_hold = threading.Barrier(2)

        def cross(first, second):
            with paxshm.Lock(self.key + first):
                both_hold.wait(PATIENCE)
                with paxshm.Lock(self.key + second, PATIENCE):
                    pass

        paxshm.status()  # opens the session first
        paxshm.raise_on_deadlock()
        self.addCleanup(paxshm.raise_on_deadlock, False)
        threads = in_thread(lambda: cross("a", "b")), in_thread(lambda: cross("b", "a"))
        self.assertCountEqual([type(t.exception(PATIENCE)) for t in threads], [paxshm.Deadlock, type(None)])

    def test_the_cycle_names_its_processes_and_keys(self):
        self.assertEqual(paxshm.find_deadlock(self.key), [])
        first, second = self.holding_peer(2), self.peer(3)
        second.run("other = paxshm.Lock(key + 'b'); _ = other.acquire()")
        first.start("_ = paxshm.Lock(key + 'b').acquire()")
        second.start("_ = lock.acquire()")
        wait_until(lambda: paxshm.find_deadlock(self.key))
        self.assertCountEqual(
            [(m.process.host, m.process.pid, m.key.decode(), m.certain) for m in paxshm.find_deadlock(self.key)],
            [("host2", first.process.pid, self.key, False), ("host3", second.process.pid, self.key + "b", False)],
        )
