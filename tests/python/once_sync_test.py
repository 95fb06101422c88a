# SPDX-License-Identifier: Apache-2.0
"""Tests that once syncs its output before it checks its lock, in Python and in paxctl."""

import contextlib
import ctypes
import errno
import os
import signal
import subprocess
import sys
import time
from pathlib import Path
from typing import Dict, Iterator

import paxshm
from own_cluster import OwnCluster
from support import HERE, PATIENCE, Peer, on_host, wait_until

PRELOAD = os.environ["PAXCLUSTER_DIR"] + "/sync_faults.so"
LUSTRE = os.environ["PAXCLUSTER_DIR"] + "/lustre_client.so"
END = "block.__exit__(None, None, None)"
THREAD = "threading.Thread(target=threading.Event().wait, daemon=True).start()"
SYS_CLOSE_RANGE = 436


def setUpModule() -> None:
    subprocess.check_call(["cc", "-shared", "-fPIC", "-Wl,-z,now", "-o", PRELOAD, HERE + "/sync_faults.c", "-ldl"])
    subprocess.check_call(["cc", "-shared", "-fPIC", "-o", LUSTRE, HERE + "/lustre_client.c", "-ldl"])


class Sync(OwnCluster):
    def setUp(self) -> None:
        super().setUp()
        self.environment = on_host(1)
        self.place = Path(self.folder())
        (self.place / "calls").touch()

    def faulty(self, error: int) -> Dict[str, str]:
        return dict(self.environment, LD_PRELOAD=PRELOAD, SYNC_DIR=str(self.place), SYNC_ERROR=str(error))

    def python(self, name: str, error: int = 0, then: str = "") -> Peer:
        """Return a peer that has written its output, and is still in the block."""
        peer = self.peer(environment=self.faulty(error))
        peer.run(f"import threading, time; os.chdir('{self.place}'); block = paxshm.once('{name}')\n"
                 f"block.__enter__(); out = open('{name}', 'wb', 0); out.write(b'data')\n{then}")
        return peer

    def paxctl(self, name: str, error: int = 0, line: str = "echo data >$0") -> "subprocess.Popen[bytes]":
        process = subprocess.Popen(["paxctl", "once", name, "--", "sh", "-c", line, name], env=self.faulty(error),
                                   cwd=self.place, stderr=subprocess.PIPE)
        self.addCleanup(process.communicate, timeout=PATIENCE)
        return process

    def syncs(self) -> int:
        return (self.place / "calls").stat().st_size

    def records(self) -> int:
        return len(list(self.place.glob(".paxshm-unfinished-*")))

    @contextlib.contextmanager
    def both_syncing(self) -> Iterator[None]:
        """Keep `program` (Python) and `command` (paxctl) in their syncs."""
        (self.place / "slow").touch()
        try:
            self.program, self.command = self.python("a"), self.paxctl("b")
            self.program.run("signal.signal(signal.SIGALRM, lambda *_: None); signal.setitimer(0, 0.003, 0.003)")
            self.program.start(END)
            wait_until(lambda: self.syncs() == 2)
            yield
        finally:
            (self.place / "slow").unlink()

    def assert_both_finish(self, status: int = 0) -> None:
        self.program.result()
        self.assertEqual((self.command.wait(PATIENCE), self.syncs(), self.records()), (status, 2, 0))

    def test_only_finished_data_is_synced(self) -> None:
        for number, line in enumerate(["true", "mkdir $0", "mkfifo $0", "ln -s absent $0"]):
            self.assertEqual(self.paxctl(str(number), line=line).wait(PATIENCE), 0)
        self.assertEqual(self.paxctl("failed", line="echo >$0; false").wait(PATIENCE), 1)
        self.python("raised").run("block.__exit__(KeyError, KeyError(), None)")
        self.assertEqual(self.syncs(), 0)
        self.assertEqual(self.paxctl("link", line="echo >target; ln -s target $0").wait(PATIENCE), 0)
        self.assertEqual(self.syncs(), 1)

    def test_a_write_error_leaves_the_work_unfinished(self) -> None:
        for error, then, reported in ((errno.ENOSPC, "", errno.ENOSPC), (errno.ESTALE, "", errno.EIO),
                                      (errno.EDQUOT, THREAD, errno.EDQUOT), (-1, THREAD, errno.EIO)):
            with self.assertRaises(OSError) as caught:
                self.python("out", error, then).run(END)
            self.assertEqual((caught.exception.errno, self.records()), (reported, 1))
        self.assertEqual(self.paxctl("out", errno.EIO, "rm .paxshm-unfinished-*").wait(PATIENCE), 71)
        self.assertEqual(self.records(), 1)

    def test_a_file_system_without_sync_is_accepted(self) -> None:
        for error in errno.EINVAL, errno.EROFS, errno.ENOTSUP, errno.ENOSYS:
            self.assertEqual(self.paxctl(str(error), error).wait(PATIENCE), 0)
        self.assertEqual((self.syncs(), self.records()), (4, 0))

    def test_a_file_system_that_refuses_each_sync_is_accepted(self) -> None:
        for error in errno.EACCES, errno.EPERM, errno.EBADF:
            self.assertEqual(self.paxctl(str(error), error).wait(PATIENCE), 0)
        self.python("out", errno.EACCES, THREAD).run(END)
        self.assertEqual((self.syncs(), self.records()), (8, 0))

    def test_an_empty_output_is_synced_because_an_eviction_may_have_emptied_it(self) -> None:
        self.assertEqual((self.paxctl("out", errno.EIO, ": >$0").wait(PATIENCE), self.records()), (71, 1))
        self.assertEqual((self.paxctl("out", 0, ": >$0").wait(PATIENCE), self.records()), (0, 0))

    def test_an_eviction_just_before_the_sync_is_a_write_error(self) -> None:
        self.assertEqual((self.paxctl("evicted").wait(PATIENCE), self.syncs(), self.records()), (71, 0, 1))

    def test_other_threads_run_and_can_close_a_pipe(self) -> None:
        if ctypes.CDLL(None).syscall(SYS_CLOSE_RANGE, -1, -1, 0):
            self.not_tried("closing a pipe during the sync of once (the kernel lacks close_range)")
        self.python("out", then="""def end_the_sync(reader, writer):
    while not os.path.getsize("calls"):
        time.sleep(0.002)
    os.close(writer)
    os.read(reader, 1)
    os.rmdir("slow")
os.mkdir("slow")
threading.Thread(target=end_the_sync, args=os.pipe()).start()""").run(END)
        self.assertEqual((self.syncs(), self.records()), (1, 0))

    def test_a_lock_that_is_lost_meanwhile_leaves_the_record_of_its_successor(self) -> None:
        self.cluster("--config", "host_lease_ms=3000")
        with self.both_syncing():
            self.paxcluster("kill", 1, "--keeper")
            self.environment["PAXSHM_SOCKET"] = self.environment["PAXSHM_SOCKET"].replace("/c/1/", "/c/2/")
            self.python("a")
            self.python("b")
        self.assertRaises(paxshm.LockLost, self.program.result)
        self.assertEqual((self.command.wait(PATIENCE), self.records()), (70, 2))

    def test_sigterm_during_the_sync_costs_no_work(self) -> None:
        with self.both_syncing():
            self.command.terminate()
        self.assert_both_finish(-signal.SIGTERM)

    def test_paxctl_dies_of_sigint_after_the_sync_so_that_its_shell_stops(self) -> None:
        with self.both_syncing():
            self.command.send_signal(signal.SIGINT)
        self.assert_both_finish(-signal.SIGINT)

    def test_a_sync_may_outlast_the_lease(self) -> None:
        self.cluster("--config", "host_lease_ms=3000")
        with self.both_syncing():
            time.sleep(4)
            self.assertEqual(self.records(), 2)
        self.assert_both_finish()

    def test_a_pause_during_the_sync_costs_no_work(self) -> None:
        witness = self.cluster("--config", "host_lease_ms=3000")
        witness.run("_ = lock.acquire()")
        try:
            with self.both_syncing():
                self.signal_hosts(signal.SIGSTOP)
                self.await_suspension(witness)
            self.assertRaises(subprocess.TimeoutExpired, self.command.wait, 0.2)
        finally:
            self.signal_hosts(signal.SIGCONT)
        self.assert_both_finish()


