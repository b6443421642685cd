"""Where a query runs: by its settings, its instance and what it would read; and that the answer is the same."""

from __future__ import annotations

import datetime as dt
import re
import signal
import uuid
from decimal import Decimal
from typing import TYPE_CHECKING, Any

import pyarrow as pa
import pytest

import aurora_engine as au
from aurora_engine import col
from aurora_engine import exceptions as ex
from aurora_engine._util.progress import LateBar

if TYPE_CHECKING:
    pass

ROWS = 200_000


@pytest.fixture
def items(db: au.Cluster) -> au.Table[Any]:
    rows = pa.table({"id": range(ROWS), "kind": [i % 7 for i in range(ROWS)]})
    table = db.create_table("items", rows, key="id")
    db.load(table, rows)
    return table


def place(db: au.Cluster, scan: au.Scan[Any]) -> str:
    """Run a query; "storage", or the reason under which it was counted at the head. Its explanation must agree."""
    is_pushed, before = "Using parallel query" in scan.explain(), db.parallel_query_counters()
    scan.to_arrow()
    risen = {name for name, count in db.parallel_query_counters().items() if count > before.get(name, 0)}
    assert ("Aurora_pq_request_executed" in risen) == is_pushed
    (reason,) = re.findall(r"not_chosen_(\w+)", " ".join(risen)) or ["storage"]
    assert (reason == "storage") == is_pushed
    return str(reason)


def figure(scan: au.Scan[Any], pattern: str) -> int:
    (found,) = re.findall(pattern, scan.explain(analyze=True))
    return int(found)


def test_auto_weighs_pages_the_pool_and_what_comes_back(db: au.Cluster, items: au.Table[Any]) -> None:
    scan = db.scan(items)
    assert place(db, scan) == "storage"
    assert place(db, scan.limit(5)) == "below_min_rows"
    assert place(db, scan.filter(col("id") == 5).agg(n=au.count())) == "key_lookup"
    assert place(db, db.scan(db.create_table("empty", scan.limit(0).to_arrow(), key="id"))) == "small_table"
    assert place(db, db.scan(items, parallel_query="off")) == "off"
    # That has brought all pages into the pool.
    assert place(db, scan) == "high_buffer_pool_pct"
    assert place(db, scan.filter(col("kind") == 1)) == "storage"
    assert place(db, scan.agg(n=au.count())) == "storage"
    assert place(db, db.scan(items, parallel_query="force")) == "storage"


def test_a_transaction_keeps_at_the_head_what_only_the_head_knows(db: au.Cluster, items: au.Table[Any]) -> None:
    others = db.create_table("others", pa.table({"id": [1]}), key="id")
    with db.transaction() as tx:
        tx.insert(others, (1,))
        assert place(db, tx.scan(items).agg(n=au.count())) == "storage"
        tx.delete(items, 0)
        assert place(db, tx.scan(items).agg(n=au.count())) == "own_changes"
        assert place(db, tx.scan(items).filter(col("id") > 0).agg(n=au.count())) == "storage"
        assert tx.scan(items).count() == ROWS - 1
    with db.transaction(isolation="serializable") as tx:
        assert place(db, tx.scan(items, parallel_query="force").agg(n=au.count())) == "tx_isolation"


def test_a_query_at_the_nodes_fixes_the_snapshot(db: au.Cluster, items: au.Table[Any]) -> None:
    """It did not count as a read: the next change moved the snapshot, and wrote over a commit that it had not seen."""

    def add_one(tx: au.Transaction) -> None:
        (seen,) = tx.scan(items, parallel_query="force").agg(most=col("kind").max()).to_dicts()
        db.run(lambda other: other.update(items, 6, kind=100))
        tx.update(items, 6, kind=seen["most"] + 1)

    with pytest.raises(ex.WriteConflict), db.transaction() as tx:
        add_one(tx)


def test_a_query_goes_before_its_session_and_that_before_the_cluster(db: au.Cluster, items: au.Table[Any]) -> None:
    db.set_parallel_query("off")
    session = db.reader
    session.set_parallel_query("force")
    with session.view() as view, session.transaction() as tx, db.reader.view() as other:
        assert [place(db, one.scan(items)) for one in (view, tx, other)] == ["storage", "storage", "off"]
        assert place(db, view.scan(items, parallel_query="off")) == "off"
        view.set_parallel_query(None)
        assert place(db, view.scan(items)) == "off"
        for one in (session, view, tx):
            with pytest.raises(ex.InvalidOption, match="parallel_query"):
                one.set_parallel_query("sometimes")  # type: ignore[arg-type]


def test_each_instance_goes_by_its_own_class(db: au.Cluster, items: au.Table[Any]) -> None:
    """A replica's family was forgotten: one of class t3 ran parallel query, also once it was the writer."""
    db.add_replica("small", instance_class="db.t3.small")
    assert place(db, db.scan(items)) == "storage"
    with db.instance("small").view(after=db.vdl) as view:
        assert place(db, view.scan(items)) == "instance_class"
        for read in (au.Scan.count, au.Scan.to_arrow, au.Scan.to_dicts, iter):
            with pytest.raises(ex.ParallelQueryRefused, match=r"class db\.t3\.small does not"):
                read(view.scan(items, parallel_query="force"))
    db.failover("small")
    assert place(db, db.scan(items)) == "instance_class"


