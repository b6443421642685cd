"""Bank transfers and list appends, while writers and nodes are killed, stopped and wiped.

Two processes contend for the writer's role, or both write in shared mode. Their journals are
compared with the database at the end.
"""

from __future__ import annotations

import itertools
import random
import signal
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest

from tests.distributed.deployment import NAMES, ZONES, Deployment, kill
from tests.shared.test_workloads import attempts_in, check_append, check_bank
from tests.support import count, eventually

COMMITS_BETWEEN_FAULTS = 10


class Faults:
    """Each method is one fault. It returns once commits have gone on despite it, and it is over."""

    def __init__(self, cluster: Deployment, workload: str, mode: str = "exclusive") -> None:
        self.mode = mode
        self.cluster, self.workload, self.dice = cluster, workload, random.Random(workload)
        self.journals = cluster.directory / "journals"
        self.journals.mkdir()
        self.names, self.contenders = (f"writer-{number}" for number in itertools.count()), {}
        self.add_contender()
        self.add_contender()

    def add_contender(self) -> None:
        name, cluster = next(self.names), self.cluster
        arguments = [cluster.url, str(cluster.tls), self.workload, str(self.journals / name), self.mode]
        self.contenders[name] = cluster.run(name, sys.executable, "-m", "tests.distributed.contender", *arguments)

    def commits(self, name: str) -> int:
        assert self.contenders[name].poll() is None, self.cluster.log(name)
        journal = self.journals / name
        return journal.read_bytes().count(b'"committed"') if journal.exists() else 0

    def writer(self, *, other_than: str | None = None) -> str:
        """Waits until a contender has made some more commits, and returns its name."""
        goals = {name: self.commits(name) + COMMITS_BETWEEN_FAULTS for name in self.contenders if name != other_than}
        assert eventually(lambda: any(self.commits(name) >= goal for name, goal in goals.items()), every_s=0.05)
        able = [name for name, goal in goals.items() if self.commits(name) >= goal]
        holder = str(self.cluster.survey()["writer"]) if self.mode == "shared" else ""
        return next((name for name in goals if f"process {self.contenders[name].pid} " in holder), able[0])

    def kill_writer(self) -> None:
        kill(self.contenders.pop(self.writer()))
        self.add_contender()

    def stop_writer(self) -> None:
        name = self.writer()
        self.contenders[name].send_signal(signal.SIGSTOP)
        self.writer(other_than=name)
        self.contenders[name].send_signal(signal.SIGCONT)

    def kill_zone_and_writer(self) -> None:
        zone = self.dice.choice(ZONES)
        self.cluster.kill(f"{zone}-a", f"{zone}-b")
        self.kill_writer()
        self.writer()
        self.cluster.start(f"{zone}-a", f"{zone}-b")

    def stop_nodes(self) -> None:
        names = self.dice.sample(NAMES, 2)
        self.cluster.signal(signal.SIGSTOP, *names)
        self.writer()
        self.cluster.signal(signal.SIGCONT, *names)

    def wipe_node(self) -> None:
        self.cluster.wipe(self.dice.choice(NAMES))
        assert eventually(lambda: [it["state"] for it in self.cluster.survey()["nodes"]].count("up") == 6, every_s=0.2)

    def kill_all_nodes(self) -> None:
        self.cluster.kill(*NAMES)
        self.cluster.start(*NAMES)

    def run(self, faults: list[str], rounds: int) -> None:
        for _ in range(rounds):
            for fault in self.dice.sample(faults, len(faults)):
                self.writer()
                getattr(self, fault)()
        self.writer()
        for contender in self.contenders.values():
            kill(contender)

    def check(self) -> None:
        # A writer that was replaced may answer reads from its old state until it learns of that.
        attempts = {name: it for name, it in attempts_in(self.journals).items() if it.work.get("appends", True)}
        db = self.cluster.open(takeover=True)
        names = {"db": db, "balances": lambda: {row["id"]: row["balance"] for row in db.scan("accounts").to_dicts()}}
        check = check_bank if self.workload == "bank" else check_append
        check(SimpleNamespace(run=lambda code: eval(code, names)), attempts)


@pytest.mark.crash
@pytest.mark.timeout(900)
@pytest.mark.parametrize("mode", ["exclusive", "shared"])
@pytest.mark.parametrize("workload", ["bank", "append"])
def test_no_acknowledged_commit_is_lost(cluster: Deployment, workload: str, mode: str, monkeypatch) -> None:
    monkeypatch.chdir(Path(__file__).parents[2])
    faults = Faults(cluster, workload, mode)
    kinds = ["stop_writer", "kill_zone_and_writer", "stop_nodes", "wipe_node", "kill_all_nodes"]
    faults.run(kinds, int(count(quick=1, full=5)))
    faults.check()
