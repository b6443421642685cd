"""A load creates its table from files, frames and arrays, without changing a value."""

import datetime as dt
from concurrent.futures import CancelledError
from decimal import Decimal

import duckdb
import numpy as np
import pandas as pd
import polars as pl
import pyarrow as pa
import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from aurora_engine.__main__ import main
from aurora_engine._files import decoding


def rows(db, name="made"):
    return list(db.scan(db.table(name, rows="tuple")))


INFERRED = [
    (["1", "-20", "NA", ""], "int64", [1, -20, None, None]),
    (["12", "007"], "text", None),
    (["+4930123"], "text", None),
    (["12E3", "1"], "text", None),
    (["192.168.100.200"], "text", None),
    (["030 123 456", "123 456"], "text", None),
    (["1,234,567", "900"], "int64", [1234567, 900]),
    (["1.234", "1.234.567"], "int64", [1234, 1234567]),
    (["1'234"], "int64", [1234]),
    (["123 456"], "text", None),
    (["3/14/24"], "text", None),
    (["20240131"], "int64", [20240131]),
    ([str(2**63), "1"], "decimal(38, 0)", [2**63, 1]),
    (["9" * 39], "text", None),
    (["0.1", "1219.905", "7"], "decimal(18, 3)", [Decimal("0.1"), Decimal("1219.905"), 7]),
    (["1.234,5", "2"], "decimal(18, 1)", [Decimal("1234.5"), 2]),
    (["0.30000000000000004", "1e-30", "inf"], "float64", [0.1 + 0.2, 1e-30, float("inf")]),
    (["9007199254740993", "1.5e-3"], "decimal(38, 4)", [9007199254740993, Decimal("0.0015")]),
    (["9007199254740993", "nan"], "text", None),
    (["TRUE", "false"], "bool", [True, False]),
    (["t", "f"], "bool", [True, False]),
    (["f"], "text", None),
    (["NO", "yes"], "text", None),
    (["NA", "null"], "text", None),
    ([""], "text", [None]),
    (["1/2/2024", "1/13/2024"], "date", [dt.date(2024, 1, 2), dt.date(2024, 1, 13)]),
    (["2024-01-02", "2024-01-02 03:04"], "timestamp", [dt.datetime(2024, 1, 2), dt.datetime(2024, 1, 2, 3, 4)]),
    (["2024-01-02T03:00+01:00"], "timestamp with zone", [dt.datetime(2024, 1, 2, 2, tzinfo=dt.UTC)]),
    (["2024-01-02T03:00Z", "2024-01-02T03:00"], "text", None),
    (["2024-01-02 03:04:05.123456789"], "text", None),
    (["03:04:05"], "time", [dt.time(3, 4, 5)]),
    (["2:10"], "text", None),
]


@pytest.mark.parametrize(("fields", "kind", "values"), INFERRED, ids=[" ".join(case[0]) for case in INFERRED])
def test_types_hold_every_value(db, write, monkeypatch, fields, kind, values):
    monkeypatch.setattr(decoding, "BLOCK_BYTES", 8)
    db.load("made", write("id;value\n" + "".join(f"{n};{field}\n" for n, field in enumerate(fields))), key="id")
    assert db.table("made").schema.columns == (("id", "int64", False), ("value", kind, True))
    assert [value for _, value in rows(db)] == (values or fields)


def test_all_files_count_for_the_types(db, write):
    files = [write("ID,Zip,n\n2,10115,1\n", "a.csv"), write("id;zip;n;more\n1;01067;0,5;x\n", "b.csv")]
    db.load("made", files, key=au.desc("id"), types={"n": float})
    assert rows(db) == [(2, "10115", 1.0, None), (1, "01067", 0.5, "x")]


def test_columns_without_names_are_numbered(db, write):
    db.load("made", write("1;a\n2;\n"), key="column_1", header=False)
    db.load("indexed", write(",id,\n0,5,\n"), key="id")
    assert rows(db) == [(1, "a"), (2, None)]
    assert [name for name, _, _ in db.table("indexed").schema.columns] == ["column_1", "id"]


@pytest.mark.parametrize(
    ("text", "error"),
    [
        ("id,n\n1,1\n1,2\n", ex.DuplicateKey),
        ("id,n\n1,1\n,2\n", ex.NullViolation),
        ("id,day\n1,01/02/2024\n", ex.StreamFailed),
        ("id;n\n1;1,234\n", ex.StreamFailed),
        ('id,n\n1,"1,234"\n2,900\n', ex.StreamFailed),
        ('id,n\n1,"open\n', ex.StreamFailed),
        ("number,n\n1,1\n", ex.SchemaError),
    ],
)
def test_a_failed_load_leaves_no_table(db, write, text, error):
    with pytest.raises(error):
        db.load("made", write(text), key="id")
    assert db.tables() == []


def test_a_cancelled_load_leaves_no_table(db, write):
    with pytest.raises(CancelledError):
        db.load("made", write("id\n1\n"), key="id", is_cancelled=lambda: "made" in db.tables())
    assert db.tables() == []


