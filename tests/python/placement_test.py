# SPDX-License-Identifier: Apache-2.0
"""Tests that a program can be started under the starter of another host."""

import contextlib
import errno
import json
import os
import signal
import subprocess
from typing import List

import paxshm
from support import HAS_JSON, PATIENCE, TestCase, in_thread, on_host, wait_until


def children(host: str) -> List[str]:
    if not HAS_JSON:
        rows = subprocess.check_output(["paxctl", "children", "--host", host]).decode().splitlines()[1:]
        return [row.split(maxsplit=4)[-1] for row in rows]
    shown = subprocess.check_output(["paxctl", "children", "--json", "--host", host])
    return [name["key"] for name in json.loads(shown)["names"]]


class Placement(TestCase):
    def setUp(self) -> None:
        """Start a starter on host 2. If the keeper already runs one, as it does for ordinary users, this one waits."""
        super().setUp()
        starter = subprocess.Popen(["paxctl", "starter"], env=on_host(2), stderr=subprocess.DEVNULL)
        name = f"paxshm.starter/{os.geteuid()}/host2"
        self.addCleanup(wait_until, lambda: getattr(paxshm.lookup(name), "pid", 0) != starter.pid)
        self.addCleanup(starter.wait)
        self.addCleanup(starter.kill)
        wait_until(lambda: paxshm.lookup(name))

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

    def test_a_call_waits_for_the_full_mailbox_of_a_starter(self) -> None:
        starter = paxshm.find(f"paxshm.starter/{os.geteuid()}/host2", PATIENCE).process.pid
        name = paxshm.Name(self.key, ["paxctl", "recv", "--", "cat"], host="host2")
        os.kill(starter, signal.SIGSTOP)
        try:
            with contextlib.suppress(paxshm.Error):
                while True:
                    paxshm.send(f"pid:host2/{starter}", b"")
            call = in_thread(lambda: name.call(b"late"))
            for _ in range(10):  # the call meets the same refusal meanwhile
                with self.assertRaises(paxshm.Error) as refusal:
                    paxshm.ensure(self.key, ["false"], PATIENCE, host="host2")
                self.assertEqual(refusal.exception.errno, errno.EAGAIN)
        finally:
            os.kill(starter, signal.SIGCONT)
        self.assertEqual(call.result(PATIENCE), b"late")
        name.stop(PATIENCE)
