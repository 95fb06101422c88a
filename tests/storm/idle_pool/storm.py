# SPDX-License-Identifier: Apache-2.0
"""Submits jobs to an idle pool one at a time, and compares what they get with model.py.

A deck has a card for each pair of an operation and a way to end. In the round of a card, a holder takes what the
operation needs, and ends in that way. The next job then performs the operation. Most rounds wait for a lease, so the
cards are dealt to several pools, which play at the same time.

No random choice depends on an outcome or on a clock, so a seed gives the same rounds again.
"""

import argparse
import itertools
import math
import random
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import List, NamedTuple, Optional, Set

from job import Failure, Job
from model import LOCK, ONCE_N, OPERATIONS, REFUSED, Model, Operation, Outcome

ENDS = ["exit", "SIGTERM", "SIGKILL"]
# Each form of a job script has another process that gets SIGTERM, or another lifetime of the agent.
FORMS = {"exec": "exec {}", "script": "{}; exit", "job": "exec paxctl job -- {}"}
# A job of a series sleeps for this many seconds. Its voter should end before its second regular check of the leases.
SHORT_JOB = 0.05
SERIES_LEASES = 1.1  # The voter adds a small margin to a lease.


class Card(NamedTuple):
    operation: Operation
    end: str
    meets_holder: bool  # The operation is also performed while the holder lives.


class Task(NamedTuple):
    operation: Operation
    node: Path
    form: str


class Storm:
    """Plays the cards of one pool. Its jobs work in a directory that is named after the pool."""

    def __init__(self, pool: str, seed: int, lease: float, nodes: List[Path]) -> None:
        self.pool = pool
        self.random = random.Random(f"{seed} {pool}")
        self.lease = lease
        self.nodes = nodes
        self.model = Model(Path(pool, "model"))
        self.log = open(Path(pool, "log"), "a", buffering=1)
        self.began = time.monotonic()
        self.numbers = itertools.count(1)
        self.piece = ""
        self.killed_counts = 0
        self.seen: Set[str] = set()

    def read_voter_log(self) -> List[str]:
        parts = sorted(Path(".paxshm", self.pool).glob("log.voter*"), reverse=True)  # The part log.voter.old is first.
        return [line for part in parts for line in part.read_text().splitlines()]

    def find_ended_leases(self) -> Set[str]:
        return {line for line in self.read_voter_log() if "event=host-down" in line or "event=host-silent" in line}

    # ---- single jobs ----

    def start(self, node: Path, script: str, purpose: str) -> Job:
        number = next(self.numbers)
        print(f"{time.monotonic() - self.began:6.1f} s  job {number} on {node.name}, {purpose}", file=self.log)
        return Job(number, node, script, self.log, PAXSHM_POOL=self.pool, PIECE=self.piece)

    def submit(self, task: Task, role: str) -> Job:
        script = FORMS[task.form].format(task.operation.command)
        return self.start(task.node, script, f"{role}: {task.operation.name} ({task.form})")

    def expect(self, job: Job, task: Task, line: str) -> Outcome:
        """Checks the line that the job has printed, and returns the model's outcome."""
        if task.operation.resource == "counter" and line.isdigit():
            self.model.skip_to(int(line), self.killed_counts)
            self.killed_counts = 0
        expected = self.model.begin(job.number, task.operation, task.node.name, self.piece)
        if line != expected.line:
            got = Outcome(line, job.end("exit"))
            raise Failure(f"job {job.number} has {got}, but flock and plain files give {expected}")
        return expected

    def end(self, job: Job, task: Task, expected: Outcome, how: str = "exit") -> None:
        status = job.end(how)
        if how == "exit" and status != expected.status:
            raise Failure(f"job {job.number} has exited with {status}, but the model gives {expected.status}")
        if how == "exit" and task.operation.resource == "piece" and expected.line:
            self.model.finish(self.piece)
        self.model.end(job.number)

    def run(self, task: Task, role: str) -> Outcome:
        job = self.submit(task, role)
        expected = self.expect(job, task, job.read_line())
        self.end(job, task, expected)
        return expected

    def run_chore(self, node: Path, command: str) -> None:
        status = self.start(node, f"exec {command}", command).end("exit")
        if status:
            raise Failure(f"{command} has exited with {status}")

    # ---- rounds ----

    def draw(self, operations: List[Operation], nodes: List[Path]) -> Task:
        operation, node, form = (self.random.choice(operations), self.random.choice(nodes),
                                 self.random.choice(list(FORMS)))
        return Task(operation, node, "job" if operation.resource == "starter" else form)  # Only that has a starter.

    def kill_stray(self) -> None:
        """Kills a job at any moment of its start, and leaves what it has taken to some later round.

        It takes no permits: a try does not wait for a dead job's permit if a living job holds the other one.
        """
        task = self.draw([o for o in OPERATIONS if not o.permits], self.nodes)
        job = self.submit(task, "killed early")
        time.sleep(self.random.uniform(0, 0.15))
        job.end("SIGKILL")
        self.killed_counts += task.operation.resource == "counter"

    def run_series(self, task: Task) -> None:
        """Runs `once -n`, which keeps its deadline. It may be refused until jobs have used the pool for a lease in all.

        Only the time that those jobs sleep is counted, so a slow machine makes the series use the pool for longer.
        """
        ended_before = self.find_ended_leases()
        job = self.submit(task, "first try")
        line = job.read_line()
        if line or job.end("exit") != REFUSED:
            self.end(job, task, self.expect(job, task, line))
            return
        self.seen.add("a series")
        for n in range(math.ceil(SERIES_LEASES * self.lease / SHORT_JOB)):
            self.run_chore(self.nodes[n % len(self.nodes)], f"paxctl once -n {self.piece}.{n} -- sleep {SHORT_JOB}")
        # A try asks the dead holder, and keeps its voter alive for long enough to end the lease itself. So only the log
        # shows whether the short jobs have done that.
        if self.find_ended_leases() <= ended_before:
            raise Failure("short jobs have used the pool for a lease, but the dead holder's lease has not ended")
        self.run(task, "last try")

    def play_round(self, card: Card) -> None:
        operation, end = card.operation, card.end
        holder = self.draw([o for o in OPERATIONS if o.excludes(operation)], self.nodes)
        rival: Optional[Task] = None
        if card.meets_holder or self.random.random() < 0.5:
            rivals = [o for o in OPERATIONS if o.resource == operation.resource and o != LOCK]  # That would wait.
            rival = self.draw([operation] if card.meets_holder and operation in rivals else rivals,
                              [node for node in self.nodes if node != holder.node])
        # A starter belongs to its node, so only a job on the holder's node can miss it.
        successor = self.draw([operation], [holder.node] if operation.resource == "starter" else self.nodes)

        job = self.submit(holder, f"holder until {end}")
        expected = self.expect(job, holder, job.read_line())
        if rival and self.run(rival, "rival").status == REFUSED:
            self.seen.add(f"a refusal of {rival.operation.name}")
        self.end(job, holder, expected, end)
        if operation == ONCE_N and end != "exit":
            self.run_series(successor)
        else:
            self.run(successor, "successor")
        self.seen.add(f"{operation.name} after {end}")

    def play(self, cards: List[Card]) -> bool:
        """Stops at the first difference from the model, and then prints the history and returns False."""
        try:
            self.run_chore(self.nodes[0], "paxctl value next 0")
            for n, card in enumerate(cards):
                self.piece = f"stray.{n}"
                if self.random.random() < 0.25:
                    self.kill_stray()
                self.piece = f"piece.{n}"
                self.play_round(card)
        except Failure as failure:
            history = Path(self.log.name).read_text().splitlines()
            print("\n".join([*self.read_voter_log()[-20:], *history[-60:], f"FAILED in {self.pool}: {failure}\n"]))
            return False
        return True


