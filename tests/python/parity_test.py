# SPDX-License-Identifier: Apache-2.0
"""Tests that Python and the command line use the same locks. tests/cluster/locks/parity_test.c covers C."""

import subprocess

import paxshm
from support import PATIENCE, TestCase, on_host


class Parity(TestCase):
    def test_python_and_the_command_line_share_a_lock(self):
        self.key = "größe-25".encode()
        with paxshm.Lock("größe-25") as lock:
            self.assert_held()
            first = lock.token
        command = ["paxctl", "lock", self.key, "--", "sh", "-c", "echo $PAXSHM_TOKEN; cat"]
        with subprocess.Popen(command, env=on_host(2), stdin=subprocess.PIPE, stdout=subprocess.PIPE) as shell:
            second = int(shell.stdout.readline())
            self.assertRaises(paxshm.Timeout, lock.acquire, blocking=False)
            self.assertEqual(paxshm.holder(self.key).host, "host2")
        with lock.acquire(PATIENCE):
            self.assertTrue(first < second < lock.token)
