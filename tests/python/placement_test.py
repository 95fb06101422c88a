# SPDX-License-Identifier: Apache-2.0
"""Tests that a program can be started under the starter of another host."""

import errno
import json
import os
import subprocess
from typing import List

import paxshm
from support import PATIENCE, TestCase, on_host, wait_until


def children(host: str) -> List[str]:
    shown = subprocess.check_output(["paxctl", "children", "--json", "--host", host])
    return [name["key"] for name in json.loads(shown)["names"]]


class Placement(TestCase):
    def setUp(self) -> None:
        """Start a starter on host 2. If the keeper already runs one, as it does for ordinary users, this one waits."""
        super().setUp()
        starter = subprocess.Popen(["paxctl", "starter"], env=on_host(2), stderr=subprocess.DEVNULL)
        self.addCleanup(starter.wait)
        self.addCleanup(starter.kill)
        wait_until(lambda: paxshm.lookup(f"paxshm.starter/{os.geteuid()}/host2"))

    def test_a_program_is_a_child_of_the_host_that_the_caller_chose(self) -> None:
        with self.assertRaises(paxshm.Error) as refusal:
            paxshm.ensure(self.key, ["sleep", "1000"], PATIENCE, host="nowhere")
        self.assertEqual(refusal.exception.errno, errno.EHOSTUNREACH)
        program = paxshm.ensure(self.key, ["sleep", "1000"], PATIENCE, host="host2")
        self.addCleanup(paxshm.stop, self.key, PATIENCE)
        self.assertEqual(program.host, "host2")
        self.assertIn(self.key, children("host2"))
        self.assertNotIn(self.key, children("host1"))
        self.assertEqual(paxshm.ensure(self.key, ["false"], PATIENCE, host="host1"), program)
