"""A row is stored the same, whichever form it comes in. Each of these was stored otherwise, or refused."""

from __future__ import annotations

import collections
import uuid
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd
import polars as pl
import pyarrow as pa
import pydantic
import pytest

import aurora_engine as au
from aurora_engine import col
from aurora_engine import exceptions as ex

WAYS = ["load", "insert_many", "upsert_many"]


class Item(au.Row, key="id"):
    id: int
    count: int = 7
    note: str | None = "none given"
    tag: uuid.UUID = au.default(uuid.uuid4)


class ItemModel(pydantic.BaseModel):
    id: int
    count: int = 7
    note: str | None = "none given"
    tag: uuid.UUID = pydantic.Field(default_factory=uuid.uuid4)


def stored(db: au.Cluster) -> list[tuple[int, int, str | None]]:
    items = list(db.scan(db.table("items", Item)))
    assert len({item.tag for item in items}) == len(items)
    return [(item.id, item.count, item.note) for item in items]


@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize("form", [list, pa.Table.from_pylist, pd.DataFrame])
@pytest.mark.parametrize("rows", [None, "dict", "tuple"])
@pytest.mark.parametrize("declared", [Item, ItemModel])
def test_columns_that_are_left_out_get_their_defaults(
    db: au.Cluster, way: str, form: Any, rows: Any, declared: Any
) -> None:
    """Arrow and handles of dicts knew no defaults: a column that takes nulls got one, without a word."""
    made = db.create_table("items", declared, key=None if declared is Item else "id", rows=rows)
    getattr(db, way)(made, form([{"id": 1}, {"id": 2}]))
    getattr(db, way)(db.table("items", declared, rows=rows), form([{"id": 3, "count": 1}]))
    getattr(db, way)(db.add_check(made, "some", col("count") > 0), form([{"id": 4}]))
    getattr(db, way)(made, form([{"id": 5, "note": None}]))
    default = "none given"
    assert stored(db) == [(1, 7, default), (2, 7, default), (3, 1, default), (4, 7, default), (5, 7, None)]


@pytest.mark.parametrize("form", [list, pa.Table.from_pylist])
def test_a_column_is_numbered_whatever_default_another_class_has(db: au.Cluster, form: Any) -> None:
    class Order(au.Row, key="id"):
        id: int = au.auto()
        amount: int = 1

    class OrderModel(pydantic.BaseModel):
        id: int = 0
        amount: int = 1

    orders = db.create_table("orders", Order)
    db.upsert_many(db.table("orders", OrderModel), form([{"amount": 2}, {"amount": 3}]))
    assert [order.amount for order in db.scan(orders)] == [2, 3]


def test_a_long_file_gets_defaults_too(db: au.Cluster, tmp_path: Path) -> None:
    path = tmp_path / "items.csv"
    path.write_text("count,id\n" + "".join(f"1,{n}\n" for n in range(10_000)))
    db.load(db.create_table("items", Item), path)
    assert stored(db) == [(n, 1, "none given") for n in range(10_000)]


@pytest.mark.parametrize("way", WAYS)
def test_a_null_that_is_given_gets_no_default(db: au.Cluster, way: str) -> None:
    with pytest.raises(ex.NullViolation) as refused:
        getattr(db, way)(db.create_table("items", Item), pa.table({"id": [1, 2], "count": [1, None]}))
    assert (refused.value.row, refused.value.column) == (1, "count")


@pytest.mark.parametrize("way", WAYS)
def test_the_index_of_a_data_frame_counts_where_it_is_a_column(db: au.Cluster, way: str) -> None:
    items, frame = db.create_table("items", Item), pd.DataFrame({"id": range(6), "count": [1, 1, 0, 1, 0, 0]})
    getattr(db, way)(items, frame[frame["count"] > 0])
    getattr(db, way)(items, frame.iloc[4:].set_index("id"))
    assert [row[:2] for row in stored(db)] == [(0, 1), (1, 1), (3, 1), (4, 0), (5, 0)]
    with pytest.raises(ex.StreamFailed, match='row 1, column "note"'):
        getattr(db, way)(items, pd.DataFrame({"id": [8, 9], "note": ["a", 5]}))


@pytest.mark.parametrize("way", WAYS)
def test_a_named_tuple_goes_by_its_names_if_they_are_columns(db: au.Cluster, way: str) -> None:
    turned = collections.namedtuple("turned", "tag note count id")  # noqa: PYI024 - as a driver makes them
    other = collections.namedtuple("other", "a b c d")  # noqa: PYI024
    rows = [turned(uuid.uuid4(), "x", 100, 1), other(2, 200, "y", uuid.uuid4())]
    getattr(db, way)(db.create_table("items", Item), rows)
    assert stored(db) == [(1, 100, "x"), (2, 200, "y")]


def test_a_misspelt_column_is_named_before_the_missing_one(db: au.Cluster) -> None:
    with pytest.raises(ex.UnknownColumn, match="idd"):
        db.insert_many(db.create_table("items", Item), [{"idd": 1}])


class Reading(au.Row, key="id"):
    id: int
    value: au.Float32 | None = None
    is_good: bool | None = None


def test_a_bool_of_numpy_is_one(db: au.Cluster) -> None:
    readings = db.create_table("readings", Reading)
    db.insert_many(readings, [(1, None, np.True_)])
    assert db.get(readings, 1) == Reading(1, None, True)
    with pytest.raises(ex.TypeMismatch):
        db.insert_many(readings, [(2, None, 1)])


def test_a_field_too_large_for_its_float_is_refused(db: au.Cluster, tmp_path: Path) -> None:
    readings, path = db.create_table("readings", Reading), tmp_path / "readings.csv"
    path.write_text("id,value\n1,0.1\n2,1e50\n")
    with pytest.raises(ex.ValueOutOfRange) as refused:
        db.load(readings, path)
    assert (refused.value.row, refused.value.column) == (1, "value")
    path.write_text("id,value\n1,0.1\n2,inf\n")
    db.load(readings, path)
    assert [row.value for row in db.scan(readings)] == [float(np.float32(0.1)), float("inf")]


@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize(
    "frame", [pl.DataFrame({"id": [1], "note": [None]}), pd.DataFrame({"id": [1], "note": [np.nan]})]
)
def test_a_column_of_nothing_but_nulls_has_any_type(db: au.Cluster, way: str, frame: Any) -> None:
    getattr(db, way)(db.create_table("items", Item), frame)
    assert stored(db) == [(1, 7, None)]


def test_the_nameless_index_in_a_parquet_file_of_pandas_is_no_column(db: au.Cluster, tmp_path: Path) -> None:
    pd.DataFrame({"id": [3, 1, 2]}).sort_values("id").to_parquet(tmp_path / "items.parquet", index=True)
    assert db.load(db.create_table("items", Item), tmp_path / "items.parquet") == 3


def test_that_index_is_loaded_where_the_table_has_a_column_for_it(db: au.Cluster, tmp_path: Path) -> None:
    """It was left out there too, and nulls were stored."""
    pd.DataFrame({"id": [3, 1]}, index=[7, 9]).to_parquet(tmp_path / "items.parquet", index=True)
    schema = pa.schema([pa.field("id", pa.int64(), nullable=False), ("__index_level_0__", pa.int64())])
    items = db.create_table("items", schema, key="id", rows="dict")
    db.load(items, tmp_path / "items.parquet")
    assert [row["__index_level_0__"] for row in db.scan(items)] == [9, 7]
