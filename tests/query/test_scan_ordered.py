"""Rows in the order of the key as batches that are made ahead: the same as one by one, whatever the pages are like."""

from __future__ import annotations

import datetime as dt
import functools
import threading
from collections.abc import Iterator
from decimal import Decimal
from pathlib import Path
from typing import Annotated, Any

import pyarrow as pa
import pyarrow.compute as pc
import pytest

import aurora_engine as au
from aurora_engine import col
from aurora_engine import exceptions as ex
from tests.support import size

ROWS = 60_000
SLOW_ROWS = size(quick=20_000, full=ROWS)
"""For work that goes row by row. They fill more than one batch."""
SLOW_END = 3 * SLOW_ROWS if SLOW_ROWS < ROWS else None


class Line(au.Row, key="id"):
    id: int
    small: au.Int16
    near: int | None
    far: int
    price: Annotated[Decimal, au.precision(15, 2)]
    wide: Annotated[Decimal, au.precision(38, 4)] | None
    ratio: float
    day: dt.date
    flag: bool | None
    kind: str
    mode: str | None
    note: str | None
    text: str
    same: str
    raw: bytes | None


def line(n: int) -> dict[str, Any]:
    return {
        "id": n * 3,
        "small": n % 30_000 - 15_000,
        "near": None if n % 11 == 1 else 1_000_000 + n % 50,
        "far": (n * 7_919_999_999_999_937) % 2**63 - 2**62,
        "price": Decimal(n % 9_000_000) / 100 - 3,
        "wide": None if n % 5 == 2 else Decimal(n) * Decimal("1234567890123456789.0001") - n % 3,
        "ratio": n / 7,
        "day": dt.date(1970, 1, 1) + dt.timedelta(n % 20_000 - 300),
        "flag": None if n % 13 == 0 else n % 2 == 0,
        "kind": "ANR"[n % 3],
        "mode": None if n % 4 == 3 else ("AIR", "a text of more than sixteen bytes", "", "ÄÖ漢")[n % 4],
        "note": None if n % 7 == 6 else f"note {n}" * (n % 4),
        "text": f"Ünder {n}" if n % 997 == 0 else f"{n:x}" * (n % 9),
        "same": "always",
        "raw": None if n % 6 == 1 else bytes([n % 256]) * (n % 5),
    }


@functools.cache
def lines(count: int, schema: pa.Schema) -> pa.Table:
    return pa.Table.from_pylist([line(n) for n in range(count)], schema=schema)


