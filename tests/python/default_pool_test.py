# SPDX-License-Identifier: Apache-2.0
"""With nothing set, the lock of a file excludes other jobs. Under paxctl job, it needs a second session."""

import os
import signal
import subprocess
import sys
from pathlib import Path

import paxshm
from own_cluster import OwnCluster
from support import PATIENCE, agents_below, wait_until

JOB = "paxctl", "job", "--", sys.executable
SETUP = """import asyncio, multiprocessing, threading, time
loop = asyncio.new_event_loop()
asyncio.set_event_loop(loop)

def use(block):
    with block as _: pass

async def use_in_task(block):
    async with block: pass

def beside_ticks(coroutine):
    task = loop.create_task(coroutine)
    loop.run_until_complete(tick_in_task())
    loop.run_until_complete(task)

async def tick_in_task():
    for _ in range(30): await asyncio.sleep(0.1)
    os.mkdir(key + ".seen")

def tick():
    for _ in range(30): time.sleep(0.1)
    os.mkdir(key + ".seen")

def add(_):
    with lock, open(key, "r+") as file:
        number = int(file.read())
        time.sleep(0.001)
        os.pwrite(file.fileno(), b"%d" % (number + 1), 0)"""
# Each takes `timeout`. The first three also work in a task.
BLOCKS = ("Lock(key, {})", "Semaphore(key, 1, {})", "MultiLock(['#plain', key], {})", "FileLock(key, {})",
          "once(key, {})")


