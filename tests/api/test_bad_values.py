"""Values that loads and expressions let in unchecked: their rows, and scans of their tables, could not be read."""

from __future__ import annotations

import datetime as dt
from pathlib import Path
from typing import Any

import pyarrow as pa
import pyarrow.parquet as pq
import pytest

import aurora_engine as au
from aurora_engine import col
from aurora_engine import exceptions as ex


class Item(au.Row, key="id"):
    id: int
    text: str | None = None
    doc: au.Json | None = None
    day: dt.date | None = None
    at: dt.datetime | None = None
    single: au.Float32 | None = None


@pytest.fixture
def items(db: au.Cluster) -> au.Table[Item]:
    table = db.create_table("items", Item)
    db.insert_many(table, [Item(1, "x")])
    return table


def refused(db: au.Cluster, items: au.Table[Item], data: Any, column: str, row: int) -> list[str]:
    """Every way in refuses Arrow data by row and column, and leaves the table as it was. What each says it got."""
    empty = db.create_table(f"empty {column}", Item, exist_ok=True)
    before = list(db.scan(items))
    got = []
    for way, table in [(db.load, items), (db.load, empty), (db.insert_many, items), (db.upsert_many, items)]:
        with pytest.raises(ex.ValueOutOfRange) as caught:
            way(table, data)
        error = caught.value
        assert (error.table, error.column, error.row) == (table.name, column, row)
        assert f"row {row}, column {column!r}".replace("'", '"') in str(error)
        got.append(str(error.got))
    assert list(db.scan(items)) == before
    assert db.scan(empty).count() == 0
    return got


@pytest.mark.parametrize("text", ["{x", "", "NaN", "[" * 100_000, "[" * 1001 + "]" * 1001, "1 2"])
def test_what_is_not_json_is_refused(db: au.Cluster, items: au.Table[Item], text: str) -> None:
    refused(db, items, pa.table({"id": [7, 8], "doc": ["[1]", text]}), "doc", 1)
    with db.transaction() as tx:
        tx.update(items, 1, text=text)
        with pytest.raises(ex.ValueOutOfRange, match="JSON"):
            tx.update(items, 1, doc=col("text").cast("json"))
        assert tx.get(items, 1) == Item(1, text)


def test_csv_that_holds_no_json_is_refused(db: au.Cluster, items: au.Table[Item], tmp_path: Path) -> None:
    path = tmp_path / "items.csv"
    path.write_text('id,doc\n6,"{""a"": 1}"\n7,{x\n')
    with pytest.raises(ex.ValueOutOfRange, match="key must be a string") as caught:
        db.load(items, path)
    assert (caught.value.table, caught.value.column, caught.value.row) == ("items", "doc", 1)
    assert list(db.scan(items)) == [Item(1, "x")]


def test_what_is_json_is_taken_as_it_is(db: au.Cluster, items: au.Table[Item]) -> None:
    texts = ["null", ' {"a": [1, 2.5, "\\ud83d\\ude00"]} ', "12345678901234567890123", "[" * 127 + "]" * 127]
    db.load(items, pa.table({"id": range(2, 6), "doc": texts}))
    with db.transaction() as tx:
        tx.update(items, 1, text='{"b": null}')
        tx.update(items, 1, doc=col("text").cast("json"))
    rows = {row.id: row.doc for row in db.scan(items)}
    assert rows[1] == {"b": None}
    assert rows[3] == {"a": [1, 2.5, "\U0001f600"]}
    assert rows[4] == 12345678901234567890123


@pytest.mark.parametrize(
    ("column", "bad"),
    [
        ("at", pa.array([0, 600_000_000_000_000_000], pa.timestamp("us"))),
        ("at", pa.array([0, -62_135_596_801], pa.timestamp("s"))),
        ("day", pa.array([0, 2_932_897], pa.date32())),
        ("day", pa.array([0, -719_163], pa.date32())),
    ],
)
def test_years_that_python_does_not_have_are_refused(
    db: au.Cluster, items: au.Table[Item], column: str, bad: pa.Array
) -> None:
    assert "outside the years 1 to 9999" in refused(db, items, pa.table({"id": [7, 8], column: bad}), column, 1)[0]


