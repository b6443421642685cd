"""200 failovers in a row under load: planned, forced, after silence and after crashes that take records with them.

Threads commit with tokens while the writer changes in an order drawn from a seed. Each commit changes three things at
once: it adds 1 to a counter that all threads share, sets the thread's own counter to the number of the commit, and puts
a row into a journal. A commit that is in doubt is looked up by its token. Readers look on at the replicas meanwhile.

While it runs, and at the end, at every instance, and once more after the cluster was opened again:

* every commit that was acknowledged, or whose token says so, is there, with the LSN that was told;
* the journal of each thread is 1, 2, 3, ... without a gap: nothing is there that nobody knows of;
* the shared counter is the sum of the threads' counters in every view at every replica: nothing is counted twice, and
  no replica shows half a commit;
* what a session has seen never goes back.

`AURORA_FAILOVERS=n` makes it longer, `AURORA_FAILOVERS_SEED=n` draws another order.
"""

from __future__ import annotations

import datetime as dt
import operator
import os
import random
import threading
import time
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

import pytest

import aurora_engine as au
from aurora_engine import Isolation, col
from aurora_engine import exceptions as ex
from aurora_engine.status import Event
from tests.support import PATIENCE_S, count, eventually

SEED = int(os.environ.get("AURORA_FAILOVERS_SEED", "20267"))
FAILOVERS = int(os.environ.get("AURORA_FAILOVERS", count(quick=40, full=200)))
WRITERS, READERS, REPLICAS = 4, 2, 3
SHARED = 0
"""The id of the counter that all threads add to; a thread's own is its number, from 1."""
JOURNALS = 1_000_000
"""Ids of a thread's journal begin at its number times this."""
"""What takes longer hangs."""
KINDS = ("planned", "planned to", "forced", "forced to", "silence", "crash", "crash of a commit")


class Tally(au.Row, key="id"):
    id: int
    value: int


class Entry(au.Row, key="id"):
    id: int
    thread: int
    number: int


@dataclass
class Load:
    """Threads that write and read until they are told to stop, and what they were told."""

    db: au.Cluster
    tallies: au.Table[Tally]
    journal: au.Table[Entry]
    stop: threading.Event = field(default_factory=threading.Event)
    told: list[list[int]] = field(default_factory=lambda: [[] for _ in range(WRITERS)])
    """For each thread the LSN of each of its commits, in order."""
    met: Counter[str] = field(default_factory=Counter)
    """What the threads met beside success."""
    problems: list[BaseException] = field(default_factory=list)

    def __post_init__(self) -> None:
        with self.db.transaction() as tx:
            for thread in range(WRITERS + 1):
                tx.insert(self.tallies, Tally(thread, 0))
        self.made = self.db.vdl
        bodies = [(self._write, n) for n in range(WRITERS)] + [(self._look_on, n) for n in range(READERS)]
        self.threads = [threading.Thread(target=self._body, args=body) for body in bodies]
        for started in self.threads:
            started.start()

    def counts(self) -> list[int]:
        """How many commits each thread knows of."""
        return [len(lsns) for lsns in self.told]

    def wait_for_all(self) -> None:
        """Waits until each thread has committed once more."""
        before = self.counts()
        assert eventually(lambda: self.problems != [] or all(map(operator.lt, before, self.counts())))

    def end(self) -> None:
        self.stop.set()
        for thread in self.threads:
            thread.join(PATIENCE_S)
            assert not thread.is_alive(), "it hangs"
        assert self.problems == []

    def _body(self, work: Callable[[int], None], thread: int) -> None:
        try:
            while not self.stop.is_set() and not self.problems:
                work(thread)
        except BaseException as error:  # noqa: BLE001 - whatever a thread meets, the test reports it
            self.problems.append(error)

    def _write(self, thread: int) -> None:
        """The thread's next commit, until it is known to have happened."""
        number = len(self.told[thread]) + 1
        token = f"{thread}-{number}"
        commit = None
        deadline = time.monotonic() + PATIENCE_S
        while commit is None:
            assert time.monotonic() < deadline, f"{token} comes to no end"
            try:
                commit = self._try(thread, number, token)
            except ex.TokenUsed:
                commit = self.db.committed(token)
                assert commit is not None
                self.met["was done"] += 1
            except ex.CommitUnknown as unknown:
                commit = self.db.committed(str(unknown.token))
                self.met["in doubt, done" if commit else "in doubt, not done"] += 1
            except ex.Retryable as error:
                self.met[type(error).__name__] += 1
        self.told[thread].append(commit.lsn)

    def _try(self, thread: int, number: int, token: str) -> au.Commit | None:
        isolation: Isolation = "read committed" if number % 2 else "snapshot"
        with self.db.transaction(token=token, isolation=isolation) as tx:
            tx.insert(self.journal, Entry((thread + 1) * JOURNALS + number, thread, number))
            tx.update(self.tallies, thread + 1, value=number)
            tx.update(self.tallies, SHARED, value=col("value") + 1)
        return tx.committed

    def _look_on(self, thread: int) -> None:
        """A session at the reader's endpoint."""
        session, seen = self.db.reader, [0] * (WRITERS + 1)
        for _ in range(50):
            told = self.counts()
            after = max((lsns[-1] for lsns in self.told if lsns), default=self.made)
            with session.view(after=after if thread else self.made, timeout=PATIENCE_S) as view:
                rows = view.get_many(self.tallies, range(WRITERS + 1))
            values = [row.value for row in rows if row is not None]
            assert len(values) == WRITERS + 1
            assert values[SHARED] == sum(values[1:]), "half a commit"
            assert all(was <= now for was, now in zip(seen, values, strict=True)), "back in time"
            seen = values
            if thread and after > self.made:
                newest = max((t for t in range(WRITERS) if told[t]), key=lambda t: self.told[t][told[t] - 1], default=0)
                assert values[newest + 1] >= told[newest], "an acknowledged commit is not shown"
            if self.stop.wait(0.002):
                return


