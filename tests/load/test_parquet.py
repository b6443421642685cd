"""Parquet as Spark, DuckDB and pyarrow write it: partition folders, INT96, checksums and nested columns."""

import datetime as dt
from decimal import Decimal

import pandas as pd
import polars as pl
import pyarrow as pa
import pyarrow.parquet as pq
import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex


def rows(db, name):
    return list(db.scan(db.table(name, rows="dict")))


SALES = [
    {"id": 1, "year": 2023, "shop": "a/b ü", "day": dt.date(2023, 5, 1)},
    {"id": 2, "year": 2024, "shop": None, "day": dt.date(2024, 6, 2)},
    {"id": 3, "year": 2024, "shop": "007", "day": dt.date(2024, 6, 2)},
]


@pytest.fixture
def sales(tmp_path, write):
    pq.write_to_dataset(pa.Table.from_pylist(SALES), tmp_path / "sales", partition_cols=["year", "shop", "day"])
    write("", "sales/_SUCCESS")
    write("unfinished", "sales/_temporary/part-0.parquet")
    return tmp_path / "sales"


@pytest.mark.parametrize("pattern", ["", "year=*/**/*.parquet", "year=*/**"])
def test_partition_folders_are_columns(db, sales, library, pattern):
    db.load(db.create_table("old", pa.Table.from_pylist(SALES), key="id"), sales / pattern)
    db.load("new", sales / pattern, key=("year", "id"))
    assert rows(db, "old") == rows(db, "new") == SALES


def test_a_partition_that_the_table_lacks_is_ignored_and_a_bad_one_is_named(db, sales, library):
    assert db.load(db.create_table("ids", pa.schema({"id": pa.int64()}), key="id"), sales) == 3
    with pytest.raises(ex.StreamFailed, match="""column "shop": expected int64, got 'a/b ü'"""):
        db.load(db.create_table("bad", pa.schema({"id": pa.int64(), "shop": pa.int64()}), key="id"), sales)


def test_subfolders_of_any_format(db, tmp_path, write, library):
    write("id\n1\n", "all/a.csv")
    write('{"id": 2}', "all/part=7/deeper/b.jsonl")
    write('{"about": "the files"}', "all/manifest.json")
    pq.write_table(pa.table({"id": pa.array([3], pa.int32()), "part": [9]}), tmp_path / "all/part=7/c[1].parquet")
    (tmp_path / "all/loop").symlink_to(tmp_path / "all")
    db.load("all", tmp_path / "all", key="id")
    assert rows(db, "all") == [{"id": 1, "part": None}, {"id": 2, "part": 7}, {"id": 3, "part": 9}]
    assert db.load("top", tmp_path / "all", key="id", recursive=False) == 1
    assert db.load("some", tmp_path / "all", key="id", format="parquet") == 1


@pytest.mark.parametrize("store_schema", [False, True])
def test_int96_covers_all_years(db, tmp_path, library, store_schema):
    times = [dt.datetime(9999, 12, 31, 23, 59, 59, 999_999), dt.datetime(1, 1, 1), dt.datetime(2020, 1, 1), None]
    data, path = pa.table({"id": range(4), "at": times}), tmp_path / "a.parquet"
    pq.write_table(data, path, use_deprecated_int96_timestamps=True, store_schema=store_schema)
    db.load("times", path, key="id")
    assert [row["at"] for row in rows(db, "times")] == times


def test_int96_is_not_rounded(db, tmp_path, library):
    data, path = pa.table({"id": [1], "at": pa.array([1_001], pa.timestamp("ns"))}), tmp_path / "a.parquet"
    pq.write_table(data, path, use_deprecated_int96_timestamps=True)
    with pytest.raises((ex.StreamFailed, ex.ValueOutOfRange), match=r'column "at".*microseconds'):
        db.load("times", path, key="id")


