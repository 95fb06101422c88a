# SPDX-License-Identifier: Apache-2.0
"""Programs on other hosts. A host is lost here, so the test has a cluster of its own."""

import os
import subprocess
import sys

from support import PATIENCE, TestCase

SCRIPT = """
import errno, os, subprocess, paxshm
from support import PATIENCE, on_host, wait_until

program = ["sh", "-c", 'paxctl publish "$WHERE"; exec sleep 600']
try:
    paxshm.ensure("db", program, PATIENCE, host="host2")
except paxshm.Error as error:
    print(errno.errorcode[error.errno])
starters = [subprocess.Popen(["paxctl", "starter"], env=dict(on_host(n), WHERE=f"starter{n}"),
                             stderr=subprocess.DEVNULL) for n in (2, 3)]
for n in 2, 3:
    paxshm.find(f"paxshm.starter/{os.geteuid()}/host{n}", PATIENCE)
first = paxshm.ensure("db", program, PATIENCE, restart=True, host="host2")
print(first.host, paxshm.find("db", PATIENCE).address)
wait_until(lambda: b"moves    to host3" in subprocess.run(["paxctl", "why", "db"], stdout=subprocess.PIPE).stdout)
subprocess.check_call(["paxcluster", "kill", "--keeper", os.environ["PAXCLUSTER_DIR"], "2"])
second = paxshm.find("db", PATIENCE, newer=first.token)
print(second.process.host, second.address)
paxshm.stop("db", PATIENCE)
for starter in starters:
    starter.terminate()
    starter.wait()
"""


class Starters(TestCase):
    def test_a_permanent_name_moves_to_a_host_where_nobody_asked(self) -> None:
        command = ["paxcluster", "run", "--config", "host_lease_ms=1000", "--", sys.executable, "-c", SCRIPT]
        said = subprocess.check_output(command, env=dict(os.environ, PAXSHM_NO_STARTER="1"), timeout=PATIENCE)
        self.assertEqual(said.decode().splitlines(), ["EHOSTUNREACH", "host2 starter2", "host3 starter3"])
