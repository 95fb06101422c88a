# SPDX-License-Identifier: Apache-2.0
"""raise_on_deadlock()."""

import threading

import paxshm
from support import PATIENCE, TestCase, in_thread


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