def test_int96_is_utc_in_a_column_with_a_zone(db, tmp_path):
    at, path = dt.datetime(2020, 1, 1, 12), tmp_path / "a.parquet"
    pq.write_table(pa.table({"id": [1], "at": [at]}), path, use_deprecated_int96_timestamps=True)
    db.load("times", path, key="id", types={"at": au.Instant})
    assert rows(db, "times") == [{"id": 1, "at": at.replace(tzinfo=dt.UTC)}]


def test_a_flipped_bit_fails_the_page_checksum(db, tmp_path):
    path, value = tmp_path / "a.parquet", 0x1122334455667788
    options = {"compression": "none", "use_dictionary": False, "write_statistics": False, "write_page_checksum": True}
    pq.write_table(pa.table({"id": [value]}), path, **options)
    path.write_bytes(path.read_bytes().replace(value.to_bytes(8, "little"), (value ^ 1).to_bytes(8, "little")))
    with pytest.raises(ex.StreamFailed, match=r"a\.parquet.*checksum"):
        db.load("damaged", path, key="id")
    assert db.tables() == []


NESTED = pa.table(
    {
        "id": [1, 2],
        "list": [[2**62, None], None],
        "struct": [{"day": dt.date(2024, 1, 2), "price": Decimal("1.50"), "raw": b"\xff", "words": ['"é"']}, None],
        "map": pa.array([[(1, [("a", 0.5)])], []], pa.map_(pa.int32(), pa.map_(pa.string(), pa.float64()))),
    }
)
AS_JSON = [
    {
        "id": 1,
        "list": [2**62, None],
        "struct": {"day": "2024-01-02", "price": 1.5, "raw": "/w==", "words": ['"é"']},
        "map": {"1": {"a": 0.5}},
    },
    {"id": 2, "list": None, "struct": None, "map": {}},
]


def test_nested_columns_load_as_json(db, tmp_path, library):
    pq.write_table(NESTED, tmp_path / "a.parquet")
    db.load("nested", tmp_path / "a.parquet", key="id")
    assert rows(db, "nested") == AS_JSON


@pytest.mark.parametrize("form", [pa.table, pl.DataFrame, pa.Table.to_reader])
def test_nested_columns_of_frames_load_as_json(db, form):
    db.load("nested", form(NESTED), key="id")
    assert rows(db, "nested") == AS_JSON


@pytest.mark.parametrize("index", [range(70_000), range(9, 0, -2)])
def test_a_named_range_index_is_a_column(db, tmp_path, library, index):
    path = tmp_path / "a.parquet"
    pd.DataFrame({"id": range(len(index))}, index=pd.RangeIndex(index, name="n")).to_parquet(path, engine="pyarrow")
    assert pq.read_schema(path).names == ["id"]
    db.load("made", path, key="id")
    assert rows(db, "made") == [{"id": at, "n": n} for at, n in enumerate(index)]
    db.load("keyed", path, key="n")
    assert [row["n"] for row in rows(db, "keyed")] == sorted(index)


def test_a_named_range_index_is_left_out_on_request_or_if_the_table_lacks_it(db, tmp_path, library):
    path = tmp_path / "a.parquet"
    pd.DataFrame({"id": [7]}).rename_axis("n").to_parquet(path, engine="pyarrow")
    db.load("made", path, key="id", columns={"n": None})
    db.load(db.create_table("narrow", {"id": [0]}, key="id"), path)
    db.load(db.create_table("wide", {"id": [0], "n": [0]}, key="id"), path)
    assert [rows(db, name) for name in ("made", "narrow", "wide")] == [[{"id": 7}], [{"id": 7}], [{"id": 7, "n": 0}]]


def test_a_range_index_that_describes_other_rows_is_ignored(db, tmp_path, library):
    pq.write_table(pa.table(pd.DataFrame({"id": [7, 8]}).rename_axis("n")).slice(1), tmp_path / "a.parquet")
    db.load("made", tmp_path / "a.parquet", key="id")
    assert rows(db, "made") == [{"id": 8}]
