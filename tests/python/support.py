# SPDX-License-Identifier: Apache-2.0
"""Helpers for the Python suites. The suites run under paxcluster, and this process uses the agent of host 1."""

import functools
import glob
import itertools
import json
import os
import pickle
import re
import select
import shlex
import shutil
import subprocess
import sys
import tempfile
import threading
import time
import unittest
from concurrent.futures import Future
from pathlib import Path
from typing import Any, Callable, Dict, List, Optional, Sequence

PATIENCE = 60  # seconds until a test gives up waiting
HERE = os.path.dirname(os.path.abspath(__file__))
TOP = os.path.dirname(os.path.dirname(HERE))
HAS_JSON = "jansson" not in os.environ.get("TEST_MISSING", "")
# These let Open MPI run two ranks on any machine, also as root, without a network.
OPEN_MPI = {"OMPI_ALLOW_RUN_AS_ROOT": "1", "OMPI_ALLOW_RUN_AS_ROOT_CONFIRM": "1", "OMPI_MCA_pml": "ob1",
            "OMPI_MCA_btl": "self,vader", "OMPI_MCA_rmaps_base_oversubscribe": "1", "OMPI_MCA_mpi_yield_when_idle": "1"}

os.environ["PAXSHM_SOCKET"] = os.environ["PAXSHM_SOCKET_1"]
os.environ.pop("PAXSHM_CLUSTER", None)
_serials = itertools.count()
_not_tried = set()


def on_host(host: int) -> Dict[str, str]:
    return dict(os.environ, PAXSHM_SOCKET=os.environ[f"PAXSHM_SOCKET_{host}"])


def wait_until(condition: Callable[[], Any]) -> None:
    deadline = time.monotonic() + PATIENCE
    while not condition():
        if time.monotonic() > deadline:
            raise AssertionError(f"waited {PATIENCE} s in vain")
        time.sleep(0.005)


def read(path: str) -> bytes:
    try:
        with open(path, "rb") as file:
            return file.read()
    except OSError:  # the process has exited
        return b""


def agents_below(home: str, name: bytes = b"paxshmd") -> List[int]:
    """Return the pids of the processes with this name whose HOME begins with `home`."""
    return [int(folder[6:]) for folder in glob.glob("/proc/[0-9]*") if read(folder + "/comm") == name + b"\n"
            and f"\0HOME={home}".encode() in b"\0" + read(folder + "/environ")]


def sleeps_in_futex(task: int) -> bool:
    """Return whether the thread sleeps in futex(2). Only then does a signal interrupt its wait."""
    with open(f"/proc/{task}/stat") as stat, open(f"/proc/{task}/wchan") as wchan:
        return stat.read().rsplit(")", 1)[1].split()[0] == "S" and wchan.read().startswith(("futex", "__futex", "0"))


def waiters(key: str) -> List[int]:
    """Return the pids that wait on host 1."""
    if not HAS_JSON:
        text = subprocess.run(["paxctl", "why", key], stdout=subprocess.PIPE).stdout
        return [int(pid) for pid in re.findall(rb"^  waits +pid (\d+)", text, re.MULTILINE)]
    shown = subprocess.run(["paxctl", "why", "--json", key], stdout=subprocess.PIPE).stdout
    return [waiter["pid"] for waiter in json.loads(shown)["waiters"]]


@functools.lru_cache()
def has_package(python: str, package: str) -> bool:
    code = f"import importlib.util; exit(not importlib.util.find_spec({package!r}))"
    return os.path.exists(python) and subprocess.call([python, "-c", code]) == 0


@functools.lru_cache()
def filelock_pythons() -> List[str]:
    """Return a Python that has the package filelock, and those that FILELOCK_PYTHONS lists."""
    usual = [python for python in (sys.executable, "/usr/bin/python3") if has_package(python, "filelock")]
    return usual[:1] + os.environ.get("FILELOCK_PYTHONS", "").split()


def note_not_tried(what: str) -> None:
    if what not in _not_tried:
        _not_tried.add(what)
        print(f"\nnot tried: {what}", flush=True)


def in_thread(function: Callable[[], Any]) -> "Future[Any]":
    """Run the function in a new thread. Unlike that of an executor, a thread that hangs does not block the exit."""
    future: "Future[Any]" = Future()

    def run() -> None:
        try:
            future.set_result(function())
        except Exception as error:
            future.set_exception(error)

    threading.Thread(target=run, daemon=True).start()
    return future


