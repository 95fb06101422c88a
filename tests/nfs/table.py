#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""The table of access patterns: does the data stay right under flock, and under a file's lock of paxshm?

    table.py run COLUMN RANK FIFOS    on two nodes at once, with the ranks 0 and 1: runs every row
    table.py judge COLUMN...          on the server: prints the table, and fails if a cell is wrong

A row combines an access to a file with a way to hold its lock. The column "flock" uses flock; all others use paxshm.
The present directory has the samples count.py and update.py, and a link "xfs" to an export without a change counter.
"""

import contextlib
import ctypes
import fcntl
import mmap
import os
import signal
import sqlite3
import struct
import subprocess
import sys
import threading
from pathlib import Path
from typing import Callable, ContextManager, Iterator, List, NamedTuple, Type

import h5py

import paxshm

DATA = Path("data")
LINE = b"line\n"
TOP = Path.cwd()
PAXCTL = ("paxctl", "lock", "--file", "data", "--")
# The shell runs its argument while its parent, the rank, has the lock.
BY_PID = ("sh", "-ec", 'paxctl lock --file --pid $PPID data; sh -c "$0"; paxctl unlock --file --pid $PPID data')
FLOCK = ("flock", "--close", "data")

Body = Callable[[], None]
Hold = Callable[[Body], None]  # calls the body while it holds a lock


class Channel:
    """A pair of FIFOs between the ranks. They are outside NFS, so their use refreshes no cache."""

    def __init__(self, path: str, rank: int) -> None:
        self.output = os.open(f"{path}.{1 - rank}", os.O_RDWR)
        self.input = os.open(f"{path}.{rank}", os.O_RDONLY)

    def post(self) -> None:
        os.write(self.output, b".")

    def wait(self) -> None:
        if not os.read(self.input, 1):
            sys.exit("the other rank has exited")

    def meet(self) -> None:
        self.post()
        self.wait()


# run() sets these global variables.
rank = 0
uses_flock = False
barrier: Channel


# ---- accesses ----

class Access:
    """One rank's use of a file. Rank 0 has the even turns, and rank 1 the odd ones."""

    def __init__(self) -> None:
        self.cleanup = contextlib.ExitStack()

    def keep_open(self, flags: int) -> int:
        fd = os.open(DATA, flags)
        self.cleanup.callback(os.close, fd)
        return fd

    @staticmethod
    def create() -> None:
        DATA.touch()

    def turn(self, number: int) -> None:
        raise NotImplementedError

    @staticmethod
    def right_turns() -> int:
        """Counts the turns whose effect is in the server's files."""
        return DATA.read_bytes().splitlines(keepends=True).count(LINE)


class Redirect(Access):
    """Both ranks open the file before either has the lock, as the shell does for `LOCK data echo line >>data`."""

    def turn(self, number: int) -> None:
        lock = FLOCK if uses_flock else PAXCTL
        with DATA.open("ab") as output:
            barrier.meet()
            subprocess.run([*lock, "echo", "line"], stdout=output, check=True)


class AppendBesideIdleWriter(Access):
    def __init__(self) -> None:
        super().__init__()
        with DATA.open("ab") as output:
            self.cleanup.enter_context(subprocess.Popen("cat", stdin=subprocess.PIPE, stdout=output))

    def turn(self, number: int) -> None:
        with DATA.open("ab") as file:
            file.write(LINE)


class OpenAppend(Access):
    """Appends through a descriptor that stays open, so the line is still unflushed when the lock is released."""

    def __init__(self) -> None:
        super().__init__()
        self.fd = self.keep_open(os.O_RDWR | os.O_APPEND)

    def turn(self, number: int) -> None:
        os.write(self.fd, LINE)


class OpenBufferedAppend(Access):
    def __init__(self) -> None:
        super().__init__()
        self.file = self.cleanup.enter_context(DATA.open("ab"))

    def turn(self, number: int) -> None:
        self.file.write(LINE)
        self.file.flush()


class OpenTruncate(Access):
    """Truncates the file to zero, and rewrites it with one more line."""

    def __init__(self) -> None:
        super().__init__()
        self.fd = self.keep_open(os.O_RDWR)

    def turn(self, number: int) -> None:
        lines = os.pread(self.fd, 4096, 0)
        os.ftruncate(self.fd, 0)
        os.pwrite(self.fd, lines + LINE, 0)