def test_expressions_stay_within_what_can_be_read(db: au.Cluster, items: au.Table[Item]) -> None:
    last = Item(2, at=dt.datetime.max, day=dt.date.max, single=1e38)
    first = Item(3, at=dt.datetime.min, day=dt.date.min, single=-1e38)
    db.insert_many(items, [last, first])
    single = db.get(items, 2)
    assert single is not None
    with db.transaction() as tx:
        for key, sign in [(2, 1), (3, -1)]:
            for column, changed in [
                ("at", col("at") + sign),
                ("day", col("day") + sign),
                ("single", col("single") * 1e30),
            ]:
                with pytest.raises(ex.ValueOutOfRange, match="a result that fits") as caught:
                    tx.update(items, key, **{column: changed})
                assert caught.value.column == column
        tx.update(items, 3, day=col("day") + 1, at=col("at") + 86_400_000_000, single=col("single") * 2)
        assert tx.get(items, 2) == single
    assert [row.day for row in db.scan(items)] == [None, dt.date.max, dt.date(1, 1, 2)]
    db.analyze(items)


@pytest.mark.parametrize("mode", ["off", "force"])
def test_queries_stay_within_what_can_be_read(db: au.Cluster, items: au.Table[Item], mode: Any) -> None:
    """A query gave the day after the last one: a ``ValueError`` in Python, and in Arrow a date that nobody can use."""
    db.insert_many(items, [Item(2, at=dt.datetime.max, day=dt.date.max, text="10000-01-01")])
    scan = db.scan(items, parallel_query=mode).filter(col("id") == 2)
    assert scan.select(day=col("day") - 1 + 1).to_dicts() == [{"day": dt.date.max}]
    for beyond in (col("day") + 1, col("at") + 1, col("text").cast("date")):
        for query in (scan.select(x=beyond), scan.agg(x=beyond.max()), scan.filter(beyond.is_not_null())):
            with pytest.raises(ex.ValueOutOfRange, match="outside the years 1 to 9999"):
                query.to_dicts()


def texts_of(values: list[bytes], kind: pa.DataType) -> pa.Array:
    """An array that says that it holds texts, whatever it holds: nobody checks."""
    binary = pa.array(
        values, {pa.string(): pa.binary(), pa.large_string(): pa.large_binary()}.get(kind, pa.binary_view())
    )
    return pa.Array.from_buffers(kind, len(values), binary.buffers())


@pytest.mark.parametrize(
    "bad", [b"\xff\xfe", b"abc\xf0", b"\xf4\x90\x80\x80", b"\xed\xa0\x80", b"long enough to lie outside \xf0"]
)
@pytest.mark.parametrize("kind", [pa.string(), pa.large_string(), pa.string_view()], ids=str)
def test_texts_that_are_no_utf8_are_refused(
    db: au.Cluster, items: au.Table[Item], bad: bytes, kind: pa.DataType
) -> None:
    good = texts_of([b"\xc3\xa9", b"a text of more than twelve bytes"], kind)
    for column in ("text", "doc"):
        data = pa.table({"id": [7, 8], column: texts_of([b'"good"', bad], kind)})
        assert set(refused(db, items, data, column, 1)) == {"bytes that are not UTF-8"}
    db.load(items, pa.table({"id": [7, 8], "text": good}))
    assert [row.text for row in db.scan(items)] == ["x", "é", "a text of more than twelve bytes"]


def test_words_of_a_dictionary_are_checked_too(db: au.Cluster, items: au.Table[Item]) -> None:
    words = texts_of([b"good", b"\xff"], pa.string())
    data = pa.table({"id": [7, 8], "text": pa.DictionaryArray.from_arrays(pa.array([0, 1], pa.int8()), words)})
    refused(db, items, data, "text", 1)
    with pytest.raises(ex.UsageError, match="UTF-8"):
        db.scan(items).join(pa.table({"text": words}), on="text", how="semi").count()


def test_parquet_with_texts_that_are_no_utf8_is_refused(db: au.Cluster, items: au.Table[Item], tmp_path: Path) -> None:
    path = tmp_path / "items.parquet"
    pq.write_table(pa.table({"id": [7], "text": texts_of([b"\xff"], pa.string())}), path)
    with pytest.raises(ex.ValueOutOfRange, match="not UTF-8") as caught:
        db.load(items, path)
    assert (caught.value.table, caught.value.column, caught.value.row) == ("items", "text", 0)
    assert list(db.scan(items)) == [Item(1, "x")]


class Strict(au.Row, key="id"):
    id: int
    count: int
    half: float | None = None


def test_null_by_an_expression_is_a_null_violation(db: au.Cluster) -> None:
    table = db.create_table("strict", Strict)
    db.insert_many(table, [Strict(30, 1)])
    with db.transaction() as tx:
        with pytest.raises(
            ex.NullViolation, match=r'column "count" = .*the result is null, but the column is not nullable'
        ) as caught:
            tx.update(table, 30, count=col("half").cast(int))
        assert (caught.value.column, caught.value.got) == ("count", "null")
        assert tx.get(table, 30) == Strict(30, 1)
        tx.update(table, 30, count=au.coalesce(col("half").cast(int), 5))
    assert db.get(table, 30) == Strict(30, 5)
