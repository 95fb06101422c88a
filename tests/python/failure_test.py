# SPDX-License-Identifier: Apache-2.0
"""Tests that exceptions carry the library's reason. Each test starts a cluster that it may break."""

import errno
import os
import signal
import subprocess
import sys

import paxshm
from own_cluster import OwnCluster
from support import PATIENCE, wait_until

# The peer's end() leaves `block` while signals keep arriving. Another thread creates KEY.seen if it runs meanwhile.
BLOCK = """import asyncio, threading, time

class Task:
    def __enter__(self):
        asyncio.new_event_loop().run_until_complete(lock.__aenter__())

    def __exit__(self, *exception):
        lock.__aexit__(*exception).close()

def watch():
    for _ in range(20):
        time.sleep(0.002)
    os.mkdir(key + ".seen")

def end():
    signal.signal(signal.SIGALRM, lambda *_: None)
    signal.setitimer(signal.ITIMER_REAL, 0.003, 0.003)
    threading.Thread(target=watch).start()
    block.__exit__(None, None, None)"""

# Repeats a call under a timer until the call reports the end of the agent.
REPEAT = """import os, paxshm, signal
paxshm.status()
signal.signal(signal.SIGALRM, lambda *_: None)
signal.setitimer(signal.ITIMER_REAL, 0.1, 0.1)
print("begun", flush=True)
while True:
    try:
        paxshm.{}
    except paxshm.NoAgent:
        os._exit(0)
    except TimeoutError:
        pass"""


