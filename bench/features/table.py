# SPDX-License-Identifier: Apache-2.0
"""Times each feature through each interface, beside a baseline: make features-bench. See bench/README.md.

A probe is a program in one language. It reads a line "OPERATION COUNT SIZE N" and N lines with keys, runs the operation
COUNT times on the keys in turn, and prints the nanoseconds that this took.
"""

import argparse
import contextlib
import csv
import itertools
import os
import resource
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Dict, Iterator, List, NamedTuple, Sequence, Tuple

HERE, BUILD = Path(__file__).resolve().parent, Path(os.environ.get("BUILD", "build")).resolve()
PROBES = {
    "C": [str(BUILD / "features/c")],
    "C++": [str(BUILD / "features/cxx")],
    "Fortran": [str(BUILD / "features/fortran")],
    "Python": [sys.executable, "-B", str(HERE / "probe.py")],
    "asyncio": [sys.executable, "-B", str(HERE / "probe.py"), "asyncio"],
    "paxctl": [str(HERE / "probe.sh")],
}
ALL = tuple(PROBES)
BLOCKING = tuple(interface for interface in ALL if interface != "asyncio")
SAMPLES = 20  # of a cell, if its time allows
PAXCTL_KEYS_MAX = 64


class Feature(NamedTuple):
    name: str
    operation: str
    baseline: str
    unit: str  # what the size counts, which decides how a cell is prepared
    small: int
    interfaces: Sequence[str] = ALL
    places: Sequence[str] = ("job", "pool")
    is_cold: bool = False  # whether each operation gets new keys


FEATURES = [
    Feature("warm", "lock", "mutex", "keys", 1),
    Feature("rank", "lock", "mutex", "keys", 100, ["C"]),
    Feature("cold", "lock", "flock", "held locks", 1400, is_cold=True),
    Feature("several", "several", "lock", "keys at once", 10, places=("job", "pool", "nfs"), is_cold=True),
    Feature("file", "file", "flock", "descriptors", 100, places=("job", "pool", "nfs"), is_cold=True),
    Feature("semaphore", "permit", "flock", "permits", 10),
    Feature("counter", "count", "flock", "counters", 10, BLOCKING),
    Feature("once", "once", "stat", "directories", 3, BLOCKING),
    Feature("lookup", "find", "stat", "names", 100, BLOCKING),
    Feature("message", "send", "pipe", "bytes", 400, BLOCKING),
    Feature("call", "call", "pipe", "bytes", 400, BLOCKING),
    Feature("ls", "ls", "readdir", "held locks", 1400, ["C", "paxctl"]),
    Feature("json", "json", "ls", "held locks", 1400, ["paxctl"]),
]
NUMBERS = itertools.count()


def new_keys(n: int) -> List[str]:
    return [f"research.projects.climate.ensemble-0041.member-017.ocean-{next(NUMBERS):07}.nc" for _ in range(n)]


class Probe(subprocess.Popen):  # type: ignore[type-arg]
    def __init__(self, command: Sequence[str], environment: Dict[str, str], fds: Sequence[int] = ()) -> None:
        super().__init__(command, env=environment, cwd=environment["PWD"], pass_fds=fds, stdin=subprocess.PIPE,
                         stdout=subprocess.PIPE, universal_newlines=True)
        self.work = Path(environment["PWD"])

    def run(self, operation: str, count: int, keys: Sequence[str], size: int = 0) -> float:
        """Return the nanoseconds of one operation."""
        assert self.stdin and self.stdout
        print(f"{operation} {count} {size} {len(keys)}", *keys, sep="\n", file=self.stdin, flush=True)
        return int(self.stdout.readline() or sys.exit(f"{operation} has failed in {self.args!r}")) / count


@contextlib.contextmanager
def new_home(place: str) -> Iterator[str]:
    """Yield a home directory. All cells of a place share its pool, because creating one takes seconds."""
    with tempfile.TemporaryDirectory(dir="/dev/shm" if place == "nfs" else None) as home:
        for directory in ".paxshm", ".paxshm/mine":  # without it, paxshm would use the account's default pool
            Path(home, directory).mkdir(0o700)
        yield home


@contextlib.contextmanager
def agent(place: str, home: str) -> Iterator[Dict[str, str]]:
    """Run a job with one node in a new directory, and yield the environment of its programs."""
    with tempfile.TemporaryDirectory(dir=home) as work:
        environment = {"HOME": home, "PWD": work, "PATH": f"{BUILD}:{os.environ['PATH']}",
                       "PYTHONPATH": str(BUILD / "python"), "PAXSHM_JOB_INTERFACE": "lo", "PAXSHM_QUIET": "1"}
        if place != "job":
            environment["PAXSHM_POOL"] = home + "/.paxshm/mine"
        if place == "nfs":
            environment["LD_PRELOAD"] = str(BUILD / "features/slow_nfs.so")
        with Probe(["paxctl", "job", "--", "sh", "-c", "env; echo; cat"], environment) as job:
            assert job.stdout
            lines = itertools.takewhile(str.strip, job.stdout)
            yield dict(line.rstrip("\n").partition("=")[::2] for line in lines) or sys.exit("no job has started")


def prepare(feature: Feature, size: int, helper: Probe) -> List[str]:
    """Create what the size counts, and return the keys of the feature."""
    keys = new_keys(size if feature.unit in ("keys", "counters", "names", "held locks") else 1)
    if feature.unit == "directories":
        (helper.work / ("d/" * size)).mkdir(parents=True)
        keys = ["d/" * size + "done"]
        helper.run("once", 1, keys)
    elif feature.unit == "held locks":
        for start in range(0, size, 200):
            helper.run("hold", 1, keys[start:start + 200])
    elif feature.unit in ("counters", "names", "bytes"):
        helper.run({"counters": "zero", "names": "register", "bytes": "serve"}[feature.unit], len(keys), keys)
    if feature.baseline in ("stat", "readdir") and feature.unit != "directories":
        for key in keys:
            (helper.work / key).touch()
    return keys[:1] if feature.unit == "held locks" else keys