class OpenAppendWithPosixLock(OpenAppend):
    """Each rank keeps a POSIX lock on a byte of its own."""

    def __init__(self) -> None:
        super().__init__()
        fcntl.lockf(self.fd, fcntl.LOCK_EX, 1, rank)

    def turn(self, number: int) -> None:
        query = struct.pack("hhqqi4x", fcntl.F_WRLCK, os.SEEK_SET, rank, 1, 0)
        if struct.unpack_from("h", fcntl.fcntl(self.fd, fcntl.F_OFD_GETLK, query))[0] == fcntl.F_WRLCK:
            super().turn(number)


class OpenAppendUntilSigchld(OpenAppend):
    def __init__(self) -> None:
        super().__init__()
        self.signals: List[int] = []
        signal.signal(signal.SIGCHLD, lambda number, _: self.signals.append(number))
        self.cleanup.callback(signal.signal, signal.SIGCHLD, signal.SIG_DFL)

    def turn(self, number: int) -> None:
        if not self.signals:
            super().turn(number)


def increment(fd: int) -> None:
    os.pwrite(fd, b"%4d" % (int(os.pread(fd, 4, 0)) + 1), 0)


class Rewrite(Access):
    """The size stays the same, so only the time stamp or the change counter shows an update."""

    @staticmethod
    def create() -> None:
        DATA.write_text("   0")

    def turn(self, number: int) -> None:
        with DATA.open("r+b") as file:
            increment(file.fileno())

    @staticmethod
    def right_turns() -> int:
        return int(DATA.read_text())


class OpenRewrite(Rewrite):
    def __init__(self) -> None:
        super().__init__()
        self.fd = self.keep_open(os.O_RDWR)

    def turn(self, number: int) -> None:
        increment(self.fd)
        os.fsync(self.fd)


class Mapped(Rewrite):
    """The file is mapped once, as numpy.memmap does it. No read(2) or write(2) touches it."""

    def __init__(self) -> None:
        super().__init__()
        self.pages = self.cleanup.enter_context(mmap.mmap(self.keep_open(os.O_RDWR), 4))

    def turn(self, number: int) -> None:
        self.pages[:] = b"%4d" % (int(self.pages[:]) + 1)
        self.pages.flush()


class MappedBesideThread(Mapped):
    """Keeps a second thread running, so that the library refreshes the file in a child process."""

    def __init__(self) -> None:
        super().__init__()
        done = threading.Event()
        thread = threading.Thread(target=done.wait)
        thread.start()
        self.cleanup.callback(thread.join)
        self.cleanup.callback(done.set)


class Replace(Rewrite):
    def turn(self, number: int) -> None:
        Path("new").write_text(str(int(DATA.read_text()) + 1))
        Path("new").replace(DATA)


class RenameNeighbour(Access):
    """The count is the name of another file in the locked file's directory."""

    @staticmethod
    def create() -> None:
        DATA.touch()
        Path("count.0").touch()

    def turn(self, number: int) -> None:
        if Path(f"count.{number}").exists() and not Path(f"count.{number + 1}").exists():
            Path(f"count.{number}").rename(f"count.{number + 1}")
        Path(f"count.{number + 2}").exists()  # The NFS client now caches that the next turn's file is absent.

    @staticmethod
    def right_turns() -> int:
        return int(next(Path().glob("count.*")).suffix[1:])


class Sqlite(Access):
    def __init__(self) -> None:
        super().__init__()
        self.database = sqlite3.connect("file:data?nolock=1", uri=True, isolation_level=None)
        self.cleanup.callback(self.database.close)

    @staticmethod
    def create() -> None:
        with contextlib.closing(sqlite3.connect(DATA, isolation_level=None)) as database:
            database.execute("create table turns (number)")

    def turn(self, number: int) -> None:
        self.database.execute("insert into turns values (?)", (number,))

    @staticmethod
    def right_turns() -> int:
        with contextlib.closing(sqlite3.connect("file:data?immutable=1", uri=True)) as database:
            return len(database.execute("select * from turns").fetchall())


class Hdf5(Access):
    @staticmethod
    def create() -> None:
        with h5py.File(DATA, "w") as file:
            file["count"] = [0]

    def turn(self, number: int) -> None:
        with h5py.File(DATA, "r+") as file:
            file["count"][0] += 1

    @staticmethod
    def right_turns() -> int:
        with h5py.File(DATA, "r") as file:
            return int(file["count"][0])


