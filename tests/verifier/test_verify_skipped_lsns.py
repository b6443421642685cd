"""A hole in a node's WAL can span the LSNs that backtracks have skipped. The verifier must not visit them."""

from __future__ import annotations

from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

import aurora_engine as au
from aurora_engine.verifier.cluster.contents import Contents
from aurora_engine.verifier.encoding.cursor import U64_MAX
from aurora_engine.verifier.history import History, Interval
from aurora_engine.verifier.storage.layer import DELTA

FAR = 1 << 60


def records(*lsns: int) -> list[Any]:
    return [SimpleNamespace(origin=1, lsn=lsn) for lsn in lsns]


@pytest.mark.parametrize(("flushed", "complete"), [((9, FAR), U64_MAX), ((9, 10, 11), 8), ((FAR, FAR + 2), 8)])
def test_a_hole_is_closed_only_by_all_its_records_on_the_timeline(flushed: tuple[int, ...], complete: int) -> None:
    manifest: Any = SimpleNamespace(history=History.of([Interval(1, 1, 9), Interval(1, FAR, U64_MAX)]))
    layer: Any = SimpleNamespace(
        footer=SimpleNamespace(kind=DELTA),
        meta=SimpleNamespace(blocks=[SimpleNamespace(first_lsn=flushed[0], last_lsn=flushed[-1])]),
        records=lambda _: records(*flushed),
    )
    contents = Contents(
        name="node", manifest=manifest, layers=[layer], blobs={}, recent=records(8, FAR + 1), floor=0, floor_commits=[]
    )
    assert contents._complete_upto() == complete


def test_a_cluster_verifies_after_a_node_was_away_across_backtracks(tmp_path: Path) -> None:
    with au.open(tmp_path) as db:
        db.sql("CREATE TABLE t AS SELECT 0 AS id")
        with db.faults.az_down("az1"):
            for number in range(1, 6):
                db.sql("INSERT INTO t VALUES ($1)", [number])
                kept = db.vdl
                db.sql("DELETE FROM t")
                db.backtrack(to=kept)
        db.sql("INSERT INTO t VALUES (6)")
    with au.verify(tmp_path) as report:
        assert report.ok, str(report)
        assert sorted(row["id"] for row in report.rows("t")) == list(range(7))