@pytest.fixture(scope="module", params=["memory", "disk"])
def db(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[au.Cluster]:
    path = tmp_path_factory.mktemp("ordered") / "cluster"
    with au.open(memory=True) if request.param == "memory" else au.open(path, cache_bytes=4 << 20) as cluster:
        table = cluster.create_table("lines", Line)
        cluster.load(table, lines(ROWS, pa.schema(cluster.scan(table))), show_progress=False)
        yield cluster


@pytest.fixture
def table(db: au.Cluster) -> au.Table[Line]:
    return db.table("lines", Line)


def one_by_one(scan: Any) -> list[dict[str, Any]]:
    """The rows as the cursor gives them, which reads leaf by leaf in plain form."""
    return [au.asdict(row) for row in scan]


def test_loaded_rows_come_back_in_their_order(db: au.Cluster, table: au.Table[Line]) -> None:
    found = db.scan(table).to_arrow()
    assert found.equals(lines(ROWS, found.schema))
    found.validate(full=True)
    # Again, from what was kept.
    assert db.scan(table).to_arrow().equals(found)


@pytest.mark.parametrize(
    ("low", "high"),
    [(0, 60_000), (1, 100_000), (30_001, 179_998), (30_000, None), (None, 150_001), (179_997, None), (500_000, None)],
)
def test_ranges_begin_and_end_within_leaves(db: au.Cluster, table: au.Table[Line], low: Any, high: Any) -> None:
    found = db.scan(table, low, high).to_arrow()
    first = 0 if low is None else min(-(-low // 3), ROWS)
    last = ROWS if high is None else min(-(-high // 3), ROWS)
    assert found.column("id").to_pylist() == list(range(first * 3, last * 3, 3))
    assert found.slice(0, 5).to_pylist() == [line(n) for n in range(first, min(first + 5, last))]


@pytest.mark.parametrize("limit", [1, 16_384, 16_385, 40_000, ROWS, ROWS + 1])
def test_limits(db: au.Cluster, table: au.Table[Line], limit: int) -> None:
    found = db.scan(table).limit(limit).to_arrow()
    assert found.column("id").to_pylist() == [n * 3 for n in range(min(limit, ROWS))]
    odd = db.scan(table).filter(col("id") % 2 == 1).limit(limit).to_arrow()
    assert odd.column("id").to_pylist() == [n * 3 for n in range(1, ROWS, 2)][:limit]


def test_filters_and_projections(db: au.Cluster, table: au.Table[Line]) -> None:
    whole = db.scan(table).to_arrow()
    some = db.scan(table).filter(col("kind") == "N")
    copied = some.select("mode", "id", cost=col("price"), wide=col("wide")).to_arrow()
    expected = whole.filter(pc.equal(whole["kind"], "N"))
    assert copied.column_names == ["mode", "id", "cost", "wide"]
    for name, of in zip(copied.column_names, ("mode", "id", "price", "wide"), strict=True):
        assert copied[name].equals(expected[of]), name
    some = db.scan(table).filter(col("note").is_null())
    computed = some.select("id", next=col("id") + 1, text=col("text")).to_arrow()
    without = whole.filter(pc.is_null(whole["note"]))
    assert computed["next"].to_pylist() == [n + 1 for n in without["id"].to_pylist()]
    assert computed["text"].equals(without["text"])
    assert db.scan(table).filter(col("id") < 0).to_arrow().num_rows == 0
    few = db.scan(table).filter(col("id").is_in([3, 90_000, 179_997])).to_arrow()
    assert few.to_pylist() == [line(1), line(30_000), line(ROWS - 1)]


def test_what_cannot_be_computed_is_told(db: au.Cluster, table: au.Table[Line]) -> None:
    with pytest.raises(ex.ValueOutOfRange, match="division by zero"):
        db.scan(table).select(one=1 // (col("id") - 90_000)).to_arrow()


def test_changed_rows_are_there_and_those_of_before_too(db: au.Cluster, table: au.Table[Line]) -> None:
    before = db.scan(table).to_arrow()
    with db.view() as view:
        moment = view.lsn
    with db.transaction() as tx:
        for n in range(0, ROWS, 701):
            tx.update(table, n * 3, note="changed", mode=None, price=Decimal("-1.25"))
        tx.delete(table, 300)
        tx.insert(table, Line(**{**line(5), "id": 301}))
        # Its own changes are among what it reads.
        assert tx.scan(table, None, SLOW_END).to_arrow().to_pylist() == one_by_one(tx.scan(table, None, SLOW_END))
    after = db.scan(table).to_arrow()
    assert after[:SLOW_ROWS].to_pylist() == one_by_one(db.scan(table, None, SLOW_END))
    assert after.num_rows == ROWS
    assert after["note"].to_pylist().count("changed") == len(range(0, ROWS, 701))
    assert db.scan(table, at=moment).to_arrow().equals(before)
    with db.transaction() as tx:
        for n in range(0, ROWS, 701):
            tx.upsert(table, Line(**line(n)))
        tx.insert(table, Line(**line(100)))
        tx.delete(table, 301)
    assert db.scan(table).to_arrow().equals(before)


def test_a_stream_is_of_one_moment(db: au.Cluster, table: au.Table[Line]) -> None:
    done = threading.Event()

    def write() -> None:
        n = 0
        while not done.is_set():
            with db.transaction() as tx:
                tx.update(table, (n * 7 % SLOW_ROWS) * 3, far=n)
                tx.update(table, ((n * 7 + SLOW_ROWS // 2) % SLOW_ROWS) * 3, far=-n)
            n += 1

    with db.transaction() as tx:
        for n in range(SLOW_ROWS):
            tx.update(table, n * 3, far=0)
    thread = threading.Thread(target=write)
    thread.start()
    try:
        for _ in range(5):
            assert sum(db.scan(table, None, SLOW_END).to_arrow()["far"].to_pylist()) == 0
    finally:
        done.set()
        thread.join()


def test_streams_may_be_left_and_clusters_closed(tmp_path: Path) -> None:
    with au.open(tmp_path / "cluster") as cluster:
        table = cluster.create_table("lines", Line)
        cluster.load(table, lines(20_000, pa.schema(cluster.scan(table))), show_progress=False)
        for _ in range(20):
            reader = pa.RecordBatchReader.from_stream(cluster.scan(table))
            assert reader.read_next_batch().num_rows > 0
            del reader
        left = pa.RecordBatchReader.from_stream(cluster.scan(table))
        left.read_next_batch()
    with pytest.raises(pa.ArrowException, match="closed"):
        left.read_all()
    with au.open(tmp_path / "cluster") as cluster:
        assert cluster.scan(cluster.table("lines")).to_arrow().num_rows == 20_000


def test_pages_from_before_a_column_came(tmp_path: Path) -> None:
    with au.open(tmp_path / "cluster") as cluster:
        table: au.Table[Any] = cluster.create_table("lines", Line)
        cluster.load(table, lines(20_000, pa.schema(cluster.scan(table))), show_progress=False)
        before = cluster.scan(table).to_arrow()
        table = cluster.add_column(table, "more", int, default=7)
        after = cluster.scan(table).to_arrow()
        assert after["more"].to_pylist() == [7] * 20_000
        assert after.drop_columns(["more"]).equals(before)
        some = cluster.scan(table).filter(col("kind") == "A", col("more") == 7).select("more", "note").to_arrow()
        assert some["note"].to_pylist() == [line(n)["note"] for n in range(0, 20_000, 3)]


class Long(au.Row, key="id"):
    id: int
    text: str | None


def test_values_in_overflow_pages(tmp_path: Path) -> None:
    with au.open(tmp_path / "cluster") as cluster:
        table = cluster.create_table("long", Long)
        lengths = [200_000 if n % 50 == 1 else n % 300 for n in range(20_000)]
        texts = [None if n % 5 == 0 else chr(97 + n % 26) * length for n, length in enumerate(lengths)]
        rows = pa.table({"id": list(range(20_000)), "text": texts}, schema=pa.schema(cluster.scan(table)))
        cluster.load(table, rows, show_progress=False)
        found = cluster.scan(table).to_arrow()
        assert found["text"].to_pylist() == texts
        # Batches end before a column has grown too large.
        assert max(batch.nbytes for batch in found.to_batches()) < 64 << 20
        assert cluster.scan(table).filter(col("text").str.len_chars() == 200_000).to_arrow().num_rows == 400
