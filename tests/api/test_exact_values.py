"""Values of pandas, NumPy and Arrow keep their exact value or are refused, on the way in and on the way out."""

import datetime as dt
from decimal import Decimal
from typing import Annotated

import numpy as np
import pandas as pd
import polars as pl
import pyarrow as pa
import pytest

import aurora_engine as au
from aurora_engine import col
from aurora_engine import exceptions as ex

LARGE = 2**53 + 1
NOON = dt.datetime(2024, 5, 1, 12)


class Reading(au.Row, key="at"):
    at: dt.datetime
    instant: au.Instant | None = None
    day: dt.date | None = None
    n: int | None = None
    small: au.Int16 | None = None
    wide: float | None = None
    narrow: au.Float32 | None = None
    price: Annotated[Decimal, au.precision(10, 2)] | None = None
    label: str | None = None


@pytest.fixture
def db():
    with au.open(memory=True) as db:
        db.create_table("readings", Reading)
        yield db


def stored(db, **values):
    db.upsert_many("readings", [{"at": NOON, **values}])
    return db.get("readings", NOON)


@pytest.mark.parametrize("kind", [pd.Timestamp, np.datetime64])
def test_nanoseconds_are_refused_in_rows_keys_and_filters(db, kind):
    whole, finer = kind("2024-05-01T12:00:00.000001000"), kind("2024-05-01T12:00:00.000001001")
    db.insert_many("readings", [{"at": whole, "n": 1}])
    with db.transaction() as tx:
        for refused in (
            lambda: tx.upsert("readings", {"at": finer, "n": 2}),
            lambda: tx.upsert_many("readings", [Reading(finer)]),
            lambda: tx.get("readings", finer),
            lambda: tx.delete("readings", finer),
            lambda: tx.range("readings", finer),
            lambda: col("at") >= finer,
            lambda: col("at").is_in([finer]),
        ):
            with pytest.raises(ex.ValueOutOfRange, match="whole microseconds"):
                refused()
    [row] = db.scan("readings").filter(col("at") == whole)
    assert (row.at, row.n) == (NOON.replace(microsecond=1), 1)


@pytest.mark.parametrize(("text", "scale"), [("0.0000000", 7), ("0.00000010", 8), ("1.50", 2), ("1.25E+1", 1)])
def test_a_decimal_constant_keeps_the_scale_that_it_is_written_with(text, scale):
    with au.open(memory=True) as db:
        db.load("numbers", {"id": [1]}, key="id")
        total = db.scan("numbers").agg(total=(au.col("id") * Decimal(text)).sum()).to_arrow()
    assert total.schema.field("total").type.scale == scale


def test_nanoseconds_are_refused_in_an_aware_timestamp(db):
    berlin = pd.Timestamp("2024-05-01 14:00", tz="Europe/Berlin")
    assert stored(db, instant=berlin).instant == NOON.replace(tzinfo=dt.UTC)
    with pytest.raises(ex.ValueOutOfRange, match='column "instant": expected whole microseconds'):
        stored(db, instant=berlin + pd.Timedelta(1, "ns"))


@pytest.mark.parametrize("kind", [pd.Timedelta, np.timedelta64])
def test_a_duration_is_exact_or_refused(db, kind):
    stored(db)
    later = db.scan("readings").select(at=col("at") + kind(-2000, "ns")).to_dicts()
    assert later == [{"at": NOON - dt.timedelta(microseconds=2)}]
    with pytest.raises(ex.ValueOutOfRange, match="whole microseconds"):
        col("at") + kind(1500, "ns")


def test_numpy_times_that_no_standard_type_holds_are_refused(db):
    assert stored(db, day=np.datetime64("2024-05-01")).day == NOON.date()
    assert db.scan("readings").filter(col("day") == np.datetime64("2024-05-01")).count() == 1
    for values in ({"day": np.datetime64("2024-05-01T01")}, {"at": np.datetime64("12000-01-01")}):
        with pytest.raises(ex.ValueOutOfRange, match="years 1 to 9999"):
            stored(db, **values)
    with pytest.raises(ex.ValueOutOfRange):
        col("at") + np.timedelta64(1, "M")