class SyncOnLustre(OwnCluster):
    """Tests the sync of the whole file system, which covers a directory's files and those beside a marker."""

    # Lists the directories that the process has open.
    WATCHED = "[os.readlink(fd) for fd in glob.glob('/proc/self/fd/*') if os.path.isdir(fd)]"

    def setUp(self) -> None:
        super().setUp()
        self.place = Path(self.folder())
        (self.place / "syncfs").touch()
        self.environment = dict(on_host(1), LD_PRELOAD=LUSTRE, SYNC_DIR=str(self.place))

    def paxctl(self, name: str, line: str) -> int:
        return subprocess.run(["paxctl", "once", name, "-c", line], env=self.environment, cwd=self.place,
                              stderr=subprocess.DEVNULL, timeout=PATIENCE).returncode

    def python(self) -> Peer:
        """Return a peer that is in the block of a separate marker."""
        peer = self.peer(environment=self.environment)
        peer.run(f"import glob; os.chdir('{self.place}'); block = paxshm.once('marker'); block.__enter__()")
        return peer

    def syncs(self) -> int:
        return (self.place / "syncfs").stat().st_size

    def test_each_kind_of_output_is_synced_before_and_after_its_work(self) -> None:
        for name, line in ("unpacked", "true"), ("directory", "mkdir directory"), ("file", "echo >file"):
            self.assertEqual([self.paxctl(name, line), self.paxctl(name, "false")], [0, 0])
        self.assertEqual(self.paxctl("failed", "false"), 1)
        self.python().run(END)
        self.assertEqual(self.syncs(), 9)

    def test_each_file_below_a_directory_is_synced(self) -> None:
        (self.place / "calls").touch()
        self.environment.update(LD_PRELOAD=f"{LUSTRE} {PRELOAD}", SYNC_ERROR=str(errno.EIO))
        line = "mkdir -p data/sub; touch data/a data/sub/b; ln -s ../calls data/link"
        self.assertEqual(self.paxctl("data", line), 71)
        self.environment.update(SYNC_ERROR="0")
        self.assertEqual((self.paxctl("data", line), (self.place / "calls").stat().st_size), (0, 1 + 2))

    def test_an_error_from_before_the_work_is_harmless(self) -> None:
        (self.place / "untold").touch()
        self.assertEqual([self.paxctl("old", "true"), self.paxctl("new", "touch untold")], [0, 71])

    def test_no_work_begins_on_a_client_that_is_evicted(self) -> None:
        (self.place / "shut").touch()
        self.assertEqual((self.paxctl("marker", "touch ran"), (self.place / "ran").exists()), (71, False))

    def test_an_eviction_that_another_process_saw_first_leaves_the_work_undone(self) -> None:
        self.assertEqual(self.paxctl("marker", "echo >>evictions"), 71)
        peer = self.python()
        with open(self.place / "evictions", "a") as evictions:
            evictions.write("x")
        with self.assertRaises(OSError) as caught:
            peer.run(END)
        self.assertEqual((caught.exception.errno, (self.place / "marker").exists()), (errno.EIO, False))
        self.assertEqual(self.paxctl("marker", "true"), 0, "an eviction before the work is harmless")

    def test_a_sandbox_may_refuse_the_sync(self) -> None:
        self.assertEqual(self.paxctl("marker", "touch refused"), 0)

    def test_the_command_inherits_no_directory(self) -> None:
        self.assertEqual(self.paxctl("marker", "for fd in /proc/$$/fd/*; do [ ! -d $fd ] || exit 1; done"), 0)

    def test_the_descriptor_is_above_the_work_and_closed_afterwards(self) -> None:
        for end in END, "block.__exit__(KeyError, KeyError(), None)":
            peer = self.python()
            watched, = peer.run(self.WATCHED)
            self.assertIn(Path(watched), self.place.resolve().parents)
            # Python 3.6 has no fork handlers, so its child closes the descriptor only when it leaves the block.
            leave = "None" if hasattr(os, "register_at_fork") else end
            self.assertEqual(peer.run(f"os.waitpid(os.fork() or ({leave}, os._exit(len({self.WATCHED}))), 0)[1]"), 0)
            peer.run(end)
            self.assertEqual(peer.run(self.WATCHED), [])
            subprocess.check_call(["rm", "-f", "marker"], cwd=self.place)

    def test_a_descriptor_that_the_program_has_replaced_is_not_closed(self) -> None:
        peer = self.python()
        peer.run("fd, = [int(os.path.basename(fd)) for fd in glob.glob('/proc/self/fd/*') if os.path.isdir(fd)]\n"
                 "os.dup2(0, fd)")
        self.assertRaises(OSError, peer.run, END)
        peer.run("os.close(fd)")

    def test_the_work_may_redirect_a_standard_descriptor_that_was_closed(self) -> None:
        program = ("import os, paxshm\nnull = os.open(os.devnull, os.O_RDONLY)\nos.close(0)\n"
                   "with paxshm.once('marker') as _: os.dup2(null, 0)")
        subprocess.check_call([sys.executable, "-c", program], env=self.environment, cwd=self.place, timeout=PATIENCE)

    def test_other_file_systems_get_no_descriptor(self) -> None:
        if subprocess.check_output(["stat", "-fc", "%T", self.place]).strip() in (b"lustre", b"ceph"):
            self.skipTest("the test itself runs on such a file system")
        del self.environment["LD_PRELOAD"]
        self.assertEqual(self.python().run(self.WATCHED), [])
