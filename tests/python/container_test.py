# SPDX-License-Identifier: Apache-2.0
"""Tests a Python program that runs as in a container: as pid 1 and user 4321 in its own namespaces."""

import os
import subprocess
import sys

import paxshm
from support import PATIENCE, TestCase, on_host, wait_until

CONTAINER = ["unshare", "--map-user=4321", "--map-group=4321", "--pid", "--fork", "--kill-child"]

SERVER = """
import contextlib, os, sys, paxshm
assert (os.getpid(), os.geteuid()) == (1, 4321)
key, status = sys.argv[1], paxshm.status()
with paxshm.Lock(key):
    assert paxshm.find(key + "-outside", 0).address == "host"
    started = paxshm.ensure(key + "-started", ["sleep", "600"])
    with contextlib.suppress(paxshm.Timeout):  # A process gets messages only from its first receive on.
        paxshm.receive(0)
    paxshm.register(key, f"pid:{status.host}/{status.pid}")
    message = paxshm.receive()
    paxshm.reply(message, f"{status.uid} {started.pid}".encode())
    paxshm.receive()
"""


class Container(TestCase):
    def test_others_see_the_pids_and_the_user_of_the_host(self):
        if subprocess.call(CONTAINER + ["true"], stderr=subprocess.DEVNULL):
            self.not_tried("a container (unshare is not allowed here)")
        self.peer(2).run("paxshm.register(key + '-outside', 'host')")
        with subprocess.Popen(CONTAINER + [sys.executable, "-c", SERVER, self.key], env=on_host(2)) as container:
            try:
                program = paxshm.find(self.key, PATIENCE)
                with open(f"/proc/{container.pid}/task/{container.pid}/children") as children:
                    self.assertEqual(program.process.pid, int(children.read()))
                self.assert_held()
                uid, started = map(int, paxshm.call(program.address, b"", PATIENCE).split())
                self.assertEqual(uid, os.geteuid())
                wait_until(lambda: os.readlink(f"/proc/{started}/exe").endswith("/sleep"))
            finally:
                container.kill()
        wait_until(lambda: not paxshm.lookup(self.key) and not paxshm.lookup(self.key + "-started"))
