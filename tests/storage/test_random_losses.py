"""Losses beside everything else that begins a new epoch: openings, failovers, backtracks in both directions.

Each has tests of its own. Bugs lay between them: commits hung after a backtrack that took back the first one since an
opening, and a group that was idle between back and forward did not count its later records.
"""

from __future__ import annotations

import random
import shutil
import time
from pathlib import Path

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from tests.support import PATIENCE_S, count, eventually

STEPS = 60
ZONES = [("az1/node1", "az1/node2"), ("az2/node3", "az2/node4"), ("az3/node5", "az3/node6")]
NODES = [node for zone in ZONES for node in zone]
KEYS = 3_000
"""Of a kilobyte each: several protection groups, of which a small commit leaves most idle."""


class Note(au.Row, key="id"):
    id: int
    text: bytes


Model = dict[int, bytes]


def put(db: au.Cluster, rows: Model) -> au.Commit:
    with db.transaction() as tx:
        table = db.table("notes", Note)
        for key, text in rows.items():
            tx.upsert(table, Note(key, text))
    assert tx.committed is not None
    return tx.committed


def seen(db: au.Cluster) -> Model:
    with db.reader.view(after=db.vdl, timeout=PATIENCE_S) as view:
        return {row.id: row.text for row in view.range(db.table("notes", Note))}


def is_whole(status: au.Status) -> bool:
    return not status.background.repairs_pending and all(node.state == "healthy" for node in status.nodes)


def without(db: au.Cluster, path: Path, nodes: list[str] | tuple[str, ...]) -> au.Cluster:
    """The cluster after it was closed, has lost these nodes, was opened and has repaired itself."""
    db.close()
    for node in nodes:
        shutil.rmtree(path / node)
    db, end = au.open(path), time.monotonic() + PATIENCE_S
    while nodes and not is_whole(db.status()):
        assert time.monotonic() < end, db.status()
        time.sleep(0.005)
    return db


def before_its_backfill(db: au.Cluster, path: Path, nodes: tuple[str, ...]) -> au.Cluster:
    """The cluster after it has rebuilt these nodes, with no budget left to copy abandoned timelines to them."""
    db.close()
    for node in nodes:
        shutil.rmtree(path / node)
    db = au.open(path, repair_bytes_per_s=1)
    eventually(lambda: db.status().copies == {6: db.status().segments})
    return db


class Walk:
    """A cluster, what it should hold now, and at every commit that it can still go to."""

    def __init__(self, path: Path, seed: int, *, tails: bool) -> None:
        self.path, self.dice = path, random.Random(seed)
        self.db = au.open(path, tails=tails, segment_bytes=1 << 20)
        self.db.create_table("notes", Note)
        self.db.add_replica()
        self.model: Model = {}
        self.past: list[tuple[au.Commit, Model]] = []
        """The commits that have led to the present, in their order."""
        self.undone: list[list[tuple[au.Commit, Model]]] = []
        """What `past` was before each backtrack."""

    def commit(self) -> None:
        keys = self.dice.sample(range(KEYS), self.dice.choice([1, 1, 20, 600]))
        rows = {key: self.dice.randbytes(1_000) for key in keys}
        self.model = {**self.model, **rows}
        self.past.append((put(self.db, rows), self.model))

    def go_to(self, past: list[tuple[au.Commit, Model]]) -> None:
        self.undone.append(self.past)
        self.past = list(past)
        commit, self.model = past[-1]
        self.db.backtrack(to=commit)

    def back(self) -> None:
        self.go_to(self.past[: -self.dice.randint(1, 3)] or self.past[:1])

    def forward(self) -> None:
        if self.undone:
            self.go_to(self.undone[-1])

    def reopen(self) -> None:
        self.db = without(self.db, self.path, [])

    def lose_a_zone_and_a_node(self) -> None:
        zone = self.dice.choice(ZONES)
        other = self.dice.choice([node for node in NODES if node not in zone])
        self.db = without(self.db, self.path, [*zone, other])

    def fail_over(self) -> None:
        self.db.failover(force=self.dice.random() < 0.5)

    def step(self) -> None:
        steps = [self.commit] * 3 + [self.back, self.forward, self.reopen, self.fail_over] * 2
        step = self.dice.choice([*steps, self.lose_a_zone_and_a_node])
        step()
        assert seen(self.db) == self.model, step.__name__


@pytest.mark.parametrize("tails", [False, True])
@pytest.mark.parametrize("seed", range(1, 1 + count(quick=1, full=3)))
def test_a_random_walk_reads_every_row_right(cluster_dir: Path, seed: int, *, tails: bool) -> None:
    walk = Walk(cluster_dir, seed, tails=tails)
    try:
        walk.commit()
        for _ in range(STEPS):
            walk.step()
    finally:
        walk.db.close()


def test_a_way_forward_that_nobody_knows_any_more_is_refused_with_the_reason(cluster_dir: Path) -> None:
    """The error read "6 of 6 copies left, 4 needed", and told to bring back directories that were all there."""
    db = au.open(cluster_dir)
    db.create_table("notes", Note)
    kept, undone = put(db, {1: b"kept"}), put(db, {1: b"undone"})
    db.backtrack(to=kept)
    for zone in ZONES:
        db = before_its_backfill(db, cluster_dir, zone)
    with db:
        for go in (db.backtrack, lambda to: db.clone(memory=True, at=to)):
            with pytest.raises(ex.QuorumLost, match=r"0 of 6 copies left, 1 needed; an abandoned .* been rebuilt"):
                go(undone)
        assert seen(db) == {1: b"kept"}


def test_a_way_forward_waits_for_nodes_that_are_only_away(cluster_dir: Path) -> None:
    db = au.open(cluster_dir)
    db.create_table("notes", Note)
    kept, undone = put(db, {1: b"kept"}), put(db, {1: b"undone"})
    db.backtrack(to=kept)
    for zone in ZONES[:2]:
        db = before_its_backfill(db, cluster_dir, zone)
    with db:
        with db.faults.az_down("az3"), pytest.raises(ex.QuorumLost, match="directories are back") as refused:
            db.backtrack(to=undone)
        assert refused.value.missing == list(ZONES[2])
        db.backtrack(to=undone)
        assert seen(db) == {1: b"undone"}