@pytest.mark.parametrize("null", [pd.NA, pd.NaT, np.datetime64("NaT", "ns"), np.timedelta64("NaT", "s"), np.ma.masked])
def test_missing_values_are_null(db, null):
    row = stored(db, **dict.fromkeys(Reading.__columns__[1:], null))
    assert au.astuple(row) == au.astuple(Reading(NOON))
    assert db.scan("readings").select(n=au.coalesce(au.lit(null), 7)).to_dicts() == [{"n": 7}]


@pytest.mark.parametrize(
    ("column", "value"), [("wide", LARGE), ("wide", np.int64(LARGE)), ("wide", -LARGE), ("narrow", 2**24 + 1)]
)
def test_an_int_is_not_rounded_into_a_float_column(db, column, value):
    with pytest.raises(ex.ValueOutOfRange, match="holds exactly"):
        stored(db, **{column: value})
    assert stored(db, **{column: 2**60})[column] == 2**60


@pytest.mark.parametrize("column", ["wide", "narrow", "n"])
@pytest.mark.parametrize("value", [np.datetime64(5, "ns"), np.timedelta64(5, "ns"), np.complex128(1, 2), np.True_])
def test_numpy_values_that_are_not_numbers_are_refused(db, column, value):
    with pytest.raises(ex.TypeMismatch):
        stored(db, **{column: value})


def test_numpy_numbers_work_in_filters(db):
    stored(db, n=np.int64(LARGE), narrow=np.float32(0.5))
    same = (col("n") == np.int64(LARGE)) & (col("narrow") == np.float32(0.5)) & au.lit(np.True_)
    assert db.scan("readings").filter(same).count() == 1


async def test_pandas_gets_integers_with_nulls_exactly(db):
    db.insert_many("readings", [Reading(NOON, n=LARGE, small=3), Reading(NOON.replace(hour=13))])
    scan = db.scan("readings")
    with scan.partitions(1) as parts:
        frames = [scan.to_pandas(), parts[0].to_pandas(), await db.aio.scan("readings").to_pandas()]
    for frame in frames:
        assert list(frame.columns) == list(Reading.__columns__)
        assert frame["n"].tolist() == [LARGE, pd.NA]
        assert (frame["n"].dtype, frame["small"].dtype) == ("Int64", "Int16")
    assert scan.limit(1).to_pandas()["n"].dtype == np.int64


@pytest.mark.parametrize(
    ("column", "value", "requested"),
    [
        ("n", 3_000_000_000, pa.int32()),
        ("n", LARGE, pa.float64()),
        ("wide", 1.5, pa.int64()),
        ("price", Decimal("1.25"), pa.decimal128(10, 1)),
        ("at", NOON.replace(microsecond=1), pa.timestamp("s")),
        ("label", "seven", pa.int64()),
    ],
)
def test_a_requested_schema_that_would_change_a_value_fails(db, column, value, requested):
    start = db.vdl
    stored(db, **{column: value})
    for source in (db.scan("readings").select(column), db.changes("readings", start)):
        with pytest.raises(pa.ArrowException, match=f'column "{column}" has a value'):
            pa.table(source, schema=pa.schema({column: requested}))


def test_a_requested_schema_is_matched_by_name(db):
    stored(db, n=5, small=6, label="x")
    scan = db.scan("readings").select("n", "small", "label")
    requested = pa.schema({"label": pa.large_string(), "small": pa.int8(), "n": pa.int32()})
    table = pa.RecordBatchReader.from_stream(scan, schema=requested).read_all()
    assert (table.schema, table.to_pylist()) == (requested, [{"n": 5, "small": 6, "label": "x"}])
    with pytest.raises(ValueError, match="field names"):
        pa.table(scan, schema=pa.schema({"a": pa.int64(), "b": pa.int64(), "c": pa.string()}))


@pytest.mark.parametrize(
    "frame",
    [
        pd.DataFrame({"at": [NOON], "label": pd.Categorical([None])}),
        pl.DataFrame({"at": [NOON], "label": pl.Series([None], dtype=pl.Categorical)}),
        pa.table({"at": [NOON], "label": pa.array([None], pa.dictionary(pa.int8(), pa.string()))}),
    ],
)
@pytest.mark.parametrize("write", ["load", "insert_many"])
def test_a_categorical_of_nulls_is_null(db, frame, write):
    readings = db.table("readings", Reading)
    getattr(db, write)(readings, frame)
    assert list(db.scan(readings)) == [Reading(NOON)]
