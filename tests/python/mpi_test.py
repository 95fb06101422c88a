# SPDX-License-Identifier: Apache-2.0
"""mpi_open() with real ranks, which run mpi_ranks.py."""

import os
import subprocess

from support import HERE, PATIENCE, TestCase

RANK = ["python3", "-m", "mpi4py", os.path.join(HERE, "mpi_ranks.py")]


class MPI(TestCase):
    def mpirun(self, *arguments):
        return subprocess.run(["mpirun", *arguments], cwd=self.folder(), env=self.with_mpi(), timeout=PATIENCE,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              universal_newlines=True)

    def test_ranks_start_their_own_agent(self):
        done = self.mpirun("-n", "2", *RANK, "share")
        self.assertEqual((done.stdout, done.returncode), ("", 0))

    def test_ranks_use_the_agents_that_exist(self):
        ranks = [["-n", "1", "env", "PAXSHM_SOCKET=" + os.environ[f"PAXSHM_SOCKET_{host}"], *RANK, "share"]
                 for host in (1, 2)]
        done = self.mpirun(*ranks[0], ":", *ranks[1])
        self.assertEqual((done.stdout, done.returncode), ("", 0))

    def test_all_ranks_raise_if_only_one_finds_an_agent(self):
        done = self.mpirun("-n", "1", "env", "PAXSHM_SOCKET=" + os.environ["PAXSHM_SOCKET"], *RANK, "refused", ":",
                           "-n", "1", *RANK, "refused")
        self.assertEqual((done.stdout, done.returncode), ("", 0))

    def test_an_exception_of_one_rank_ends_the_program(self):
        done = self.mpirun("-n", "2", *RANK, "fail")
        self.assertIn("ZeroDivisionError", done.stdout)
