"""What is no longer needed goes away."""

from __future__ import annotations

import datetime as dt
import gc
import os
from pathlib import Path

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from tests.limits.child import MIB
from tests.support import eventually, size


class Item(au.Row, key="id"):
    id: int
    data: bytes = b""


def test_the_row_classes_of_dropped_tables_are_freed() -> None:
    def classes() -> int:
        gc.collect()
        return len(au.Row.__subclasses__())

    with au.open(memory=True, window=dt.timedelta(0)) as db:
        kept = db.create_table("kept", Item)
        db.insert_many(kept, [Item(1)])
        row, before = db.get("kept", 1), classes()
        for number in range(300):
            db.create_table(f"t{number}", Item)
            assert db.get(f"t{number}", 1) is None
            db.drop_table(f"t{number}")
        assert classes() - before < 100
        assert db.get(db.table("kept"), 1) == row


def test_a_handle_outlives_the_definitions_that_are_forgotten() -> None:
    with au.open(memory=True) as db:
        held = db.create_table("held", Item)
        db.create_table("other", Item)
        db.insert_many("other", [Item(7)])
        past = db.vdl
        for _ in range(100):
            db.sql("TRUNCATE other")
            db.sql("TRUNCATE held")
        db.insert_many("held", [{"id": 1, "data": b""}])
        assert db.get(held, 1) == Item(1)
        assert db.scan("other").count() == 0
        with db.view(at=past) as view:
            assert [row.id for row in view.scan("other")] == [7]


def wal_bytes(cluster: Path) -> int:
    try:
        return sum(path.stat().st_size for path in cluster.rglob("log-*"))
    except FileNotFoundError:
        return wal_bytes(cluster)


@pytest.mark.parametrize("wal", ["zone", "shared"])
def test_the_wal_of_an_idle_cluster_shrinks(cluster_dir: Path, wal: str) -> None:
    rows = size(quick=16, full=60)
    with au.open(cluster_dir, wal=wal) as db:
        items = db.create_table("items", Item)
        db.insert_many(items, [Item(n, os.urandom(MIB)) for n in range(rows)])
        assert eventually(lambda: wal_bytes(cluster_dir) <= 64 * MIB, every_s=0.1)
    assert au.verify(cluster_dir).ok
    with au.open(cluster_dir) as db:
        db.insert_many("items", [{"id": -1, "data": b""}])
        assert db.scan("items").count() == rows + 1


def test_names_are_limited() -> None:
    name = "n" * 256
    with au.open(memory=True) as db, db.transaction() as tx:
        zones = [(name + str(n // 2), f"node{n}") for n in range(6)]
        for call in (
            lambda: db.endpoints.create(name),
            lambda: tx.savepoint(name),
            lambda: au.open(memory=True, region=name),
            lambda: au.open(memory=True, nodes=zones),
        ):
            with pytest.raises(ex.AuroraError, match="at most 255 bytes"):
                call()
        db.endpoints.create(name[1:], static=[db.instances[0]] * 1000, kind="ANY")
        assert db.endpoints.rule(name[1:]).static == db.instances[:1]
