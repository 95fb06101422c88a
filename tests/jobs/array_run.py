# SPDX-License-Identifier: Apache-2.0
"""Submits the array of pool_array.sh, cancels some of its tasks, and checks what the tasks have logged.

A waiter that is killed just as its grant comes costs a lease, because nothing can tell it from a holder. So the holder
keeps the lock until the cancelled waiter's job has ended, and releases it directly afterwards.
"""

import argparse
import fcntl
import os
import random
import subprocess
import sys
import time
from pathlib import Path
from typing import Callable, Dict, Iterator, List, NamedTuple, Optional

KINDS = ["lock", "python", "workers", "job"]
WIDTH = 5  # so many tasks run at once
PATIENCE = 300  # seconds without any progress; it only guards against a hang


class Event(NamedTuple):
    at: float
    task: int
    what: str


Steps = Dict[int, Dict[str, float]]  # for each task, when it first logged each step


def read_events() -> List[Event]:
    lines = Path("events").read_text().split("\n")[:-1]
    return [Event(float(at), int(task), what) for at, task, what in map(str.split, lines)]


def read_steps() -> Steps:
    steps: Steps = {}
    for event in read_events():
        steps.setdefault(event.task, {}).setdefault(event.what, event.at)
    return steps


def tasks_with(steps: Steps, what: str, *but_not: str) -> List[int]:
    return sorted(task for task, seen in steps.items() if what in seen and not seen.keys() & but_not)


def output_of(*command: str) -> str:
    return subprocess.check_output(command, universal_newlines=True).strip()


def wait_until(what: str, condition: Callable[[], object]) -> None:
    """Each step that a task logs for the first time restarts the time limit."""
    progress, deadline = -1, 0.0
    while not condition():
        logged = sum(map(len, read_steps().values()))
        if logged != progress:
            progress, deadline = logged, time.monotonic() + PATIENCE
        if time.monotonic() > deadline:
            sys.exit(f"FAILED: {what}: no progress for {PATIENCE} seconds")
        time.sleep(0.05)


# ---- the run ----


def submit(options: argparse.Namespace, rng: random.Random) -> str:
    """Writes a line of the plan for each task, and returns the array's job id."""
    with open("plan", "w") as plan:
        for i in range(options.tasks):
            kind = "flock" if options.way == "flock" else KINDS[i % len(KINDS)]
            seconds = rng.uniform(0, 0.8), rng.uniform(0.1, 0.6), rng.uniform(0, 0.8)
            print(kind, options.build, *(f"{s:.2f}" for s in seconds), file=plan)
    output_of("as-user", "sh", "-c", "touch events cancelling && echo 0 >counter")
    return output_of("as-user", "env", f"PAXSHM_POOL={os.getcwd()}/pool", "sbatch", "--parsable", "--output=output",
                     "--open-mode=append", f"--array=1-{options.tasks}%{WIDTH}", "/run/nodes/bin/task")


def holder() -> Optional[int]:
    return next(iter(tasks_with(read_steps(), "got", "done", "cancelled")), None)


def waiters() -> List[int]:
    """Returns the tasks that have waited for a moment, so that most of them have joined the pool and are queued."""
    steps = read_steps()
    return [task for task in tasks_with(steps, "asks", "got", "cancelled") if steps[task]["asks"] < time.time() - 0.3]


def cancel(array: str, is_holder: bool, rng: random.Random) -> None:
    """Cancels the holder or one of its waiters, and waits for the end of that job."""
    def keep_holder() -> bool:
        fcntl.flock(cancelling, fcntl.LOCK_EX)
        if holder():
            return True
        fcntl.flock(cancelling, fcntl.LOCK_UN)
        return False

    with open("cancelling") as cancelling:
        wait_until("a task holds the lock", keep_holder)
        if is_holder:
            victim = holder()
            wait_until("the holder writes", lambda: victim in tasks_with(read_steps(), "wrote"))
        else:
            wait_until("a task waits", waiters)
            victim = rng.choice(waiters())
        output_of("scancel", f"{array}_{victim}")
        wait_until(f"task {victim} ends", lambda: not output_of("squeue", "-h", "-j", f"{array}_{victim}"))
        with open("events", "a") as events:
            events.write(f"{time.time():f} {victim} cancelled\n")