class DefaultPool(OwnCluster):
    def setUp(self):
        super().setUp()
        self.environment = dict(self.without_agent(), PAXSHM_JOB_INTERFACE="lo", PAXSHM_QUIET="1")
        self.home = self.environment["HOME"]
        self.key = os.path.realpath(self.folder()) + "/datasets/climate-reanalysis/1979-2024/index"
        Path(self.key).parent.mkdir(parents=True)
        self.addCleanup(wait_until, lambda: not agents_below(self.home))

    def program(self, command=(sys.executable,)):
        peer = self.peer(environment=self.environment, command=command)
        self.addCleanup(peer.process.wait, PATIENCE)
        self.addCleanup(peer.process.stdin.close)
        peer.run(SETUP)
        return peer

    def test_each_kind_of_lock_excludes_programs_and_jobs_but_plain_keys_stay_in_a_job(self):
        holder = self.program(JOB)
        pid = holder.run("(lock.acquire(), os.getpid())[1]")
        holder.run("plain = paxshm.Lock('#plain'); _ = plain.acquire()")
        for other in self.program(), self.program(JOB):
            self.assertEqual(other.run("paxshm.holder(key).pid"), pid)
            other.run("use(paxshm.Lock('#plain', 0))")
            for use, blocks in ("use({})", BLOCKS), ("loop.run_until_complete(use_in_task({}))", BLOCKS[:3]):
                for call in [use.format("paxshm." + block.format(timeout)) for block in blocks for timeout in (0, 0.1)]:
                    with self.subTest(call):
                        self.assertRaises(paxshm.Timeout, other.run, call)
        holder.run("lock.release()")
        other.run("use(paxshm.MultiLock(['#plain', key]))")

    def test_the_forked_workers_of_two_jobs_lose_no_update(self):
        Path(self.key).write_text("0")
        peers = self.program(JOB), self.program(JOB), self.program()
        for peer in peers:
            peer.run("import __main__; __main__.add = add; add.__module__ = '__main__'; add(0)")
            peer.start("with multiprocessing.get_context('fork').Pool(2) as workers:\n"
                       "    workers.map(add, range(19)); workers.close(); workers.join()")
        for peer in peers:
            peer.result()
        self.assertEqual(Path(self.key).read_text(), "60")

    def test_threads_tasks_and_ctrl_c_work_while_a_node_joins_and_the_timeout_begins_afterwards(self):
        self.program().run("use(lock)")
        calls = [f"threading.Thread(target=tick).start(); use(paxshm.{block.format(2)})" for block in BLOCKS]
        calls += [f"beside_ticks(use_in_task(paxshm.{block.format(2)}))" for block in BLOCKS[:3]]
        calls += ["threading.Thread(target=tick).start(); use(paxshm.Lock(key))"]
        job = self.program(JOB)
        inside = job.run("dict(os.environ)")
        peers = [self.peer(environment=inside) for _ in calls]
        # The job's paxshmd starts the pool's member, so no join can end while it is stopped.
        of_job = int(subprocess.check_output(["pgrep", "-x", "-P", str(job.process.pid), "paxshmd"]))
        os.kill(of_job, signal.SIGSTOP)
        try:
            for number, (peer, call) in enumerate(zip(peers, calls)):
                peer.start(f"{SETUP}\nkey += '{number}'\n{call.replace('#plain', f'#{number}')}")
            wait_until(lambda: all(os.path.exists(f"{self.key}{number}.seen") for number in range(len(peers))))
            os.kill(peers[-1].pid, signal.SIGINT)
            self.assertRaises(KeyboardInterrupt, peers.pop().result)
        finally:
            os.kill(of_job, signal.SIGCONT)
        for peer, call in zip(peers, calls):
            with self.subTest(call):
                peer.result()

    def test_a_timeout_ends_the_wait_for_a_closed_pool_and_says_why(self):
        server = subprocess.Popen(["paxctl", "serve", "--force", "--lease", "600", "mine"], env=self.environment,
                                  stderr=subprocess.PIPE)
        self.addCleanup(server.communicate)
        self.addCleanup(server.terminate)
        next(line for line in server.stderr if b"admits no host" in line)
        job = self.program(JOB)
        for use in "use({})", "loop.run_until_complete(use_in_task({}))":
            self.assertRaisesRegex(paxshm.Timeout, "admits no host", job.run, use.format("paxshm.Lock(key, 0.1)"))

    def test_the_first_program_may_only_look(self):
        for call in "find('name', 0.1)", "find('name', 0)":
            self.environment["HOME"] = home = self.home_folder()
            self.addCleanup(wait_until, lambda home=home: not agents_below(home))
            self.assertRaisesRegex(paxshm.Error, "'name'", self.program().run, f"paxshm.{call}")

    def test_a_job_names_an_obstacle_to_its_locks_of_files_but_not_for_other_keys(self):
        alone = self.environment
        self.cluster("--config", "host_lease_ms=1000").kill()
        self.environment = dict(alone, PAXSHM_SOCKET=self.environment["PAXSHM_SOCKET"])
        job = self.program(JOB)
        job.run("use(lock)")
        for host in 2, 3:
            self.paxcluster("kill", host, "--keeper")
        wait_until(lambda: "no quorum" in job.run("str(paxshm.status().obstacle)"))
        self.assertRaisesRegex(paxshm.Timeout, "deadline passed", job.run, "paxshm.find('name', 0.01)")

    def job_that_lost_its_site(self, code):
        alone, self.link = self.environment, self.folder() + "/agent.sock"
        self.cluster("-n", "1", "--config", "host_lease_ms=1000").kill()
        os.symlink(self.environment["PAXSHM_SOCKET"], self.link)
        self.environment = dict(alone, PAXSHM_SOCKET=self.link)
        job = self.program(JOB)
        job.run(f"{code}; lock.acquire(); loop.run_until_complete(use_in_task(paxshm.Lock('/other')))")
        self.paxcluster("kill", 1, "--keeper")
        # The error is NoAgent, unless the library has seen the end already, and has failed to open a new session.
        self.assertRaisesRegex(paxshm.Error, "no agent is there|has ended", job.run, "paxshm.Lock('/new').acquire()")
        self.assertRaises(paxshm.LockLost, job.run, "lock.release()")
        self.assertRaises(paxshm.Error, job.run, "loop.run_until_complete(use_in_task(lock))")
        return job

    def test_a_job_lets_the_agent_of_a_site_restart(self):
        job = self.job_that_lost_its_site("pass")
        self.paxcluster("restart", 1)
        job.run("use(lock); loop.run_until_complete(use_in_task(lock))")

    def test_a_job_keeps_its_names_when_the_agent_for_files_ends(self):
        job = self.job_that_lost_its_site("paxshm.register('name')")
        os.remove(self.link)
        os.symlink(os.environ["PAXSHM_SOCKET"], self.link)
        job.run("use(lock); loop.run_until_complete(use_in_task(lock))")
        self.assertTrue(job.run("paxshm.lookup('name').pid == os.getpid()"))

    def test_counters_and_values_on_the_key_of_a_file_stay_in_the_job(self):
        for job in self.program(JOB), self.program(JOB):
            job.run("counter = paxshm.Counter(key); counter.set(5, if_absent=True)")
            self.assertEqual(job.run("next(counter), lock(lock.get_value)()"), (5, b"6"))
