# SPDX-License-Identifier: Apache-2.0
"""Compares paxctl each with GNU parallel, and measures what a piece costs: make each-bench. See bench/README.md."""

import argparse
import collections
import contextlib
import ctypes
import os
import re
import resource
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

PAXCTL = str(Path(os.environ.get("BUILD", "build"), "paxctl").resolve())
PIECE = [shutil.which("cp") or "cp", "seed", "out/{}"]
SEED = "one row of results\n"
REPORT = [PAXCTL, "each", "list", "out/{}"]
JOBLOG_HEADER = "Seq\tHost\tStarttime\tJobRuntime\tSend\tReceive\tExitval\tSignal\tCommand\n"
COSTS = ("elapsed, s", "CPU time, s", "memory, MB")
PR_SET_CHILD_SUBREAPER = 36


class Cost(NamedTuple):
    elapsed_s: float
    cpu_s: float  # of all processes, including the agent and the pool's voter
    peak_mb: float  # of the largest process


def each(n_workers: int) -> list[str]:
    return [PAXCTL, "each", "-P", str(n_workers), "list", "out/{}", "--", *PIECE]


def parallel(n_workers: int, *options: str) -> list[str]:
    return ["parallel", *options, "--jobs", str(n_workers), "--joblog", "joblog", "--resume", *PIECE, "::::", "list"]


# ---- the files of a farm ----

def item(number: int) -> str:
    return f"sample-{number:08}"


@contextlib.contextmanager
def new_farm(n_items: int, n_finished: int = 0) -> Iterator[Path]:
    """Yield a directory with a list, and with the outputs of its first items. Those are sparse, to save the disk."""
    with tempfile.TemporaryDirectory(dir=Path.home()) as name:
        farm = Path(name)
        (farm / "seed").write_text(SEED)
        (farm / "out").mkdir()
        with open(farm / "list", "w") as file:
            file.writelines(item(number) + "\n" for number in range(n_items))
        for number in range(n_finished):
            with open(f"{farm}/out/{item(number)}", "wb", buffering=0) as output:
                output.truncate(len(SEED))
        try:
            yield farm
        finally:  # Python would hold all names in memory, and later commands would inherit its peak.
            subprocess.run(["rm", "-r", farm / "out"], check=True)


def write_joblog(farm: Path, n_finished: int) -> None:
    with open(farm / "joblog", "w") as file:
        file.write(JOBLOG_HEADER)
        for number in range(n_finished):
            command = " ".join(PIECE).format(item(number))
            file.write(f"{number + 1}\t:\t{time.time():.3f}\t     0.002\t0\t0\t0\t0\t{command}\n")


def collect_outputs(farm: Path, numbers: range) -> None:
    """Check and remove the outputs of these items, and check that the last finished one was not made again."""
    for number in numbers:
        output = farm / "out" / item(number)
        if not output.exists() or output.read_text() != SEED:
            sys.exit(f"{output} was not made")
        output.unlink()
    if numbers.start > 0 and (farm / "out" / item(numbers.start - 1)).read_text() == SEED:
        sys.exit("finished work was repeated")


# ---- time and memory ----

def await_descendants() -> list[resource.struct_rusage]:
    """Wait for the daemons that a command has left, which end by themselves."""
    usages = []
    with contextlib.suppress(ChildProcessError):
        while True:
            usages.append(os.wait3(0)[2])
    return usages


def measure(command: Sequence[str], farm: Path, expected_status: int = 0) -> Cost:
    with open(farm / "errors", "w") as errors:
        began = time.monotonic()
        process = subprocess.Popen(command, cwd=farm, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                                   stderr=errors)
        try:
            _, status, usage = os.wait4(process.pid, 0)
            elapsed_s = time.monotonic() - began
            process.returncode = os.waitstatus_to_exitcode(status)
        finally:
            process.terminate()
            usages = await_descendants()
        if process.returncode != expected_status:
            sys.exit(f"{' '.join(command)} has ended with {process.returncode}: {(farm / 'errors').read_text()}")
    usages.append(usage)
    cpu_s = sum(usage.ru_utime + usage.ru_stime for usage in usages)
    return Cost(elapsed_s, cpu_s, max(usage.ru_maxrss for usage in usages) * 1024 / 1e6)