class Failures(OwnCluster):
    def test_no_agent(self):
        socket = os.path.join(self.folder(), "none")
        peer = self.peer(environment=dict(os.environ, PAXSHM_SOCKET=socket))
        with self.assertRaisesRegex(paxshm.NoAgent, socket) as caught:
            peer.run("lock.acquire()")
        self.assertEqual(caught.exception.errno, errno.ECONNREFUSED)
        peer.run(f"os.environ['PAXSHM_SOCKET'] = {os.environ['PAXSHM_SOCKET']!r}")
        peer.run("with lock: pass")

    def test_every_call_reports_that_no_agent_runs(self):
        folder = self.folder()
        peer = self.peer(environment=dict(os.environ, PAXSHM_SOCKET=os.path.join(folder, "none")))
        for call in ("holder(key)", "status()", "spaces()", "find_deadlock(key)", "register(key)", "unregister(key)",
                     "publish()", "find(key)", "lookup(key)", "ensure(key, ['true'])", "stop(key)", "receive()",
                     "send('name:' + key, b'')", "call('name:' + key, b'')", "Counter(key).add()",
                     "Semaphore(key, 2).acquire()", "MultiLock([key]).__enter__()",
                     f"once({os.path.join(folder, 'done')!r}).__enter__()"):
            with self.subTest(call):
                self.assertRaises(paxshm.NoAgent, peer.run, "paxshm." + call)

    def test_short_and_interrupted_waits_notice_the_end_of_the_agent(self):
        self.cluster("-n", "1", "--config", "host_lease_ms=120000").run("held = paxshm.Lock('held').acquire()")
        calls = ("Lock('held').acquire(timeout={})", "Semaphore('held', 2).acquire(timeout={})",
                 "receive(timeout={})", "find('nobody', timeout={})")
        waiters = {(call, timeout): subprocess.Popen([sys.executable, "-c", REPEAT.format(call.format(timeout))],
                                                     env=self.environment, stdout=subprocess.PIPE)
                   for call in calls for timeout in (0.2, 600)}
        for waiter in waiters.values():
            self.addCleanup(waiter.communicate)
            self.addCleanup(waiter.kill)
            self.assertEqual(waiter.stdout.readline(), b"begun\n")
        self.paxcluster("kill", 1, "--keeper")
        for case, waiter in waiters.items():
            with self.subTest(case):
                self.assertEqual(waiter.wait(PATIENCE), 0)

    def test_another_cluster(self):
        peer = self.peer(environment=dict(os.environ, PAXSHM_CLUSTER="elsewhere"))
        self.assertRaisesRegex(paxshm.Error, "elsewhere", peer.run, "lock.acquire()")

    def test_a_lost_lock_and_a_new_session(self):
        peer = self.cluster("-n", "1")
        peer.run("lock.acquire(); lock.acquire(); idle = paxshm.Lock('idle'); idle.acquire(); idle.release()")
        peer.run("semaphore = paxshm.Semaphore('permits', 2); permit = semaphore.acquire()")
        peer.run("counter = paxshm.Counter('counter'); counter.set(0)")
        self.paxcluster("kill", 1, "--keeper")
        self.assertRaises(paxshm.NoAgent, peer.run, f"paxshm.receive({PATIENCE})")
        self.assertFalse(peer.run("lock.is_locked"))
        for use in "permit.check()", "semaphore.release()":
            self.assertRaisesRegex(paxshm.LockLost, "'permits': the lock was lost", peer.run, use)
        for use in "lock.get_value()", "lock.set_value(b'x')", "lock.downgrade()":
            self.assertRaises(paxshm.LockLost, peer.run, use)
        for use in "lock.check()", "lock.acquire()", "lock.release()", "lock.__exit__()":
            self.assertRaisesRegex(paxshm.LockLost, f"'{self.key}': the lock was lost", peer.run, use)
        self.assertRaises(paxshm.NoAgent, peer.run, "lock.acquire()")
        self.paxcluster("restart", 1)
        peer.run("with lock, idle, semaphore: pass")
        self.assertRaises(paxshm.NoValue, peer.run, "next(counter)")

    def test_a_killed_worker_takes_the_owner_of_its_pool_along_but_no_other_parent(self):
        self.cluster("--config", "host_lease_ms=1000")
        work = """import multiprocessing, paxshm, subprocess, sys, threading, time
semaphore = multiprocessing.RLock()  # as tqdm has
def work():
    with paxshm.Lock("key", shared=True):
        print("inside", flush=True)
        time.sleep(600)
"""
        parents = {-signal.SIGTERM: 'multiprocessing.get_context("fork").Pool(1).apply(work)',
                   0: f"""for _ in range(3):
    threading.Thread(target=time.sleep, args=[600], daemon=True).start()
subprocess.run([sys.executable, "-c", {work + "work()"!r}])"""}
        programs = {}
        for status, parent in parents.items():
            programs[status] = subprocess.Popen([sys.executable, "-c", work + parent], stdout=subprocess.PIPE,
                                                env=dict(self.environment, PAXSHM_KEEP_RUNNING=""),
                                                stderr=subprocess.STDOUT)
            self.addCleanup(programs[status].kill)
            self.assertEqual(programs[status].stdout.readline(), b"inside\n")
        self.paxcluster("kill", 1, "--keeper")
        for status, program in programs.items():
            self.assertIn(b"is killed, because it is inside a lock", program.communicate(timeout=PATIENCE)[0])
            self.assertEqual(program.returncode, status)

    def test_the_lost_lock_of_a_file(self):
        peer = self.cluster("-n", "1")
        path = self.folder() + "/datasets/climate-reanalysis/1979-2024/unpacked"
        peer.run(f"lock, once = paxshm.FileLock({path!r} + '.lock'), paxshm.once({path!r})")
        peer.run("lock.acquire(); once.__enter__()")
        self.paxcluster("kill", 1, "--keeper")
        self.assertRaises(paxshm.NoAgent, peer.run, f"paxshm.receive({PATIENCE})")
        for use in "lock.release()", "once.__exit__(None, None, None)":
            self.assertRaises(paxshm.LockLost, peer.run, use)
        self.assertFalse(os.path.exists(path))
        self.assertEqual(subprocess.call(["flock", "-n", path + ".lock", "true"]), 0)

    def test_a_task_loses_its_lock_and_another_its_wait(self):
        peer = self.cluster("-n", "1", "--config", "host_lease_ms=1000")
        peer.run("""import asyncio
loop = asyncio.new_event_loop()
loop.run_until_complete(lock.__aenter__())
waiting = loop.create_task(paxshm.Lock(key).__aenter__())
loop.run_until_complete(asyncio.sleep(0))""")
        self.paxcluster("kill", 1, "--keeper")
        self.assertRaises(paxshm.NoAgent, peer.run, "loop.run_until_complete(waiting)")
        self.assertRaises(paxshm.LockLost, peer.run, "loop.run_until_complete(lock.__aexit__())")

        def has_closed_its_sessions():
            """A killed agent's sockets close one by one, and the next agent waits until all old sessions have ended."""
            self.assertRaises(paxshm.NoAgent, peer.run, "loop.run_until_complete(lock.__aenter__())")
            with open(f"/proc/{peer.pid}/maps") as maps:
                return "agent.sock.lock" not in maps.read()

        wait_until(has_closed_its_sessions)
        self.paxcluster("restart", 1)
        peer.run("_ = loop.run_until_complete(lock.__aenter__())")

    def test_a_release_after_a_pause_waits_for_the_lease_while_threads_and_handlers_run(self):
        witness, folder, peers = self.cluster("--config", "host_lease_ms=3000"), self.folder(), {}
        for name, block in (("lock", "lock"), ("multi", "paxshm.MultiLock([key, key + '.2'])"), ("task", "Task()"),
                            ("file", "paxshm.FileLock(key)"), ("permit", "paxshm.Semaphore(key, 2)"),
                            ("once", "paxshm.once(key)"), ("interrupted", "lock")):
            peers[name] = self.peer(environment=self.environment)
            peers[name].run(f"key = '{folder}/{name}'; lock = paxshm.Lock(key)\n{BLOCK}")
            peers[name].run(f"block = {block}; block.__enter__()")
        witness.run("_ = lock.acquire()")
        self.signal_hosts(signal.SIGSTOP)
        try:
            self.await_suspension(witness)
            witness.run("import warnings; warnings.simplefilter('ignore'); del lock")  # must not block
            for peer in peers.values():
                peer.start("end()")
            wait_until(lambda: all(os.path.exists(f"{folder}/{name}.seen") for name in peers))
            interrupted = peers.pop("interrupted")
            os.kill(interrupted.pid, signal.SIGINT)
            self.assertRaises(KeyboardInterrupt, interrupted.result)
        finally:
            self.signal_hosts(signal.SIGCONT)
        for name, peer in peers.items():
            with self.subTest(name):
                peer.result()
                witness.run(f"with paxshm.Lock('{folder}/{name}', {PATIENCE}): pass")
        self.assertTrue(os.path.exists(folder + "/once"))

    def test_a_task_that_is_cut_off_holds_none_of_several_locks_while_it_waits(self):
        peer = self.cluster("--config", "host_lease_ms=2000")
        peer.run("""import asyncio
from paxshm import _tasks
loop = asyncio.new_event_loop()

async def use_both():
    async with paxshm.MultiLock(["#first", key]): pass

def held():
    loop.run_until_complete(asyncio.sleep(0.01))
    return [key for key, _ in _tasks._holds]

lock.acquire()
task = loop.create_task(use_both())""")
        wait_until(lambda: peer.run("held()") == [b"#first"])
        self.signal_hosts(signal.SIGSTOP, self.keepers[1:])
        try:
            wait_until(lambda: not peer.run("held()"))
        finally:
            self.signal_hosts(signal.SIGCONT)
        peer.run("try: lock.release()\nexcept paxshm.LockLost: pass")
        peer.run("loop.run_until_complete(task)")

    def test_no_quorum(self):
        peer = self.cluster("--config", "host_lease_ms=2000")
        peer.run("_ = lock.acquire()")
        self.paxcluster("kill", 2, "--keeper")
        self.paxcluster("kill", 3, "--keeper")
        self.await_suspension(peer)
        self.assertRaisesRegex(paxshm.LockLost, "may have been lost", peer.run, "lock.release()")
        self.assertRaisesRegex(paxshm.NoQuorum, "no quorum", peer.run, "lock.acquire(blocking=False)")
        self.assertRaisesRegex(paxshm.Timeout, "no quorum", peer.run, "lock.acquire(0.05)")
        self.assertIn("no quorum", peer.run("paxshm.status().obstacle"))
