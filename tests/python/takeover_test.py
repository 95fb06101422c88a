# SPDX-License-Identifier: Apache-2.0
"""The classes of the package filelock under --filelock: local files, file systems without flock, and turns.

Each test runs with each Python of filelock_pythons(). AsyncFileLock needs filelock 3.15 or later.
"""

import os
import subprocess
import tempfile
from pathlib import Path

import paxshm
from support import TestCase, filelock_pythons, note_not_tried, on_host, wait_until, waiters

HOOK = os.path.join(os.path.dirname(paxshm.__file__), "_site")
NO_FLOCK = "#include <errno.h>\nint flock(int fd, int how) { errno = ENOSYS; return -1; }\n"
PROGRAM = """import asyncio, inspect, filelock, warnings
warnings.filterwarnings("ignore", "flock not supported")
loop = asyncio.new_event_loop()
module = getattr(getattr(filelock, "_native", filelock), "_unix", filelock)
original = module.UnixFileLock  # the class as imported before join()

def finish(result):
    return loop.run_until_complete(result) if inspect.isawaitable(result) else result

def gets(lock, timeout):
    try:
        return bool(finish(lock.acquire(timeout, 0.002)))
    except filelock.Timeout:
        return False"""


class WithFilelock(TestCase):
    def setUp(self):
        super().setUp()
        if not filelock_pythons():
            self.not_tried("paxctl job --filelock (no Python has the package filelock: scripts/deps recipes)")
        self.shared = self.shared_folder()
        self.use(self.shared)

    def use(self, folder):
        self.key = tempfile.mkdtemp(dir=os.path.realpath(folder)) + "/models--organisation--name/weights.lock"
        os.mkdir(os.path.dirname(self.key))

    def program(self, python, hooked=True, prefix=(), **variables):
        path = [HOOK] * hooked + [os.path.dirname(os.path.dirname(HOOK))]
        peer = self.peer(environment=dict(on_host(1), PYTHONPATH=os.pathsep.join(path), **variables),
                         command=[*prefix, python])
        peer.run(PROGRAM)
        return peer

    def classes(self, peer):
        if peer.run("hasattr(filelock, 'AsyncFileLock')"):
            return ["filelock.FileLock", "original", "filelock.AsyncFileLock"]
        if not os.environ.get("FILELOCK_PYTHONS"):
            note_not_tried("AsyncFileLock (FILELOCK_PYTHONS names no Python with a newer filelock)")
        return ["filelock.FileLock", "original"]

    def hold(self, peer, cls):
        self.assertTrue(peer.run(f"gets(globals().setdefault('held', {cls}({self.key!r})), 60)"))

    def release(self, peer):
        peer.run("finish(held.release()); del held")

    def gets(self, peer, cls):
        return peer.run(f"gets({cls}({self.key!r}), 0.01)")


class LocalFiles(WithFilelock):
    def assert_locks(self, peer, cls, in_cluster):
        with self.subTest(cls=cls, path=self.key):
            self.hold(peer, cls)
            self.assertEqual(subprocess.call(["flock", "-n", self.key, "true"]), 1)
            self.assert_free(not in_cluster)
            self.release(peer)

    def local_folder(self, below="/dev/shm"):
        folder = tempfile.TemporaryDirectory(dir=below)
        self.addCleanup(folder.cleanup)
        return folder.name

    def test_only_they_need_no_lock_of_the_cluster(self):
        folders = [(self.local_folder(), False), (self.shared, True), ("/run", True)]
        for below in "/tmp", "/var/tmp":
            if subprocess.check_output(["stat", "-fc", "%T", below]).strip() in (b"tmpfs", b"ext2/ext3", b"xfs"):
                folders.append((self.local_folder(below), False))
        for python in filelock_pythons():
            peer = self.program(python)
            for folder, in_cluster in folders:
                for cls in self.classes(peer):
                    self.use(folder)
                    self.assert_locks(peer, cls, in_cluster)

    def test_the_target_of_a_link_decides_and_paxshms_own_class_makes_no_exception(self):
        peer, link = self.program(filelock_pythons()[0]), self.local_folder() + "/cache"
        os.symlink(os.path.dirname(os.path.dirname(self.key)), link)
        self.assert_locks(peer, f"(lambda _: filelock.FileLock({link!r} + key[key.index('/models--'):]))", True)
        self.use(self.local_folder())
        self.assert_locks(peer, "paxshm.FileLock", True)

    def test_a_file_whose_folders_do_not_exist_yet(self):
        peer = self.program(filelock_pythons()[0])
        for folder, in_cluster in (self.local_folder(), False), (self.shared, True):
            self.key = folder + "/torchinductor_user/locks/c2kx7vq.lock"
            self.assert_locks(peer, "filelock.FileLock", in_cluster)

    def test_a_node_that_exports_has_none(self):
        own_lists = 'mount -t tmpfs tmpfs /var/lib && mkdir /var/lib/nfs && exec "$@"'
        peer = self.program(filelock_pythons()[0], prefix=["unshare", "-m", "sh", "-c", own_lists, "-"])
        self.use(self.local_folder())
        for exports in "", "/scratch\t10.0.0.0/8(rw,sync)\n":
            peer.run(f"__import__('pathlib').Path('/var/lib/nfs/etab').write_text({exports!r})")
            self.assert_locks(peer, "filelock.FileLock", bool(exports))