class CountPy(Access):
    """Runs the README's sample, which takes the lock itself."""

    def __init__(self) -> None:
        super().__init__()
        source = (TOP / "count.py").read_text()
        if uses_flock:
            source = source.replace("paxshm.Lock(paxshm.file_key(counter))", "flocked(counter)")
        self.code = compile(source, "count.py", "exec")

    @staticmethod
    def create() -> None:
        Path("count.txt").write_text("0\n")

    def turn(self, number: int) -> None:
        exec(self.code, {"flocked": flocked})

    @staticmethod
    def right_turns() -> int:
        return int(Path("count.txt").read_text())


class UpdatePy(Access):
    """Runs the sample of docs/filelock.md with one update in a turn. Outside the column "flock", it has the hook."""

    def __init__(self) -> None:
        super().__init__()
        self.code = compile((TOP / "update.py").read_text().replace("range(10)", "range(1)"), "update.py", "exec")

    @staticmethod
    def create() -> None:
        Path("locks").mkdir()
        Path("number").write_text("0\n")

    def turn(self, number: int) -> None:
        exec(self.code, {})

    @staticmethod
    def right_turns() -> int:
        return int(Path("number").read_text())


class Observation(Access):
    """A turn is right if it sees what the last turn did. Each rank stores its count after its last turn."""

    def __init__(self) -> None:
        super().__init__()
        self.right = 0
        self.cleanup.callback(lambda: Path(f"right.{rank}").write_text(str(self.right)))

    @staticmethod
    def right_turns() -> int:
        return sum(int(Path(f"right.{rank}").read_text()) for rank in (0, 1))


class CreateAndRemove(Observation):
    @staticmethod
    def create() -> None:
        pass

    def turn(self, number: int) -> None:
        self.right += DATA.exists() == bool(rank)
        if rank:
            DATA.unlink(missing_ok=True)
        else:
            DATA.touch()


class WriteAndRead(Observation):
    """Rank 0 writes, and rank 1 reads. Both keep the file open."""

    def __init__(self) -> None:
        super().__init__()
        self.fd = self.keep_open(os.O_RDONLY if rank else os.O_RDWR)

    def turn(self, number: int) -> None:
        if rank:
            self.right += os.pread(self.fd, 4, 0) == b"%4d" % (number - 1)
        else:
            self.right += os.pwrite(self.fd, b"%4d" % number, 0) == 4


class WriteAndReadMapped(WriteAndRead):
    @staticmethod
    def create() -> None:
        DATA.write_text("none")

    def __init__(self) -> None:
        super().__init__()
        self.pages = self.cleanup.enter_context(mmap.mmap(self.fd, 4, prot=mmap.PROT_READ))

    def turn(self, number: int) -> None:
        if rank:
            self.right += self.pages[:] == b"%4d" % (number - 1)
        else:
            super().turn(number)


class Once(Access):
    """In each pair of turns, both ranks request the same work through once(). Both turns are right if it runs once."""

    def turn(self, number: int) -> None:
        marker, work = Path(f"done.{number // 2}"), Path(f"ran.{number // 2}.{rank}").touch
        if uses_flock:
            with flocked(DATA):
                if not marker.exists():
                    work()
                    marker.touch()
        else:
            with paxshm.once(marker) as needed:
                if needed:
                    work()

    @staticmethod
    def right_turns() -> int:
        works = [path.stem for path in Path().glob("ran.*")]
        return 2 * sum(works.count(work) == 1 for work in works)


# ---- ways to hold a lock ----

@contextlib.contextmanager
def flocked(path: Path, mode: int = fcntl.LOCK_EX) -> Iterator[int]:
    fd = os.open(path, os.O_CREAT | (os.O_RDONLY if mode == fcntl.LOCK_SH else os.O_RDWR), 0o666)
    try:
        fcntl.flock(fd, mode)
        yield fd
    finally:
        os.close(fd)


def by_the_access(body: Body) -> None:
    body()


def locked(path: Path, is_shared: bool = False) -> ContextManager[object]:
    if uses_flock:
        return flocked(path, fcntl.LOCK_SH if is_shared else fcntl.LOCK_EX)
    return paxshm.Lock(paxshm.file_key(path), shared=is_shared)


def exclusive(body: Body) -> None:
    with locked(DATA):
        body()


def lock_file(body: Body) -> None:
    with locked(Path("data.lock")):
        body()


def name(body: Body) -> None:
    """Lock a path that may be missing. flock needs a separate lock file for that, but paxshm does not."""
    (lock_file if uses_flock else exclusive)(body)