def test_a_failed_load_keeps_rows_that_others_committed(db, write):
    def insert_and_cancel():
        return "made" in db.tables() and bool(db.insert_many(db.table("made"), [(7,)]))

    with pytest.raises(CancelledError):
        db.load("made", write("id\n1\n"), key="id", is_cancelled=insert_and_cancel)
    assert rows(db) == [(7,)]


def test_an_existing_table_is_loaded_and_never_dropped(db, write):
    path = write("id,n\n1,1\n")
    with pytest.raises(ex.UnknownTable, match="key="):
        db.load("made", path)
    db.load("made", path, key="id")
    with pytest.raises(ex.DuplicateKey):
        db.load("made", path, key="id")
    for contradiction in ({"key": "n"}, {"types": {"n": str}}):
        with pytest.raises(ex.SchemaMismatch):
            db.load("made", path, **contradiction)
    db.load("made", [(2, 2)])
    assert rows(db) == [(1, 1), (2, 2)]


COLUMNS = {"id": [2, 1], "name": ["é", "b"], "size": [0.5, 1.5]}
FORMS = {
    "pyarrow": lambda: pa.table(COLUMNS),
    "Polars": lambda: pl.DataFrame(COLUMNS),
    "pandas": lambda: pd.DataFrame(COLUMNS),
    "pandas with an index": lambda: pd.DataFrame(COLUMNS).set_index("id"),
    "lists": lambda: COLUMNS,
    "arrays": lambda: {name: np.array(values) for name, values in COLUMNS.items()},
    "structured": lambda: np.array([(2, "é", 0.5), (1, "b", 1.5)], [("id", ">i4"), ("name", "U3"), ("size", "f4")]),
}
STREAMS = {
    "lazy": lambda: pl.LazyFrame(COLUMNS),
    "reader": lambda: pa.table(COLUMNS).to_reader(),
    "DuckDB": lambda: duckdb.connect().from_arrow(pa.table(COLUMNS)),
}


@pytest.mark.parametrize("form", [*FORMS, *STREAMS])
def test_frames_and_arrays_make_tables(db, form):
    assert db.load("made", (FORMS | STREAMS)[form](), key="id") == 2
    assert rows(db) == [(1, "b", 1.5), (2, "é", 0.5)]


@pytest.mark.parametrize("form", FORMS)
def test_frames_and_arrays_describe_tables(db, form):
    assert db.load(db.create_table("made", FORMS[form](), key="id"), FORMS[form]()) == 2
    assert rows(db) == [(1, "b", 1.5), (2, "é", 0.5)]


def test_arrays_keep_their_values(db):
    arrays = {
        "id": np.arange(4)[::2],
        "masked": np.ma.array([2**62 + 1, 0], mask=[False, True]),
        "at": np.array(["2024-01-02T03:04", "NaT"], "datetime64[m]"),
        "raw": np.array([b"a\0b", b""]),
        "vector": np.array([[1, 2], [3, 4]]),
    }
    db.load("made", arrays, key="id")
    assert rows(db) == [(0, 2**62 + 1, dt.datetime(2024, 1, 2, 3, 4), b"a\0b", [1, 2]), (2, None, None, b"", [3, 4])]
    with pytest.raises(ex.StreamFailed, match='column "n": expected 2 values'):
        db.load("uneven", {"id": np.arange(2), "n": np.arange(3)}, key="id")


def test_sources_without_types_are_refused(db):
    with pytest.raises(ex.SchemaError, match="create_table"):
        db.load("made", [{"id": 1}], key="id")
    with pytest.raises(ex.SchemaError, match=r'"wait".*Interval'):
        db.load("made", {"id": [1], "wait": pa.array([(1, 2, 3)], pa.month_day_nano_interval())}, key="id")
    with pytest.raises(ex.InvalidOption, match="delimiter"):
        db.load("made", COLUMNS, key="id", delimiter=";")


async def test_from_an_event_loop(db, write):
    assert await db.aio.load("made", write("id~n\n1~2\n"), key="id", types={"n": str}, delimiter="~") == 1
    assert rows(db) == [(1, "2")]


def test_from_the_command_line(tmp_path, write, capsys):
    command = ["load", str(tmp_path / "db"), "made", str(write("id\tTag\tn\tx\n1\t01/02/2024\t5\t-\n"))]
    described = ["--delimiter", "\\t", "--column", "Tag=day", "--column", "x=", "--type", "n=decimal(5,2)"]
    assert main(command) == 2
    assert not (tmp_path / "db").exists()
    assert main([*command, "--key", "id", *described]) == 2
    assert 'line 2, column "day"' in capsys.readouterr().err
    assert main([*command, "--key", "id", *described, "--date-format", "DMY"]) == 0
    assert capsys.readouterr().out == "Loaded 1 row into made.\n"
    with au.open(tmp_path / "db") as db:
        assert rows(db) == [(1, dt.date(2024, 2, 1), Decimal("5.00"))]
