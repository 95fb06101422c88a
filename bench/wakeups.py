# SPDX-License-Identifier: Apache-2.0
"""wakeups.py [SECONDS]: how often paxshm's processes interrupt this node, compared with slurmstepd.

It watches slurmstepd, and your own processes of paxshm, for SECONDS (60). For each, it prints the wake-ups per second
of all its threads, and the mean CPU time of a wake-up. It needs no root, and reads /proc only before and after that
time. If /proc hides the processes of other users, slurmstepd is missing.

    paxctl job -- srun python3 bench/wakeups.py

These figures are from idle jobs under Slurm 22.05 with jobacct_gather/linux, on the four nodes of tests/jobs/nodes. The
last two rows are from jobs on one node.

    process                                      wake-ups per second   CPU time of each
    slurmstepd of each step, for comparison      1.1                   45 us
    agent: observer; follower; leader            1.3; 3.1; 5.4         150; 120; 160 us
    keeper                                       2.0                   80 us
    starter                                      0.14                  60 us
    guard of paxctl lock                         2.0                   90 us
    agent with 128 programs and without pidfds   3.5                   1,050 us
    paxshmd --job, which wakes only in a pool    9.9                   80 us

The keepers wake at the same times of the wall clock, at the latest 16 s after their start. Agents without pidfds, as on
RHEL 8, check their programs at each full second, which is most of their CPU time. A pool's members are not aligned,
because they would all reach the file server together.
"""

import os
import sys
import time
from pathlib import Path
from typing import Dict, NamedTuple, Optional

# Guards and their like replace their command line with a name from lib/process/process_role.h.
OUR_PROGRAMS = ("paxshmd", "paxctl", "lock-guard", "no-pause-guard", "name-guard", "ensure-guard", "name-watcher",
                "paxctl-ensure")


class Thread(NamedTuple):
    command: str
    wakeups: int
    cpu_ns: int


def command_of(process: Path) -> Optional[str]:
    """Returns the first two words of the command line, or None if the process is not to be watched."""
    words = (process / "cmdline").read_text(errors="replace").replace("\0", " ").split() or [""]
    program = os.path.basename(words[0])
    is_ours = program.rstrip(":") in OUR_PROGRAMS and process.stat().st_uid == os.getuid()
    return " ".join([program] + words[1:2]) if is_ours or program == "slurmstepd:" else None


def read_thread(command: str, task: Path) -> Thread:
    # A thread that has gone to sleep once more has also been woken once more.
    switches = (task / "status").read_bytes().split(b"\nvoluntary_ctxt_switches:")[1]
    return Thread(command, int(switches.split()[0]), int((task / "schedstat").read_text().split()[0]))


def read_processes() -> Dict[int, Dict[str, Thread]]:
    """Returns the threads of the watched processes, by pid and thread id."""
    processes = {}
    for process in Path("/proc").glob("[0-9]*"):
        try:
            command = command_of(process)
            if command:
                processes[int(process.name)] = {t.name: read_thread(command, t) for t in (process / "task").iterdir()}
        except OSError:  # the process has ended, or /proc hides it
            pass
    return processes


def main(seconds: float) -> None:
    began = time.monotonic()
    before = read_processes()
    time.sleep(seconds)
    after = read_processes()
    seconds = time.monotonic() - began

    node, lines = os.uname().nodename, []
    for pid in sorted(before.keys() & after.keys()):
        pairs = [(before[pid][tid], after[pid][tid]) for tid in before[pid].keys() & after[pid].keys()]
        wakeups = sum(new.wakeups - old.wakeups for old, new in pairs)
        each_us = sum(new.cpu_ns - old.cpu_ns for old, new in pairs) / 1e3 / max(wakeups, 1)
        if pairs:
            lines.append(f"{node} {pid:7} {wakeups / seconds:7.2f} /s {each_us:6.0f} us each  {pairs[0][0].command}\n")
    if not lines:
        sys.exit(f"wakeups.py: found no process of paxshm or slurmstepd on {node}; run this inside paxctl job")
    sys.stdout.write("".join(lines))


if __name__ == "__main__":
    try:
        (duration,) = [float(word) for word in sys.argv[1:]] or [60]
    except ValueError:
        duration = 0
    if not 0 < duration < float("inf"):
        sys.exit(__doc__)
    main(duration)