def beside_posix_lock(body: Body) -> None:
    """On NFS, flock conflicts with every POSIX lock. So that column takes a POSIX lock on a third byte."""
    if not uses_flock:
        return exclusive(body)
    fd = os.open(DATA, os.O_RDWR)  # It stays open, because a close would drop the POSIX lock.
    fcntl.lockf(fd, fcntl.LOCK_EX, 1, 2)
    body()
    fcntl.lockf(fd, fcntl.LOCK_UN, 1, 2)


def shared(body: Body) -> None:
    with locked(DATA, is_shared=True):
        body()


def writer_and_reader(body: Body) -> None:
    (shared if rank else exclusive)(body)


def downgrade(body: Body) -> None:
    """The writer keeps its shared lock until the reader has read, so only the downgrade can send the data."""
    if rank:
        shared(body)
        barrier.meet()
    elif uses_flock:
        with flocked(DATA) as fd:
            body()
            fcntl.flock(fd, fcntl.LOCK_SH)
            barrier.meet()
    else:
        with paxshm.Lock(paxshm.file_key(DATA)) as lock:
            body()
            lock.downgrade()
            barrier.meet()


def several(body: Body) -> None:
    paths = [Path("before"), DATA, Path("later")]
    if uses_flock:
        with flocked(paths[0]), flocked(paths[1]), flocked(paths[2]):
            body()
    else:
        with paxshm.MultiLock([paxshm.file_key(path) for path in paths]):
            body()


def closed_session(body: Body) -> None:
    """This calls the C library in this process, so that no exit can do the work of paxshm_close()."""
    if uses_flock:
        return exclusive(body)
    library = ctypes.CDLL(os.path.expanduser("~/.local/lib/libpaxshm.so"))
    session, key = ctypes.c_void_p(), ctypes.create_string_buffer(256)
    assert library.paxshm_open(ctypes.byref(session), None) == 0
    assert library.paxshm_file_key(bytes(DATA), key) > 0
    assert library.paxshm_lock(session, key) == 0
    body()
    library.paxshm_close(session)


def killed_writer(body: Body) -> None:
    """A child takes the lock, writes and is killed. This process keeps the file open."""
    def write_and_die() -> None:
        body()
        os.kill(os.getpid(), signal.SIGKILL)

    child = os.fork()
    if not child:
        try:
            exclusive(write_and_die)
        finally:
            os._exit(1)
    assert os.waitpid(child, 0)[1] == signal.SIGKILL


def program(*words: str, is_killed: bool = False) -> Hold:
    """Another program holds the lock while this process writes. It lacks our descriptor, so its exit sends nothing."""
    def hold(body: Body) -> None:
        command = [*((*FLOCK, "sh", "-c") if uses_flock else words), "echo; read line"]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
            assert holder.stdout and holder.stdout.readline()
            body()
            if is_killed:
                holder.kill()
            holder.communicate(b"\n")
        assert is_killed or holder.returncode == 0

    return hold


# ---- the table ----

FEW = 4  # turns with the lock: enough if a fault does not depend on timing
SOME = 8  # turns: needed if a node refreshes its NFS cache at first, but may fail to later
MANY = 60  # turns: needed if two of them must fall into one tick of the NFS server's clock


class Row(NamedTuple):
    title: str
    access: Type[Access]
    hold: Hold
    turns: int
    flock_is_right: bool = True  # False: flock refreshes only the locked file, so it may lose turns
    export: str = "."