def ratios(dividend: Cost, divisor: Cost) -> Cost:
    return Cost(*(above / below for above, below in zip(dividend, divisor)))


def median(costs: Sequence[Cost]) -> Cost:
    return Cost(*(statistics.median(column) for column in zip(*costs)))


def print_heading(title: str, *columns: str) -> None:
    print(f"\n{title} (load {os.getloadavg()[0]:.1f})\n{'':36}" + "".join(f"{column:>16}" for column in columns))


def print_row(name: str, *figures: float) -> None:
    print(f"  {name:34}" + "".join(f"{figure:16.2f}" for figure in figures), flush=True)


def compare(n_new: int, n_finished: int, n_workers: int, n_rounds: int) -> None:
    """The programs take turns in one directory. paxctl does not group output, so parallel also runs without that."""
    commands = {"paxctl each": each(n_workers), "parallel --joblog": parallel(n_workers),
                "parallel --joblog --ungroup": parallel(n_workers, "--ungroup")}
    costs: dict[str, list[Cost]] = {name: [] for name in commands}
    new = range(n_finished, n_finished + n_new)
    with new_farm(new.stop, n_finished) as farm:
        for _ in range(n_rounds):
            for name, command in commands.items():
                write_joblog(farm, n_finished)
                costs[name].append(measure(command, farm))
                collect_outputs(farm, new)
    print_heading(f"pieces: {n_new:,} new and {n_finished:,} finished; workers: {n_workers}", *COSTS)
    ours = costs.pop("paxctl each")
    print_row("paxctl each", *median(ours))
    for name, theirs in costs.items():
        rounds = [ratios(their_cost, our_cost) for their_cost, our_cost in zip(theirs, ours)]
        print_row(name, *median(theirs))
        print_row("  ratio to paxctl", *median(rounds))
        print_row("  lowest ratio of a round", *(min(column) for column in zip(*rounds)))


def run_speed(options: argparse.Namespace) -> None:
    if not shutil.which("parallel"):
        print("\nspeed is left out, because GNU parallel is missing.")
        return
    with new_farm(1) as farm:
        measure(parallel(1), farm)  # fills parallel's cache in the home directory
    compare(options.pieces, 0, options.workers, options.rounds)
    compare(1, options.finished, options.workers, options.rounds)


def print_growth(title: str, size: int, costs: Sequence[Cost]) -> None:
    print_heading(title, *COSTS)
    print_row(f"{size:,}", *costs[0])
    print_row(f"{10 * size:,}", *costs[1])
    print_row("  ratio", *ratios(costs[1], costs[0]))


def measure_work(n_new: int, n_finished: int, n_workers: int) -> Cost:
    with new_farm(n_finished + n_new, n_finished) as farm:
        cost = measure(each(n_workers), farm)
        collect_outputs(farm, range(n_finished, n_finished + n_new))
    return cost


def measure_report(n_items: int) -> Cost:
    with new_farm(n_items) as farm:
        return measure(REPORT, farm, expected_status=1)


def run_growth(options: argparse.Namespace) -> None:
    pieces, finished, workers = options.pieces, options.finished, options.workers
    print_growth("new pieces", pieces, [measure_work(n, 0, workers) for n in (pieces, 10 * pieces)])
    print_growth("finished pieces, and one new one", finished,
                 [measure_work(1, n, workers) for n in (finished, 10 * finished)])
    print_growth("missing pieces in a report", 10 * finished,
                 [measure_report(n) for n in (10 * finished, 100 * finished)])


# ---- system calls ----

SYNCS = {"fsync", "fdatasync", "syncfs", "sync_file_range"}
NOT_ON_DISK = ("/proc", "/sys", "/dev", "/memfd:")
KINDS = ("syncs", "of the pool", "file operations", "of the pool")


def first_path(arguments: str) -> str:
    """Return the first path that a call names, or that strace shows for a descriptor. It is empty if there is none."""
    for of_descriptor, named in re.findall(r'(?<=\d)<(/[^>]*)>|"([^"]*)"', arguments):
        if of_descriptor or named:
            return str(of_descriptor or named)
    return ""


