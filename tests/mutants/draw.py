#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Draws random mutants of the last commit, and runs the tests that should notice each. README.md has the method."""

import argparse
import os
import queue
import random
import re
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Dict, Iterator, List, NamedTuple, Optional, Tuple

Edit = Tuple[int, int, str]  # where a piece of the source begins and ends, and what replaces it


class Area(NamedTuple):
    sources: List[str]
    stages: List[List[str]]  # the cheapest come first; the tests of one stage run side by side


def suites(directory: str, *below: str) -> List[str]:
    return [os.path.join("build/tests", directory, name, "suites") for name in below or [""]]


def scripts(directory: str, names: str) -> List[str]:
    return [f"tests/cluster/{directory}{name}_test.sh" for name in names.split()]


def cluster(directory: str, names: str) -> List[str]:
    return [f"build/tests/cluster/{directory}{name}_test" for name in names.split()]


def python(names: str) -> List[str]:
    return [f"tests/python/python_test.sh {name}_test" for name in names.split()]


AGENT = "tools/paxshmd/agent"
LOCKS = suites(AGENT, "locks", "names", "messages", "") + suites("lib/locks")
REPLICATION = suites(f"{AGENT}/replication", "", "observers", "pool", "voters")
SIMULATORS = ["build/sim --seeds 60 --failures 1"] + suites("sim") + suites("scale")
LIB_LOCKS = suites("lib/locks") + ["build/tests/lib/locks/file_cache_test"]
AREAS = {
    "pool": Area(["tools/paxshmd/pool/*.c"], [
        suites("tools/paxshmd/pool") + suites("sim"), scripts("pool/pool", "_faults _handover _limits _location"),
        scripts("pool/pool", "_cut _pause _tasks _waits") + scripts("", "pool/pool"),
        scripts("pool/pool", "_history _killed _mixed _previous") + ["tests/jobs/starters_test.sh"]]),
    "locks": Area([f"{AGENT}/locks/*.c"], [LOCKS[:1], LOCKS[1:] + REPLICATION, SIMULATORS]),
    "replication": Area([f"{AGENT}/replication/**/*.c"], [REPLICATION, LOCKS, SIMULATORS]),
    "paxos": Area(["net/paxos/*.c"], [suites("net/paxos"), REPLICATION, SIMULATORS]),
    "guard": Area([f"tools/paxctl/supervise/{name}.c" for name in ("guard", "lease", "pause", "stall")], [
        suites("tools/paxctl/supervise") + ["build/tests/tools/paxctl/supervise/stall_test"],
        cluster("", "locks/guard names/run") + scripts("", "locks/pause names/exec_lock names/program names/stop") +
        scripts("pool/pool", "_cancelled _handover _pause")]),
    "library": Area(["lib/locks/*.c"], [
        LIB_LOCKS, suites("lib", "", "session", "names") + ["build/tests/lib/group/group_test"],
        cluster("locks/", "async convert deadlock readers semaphore values"),
        cluster("locks/", "kill lease parity tokens uncertain") + scripts("tools/paxctl_", "files permits values"),
        python("deadlock file_lock interrupt lock semaphore thread value") + SIMULATORS[:1]]),
    "messages": Area(["lib/messages/*.c", f"{AGENT}/messages/*.c"], [
        suites("lib/messages") + suites(AGENT, "messages"),
        suites(AGENT, "", "names") + suites("lib", "", "names", "session") + suites("tools/paxshmd/io"),
        cluster("", "messages/message names/names locks/parity") + scripts("messages/", "message name_call"),
        python("names signal") + SIMULATORS[:1]]),
    "names": Area(["lib/names/*.c", f"{AGENT}/names/*.c", "tools/paxctl/starter/*.c",
                   "tools/paxshmd/keeper/starter_guard.c"], [
        suites("lib/names") + suites(AGENT, "names") + suites("tools/paxctl/starter"),
        cluster("names/", "ensure names placement run") + scripts("names/", "ensure exec names starter"),
        scripts("names/", "exec_lock program stop") + scripts("messages/", "name_call") +
        python("names placement starter"), ["tests/jobs/starters_test.sh"] + SIMULATORS[:1]]),
    "files": Area(["lib/file/*.c"], [
        ["build/tests/lib/file/marker_test", "build/tests/lib/file/nfs_test"] + LIB_LOCKS,
        suites("lib") + suites("tools/paxshmd/disk") + scripts("tools/", "check paxctl_files") +
        python("file_lock filelock_hook once")]),
    "links": Area(["net/link/*.c"], [
        suites("net/link"), suites("tools/paxshmd/io", "", "peers") + cluster("network/", "badpeer strangers tap"),
        cluster("network/", "addresses netns observers") + scripts("network/", "first_key keys tls") +
        scripts("", "voters/clone pool/pool")]),
}