def run(options: argparse.Namespace) -> Dict[int, str]:
    """Returns the state in which each task has ended."""
    rng = random.Random(options.seed)
    array = submit(options, rng)
    # A cancellation is due when so many tasks have asked. The last tasks are spared, because they may have no waiter.
    due = rng.sample(range(1, options.tasks - 2 * WIDTH), options.waiters + options.holders)
    for asked in sorted(due):
        wait_until(f"{asked} tasks ask", lambda: len(tasks_with(read_steps(), "asks")) >= asked)
        cancel(array, asked in due[:options.holders], rng)
    wait_until("the last task asks", lambda: len(tasks_with(read_steps(), "asks")) == options.tasks)
    wait_until("the array ends", lambda: not output_of("squeue", "-h", "-j", array))
    lines = output_of("squeue", "-h", "-r", "-t", "all", "-j", array, "-o", "%K %T").splitlines()
    return {int(task): state for task, state in map(str.split, lines)}


# ---- the results ----


def longest_wait_at_free_lock(steps: Steps) -> float:
    """A task's wait at a free lock is all the time between its request and its grant in which no task held the lock."""
    held = [(seen["got"], seen.get("done") or seen["cancelled"]) for seen in steps.values() if "got" in seen]
    waits = [(seen["asks"], seen.get("got") or seen["cancelled"]) for seen in steps.values()]
    return max(end - start - sum(max(0, min(done, end) - max(got, start)) for got, done in held)
               for start, end in waits)


def count_in_log(event: str) -> int:
    return sum(log.read_text().count(f"event={event} ") for log in Path("pool").glob("log.*"))


def broken_exclusion() -> Iterator[str]:
    """Uses only the order of the log, and no times."""
    latest = None
    for event in read_events():
        if event.what == "got":
            latest = event.task
        elif event.what in ("wrote", "done") and event.task != latest:
            yield f"task {event.task} held the lock together with task {latest}"


def lost_grants(steps: Steps) -> Iterator[str]:
    """A lock that is granted to a dead job stays there for a lease, and its next holder gets the owner-died flag."""
    holders = [event.task for event in read_events() if event.what == "got"]
    for previous, task in zip(holders, holders[1:]):
        if "owner-died" in steps[task] and "done" in steps[previous]:
            yield f"the lock went to a dead job between the tasks {previous} and {task}"


def failures(options: argparse.Namespace, states: Dict[int, str], steps: Steps) -> Iterator[str]:
    yield from broken_exclusion()
    count = int(Path("counter").read_text())
    if count != options.tasks - options.waiters:
        yield f"the counter is {count}, not {options.tasks - options.waiters}"
    for task in range(1, options.tasks + 1):
        if states.get(task) != ("CANCELLED" if "cancelled" in steps[task] else "COMPLETED"):
            yield f"task {task} has ended as {states.get(task)}"
    if len(tasks_with(steps, "cancelled", "got")) != options.waiters:
        yield "a cancelled waiter has run under the lock"
    if len(tasks_with(steps, "got", "done")) != options.holders:
        yield "a cancelled holder has finished its work"
    if options.way == "pool" and count_in_log("journal.restored") < options.tasks // 10:
        yield "the voter has hardly moved"
    yield from lost_grants(steps)
    if not options.holders:  # a cancelled holder also keeps the name of its node's starter for a lease
        yield from (f"paxctl exec has failed in task {task}" for task in tasks_with(steps, "exec-failed"))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--with", dest="way", choices=["pool", "serve", "flock"], required=True)
    parser.add_argument("--tasks", type=int, required=True)
    parser.add_argument("--seed", type=int, required=True)
    parser.add_argument("--waiters", type=int, required=True, help="how many tasks are cancelled while they wait")
    parser.add_argument("--holders", type=int, default=0, help="how many are cancelled while they hold the lock")
    parser.add_argument("--build", required=True)
    options = parser.parse_args()

    states = run(options)
    steps = read_steps()
    print(f"{options.way}: counted {Path('counter').read_text()} in {options.tasks} tasks;",
          f"cancelled {options.waiters} waiters and {options.holders} holders;",
          f"{count_in_log('journal.restored')} voters, {count_in_log('host-down')} expired leases;",
          f"paxctl exec: {len(tasks_with(steps, 'exec'))} succeeded, {len(tasks_with(steps, 'exec-failed'))} failed;",
          f"longest wait at a free lock: {longest_wait_at_free_lock(steps):.1f} s")
    found = sorted(set(failures(options, states, steps)))
    for failure in found:
        print("FAILED:", failure)
    sys.exit(bool(found))


if __name__ == "__main__":
    main()