class Peer:
    """Another Python process, which runs the code that it is given: see peer.py."""

    def __init__(self, environment: Dict[str, str], command: Sequence[str] = (sys.executable,)) -> None:
        self.process = subprocess.Popen([*command, os.path.join(HERE, "peer.py")], env=environment,
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.pid = self.process.pid

    def start(self, code: str) -> None:
        pickle.dump(code, self.process.stdin)
        self.process.stdin.flush()

    def result(self) -> Any:
        """Return the value of the code, or raise its exception."""
        if not select.select([self.process.stdout], [], [], PATIENCE)[0]:
            raise AssertionError(f"the peer did not answer within {PATIENCE} s")
        value, error = pickle.load(self.process.stdout)
        if error:
            raise error
        return value

    def run(self, code: str) -> Any:
        self.start(code)
        return self.result()

    def kill(self) -> None:
        with self.process:
            self.process.kill()


class TestCase(unittest.TestCase):
    def setUp(self) -> None:
        serial = next(_serials)
        # The key has 60 to 180 bytes, so that tests can append to it: a value's key may have at most 192.
        self.key = "/scratch/climate/" + "d" * (36 + 37 * serial % 119) + f"/key-{serial}"

    def peer(self, host: int = 2, environment: Optional[Dict[str, str]] = None,
             command: Sequence[str] = (sys.executable,)) -> Peer:
        """Start a peer that has the variables `key` and `lock`."""
        peer = Peer(environment or on_host(host), command)
        self.addCleanup(peer.kill)
        peer.run(f"key = {self.key!r}; lock = paxshm.Lock(key)")
        return peer

    def holding_peer(self, host: int = 2) -> Peer:
        peer = self.peer(host)
        peer.run("_ = lock.acquire()")
        return peer

    def folder(self) -> str:
        return tempfile.mkdtemp(dir=os.environ["PAXCLUSTER_DIR"])

    def home_folder(self) -> str:
        """Return a new home. Without the directory of the default pool there, paxshm would use the account's."""
        home = self.folder()
        for name in ".paxshm", ".paxshm/mine":
            Path(home, name).mkdir(0o700)
        return home

    def shared_folder(self) -> str:
        """Return a directory that paxshm treats as shared between nodes. It is a FUSE mount if possible."""
        if not os.environ.get("IN_NAMESPACES"):
            self.not_tried("lock files that are not local (unshare is not allowed here)")
        folder = os.path.realpath(self.folder())
        if shutil.which("bindfs") and subprocess.call(["bindfs", "--no-allow-other", self.folder(), folder]) == 0:
            self.addCleanup(subprocess.check_call, ["umount", "--lazy", folder])
            return folder
        note_not_tried("lock files on FUSE (it needs bindfs and /dev/fuse: scripts/deps recipes)")
        return tempfile.mkdtemp(dir="/run")

    def not_tried(self, what: str) -> None:
        note_not_tried(what)
        self.skipTest(what)

    def without_agent(self, python: str = sys.executable) -> Dict[str, str]:
        """Return the environment of a user outside a batch job, who has no agent and whose python3 is `python`."""
        if not os.environ.get("IN_NAMESPACES"):
            self.not_tried("Python programs that start their own agents (unshare is not allowed here)")
        folder = self.folder()
        Path(folder, "python3").write_text(f'#!/bin/sh\nexec {shlex.quote(python)} "$@"\n')
        Path(folder, "python3").chmod(0o755)
        installed = [] if os.environ["PYTHONPATH"] else [os.path.dirname(python)]
        kept = {name: value for name, value in os.environ.items() if not name.startswith(("PAXSHM_", "SLURM_"))}
        return dict(kept, HOME=self.home_folder(), XDG_RUNTIME_DIR=folder,
                    PATH=os.pathsep.join([folder, *installed, kept["PATH"]]))

    def python_with(self, package: str) -> str:
        """Return a Python that has the package. /usr/bin/python3 qualifies only when the build tree is tested."""
        for python in [sys.executable, "/usr/bin/python3"] if os.environ["PYTHONPATH"] else [sys.executable]:
            if has_package(python, package):
                return python
        self.not_tried(f"{package} (it is missing: scripts/deps recipes)")

    def with_mpi(self) -> Dict[str, str]:
        """As without_agent(), with a Python that has mpi4py."""
        python = self.python_with("mpi4py")
        if not shutil.which("mpirun"):
            self.not_tried("mpi4py (mpirun is missing: scripts/deps recipes)")
        return dict(self.without_agent(python), TMPDIR=self.folder(), **OPEN_MPI)

    def assert_free(self, free: bool = True) -> None:
        """Check, with paxctl on host 3, that the lock is free (or held)."""
        wait = ["-w", str(PATIENCE)] if free else ["-n"]
        done = subprocess.run(["paxctl", "lock", *wait, self.key, "--", "true"], env=on_host(3), stderr=subprocess.PIPE)
        self.assertEqual(done.returncode, 0 if free else 1, done.stderr)

    def assert_held(self) -> None:
        self.assert_free(False)
