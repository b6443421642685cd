"""Bank transfers and list appends on four writers that are killed, stopped and replaced.

Each writer notes a transaction in a journal file before it commits, and again with the outcome. The journals outlive
the processes, and are compared with the database at the end.
"""

from __future__ import annotations

import itertools
import json
import random
from collections import Counter
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from tests.shared.processes import Process, Processes, despite_retryable
from tests.shared.workloads import ACCOUNTS, OPENING_BALANCE
from tests.soak.workloads.graph import History, Seen
from tests.support import QUICK, count, eventually

WRITERS = 4
STOP_LEASE_S = 5
"""The product's default, which a healthy owner meets on a busy machine too. One that misses it is killed."""
COMMITS_BETWEEN_FAULTS = count(quick=3, full=10)
"""For each writer."""


@dataclass
class Attempt:
    """A transaction that has reached its commit."""

    began: int
    isolation: str
    work: dict[str, Any]
    outcome: str = "in doubt"
    ended: int | None = None


class Writers:
    """Four writers that run a workload."""

    def __init__(self, processes: Processes, journals: Path, workload: str, *, stops: bool) -> None:
        self.processes, self.journals, self.workload, self.stops = processes, journals, workload, stops
        self.numbers = itertools.count()
        self.live: dict[str, Process] = {}

    def run(self, faults: list[str]) -> None:
        """Starts the writers, applies each fault to the owner and to another writer, and ends the workload."""
        dice = random.Random(30)
        for _ in range(WRITERS):
            self.add()
        self.wait_for_commits()
        for fault in faults:
            self.strike(fault, owner=True, dice=dice)
            self.strike(fault, owner=False, dice=dice)
        for process in self.live.values():
            process.run("client.stop()")

    def add(self) -> None:
        name = f"w{next(self.numbers)}"
        if self.stops:
            process = self.processes.open_with_short_lease(STOP_LEASE_S, name=name, writers=WRITERS, takeover=True)
        else:
            process = self.processes.open(name=name, writers=WRITERS)
        process.run("from tests.shared.workloads import Client, prepare")
        despite_retryable(process, "prepare(db)")
        process.run("client = Client(db, workload, journal)", workload=self.workload, journal=self.journals / name)
        self.live[name] = process

    def instances(self) -> tuple[str, ...]:
        """The writers, as the first one sees them. All are asked, so that nobody waits for one that has died."""
        seen = [despite_retryable(process, "db.instances") for process in self.live.values()]
        return seen[0]

    def wait_for_commits(self) -> None:
        """Waits until each writer has made some more commits. Raises the error of one that has failed."""
        for name, process in self.live.items():
            goal = process.run("client.commits()") + COMMITS_BETWEEN_FAULTS
            assert eventually(lambda process=process, goal=goal: process.run("client.commits()") >= goal), name

    def strike(self, fault: str, *, owner: bool, dice: random.Random) -> None:
        assert eventually(lambda: len(self.instances()) == WRITERS)
        first, *others = self.instances()
        name = first if owner else dice.choice(others)
        process = self.live[name]
        if fault == "exit":
            process.run("client.stop()")
            process.exit()
        elif fault == "kill":
            process.kill()
        else:
            process.stop()
        del self.live[name]
        assert eventually(lambda: name not in self.instances())
        self.wait_for_commits()
        if process.has_ended():
            self.add()
        else:
            process.resume()
            self.live[name] = process
        self.wait_for_commits()


def attempts_in(journals: Path) -> dict[str, Attempt]:
    attempts = {}
    for journal in journals.iterdir():
        # A kill can cut off the last line.
        for line in journal.read_text().split("\n")[:-1]:
            name, what, *details = json.loads(line)
            if what == "committing":
                attempts[name] = Attempt(*details)
            elif name in attempts:
                attempts[name].outcome, attempts[name].ended = what, details[0]
    return attempts


def check_bank(process: Process, attempts: dict[str, Attempt]) -> None:
    ledger = Counter(row["attempt"] for row in process.run("db.scan('ledger').to_dicts()"))
    assert [name for name, times in ledger.items() if times > 1] == [], "applied twice"
    outcomes = {name: attempt.outcome for name, attempt in attempts.items()}
    assert [name for name in outcomes if outcomes[name] == "committed" and name not in ledger] == [], "lost"
    assert [name for name in ledger if outcomes[name] == "refused"] == [], "applied despite a retryable error"
    expected = dict.fromkeys(range(ACCOUNTS), OPENING_BALANCE)
    for name in ledger:
        transfer = attempts[name].work
        expected[transfer["source"]] -= transfer["amount"]
        expected[transfer["target"]] += transfer["amount"]
    assert process.run("balances()") == expected


def check_append(process: Process, attempts: dict[str, Attempt]) -> None:
    lists = {row["id"]: json.loads(row["numbers"]) for row in process.run("db.scan('lists').to_dicts()")}
    # The checker reports a value of a refused transaction as G1a.
    seen = [
        Seen(attempt.began, attempt.ended, attempt.isolation, attempt.work["reads"], attempt.work["appends"])
        for attempt in attempts.values()
        if attempt.outcome != "refused"
    ]
    assert lists
    History(seen, lists).check()


@pytest.mark.parametrize(
    "faults",
    [
        pytest.param(["exit"], id="exits"),
        pytest.param(["kill"] if QUICK else ["kill", "exit", "kill"], id="kills", marks=pytest.mark.crash),
        pytest.param(["stop"], id="stops", marks=pytest.mark.crash),
    ],
)
@pytest.mark.parametrize(
    ("workload", "check"), [("bank", check_bank), ("append", check_append)], ids=["bank", "append"]
)
def test_four_writers_under_faults(
    processes: Processes, tmp_path: Path, workload: str, check, faults: list[str]
) -> None:
    journals = tmp_path / "journals"
    journals.mkdir()
    writers = Writers(processes, journals, workload, stops="stop" in faults)
    writers.run(faults * int(count(quick=1, full=8)))
    if not writers.stops:
        for process in writers.live.values():
            check(process, attempts_in(journals))
    # The same must be in storage.
    processes.kill_all()
    check(processes.open(shared=False), attempts_in(journals))