# ---- edits ----

NO_CODE = re.compile(r'/\*.*?\*/|"(?:\\.|[^"\\])*"|\'(?:\\.|[^\'\\])*\'|^#(?:\\\n|[^\n])*|\bASSERT\(.*?\);',
                     re.S | re.M)
COMPARISONS = {"==": "!=", "!=": "==", "<": "<=", "<=": "<", ">": ">=", ">=": ">"}


def code_of(source: Path) -> str:
    """Comments become spaces, and what must not change becomes @. All else keeps its offset."""
    return NO_CODE.sub(lambda match: re.sub(".", " " if match[0][0] == "/" else "@", match[0]), source.read_text())


def comparisons(code: str) -> Iterator[Edit]:
    for match in re.finditer(r"(?<= )([<>]=?|[=!]=)(?=\s)", code):
        yield match.start(), match.end(), COMPARISONS[match[0]]


def statements(code: str) -> Iterator[Edit]:
    simple = r"(?!(?:if|else|for|while|do|switch|case)\b)[\w*(][^;{}]*"
    for match in re.finditer(r"(?:[;{})]|else)\s*\n\t+(?=(" + simple + ");)", code):
        yield match.start(1), match.end(1), ""


def operands(code: str) -> Iterator[Edit]:
    """Each edit drops the operand before or after an && or an ||."""
    tokens = list(re.finditer(r"&&|\|\||[][(){},;?:]|\breturn\b|(?<![=!<>])=(?!=)", code))
    for index, operator in enumerate(tokens):
        if operator[0] not in ("&&", "||"):
            continue
        for others, opening, closing in (tokens[index + 1:], "([{", ")]}"), (tokens[:index][::-1], ")]}", "([{"):
            depth = 0
            for other in others:
                depth += (other[0] in opening) - (other[0] in closing)
                if depth < 0 or (depth == 0 and other[0] not in closing and (operator[0], other[0]) != ("||", "&&")):
                    yield min(operator.start(), other.end()), max(operator.end(), other.start()), ""
                    break


# ---- one mutant in one clone ----

def run(clone: Path, *command: str, check: bool = True) -> "subprocess.CompletedProcess[str]":
    result = subprocess.run(command, cwd=clone, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                            stderr=subprocess.STDOUT, universal_newlines=True, errors="replace")
    if check and result.returncode:
        raise SystemExit(f"{' '.join(command)} failed in {clone}:\n{result.stdout}")
    return result


def machine_code(clone: Path, source: Path) -> Optional[bytes]:
    """Return None if the source is no valid C."""
    target = f"build/{source.relative_to(clone).with_suffix('.o')}"
    result = run(clone, "make", "-s", target, check=False)
    if result.returncode or re.search("-Wreturn-type|uninitialized", result.stdout):
        return None
    run(clone, "objcopy", "--strip-debug", target, "build/stripped.o")
    return (clone / "build/stripped.o").read_bytes()


def mutate(clone: Path, area: Area, dice: random.Random) -> None:
    """Draw a kind of edit, and then edits of that kind until one changes the machine code."""
    kind = dice.choice([comparisons, statements, operands])
    edits = [(source, edit) for pattern in area.sources for source in sorted(clone.glob(pattern))
             for edit in kind(code_of(source))]
    for source, (begin, end, new) in dice.sample(edits, len(edits)):
        text, original = source.read_text(), machine_code(clone, source)
        source.write_text(text[:begin] + new + "\n" * text.count("\n", begin, end) + text[end:])
        if machine_code(clone, source) not in (None, original):
            return
        source.write_text(text)