def fail_over(db: au.Cluster, dice: random.Random, kind: str) -> None:
    """One failover, to its end."""
    writer, begun = db.instances[0], newest_failover(db)
    to = dice.choice(db.instances[1:]) if kind.endswith(" to") else None
    if kind.startswith(("planned", "forced")):
        moved = db.failover(to, force=kind.startswith("forced"))
        assert moved.target != moved.source
        assert to in (None, moved.target)
        return
    if kind == "silence":
        db._instance(writer)._crash()
    elif kind == "crash":
        db.faults.crash_writer()
    else:
        db.faults.crash_writer(during_commit=dice.choice(["lost", "kept"]))
    assert eventually(lambda: newest_failover(db) != begun and len(set(db.instances)) == REPLICAS + 1), kind


def newest_failover(db: au.Cluster) -> Event | None:
    return next((event for event in reversed(db.events()) if event.what == "failover"), None)


def check(view: au.View, tallies: au.Table[Tally], journal: au.Table[Entry], told: list[list[int]]) -> None:
    counted = [len(lsns) for lsns in told]
    assert [row.value for row in view.range(tallies)] == [sum(counted), *counted]
    numbers: list[list[int]] = [[] for _ in told]
    for entry in view.range(journal):
        numbers[entry.thread].append(entry.number)
    assert numbers == [list(range(1, count + 1)) for count in counted]


def check_everywhere(db: au.Cluster, load: Load) -> None:
    last = max(lsns[-1] for lsns in load.told)
    for name in db.instances:
        with db.instance(name).view(after=last, timeout=PATIENCE_S) as view:
            check(view, load.tallies, load.journal, load.told)


def check_tokens(db: au.Cluster, told: list[list[int]], dice: random.Random) -> None:
    for thread, lsns in enumerate(told):
        for number in dice.sample(range(1, len(lsns) + 1), min(50, len(lsns))):
            commit = db.committed(f"{thread}-{number}")
            assert commit is not None
            assert commit.lsn == lsns[number - 1]
        assert db.committed(f"{thread}-{len(lsns) + 1}") is None


