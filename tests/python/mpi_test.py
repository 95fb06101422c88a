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

    def test_ranks_join_a_pool_beside_signal_handlers(self):
        pool = [f"PAXSHM_POOL={self.folder()}/pool", "PAXSHM_JOB_INTERFACE=lo", "PAXSHM_QUIET=1"]
        done = self.mpirun("-n", "2", "env", *pool, *RANK, "disturbed")
        self.assertEqual((done.stdout, done.returncode), ("", 0))

    def test_all_ranks_raise_if_only_one_finds_an_agent(self):
        done = self.mpirun("-n", "1", "env", "PAXSHM_SOCKET=" + os.environ["PAXSHM_SOCKET"], *RANK, "refused", ":",
                           "-n", "1", *RANK, "refused")
        self.assertEqual((done.stdout, done.returncode), ("", 0))

    def test_the_others_finish_after_a_rank_has_exited(self):
        done = self.mpirun("-n", "2", *RANK, "leave", "sys.exit(0)", "0")
        self.assertEqual((done.stdout.count("finished"), done.returncode), (1, 0), done.stdout)
        self.assertIn("its MPI rank exits", done.stdout)

    def test_the_others_finish_after_an_exception(self):
        """In the second case close() raises the exception, because a lock is still held."""
        for how, leaver, error in ("1 / 0", "1", "ZeroDivisionError"), ("None", "0", "still held"):
            done = self.mpirun("-n", "2", "python3", RANK[-1], "leave", how, leaver)
            self.assertEqual((done.stdout.count("finished\n"), done.returncode), (1, 1), done.stdout)
            self.assertIn(error, done.stdout)
            self.assertNotIn("MPI_ABORT", done.stdout)

    def test_a_rank_may_catch_its_exception_and_go_on(self):
        done = self.mpirun("-n", "2", *RANK, "catch")
        self.assertEqual((done.stdout, done.returncode), ("", 0))

    def test_mpi4py_still_aborts_after_an_exception(self):
        done = self.mpirun("-n", "2", *RANK, "fail")
        self.assertIn("ZeroDivisionError", done.stdout)