ROWS = [
    Row("LOCK log echo line >>log", Redirect, by_the_access, FEW),
    Row("opened under the lock, beside an idle writer", AppendBesideIdleWriter, exclusive, FEW),
    Row("kept open, append", OpenAppend, exclusive, FEW),
    Row("kept open, buffered append, flush", OpenBufferedAppend, exclusive, FEW),
    Row("kept open, rewrite, fsync", OpenRewrite, exclusive, FEW),
    Row("kept open, truncate and write", OpenTruncate, exclusive, FEW),
    Row("kept open, SQLite with nolock=1", Sqlite, exclusive, FEW),
    Row("kept open, shared reader", WriteAndRead, writer_and_reader, FEW),
    Row("kept mapped, msync", Mapped, exclusive, SOME),
    Row("the same, from XFS V4", Mapped, exclusive, MANY, export="xfs"),
    Row("kept mapped, msync, beside a thread", MappedBesideThread, exclusive, SOME),
    Row("kept mapped, shared reader", WriteAndReadMapped, writer_and_reader, SOME),
    Row("rewrite of the same size", Rewrite, exclusive, MANY),
    Row("the same, from XFS V4", Rewrite, exclusive, MANY, export="xfs"),
    Row("count.py", CountPy, by_the_access, MANY),
    Row("HDF5 in place", Hdf5, exclusive, MANY),
    Row("update.py, with filelock or its hook", UpdatePy, by_the_access, MANY, flock_is_right=False),
    Row("the same, from XFS V4", UpdatePy, by_the_access, MANY, flock_is_right=False, export="xfs"),
    Row("X.lock protects X", Rewrite, lock_file, MANY, flock_is_right=False),
    Row("a name is created and removed", CreateAndRemove, name, MANY, flock_is_right=False),
    Row("the file is replaced by a rename", Replace, name, MANY, flock_is_right=False),
    Row("another file of the directory is renamed", RenameNeighbour, exclusive, MANY, flock_is_right=False),
    Row("once, with short work", Once, by_the_access, MANY, flock_is_right=False),
    Row("unsent writes, unlock in C", OpenAppend, program("locked-c", "data"), FEW),
    Row("unsent writes, unlock in C++", OpenAppend, program("locked-c++", "data"), FEW),
    Row("unsent writes, unlock in Fortran", OpenAppend, program("locked-fortran", "data"), FEW),
    Row("unsent writes, downgrade", WriteAndRead, downgrade, FEW),
    Row("unsent writes, several locks at once", OpenAppend, several, FEW),
    Row("unsent writes, the session is closed", OpenAppend, closed_session, FEW),
    Row("unsent writes, paxctl's command exits", OpenAppend, program(*PAXCTL, "sh", "-c"), FEW),
    Row("unsent writes, the holder is killed", OpenAppend, killed_writer, FEW),
    Row("unsent writes, paxctl is killed", OpenAppend, program(*PAXCTL, "sh", "-c", is_killed=True), FEW),
    Row("unsent writes, paxctl unlock --pid", OpenAppend, program(*BY_PID), FEW),
    Row("kept mapped, paxctl lock --pid", Mapped, program(*BY_PID), SOME),
    Row("the program keeps its POSIX locks", OpenAppendWithPosixLock, beside_posix_lock, FEW),
    Row("the program gets no SIGCHLD", OpenAppendUntilSigchld, exclusive, FEW),
]


def directory(column: str, row: Row) -> Path:
    return TOP / row.export / f"{column}.{ROWS.index(row)}"


def take_turns(row: Row, access: Access, baton: Channel) -> None:
    """Run this rank's turns. It signals the other rank once it has the lock, so that rank waits and goes next."""
    def body() -> None:
        if number + 1 < row.turns:
            baton.post()
        try:
            access.turn(number)
        except (OSError, ValueError, sqlite3.Error) as error:  # Outdated data can cause these. The turn is lost.
            print(f"{row.title}: turn {number}: {error!r}", flush=True)

    for number in range(rank, row.turns, 2):
        if number:
            baton.wait()
        row.hold(body)


def run(column: str, own_rank: str, fifos: str) -> None:
    global rank, uses_flock, barrier
    rank, uses_flock = int(own_rank), column == "flock"
    barrier, baton = Channel(f"{fifos}/barrier", rank), Channel(f"{fifos}/baton", rank)
    for row in ROWS:
        if not rank:
            directory(column, row).mkdir()
            os.chdir(directory(column, row))
            row.access.create()
        barrier.meet()
        os.chdir(directory(column, row))
        access = row.access()
        with access.cleanup:
            barrier.meet()
            take_turns(row, access, baton)
            barrier.meet()  # No rank closes its file before the last turn, because that would send its writes.


def judge(*columns: str) -> None:
    wrong = 0
    print(f"{'lost turns':46}{'of':>4}" + "".join(f"{column:>7} " for column in columns))
    for row in ROWS:
        cells = ""
        for column in columns:
            os.chdir(directory(column, row))
            lost = row.turns - row.access.right_turns()
            is_wrong = lost != 0 and (column != "flock" or row.flock_is_right)
            cells += f"{lost:7}{'!' if is_wrong else ' '}"
            wrong += is_wrong
        print(f"{row.title:46}{row.turns:4}{cells}")
    if wrong:
        sys.exit(f"the {wrong} cells with a ! are wrong")


if __name__ == "__main__":
    if sys.argv[1] == "run":
        run(*sys.argv[2:])
    else:
        judge(*sys.argv[2:])
