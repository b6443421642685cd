"""Repair copies abandoned timelines too, so the snapshots on them outlive the nodes that had them."""

from __future__ import annotations

import datetime as dt
from pathlib import Path

import pytest

import aurora_engine as au
from tests.storage.test_random_losses import NODES, ZONES, Model, Note, is_whole, put, without
from tests.support import eventually

SEGMENT_BYTES = 1 << 20


def notes(version: int, step: int = 1) -> Model:
    """Enough for several protection groups."""
    return {key: f"{version} {key} ".encode() * 150 for key in range(0, 2_000, step)}


def stored(db: au.Cluster) -> Model:
    return {row.id: row.text for row in db.scan(db.table("notes", Note))}


def snapshot_and_backtrack(db: au.Cluster) -> Model:
    """Leaves the snapshot ``later`` on an abandoned timeline, and returns its notes."""
    db.create_table("notes", Note)
    put(db, notes(1))
    db.snapshot("earlier")
    put(db, notes(2, step=3))
    db.load("loaded", {"id": list(range(20_000))}, key="id")
    db.snapshot("later")
    last = put(db, notes(3, step=2))
    if db.backtrack_window.target < dt.timedelta(seconds=1):
        eventually(lambda: db.status().points.gc_horizon >= last.lsn)
    db.backtrack(to="earlier")
    put(db, notes(4, step=5))
    return notes(1) | notes(2, step=3)


def check_snapshots(db: au.Cluster, later: Model) -> None:
    db.backtrack(to="later")
    assert stored(db) == later
    assert db.sql("SELECT sum(id) FROM loaded").to_list() == [(sum(range(20_000)),)]
    db.backtrack(to="earlier")
    assert stored(db) == notes(1)


@pytest.mark.parametrize("tails", [False, True])
@pytest.mark.parametrize("window_s", [3600, 0.2])
def test_a_snapshot_outlives_the_rebuild_of_every_zone(cluster_dir: Path, window_s: float, *, tails: bool) -> None:
    db = au.open(cluster_dir, segment_bytes=SEGMENT_BYTES, tails=tails, window=dt.timedelta(seconds=window_s))
    later = snapshot_and_backtrack(db)
    for zone in ZONES:
        db = without(db, cluster_dir, zone)
    with db:
        check_snapshots(db, later)


def test_nodes_that_were_away_at_the_backtrack_become_sources(cluster_dir: Path) -> None:
    with au.open(cluster_dir, segment_bytes=SEGMENT_BYTES) as db:
        with db.faults.az_down("az1"):
            later = snapshot_and_backtrack(db)
        eventually(lambda: is_whole(db.status()))
    for nodes in (NODES[2:5], NODES[5:]):
        db = without(db, cluster_dir, nodes)
    with db:
        check_snapshots(db, later)


def test_a_snapshot_outlives_the_move_of_every_copy(cluster_dir: Path) -> None:
    with au.open(cluster_dir, segment_bytes=SEGMENT_BYTES) as db:
        later = snapshot_and_backtrack(db)
        for node in NODES:
            db.add_node(node.split("/")[0], f"{node}-new")
        for node in NODES:
            db.drain_node(node)
        eventually(lambda: all(node.groups == 0 for node in db.status().nodes if node.draining))
        check_snapshots(db, later)