def samples(probe: Probe, operation: str, size: int, keys: List[str], batch_ns: float) -> Iterator[float]:
    """Yield the time of one operation in each batch. Without keys, each operation gets new ones."""
    is_paxctl = probe.args == PROBES["paxctl"]
    count = least = 1 if is_paxctl else len(keys) or 1
    most = {"several": 1, "send": 8}.get(operation, 10**6)  # the messages must fit into the mailbox
    width = min(size, PAXCTL_KEYS_MAX) if is_paxctl else size
    while True:
        batch = keys or new_keys(width if operation == "several" else count)
        for path in batch if operation == "file" else ():
            (probe.work / path).touch()
        each_ns = probe.run(operation, count, batch, size)
        if operation == "send":
            probe.run("call", 1, batch)
        count = max(least, min(int(batch_ns / each_ns), most))
        yield each_ns


def measure(feature: Feature, interface: str, size: int, keys: List[str], environment: Dict[str, str],
            seconds: float) -> Tuple[float, float]:
    """Return the median nanoseconds of the feature and of its baseline, which take turns."""
    with contextlib.ExitStack() as stack:
        files = [stack.enter_context(open(os.devnull)) for _ in range(size if feature.unit == "descriptors" else 0)]
        probe = other = stack.enter_context(Probe(PROBES[interface], environment, [file.fileno() for file in files]))
        if interface in ("C++", "Fortran") and feature.baseline != "lock":
            other = stack.enter_context(Probe(PROBES["C"], environment))
        if feature.name == "rank":
            probe.run("rank", 1, keys)
        batch_ns = seconds * 1e9 / SAMPLES / 2
        turns = zip(samples(probe, feature.operation, size, [] if feature.is_cold else keys, batch_ns),
                    samples(other, feature.baseline, size, [] if feature.baseline == "lock" else keys, batch_ns))
        next(turns)  # opens the sessions, and warms up
        end, pairs = time.monotonic() + seconds, [next(turns)]
        while time.monotonic() < end:
            pairs.append(next(turns))
    return statistics.median(pair[0] for pair in pairs), statistics.median(pair[1] for pair in pairs)


def shown(ns: float) -> str:
    unit, name = (1e6, "ms") if ns >= 999500 else (1e3, "us") if ns >= 999.5 else (1, "ns")
    return f"{ns / unit:.3g} {name}" if ns < 999.5e6 else f"{ns / 1e9:.2f} s"


def rows(feature: Feature, place: str, home: str, interfaces: Sequence[str], seconds: float) -> Iterator[List[object]]:
    cells: Dict[str, List[float]] = {interface: [] for interface in interfaces}
    for size in feature.small, 10 * feature.small:
        with agent(place, home) as environment, Probe(PROBES["C"], environment) as helper:
            keys = prepare(feature, size, helper)
            for interface in interfaces:
                cells[interface] += measure(feature, interface, size, keys, environment, seconds)
    for interface, (small, small_base, large, large_base) in cells.items():
        print(f"  {place:5}{interface:8}{shown(small):>10}{small / small_base:9.1f}{shown(large):>12}"
              f"{large / large_base:9.1f}", flush=True)
        yield [feature.name, place, interface, f"{feature.small} {feature.unit}", feature.baseline,
               *(round(ns) for ns in cells[interface])]


def selected(names: Sequence[str], words: Sequence[str]) -> List[str]:
    return [name for name in names if name in words] or list(names)


def main() -> None:
    known = [feature.name for feature in FEATURES], ["job", "pool", "nfs"], ALL
    parser = argparse.ArgumentParser(description="Times each feature through each interface, beside a baseline.")
    parser.add_argument("words", nargs="*", help="selects among: " + "; ".join(map(" ".join, known)))
    parser.add_argument("--seconds", type=float, default=0.15, help="for each cell (default: 0.15)")
    parser.add_argument("--small", type=int, help="replaces the smaller size of each feature")
    parser.add_argument("--save", default=os.devnull, help="a CSV file for the results")
    options = parser.parse_args()
    for word in set(options.words).difference(*known):
        parser.error(f"{word} is not a feature, a place or an interface")
    names, places, interfaces = (selected(names, options.words) for names in known)
    for interface in list(interfaces):
        if not Path(BUILD / "python/paxshm/_paxshm.abi3.so" if sys.executable in PROBES[interface]
                    else PROBES[interface][0]).exists():
            print(f"{interface} is left out, because its compiler or headers are missing.")
            interfaces.remove(interface)
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that it cleans up
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    table: List[List[object]] = [["feature", "place", "interface", "small", "baseline", "small_ns",
                                  "small_baseline_ns", "large_ns", "large_baseline_ns"]]
    with contextlib.ExitStack() as stack:
        homes = {place: stack.enter_context(new_home(place)) for place in places}
        for feature in FEATURES:
            feature = feature._replace(small=options.small or feature.small)
            wanted = [interface for interface in interfaces if interface in feature.interfaces]
            where = [place for place in places if place in feature.places]
            if feature.name in names and wanted and where:
                print(f"{feature.name}, with {feature.small} and {10 * feature.small} {feature.unit}:",
                      f"time, and ratio to {feature.baseline}")
                for place in where:
                    table += rows(feature, place, homes[place], wanted, options.seconds)
    with open(options.save, "w") as file:
        csv.writer(file, lineterminator="\n").writerows(table)


if __name__ == "__main__":
    main()
