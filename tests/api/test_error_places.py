"""What refuses a value or a key says where it was to go: table, key where it is known, column and row."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest

import aurora_engine as au
from aurora_engine import col
from aurora_engine import exceptions as ex


class Account(au.Row, key="id"):
    id: int
    owner: str
    small: au.Int8 | None = None
    ratio: au.Float32 | None = None


class Named(au.Row, key="name", indexes=[au.index("by_note", "note")]):
    name: str
    note: str | None = None


@pytest.fixture
def accounts(db: au.Cluster) -> au.Table[Account]:
    table = db.create_table("accounts", Account)
    db.insert_many(table, [Account(1, "ann", 100, 1e38)])
    return table


WRITES: dict[str, tuple[Callable[[Any, Any], Any], type[ex.InvalidValue], str, str | None]] = {
    "insert a row": (lambda tx, t: tx.insert(t, Account(5, "x", 300)), ex.ValueOutOfRange, "small", "(5)"),
    "insert a dict": (lambda tx, t: tx.insert(t, {"id": 5, "owner": None}), ex.NullViolation, "owner", "(5)"),
    "insert a tuple": (lambda tx, t: tx.insert(t, (5, 7, None, None)), ex.TypeMismatch, "owner", "(5)"),
    "a bad key": (lambda tx, t: tx.insert(t, {"id": "x", "owner": "y"}), ex.TypeMismatch, "id", None),
    "upsert": (lambda tx, t: tx.upsert(t, Account(1, "x", 300)), ex.ValueOutOfRange, "small", "(1)"),
    "update": (lambda tx, t: tx.update(t, 1, small=300), ex.ValueOutOfRange, "small", "(1)"),
    "update to null": (lambda tx, t: tx.update(t, 1, owner=None), ex.NullViolation, "owner", "(1)"),
    "update by an expression": (
        lambda tx, t: tx.update(t, 1, small=col("small") * 2),
        ex.ValueOutOfRange,
        "small",
        "(1)",
    ),
    "a float beyond 32 bits": (
        lambda tx, t: tx.update(t, 1, ratio=col("ratio") * 1e30),
        ex.ValueOutOfRange,
        "ratio",
        "(1)",
    ),
    "get": (lambda tx, t: tx.get(t, "x"), ex.TypeMismatch, "id", None),
    "get_many": (lambda tx, t: tx.get_many(t, [1, 2**70]), ex.ValueOutOfRange, "id", None),
    "get for update": (lambda tx, t: tx.get(t, 1.5, for_update=True), ex.TypeMismatch, "id", None),
    "delete": (lambda tx, t: tx.delete(t, None), ex.NullViolation, "id", None),
    "range": (lambda tx, t: list(tx.range(t, "x")), ex.TypeMismatch, "id", None),
}


@pytest.mark.parametrize("name", WRITES)
def test_a_refused_value_says_where_it_was_to_go(db: au.Cluster, accounts: au.Table[Account], name: str) -> None:
    act, kind, column, key = WRITES[name]
    with db.transaction() as tx:
        with pytest.raises(kind, match='table "accounts"') as caught:
            act(tx, accounts)
        assert (caught.value.table, caught.value.column, caught.value.key) == ("accounts", column, key)
        assert tx.get(accounts, 1) is not None


@pytest.mark.parametrize("way", ["insert_many", "load"])
def test_of_many_rows_the_bad_one_is_told_too(db: au.Cluster, accounts: au.Table[Account], way: str) -> None:
    with pytest.raises(ex.ValueOutOfRange, match=r'row 1: table "accounts", key \(8\): column "small"') as caught:
        getattr(db, way)(accounts, [Account(7, "x"), Account(8, "y", 300)])
    error = caught.value
    assert (error.table, error.key, error.row, error.column) == ("accounts", "(8)", 1, "small")


def test_keys_that_are_too_long_name_their_table(db: au.Cluster) -> None:
    table = db.create_table("named", Named)
    long = "x" * 5_000
    with db.transaction() as tx:
        for act in (
            lambda: tx.get(table, long),
            lambda: tx.insert(table, Named(long)),
            lambda: tx.insert(table, Named("a", long)),
            lambda: list(tx.range(table, long)),
            lambda: list(tx.range(table.index("by_note"), prefix=long)),
        ):
            with pytest.raises(ex.KeyTooLong, match='table "named"') as caught:
                act()
            assert caught.value.table == "named"
    with pytest.raises(ex.KeyTooLong) as loaded:
        db.load(table, [Named("a"), Named(long)])
    assert (loaded.value.table, loaded.value.row) == ("named", 1)