def test_explain_tells_what_came_back_and_what_the_head_does(db: au.Cluster, items: au.Table[Any]) -> None:
    scan, returned = db.scan(items), r"(\d+) bytes returned"
    assert 0 < figure(scan.agg(total=col("kind").sum()), returned) < 10_000
    assert figure(scan.filter(col("kind") == 0).select("id"), returned) == 8 * len(range(0, ROWS, 7))
    groups = scan.group_by("kind").agg(half=au.count() / 2).filter(col("half") > 1)
    assert "; 2 extra)" in groups.explain()


def test_a_filter_on_the_key_spares_the_rest_of_the_table(db: au.Cluster, items: au.Table[Any]) -> None:
    scan, pages = db.scan(items, parallel_query="force"), r"pages: (\d+) scanned"
    first = scan.filter(col("id") < 1_000)
    assert figure(first, pages) <= 2
    assert figure(first.agg(n=au.count()), pages) < figure(scan.agg(n=au.count()), pages)


@pytest.mark.parametrize("descends", [(False, False), (True, False), (False, True)])
@pytest.mark.parametrize(
    ("kind", "values"),
    [
        (pa.int8(), [-128, 0, 127]),
        (pa.int64(), [-(2**63), -1, 2**63 - 1]),
        (pa.decimal128(10, 2), [Decimal("-1.50"), Decimal(0), Decimal("0.01")]),
        (pa.date32(), [dt.date.min, dt.date(1970, 1, 1), dt.date.max]),
        (pa.timestamp("us"), [dt.datetime.fromisoformat(day) for day in ("1960-01-01", "2020-01-01")]),
        (pa.string(), ["", "a", "a\0", "ab"]),
        (pa.uuid(), [uuid.UUID(int=0), uuid.UUID(int=2**128 - 1)]),
    ],
)
def test_bounds_of_the_key_lose_no_row(db: au.Cluster, kind: Any, values: list[Any], descends: Any) -> None:
    key = tuple(au.desc(name) if down else name for name, down in zip("ab", descends, strict=True))
    table = db.create_table("t", pa.schema([("a", kind), ("b", pa.int8())]), key=key)
    rows = [(a, b) for a in values for b in (-128, 1, 127)]
    db.insert_many(table, rows)
    conditions = (
        lambda a, b, x: (a == x) & (b > -128),
        lambda a, b, x: (a == x) & (b <= 1),
        lambda a, b, x: (a == x) & (b > 127),
        lambda a, b, x: (a >= x) & (b == 1),
        lambda a, b, x: (a < x) & (b < 500),
        lambda a, b, x: (a != x) & (b == 1),
        lambda a, b, x: (a == x) | (b == 1),
    )
    for holds in conditions:
        for value in values:
            expected = sorted(row for row in rows if holds(*row, value))
            for mode in ("off", "force"):
                scan = db.scan(table, parallel_query=mode).filter(holds(col("a"), col("b"), value))
                assert sorted((row.a, row.b) for row in scan) == expected
                assert sorted((row["a"], row["b"]) for row in scan.to_dicts()) == expected
                assert scan.count() == len(expected)


@pytest.mark.parametrize("mode", ["off", "force"])
def test_rows_and_batches_come_before_the_rest_is_read(db: au.Cluster, items: au.Table[Any], mode: Any) -> None:
    """Iterating over selected columns made a list of all rows first. Here the last one has no value."""
    scan = db.scan(items, parallel_query=mode).select(x=col("id") + (2**63 - ROWS + 1))
    rows, batches = iter(scan), scan.batches()
    assert next(rows) == next(batches).to_pylist()[0] == {"x": 2**63 - ROWS + 1}
    for rest in (rows, batches):
        with pytest.raises(ex.ValueOutOfRange):
            list(rest)
        assert list(rest) == []
    assert db.parallel_query_counters()["Aurora_pq_request_in_progress"] == 0


def test_batches_are_the_whole_result(db: au.Cluster, items: au.Table[Any]) -> None:
    for scan in (db.scan(items), db.scan(items).sort("kind", "id")):
        assert pa.Table.from_batches(list(scan.batches())) == scan.to_arrow()


@pytest.mark.parametrize("mode", ["off", "force"])
def test_rows_that_stream_draw_a_bar(db: au.Cluster, items: au.Table[Any], mode: Any, capsys: Any) -> None:
    db.scan(items, parallel_query=mode, show_progress=True).to_arrow()
    assert "scan items" in capsys.readouterr().err


@pytest.mark.parametrize("within", ["__call__", "close"])
@pytest.mark.parametrize("mode", ["off", "force"])
def test_ctrl_c_within_a_bar_is_not_lost(
    db: au.Cluster, items: au.Table[Any], mode: Any, within: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It was taken for a bar that cannot be drawn, and the query went on."""
    monkeypatch.setattr(LateBar, within, lambda *_: signal.raise_signal(signal.SIGINT))
    scan = db.scan(items, parallel_query=mode, show_progress=True)
    for read in (scan.count, scan.to_dicts):
        with pytest.raises(KeyboardInterrupt):
            read()
    assert db.scan(items).count() == ROWS