def test_failovers_in_a_row_lose_nothing_and_count_nothing_twice(tmp_path: Path) -> None:
    dice = random.Random(SEED)
    options = {"detection": dt.timedelta(milliseconds=30), "segment_bytes": 2 << 20, "page_bytes": 16 << 10}
    with au.open(tmp_path / "cluster", replicas=REPLICAS, **options) as db:  # type: ignore[arg-type]
        load = Load(db, db.create_table("tallies", Tally), db.create_table("journal", Entry))
        kinds = [dice.choice(KINDS) for _ in range(FAILOVERS)]
        try:
            load.wait_for_all()
            for kind in kinds:
                fail_over(db, dice, kind)
                # Work between two: often none at all, sometimes some dozens of commits.
                load.stop.wait(dice.choice((0, 0, 0.005, 0.05)))
                assert load.problems == []
        finally:
            load.end()
        assert all(load.told), "every thread has work done"
        check_everywhere(db, load)
        check_tokens(db, load.told, dice)
        done = sum(event.what == "failover" for event in db.events())
        assert done >= min(FAILOVERS, 500), "of the last thousand events"
    with au.open(tmp_path / "cluster", replicas=1) as db:
        load.db, load.tallies, load.journal = db, db.table("tallies", Tally), db.table("journal", Entry)
        check_everywhere(db, load)
        check_tokens(db, load.told, dice)


@pytest.mark.parametrize("kind", KINDS)
def test_one_failover_of_each_kind_between_two_commits(kind: str) -> None:
    with au.open(memory=True, replicas=REPLICAS, detection=dt.timedelta(milliseconds=30)) as db:
        load = Load(db, db.create_table("tallies", Tally), db.create_table("journal", Entry))
        try:
            load.wait_for_all()
            fail_over(db, random.Random(SEED), kind)
            load.wait_for_all()
        finally:
            load.end()
        check_everywhere(db, load)


def test_failovers_that_overlap_come_to_an_end(tmp_path: Path) -> None:
    """Nobody waits for anybody: two threads ask for failovers while writers and replicas crash, also during commits."""
    with au.open(tmp_path / "cluster", replicas=REPLICAS, detection=dt.timedelta(milliseconds=30)) as db:
        load = Load(db, db.create_table("tallies", Tally), db.create_table("journal", Entry))
        refused: Counter[str] = Counter()

        def ask(dice: random.Random) -> None:
            for _ in range(FAILOVERS // 4):
                names = db.instances
                kind = dice.choice(("planned", "forced", "silence", "crash", "crash of a commit", "replica"))
                try:
                    if kind in ("planned", "forced"):
                        db.failover(dice.choice((None, *names)), force=kind == "forced")
                    elif kind in ("silence", "replica"):
                        db._instance(names[0] if kind == "silence" else dice.choice(names))._crash()
                    else:
                        during = None if kind == "crash" else dice.choice(("lost", "kept"))
                        db.faults.crash_writer(during_commit=during)  # type: ignore[arg-type]
                except (ex.UnknownInstance, ex.InvalidOption, ex.InstanceGone, ex.ReplicaLag, ex.Retryable) as error:
                    refused[type(error).__name__] += 1
                load.stop.wait(dice.choice((0, 0.01, 0.05)))

        def asking(seed: int) -> None:
            try:
                ask(random.Random(seed))
            except BaseException as error:  # noqa: BLE001 - whatever a thread meets, the test reports it
                load.problems.append(error)

        threads = [threading.Thread(target=asking, args=(SEED + n,)) for n in range(2)]
        try:
            for thread in threads:
                thread.start()
            for thread in threads:
                thread.join(PATIENCE_S)
                assert not thread.is_alive(), "it hangs"
            assert eventually(lambda: len(set(db.instances)) == REPLICAS + 1), "all instances are there again"
            load.wait_for_all()
        finally:
            load.end()
        check_everywhere(db, load)
        check_tokens(db, load.told, random.Random(SEED))