class WithoutFlock(WithFilelock):
    def setUp(self):
        super().setUp()
        self.preload = self.folder() + "/no-flock.so"
        subprocess.run(["cc", "-shared", "-fPIC", "-xc", "-o", self.preload, "-"], input=NO_FLOCK.encode(), check=True)

    def programs(self, python):
        return [self.program(python, hooked, LD_PRELOAD=self.preload) for hooked in (True, False)]

    def falls_back(self, peer):
        return peer.run("hasattr(original, '_fallback_to_soft_lock')")

    def test_the_job_and_a_plain_program_exclude_each_other(self):
        for python in filelock_pythons():
            job, plain = self.programs(python)
            for cls in self.classes(job) if self.falls_back(job) else ["filelock.FileLock"]:
                with self.subTest(python=python, cls=cls):
                    self.use(self.shared)
                    self.hold(plain, "filelock.FileLock" if self.falls_back(job) else "filelock.SoftFileLock")
                    # Skip this check for versions whose own class removes the holder's marker file anyway.
                    if cls == "filelock.FileLock" or job.run("'created' in inspect.getsource(original)"):
                        self.assertFalse(self.gets(job, cls))
                    self.release(plain)
                    job.run(f"held = {cls}({self.key!r})")
                    for _ in range(2):  # twice, because the first acquire may change the object's class
                        self.assertTrue(job.run("gets(held, 60)"))
                        self.assert_held()
                        self.assertEqual(int(Path(self.key).read_text().split()[0]), job.pid)
                        self.assertFalse(self.gets(plain, "filelock.SoftFileLock"))
                        job.run("finish(held.release())")
                        self.assertFalse(os.path.exists(self.key))
                    self.assert_free()

    def test_a_local_file_needs_the_cluster_and_an_exit_removes_the_marker(self):
        self.use(self.folder())
        job = self.program(filelock_pythons()[0], LD_PRELOAD=self.preload)
        self.hold(job, "filelock.FileLock")
        self.assert_held()
        job.run("import builtins; builtins.held = held")
        job.run("with filelock.FileLock(key + '.2', fallback_to_soft=False, preserve_lock_file=True): pass")
        job.process.communicate()
        self.assertEqual(os.listdir(os.path.dirname(self.key)), [])

    def test_files_that_were_left_over(self):
        for python in filelock_pythons():
            with self.subTest(python):
                self.use(self.folder())  # newer versions replace a marker only where two names can be exchanged
                job, killed = [self.program(python, LD_PRELOAD=self.preload) for _ in range(2)]
                self.hold(killed, "filelock.FileLock")
                killed.kill()
                for cls in "filelock.FileLock", "__import__('paxshm').FileLock":
                    self.hold(job, cls)
                    self.release(job)
                    self.assertFalse(os.path.exists(self.key))
                Path(self.key).write_text("")
                os.utime(self.key, (0, 0))
                if self.falls_back(job) and not job.run("hasattr(filelock.SoftFileLock, '_take_over')"):
                    self.hold(job, "filelock.FileLock")
                else:
                    job.run("warnings.simplefilter('error', RuntimeWarning)")
                    self.assertRaisesRegex(RuntimeWarning, "remove it", self.hold, job, "filelock.FileLock")


class Turns(WithFilelock):
    def test_every_kind_of_waiter_is_served_before_a_later_one(self):
        later = self.peer(1)
        for python in filelock_pythons():
            peer = self.program(python)
            waits = [(cls, "") for cls in self.classes(peer)] + [("filelock.FileLock", "cancel_check=bool")]
            for cls, arguments in waits:
                with self.subTest(python=python, cls=cls, arguments=arguments):
                    with paxshm.Lock(self.key):
                        peer.start(f"held = {cls}(key); finish(held.acquire(60, 600, {arguments}))")
                        wait_until(lambda: peer.pid in waiters(self.key))
                        later.start("with lock: pass")
                        wait_until(lambda: later.pid in waiters(self.key))
                    peer.result()
                    self.assertIn(later.pid, waiters(self.key))
                    self.release(peer)
                    later.result()

    def test_a_waiter_that_gives_up_leaves_the_queue(self):
        peers = [self.program(python) for python in filelock_pythons()]
        with paxshm.Lock(self.key):
            for peer in peers:
                for cls in self.classes(peer)[1:]:
                    self.assertFalse(self.gets(peer, cls))
                self.assertRaises(paxshm.Timeout, peer.run, "answers = [True, False, False]; "
                                  "filelock.FileLock(key).acquire(-1, 0.002, cancel_check=answers.pop)")
            wait_until(lambda: not waiters(self.key))
        self.assert_free()

    def test_a_waiter_that_cannot_take_its_turn_blocks_nobody(self):
        """The waiter's own event loop or cancel_check blocks on the same lock file."""
        peer = self.program(filelock_pythons()[0])
        peer.run("""from support import wait_until, waiters
calls = []
def check():
    calls.append(0)
    if len(calls) == 2:
        wait_until(lambda: waiters(key))
        with filelock.FileLock(key):
            pass""")
        with paxshm.Lock(self.key):
            peer.start("bool(filelock.FileLock(key).acquire(-1, 0.002, cancel_check=check))")
            wait_until(lambda: len(waiters(self.key)) == 2)
        self.assertTrue(peer.result())

    def test_many_tasks_exclude_each_other(self):
        for python in filelock_pythons():
            peer = self.program(python)
            if "filelock.AsyncFileLock" in self.classes(peer):
                peer.run("""count = 0
async def add():
    global count
    async with filelock.AsyncFileLock(key):
        before = count
        await asyncio.sleep(0)
        count = before + 1
async def main():
    await asyncio.gather(*[add() for _ in range(300)])
    return count""")
                self.assertEqual(peer.run("finish(main())"), 300)