# Criterion names its socket and its shared memory after the pid, which another PID namespace may have, too.
ISOLATED = """set -e; ip link set lo up; mount -t tmpfs shm /dev/shm
rm -rf build/tmp; mkdir -m 1777 build/tmp; mount --bind build/tmp /tmp
mkdir -p "$PWD"; mount --no-canonicalize --bind . "$PWD"; cd "$PWD"
CRITERION_FAIL_FAST=1 TEST_JOBS=$# TEST_TIMEOUT=240 tests/run "$@" || :"""


def failures(clone: Path, tests: List[str]) -> Dict[str, str]:
    """Return each failed test with its reason. The tests run in namespaces, because a mutant may signal any process."""
    programs = [test.split()[0] for test in tests if test.startswith("build/")]
    run(clone, "make", "-s", "all", "python", "build/barrier", *programs)
    unshare = ["unshare", "--pid", "--net", "--kill-child", "--mount-proc"] + ["--map-root-user"] * (os.getuid() != 0)
    output = run(clone, *unshare, "sh", "-c", ISOLATED, "sh", *tests, check=False).stdout
    if not re.search(r"^\d+ passed", output, re.M):
        return dict.fromkeys(tests, "")
    reasons = dict(re.findall(r"^failed: (.*)((?:\n {8}.*)*)", output, re.M))
    return {test: reasons[name] for test in tests for name in [re.sub("^build/", "", test)] if name in reasons}


def finder(clone: Path, area: Area) -> Optional[str]:
    """Return a test that fails twice, and why. A single failure may be due to an overloaded machine."""
    return next((test + reason for stage in area.stages for test in failures(clone, stage)
                 for reason in failures(clone, [test]).values()), None)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", default="1")
    parser.add_argument("--count", type=int, default=40)
    parser.add_argument("--areas", default="", help=f"some of: {' '.join(AREAS)}")
    parser.add_argument("--jobs", type=int, default=3)
    parser.add_argument("directory", type=Path, help="gets the clones, and a patch for each mutant")
    parser.add_argument("patches", type=Path, nargs="*", help="are tried in place of new mutants")
    options = parser.parse_args()
    if not set(options.areas.split()) <= set(AREAS):
        parser.error(f"the areas are: {' '.join(AREAS)}")
    areas = [AREAS[name] for name in options.areas.split() or AREAS]
    top = options.directory.resolve()
    os.environ.pop("MAKEFLAGS", None)
    os.environ.pop("MAKELEVEL", None)
    os.environ["BUILD"] = "build"

    first = top / "0"
    run(Path(), "git", "init", "-q", str(first))
    run(first, "git", "fetch", "-q", os.getcwd(), "HEAD")
    run(first, "git", "reset", "-q", "--hard", "FETCH_HEAD")
    for stage in sorted({tuple(stage) for area in areas for stage in area.stages}):
        for failed, reason in failures(first, list(stage)).items():
            raise SystemExit(f"{failed} fails without any mutant{reason}")
    clones: "queue.Queue[Path]" = queue.Queue()
    clones.put(first)
    for number in range(1, options.jobs):
        shutil.rmtree(top / str(number), ignore_errors=True)
        clones.put(shutil.copytree(first, top / str(number), symlinks=True, ignore=lambda *_: ["tmp"]))

    def is_caught(number: int) -> bool:
        clone = clones.get()
        try:
            if options.patches:
                patch = options.patches[number].resolve()
                run(clone, "git", "apply", str(patch))
            else:
                patch = top / f"{options.seed}-{number}.patch"
                mutate(clone, areas[number % len(areas)], random.Random(patch.name))
            name, diff = run(clone, "git", "diff", "--name-only").stdout.strip(), run(clone, "git", "diff").stdout
            patch.write_text(diff)
            found = finder(clone, next(a for a in areas if any(clone / name in clone.glob(s) for s in a.sources)))
            print(f"caught    {patch.stem}  {name}  by {found}" if found else f"SURVIVED  {patch.stem}  {name}",
                  *re.findall(r"^[-+]\t.*", diff, re.M), sep="\n    ", flush=True)
            return bool(found)
        finally:
            run(clone, "git", "checkout", "-q", ".")
            clones.put(clone)

    with ThreadPoolExecutor(options.jobs) as threads:
        results = list(threads.map(is_caught, range(len(options.patches) or options.count)))
    print(f"random mutants: {sum(results)} of {len(results)} caught; their patches are in {top}")


if __name__ == "__main__":
    main()
