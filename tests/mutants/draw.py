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
from typing import Iterator, List, NamedTuple, Optional, Tuple

Edit = Tuple[int, int, str]  # where a piece of the source begins and ends, and what replaces it


class Area(NamedTuple):
    sources: List[str]
    stages: List[List[str]]  # the cheapest come first; the tests of one stage run side by side


def suites(directory: str, *below: str) -> List[str]:
    return [os.path.join("build/tests", directory, name, "suites") for name in below or [""]]


def scripts(directory: str, names: str) -> List[str]:
    return [f"tests/cluster/{directory}{name}_test.sh" for name in names.split()]


AGENT = "tools/paxshmd/agent"
LOCKS = suites(AGENT, "locks", "names", "messages", "") + suites("lib/locks")
REPLICATION = suites(f"{AGENT}/replication", "", "observers", "pool", "voters")
SIMULATORS = ["build/sim --seeds 60 --failures 1"] + suites("sim") + suites("scale")
AREAS = [
    Area(["tools/paxshmd/pool/*.c"],
         [suites("tools/paxshmd/pool") + suites("sim"), scripts("pool/pool", "_faults _handover _limits _location"),
          scripts("pool/pool", "_cut _pause _tasks _waits") + scripts("", "pool/pool"),
          scripts("pool/pool", "_history _killed _mixed _previous") + ["tests/jobs/starters_test.sh"]]),
    Area([f"{AGENT}/locks/*.c"], [LOCKS[:1], LOCKS[1:] + REPLICATION, SIMULATORS]),
    Area([f"{AGENT}/replication/**/*.c"], [REPLICATION, LOCKS, SIMULATORS]),
    Area(["net/paxos/*.c"], [suites("net/paxos"), REPLICATION, SIMULATORS]),
    Area([f"tools/paxctl/supervise/{name}.c" for name in ("guard", "lease", "pause", "stall")],
         [suites("tools/paxctl/supervise") + ["build/tests/tools/paxctl/supervise/stall_test"],
          ["build/tests/cluster/locks/guard_test", "build/tests/cluster/names/run_test"] +
          scripts("", "locks/pause names/exec_lock names/program names/stop pool/pool_cancelled pool/pool_handover "
                  "pool/pool_pause")]),
]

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
TEST_JOBS=$# TEST_TIMEOUT=240 tests/run "$@" || :"""


def failures(clone: Path, tests: List[str]) -> List[str]:
    """A mutant may signal any process, or leave some running, so the tests get namespaces."""
    programs = [test.split()[0] for test in tests if test.startswith("build/")]
    run(clone, "make", "-s", "all", "python", "build/barrier", *programs)
    unshare = ["unshare", "--pid", "--net", "--kill-child", "--mount-proc"] + ["--map-root-user"] * (os.getuid() != 0)
    output = run(clone, *unshare, "sh", "-c", ISOLATED, "sh", *tests, check=False).stdout
    if not re.search(r"^\d+ passed", output, re.M):
        return tests
    return [test for test in tests if f"\nfailed: {re.sub('^build/', '', test)}\n" in output]


def finder(clone: Path, area: Area) -> Optional[str]:
    """Return a test that fails twice. A single failure may be due to the overloaded machine."""
    return next((test for stage in area.stages for test in failures(clone, stage) if failures(clone, [test])), None)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", default="1")
    parser.add_argument("--count", type=int, default=40)
    parser.add_argument("--jobs", type=int, default=3)
    parser.add_argument("directory", type=Path, help="gets the clones, and a patch for each survivor")
    parser.add_argument("patches", type=Path, nargs="*", help="are tried in place of new mutants")
    options = parser.parse_args()
    top = options.directory.resolve()
    os.environ.pop("MAKEFLAGS", None)
    os.environ.pop("MAKELEVEL", None)
    os.environ["BUILD"] = "build"

    first = top / "0"
    run(Path(), "git", "init", "-q", str(first))
    run(first, "git", "fetch", "-q", os.getcwd(), "HEAD")
    run(first, "git", "reset", "-q", "--hard", "FETCH_HEAD")
    for stage in sorted({tuple(stage) for area in AREAS for stage in area.stages}):
        for failed in failures(first, list(stage)):
            raise SystemExit(f"{failed} fails without any mutant")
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
                mutate(clone, AREAS[number % len(AREAS)], random.Random(patch.name))
            name, diff = run(clone, "git", "diff", "--name-only").stdout.strip(), run(clone, "git", "diff").stdout
            found = finder(clone, next(a for a in AREAS if any(clone / name in clone.glob(s) for s in a.sources)))
            if not found:
                patch.write_text(diff)
            print(f"caught    {patch.stem}  {name}  by {found}" if found else f"SURVIVED  {patch.stem}  {name}",
                  *re.findall(r"^[-+]\t.*", diff, re.M), sep="\n    ", flush=True)
            return bool(found)
        finally:
            run(clone, "git", "checkout", "-q", ".")
            clones.put(clone)

    with ThreadPoolExecutor(options.jobs) as threads:
        results = list(threads.map(is_caught, range(len(options.patches) or options.count)))
    print(f"random mutants: {sum(results)} of {len(results)} caught; the survivors are in {top}")


if __name__ == "__main__":
    main()