def shuffled_deck(operations: List[Operation], chance: random.Random) -> List[Card]:
    deck = []
    for operation in operations:
        meeting = chance.choice(ENDS)
        deck += [Card(operation, end, end == meeting) for end in ENDS]
    chance.shuffle(deck)
    return deck


def find_unseen(operations: List[Operation], storms: List[Storm]) -> Set[str]:
    wanted = {f"{o.name} after {end}" for o in operations for end in ENDS}
    wanted |= {f"a refusal of {o.name}" for o in operations if o.is_try}
    wanted |= {"a series"} if ONCE_N in operations else set()
    return wanted.difference(*(storm.seen for storm in storms))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, required=True)
    parser.add_argument("--decks", type=int, default=1)
    parser.add_argument("--only", default="", choices=["", *(o.name for o in OPERATIONS)], help="play only its cards")
    parser.add_argument("--lease", type=float, required=True, help="the lease of the pools, in seconds")
    parser.add_argument("--pools", nargs="+", required=True)
    parser.add_argument("--nodes", nargs="+", type=Path, required=True, help="the directories of the hosts")
    options = parser.parse_args()

    print(f"STORM_SEED={options.seed}")
    chance = random.Random(options.seed)
    operations = [o for o in OPERATIONS if options.only in ("", o.name)]
    cards = [card for _ in range(options.decks) for card in shuffled_deck(operations, chance)]
    storms = [Storm(pool, options.seed, options.lease, options.nodes) for pool in options.pools]
    hands = [cards[n::len(storms)] for n in range(len(storms))]
    with ThreadPoolExecutor(len(storms)) as threads:
        if not all(list(threads.map(Storm.play, storms, hands))):
            sys.exit(f"STORM_SEED={options.seed} plays these rounds again")
    unseen = find_unseen(operations, storms)
    if unseen:
        sys.exit(f"inconclusive: the storm has not seen {', '.join(sorted(unseen))}")
    print(f"{sum(next(storm.numbers) - 1 for storm in storms)} jobs agree with flock and plain files")


if __name__ == "__main__":
    main()
