# SPDX-License-Identifier: Apache-2.0
"""The program of the two ranks in mpi_test.py. Its arguments name one of the functions here, and its arguments."""

import contextlib
import errno
import os
import signal
import subprocess
import sys
import threading
import unittest

from mpi4py import MPI

import paxshm

world = MPI.COMM_WORLD
check = unittest.TestCase()


def share():
    socket = os.environ.get("PAXSHM_SOCKET")
    check.assertRaises(TypeError, paxshm.mpi_open, "world")
    with paxshm.mpi_open() as session:
        lock = world.bcast(paxshm.Lock("ranks"))
        if world.rank == 1:
            lock.acquire()
            check.assertRaisesRegex(RuntimeError, "still held", session.close)
        pids = world.allgather(os.getpid())
        if world.rank == 0:
            check.assertRaises(paxshm.Timeout, lock.acquire, blocking=False)
            holder = paxshm.holder("ranks")
            check.assertEqual((holder.pid, holder.rank), (pids[1], 1))
            check.assertEqual(subprocess.call(["paxctl", "lock", "-n", "ranks", "--", "true"],
                                              stderr=subprocess.DEVNULL), 1)
        world.barrier()
        lock.release(force=True)
        with lock:
            used = os.environ["PAXSHM_SOCKET"]
        if not socket:  # a batch job that is submitted from here must refuse to use these agents
            submitted = subprocess.run(["env", "SLURM_JOB_ID=4711", "paxctl", "ls"], stderr=subprocess.PIPE)
            check.assertIn(b"runs in job 4711, but its agent belongs to", submitted.stderr)
    session.close()
    check.assertEqual(os.environ.get("PAXSHM_SOCKET"), socket)
    if socket:
        with lock:
            pass
    else:
        world.barrier()
        check.assertFalse(os.path.exists(used))


def disturbed():
    signal.signal(signal.SIGCHLD, lambda *_: None)
    signal.signal(signal.SIGALRM, lambda *_: None)
    signal.setitimer(signal.ITIMER_REAL, 0.005, 0.005)
    with paxshm.mpi_open(), paxshm.Lock("ranks"):
        signal.setitimer(signal.ITIMER_REAL, 0)


def refused():
    with check.assertRaisesRegex(paxshm.Error, "rank 0 found one") as caught:
        paxshm.mpi_open(world)
    check.assertEqual(caught.exception.errno, errno.EXDEV)


def fail():
    with paxshm.mpi_open(world):
        world.recv(source=1) if world.rank == 0 else 1 / 0


def leave(how, leaver):
    """One rank leaves while it holds each kind of lock. The other still needs those locks, and rank 0's agent."""
    global held
    path = os.path.abspath("datasets/climate-reanalysis/1979-2024/cache")
    with paxshm.mpi_open(world):
        held = [paxshm.Lock("ranks"), paxshm.once(path), paxshm.FileLock(path + ".lock"),
                paxshm.Semaphore(path + "s", 1), paxshm.FileLock(path + ".thread"), paxshm.Semaphore(path + "t", 1)]
        if world.rank == int(leaver):
            thread = threading.Thread(target=lambda: [lock.acquire() for lock in held[4:]])
            thread.start()
            thread.join()
            for manager in held[:4]:
                manager.__enter__()
        world.barrier()
        if world.rank == int(leaver):
            eval(how)
        else:
            for manager in held:
                with manager as entered:
                    check.assertTrue(entered)
    print("finished", flush=True)


def catch():
    """The rank that has caught an exception uses the communicator, and then opens again."""
    for leaver in 0, 1:
        with contextlib.suppress(ZeroDivisionError), paxshm.mpi_open(world):
            with paxshm.Lock("ranks"):
                1 / (world.rank - leaver)
        check.assertEqual(world.allreduce(1), 2)


globals()[sys.argv[1]](*sys.argv[2:])
