"""Defaults that are values belong to the table: whoever writes to it gets them, with whatever class or none."""

from __future__ import annotations

import datetime as dt
import uuid
from collections.abc import Iterator
from decimal import Decimal
from pathlib import Path
from typing import Annotated, Any

import pyarrow as pa
import pydantic
import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex


class Item(au.Row, key="id"):
    id: int = au.auto()
    count: au.Int16 = 7
    price: Annotated[Decimal, au.precision(6, 1)] = Decimal("1.5")
    note: str | None = "none given"
    tag: uuid.UUID | None = au.default(uuid.uuid4)


KEPT = {"count": 7, "price": Decimal("1.5"), "note": "none given"}


@pytest.fixture
def db() -> Iterator[au.Cluster]:
    with au.open(memory=True) as cluster:
        cluster.create_table("items", Item)
        yield cluster


def inserted(db: au.Cluster, table: Any = None, **row: Any) -> dict[str, Any]:
    with db.transaction() as tx:
        return tx.insert(db.table("items", rows="dict") if table is None else table, row)


def test_they_are_there_for_a_program_without_the_class(tmp_path: Path) -> None:
    """They were the class's alone: a load by a script that had only the table's name stored nulls, or was refused."""
    with au.open(tmp_path) as db:
        db.create_table("items", Item)
    with au.open(tmp_path) as db:
        items = db.table("items", rows="dict")
        assert items.defaults == KEPT
        db.load(items, pa.table({"id": [1]}))
        db.insert_many(items, pa.table({"id": [2]}))
        db.upsert_many(items, [{"id": 3}])
        assert list(db.scan(items)) == [{"id": key, **KEPT, "tag": None} for key in (1, 2, 3)]


def test_those_of_a_model_are_kept_too(db: au.Cluster) -> None:
    class Model(pydantic.BaseModel):
        id: int
        count: int = 7
        tag: uuid.UUID = pydantic.Field(default_factory=uuid.uuid4)
        day: dt.date = pydantic.Field(default="2020-01-01", validate_default=True)

    assert db.create_table("models", Model, key="id").defaults == {"count": 7}


def test_they_follow_their_columns(db: au.Cluster) -> None:
    db.rename_column("items", "count", "number")
    db.alter_column("items", "number", int)
    db.alter_column("items", "price", Annotated[Decimal, au.precision(10, 3)])
    db.drop_column("items", "note")
    db.add_column("items", "note", str | None)
    db.add_column("items", "shelf", int, default=4)
    db.truncate("items")
    assert inserted(db) == {"id": 1, "number": 7, "price": Decimal("1.500"), "tag": None, "note": None, "shelf": 4}


def test_a_default_is_set_and_taken_away_and_no_row_changes(db: au.Cluster) -> None:
    items = db.table("items", rows="dict")
    old = inserted(db)["id"]
    db.add_column("items", "shelf", int, default=4)
    before = db.vdl
    db.set_default("items", "shelf", 5)
    assert (db.get(items, old)["shelf"], inserted(db, items)["shelf"]) == (4, 5)
    assert db.set_default("items", "shelf", None).defaults == KEPT
    with pytest.raises(ex.NullViolation, match='column "shelf"'):
        inserted(db, items)
    db.backtrack(before)
    assert inserted(db, items)["shelf"] == 4


def test_a_default_of_the_class_comes_first_unless_it_is_none(db: au.Cluster) -> None:
    class Later(au.Row, key="id"):
        id: int
        count: au.Int16
        price: Annotated[Decimal, au.precision(6, 1)] = Decimal(9)
        note: str | None = None
        tag: uuid.UUID | None = None

    row = inserted(db, db.table("items", Later, rows="dict"))
    assert (row["count"], row["price"], row["note"]) == (7, 9, "none given")
    assert db.table("items").defaults == KEPT


def test_a_default_of_a_class_goes_to_no_column_of_another_name(db: au.Cluster) -> None:
    """Matched by the ids of columns, which are given again after a backtrack, a discount became a balance."""

    class Discounted(au.Row, key="id"):
        id: int
        discount: int | None = 50

    db.create_table("sales", pa.schema([pa.field("id", pa.int64(), nullable=False)]), key="id")
    before = db.vdl
    db.add_column("sales", "discount", int | None)
    sales = db.table("sales", Discounted, rows="dict")
    db.backtrack(before)
    db.add_column("sales", "balance", int | None)
    assert inserted(db, sales, id=1)["balance"] is None


def test_a_backup_with_them_is_verified_and_restored(tmp_path: Path) -> None:
    """The verifier did not know them, and called a sound backup damaged."""
    with au.open(tmp_path / "cluster", backup=tmp_path / "backup") as db:
        db.insert_many(db.create_table("items", Item), [Item()])
        db.backup_now()
    with au.verify(tmp_path / "backup") as report:
        assert report.ok, str(report)
    with au.restore(tmp_path / "backup", tmp_path / "restored") as restored:
        assert restored.table("items").defaults == KEPT


def test_a_replica_has_them_when_it_writes(db: au.Cluster) -> None:
    db.add_replica("second")
    db.set_default("items", "count", 8)
    db.failover("second")
    assert inserted(db)["count"] == 8


def test_a_table_that_is_there_keeps_its_own_whatever_a_class_has(db: au.Cluster) -> None:
    class Careful(au.Row, key="id"):
        id: int
        count: au.Int8 = 3

    class Careless(au.Row, key="id"):
        id: int
        count: au.Int8 = 300

    db.create_table("counts", Careful)
    assert db.create_table("counts", Careless, exist_ok=True).defaults == {"count": 3}


def test_a_default_that_its_column_does_not_take_is_refused(db: au.Cluster) -> None:
    class Wrong(au.Row, key="id"):
        id: int
        count: au.Int8 = 300

    with pytest.raises(ex.ValueOutOfRange, match='table "wrong": column "count"'):
        db.create_table("wrong", Wrong)
    with pytest.raises(ex.TypeMismatch, match='table "items": column "count"'):
        db.set_default("items", "count", "seven")
    with pytest.raises(ex.UnknownColumn):
        db.set_default("items", "nothing", 1)
    with pytest.raises(ex.SchemaError, match="auto-increment"):
        db.set_default("items", "id", 1)
    assert (db.tables(), db.table("items").defaults) == (["items"], KEPT)


async def test_a_long_one_is_set_from_an_event_loop(db: au.Cluster) -> None:
    long = "x" * 100_000
    await db.aio.set_default("items", "note", long)
    assert inserted(db)["note"] == long


def test_one_that_rows_would_share_or_that_is_no_function_is_refused() -> None:
    """What was put into the dict of one row was stored with every later one."""
    with pytest.raises(ex.SchemaError, match="all rows would share the default"):

        class Shared(au.Row, key="id"):
            id: int
            tags: au.Json = {}  # noqa: RUF012 - the mistake

    with pytest.raises(ex.SchemaError, match="a function"):
        au.default(au.now())


def test_one_that_a_model_makes_of_its_other_fields_is_missing_in_a_dict(db: au.Cluster) -> None:
    class Twice(pydantic.BaseModel):
        id: int
        twice: int = pydantic.Field(default_factory=lambda fields: fields["id"] * 2)

    with pytest.raises(ex.NullViolation, match='column "twice"'):
        inserted(db, db.create_table("twice", Twice, key="id"), id=1)