def count_calls(trace: Path) -> list[int]:
    """Return a count for each of KINDS. The calls of the pieces' own command do not count."""
    counts: collections.Counter[tuple[bool, bool]] = collections.Counter()
    commands = set()
    with open(trace) as lines:
        for line in lines:
            pid, event = line.split(maxsplit=1)
            name, _, arguments = event.partition("(")
            path = first_path(arguments)
            if name == "execve" and path == PIECE[0]:
                commands.add(pid)
            elif event.startswith("+++"):  # the process has ended
                commands.discard(pid)
            elif name.isidentifier() and pid not in commands and path and not path.startswith(NOT_ON_DISK):
                counts[name in SYNCS, "/.paxshm/" in arguments] += 1
    pool_syncs = counts[True, True]
    return [counts[True, False] + pool_syncs, pool_syncs, counts.total(), counts[False, True] + pool_syncs]


def trace_workers(n_workers: int, n_new: int, n_finished: int) -> list[int]:
    """Each worker is a paxctl of its own, as the tasks of an array are."""
    start_workers = 'for _ in $(seq "$0"); do "$@" & pids="$pids $!"; done; for pid in $pids; do wait $pid; done'
    strace = "strace -f --seccomp-bpf -q -y -s 0 -e trace=%file,%desc -e signal=none -o trace".split()
    with new_farm(n_finished + n_new, n_finished) as farm:
        measure([*strace, "sh", "-ec", start_workers, str(n_workers), *each(1)], farm)
        collect_outputs(farm, range(n_finished, n_finished + n_new))
        return count_calls(farm / "trace")


def run_calls(options: argparse.Namespace) -> None:
    """The difference between two runs is what the additional pieces cost, without the workers' start and end."""
    if not shutil.which("strace"):
        print("\ncalls is left out, because strace is missing.")
        return
    n_new, n_finished = options.pieces // 10, options.finished // 10
    print_heading(f"system calls for {n_new:,} new pieces after {n_finished:,} finished ones", *KINDS)
    for n_workers in 1, 2, 16:
        base = trace_workers(n_workers, n_new, n_finished)
        more_new = trace_workers(n_workers, 3 * n_new, n_finished)
        more_finished = trace_workers(n_workers, n_new, 3 * n_finished)
        print_row(f"the whole run, workers: {n_workers}", *base)
        print_row("  one more new piece", *((more - less) / (2 * n_new) for more, less in zip(more_new, base)))
        print_row("  one more finished piece",
                  *((more - less) / (2 * n_finished) for more, less in zip(more_finished, base)))


# ---- the command line ----

@contextlib.contextmanager
def new_account() -> Iterator[None]:
    """Give the commands a home directory with a default pool, and none of the caller's settings."""
    with tempfile.TemporaryDirectory() as home:
        for directory in ".paxshm", ".paxshm/mine":  # without it, paxshm would use the account's default pool
            Path(home, directory).mkdir(0o700)
        search_path = os.environ["PATH"]
        os.environ.clear()
        # parallel starts a shell for each piece, so it gets the fastest one.
        os.environ.update(HOME=home, PATH=search_path, PAXSHM_JOB_INTERFACE="lo", PARALLEL_SHELL="/bin/sh")
        measure_work(1, 0, 1)  # creates the pool, which an account does only once
        yield


def main() -> None:
    parts = {"speed": run_speed, "calls": run_calls, "growth": run_growth}
    parser = argparse.ArgumentParser(description="Compares paxctl each with GNU parallel, and measures its cost.",
                                     formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("parts", nargs="*", default=list(parts), help="the parts to run")
    parser.add_argument("--pieces", type=int, default=1000, help="the new pieces of a fresh run; at least 10")
    parser.add_argument("--finished", type=int, default=100_000, help="the finished pieces; from 10 to 100,000")
    parser.add_argument("--workers", type=int, default=len(os.sched_getaffinity(0)), help="the pieces that run at once")
    parser.add_argument("--rounds", type=int, default=3, help="the turns of each program in a comparison")
    options = parser.parse_args()
    for part in set(options.parts).difference(parts):
        parser.error(f"{part} is not one of the parts: {' '.join(parts)}")
    if options.pieces < 10 or not 10 <= options.finished <= 100_000 or min(options.workers, options.rounds) < 1:
        parser.error("a number is out of range")
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that it cleans up
    # Agents detach themselves. They become children of this process, so that their CPU time can be counted.
    if ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) != 0:
        sys.exit("this process cannot adopt the agents")
    with new_account():
        for part in options.parts:
            parts[part](options)


if __name__ == "__main__":
    main()
