# SPDX-License-Identifier: Apache-2.0
"""The fixture of tests that start a cluster, which they may break."""

import os
import subprocess
from pathlib import Path
from typing import List, Optional

import paxshm
from support import PATIENCE, Peer, TestCase, wait_until


class OwnCluster(TestCase):
    def cluster(self, *options: str) -> Peer:
        """Start a cluster that ends with the test, and return a peer on its host 1."""
        self.directory = os.path.join(self.folder(), "c")
        command = ["paxcluster", "run", "--dir", self.directory, *options, "--", "sh", "-c",
                   "echo $PAXCLUSTER_PID_1 $PAXCLUSTER_PID_2 $PAXCLUSTER_PID_3; echo $PAXSHM_SOCKET_1; cat"]
        cluster = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, universal_newlines=True)
        self.addCleanup(cluster.communicate, timeout=PATIENCE)
        self.keepers = cluster.stdout.readline().split()
        # Peers keep running without a lease, so that a test sees what follows a loss.
        self.environment = dict(os.environ, PAXSHM_SOCKET=cluster.stdout.readline().strip(), PAXSHM_KEEP_RUNNING="1")
        return self.peer(environment=self.environment)

    def signal_hosts(self, number: int, keepers: Optional[List[str]] = None) -> None:
        keepers = keepers or self.keepers
        agents = [Path(f"/proc/{keeper}/task/{keeper}/children").read_text() for keeper in keepers]
        for pid in " ".join(agents + keepers).split():
            os.kill(int(pid), number)

    def await_suspension(self, peer: Peer) -> None:
        def is_suspended() -> bool:
            try:
                peer.run("lock.check()")
            except paxshm.NoQuorum:
                return True
            return False

        wait_until(is_suspended)

    def paxcluster(self, command: str, host: int, *options: str) -> None:
        subprocess.run(["paxcluster", command, *options, self.directory, str(host)], check=True, stdout=subprocess.PIPE)
