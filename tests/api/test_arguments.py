"""An argument of the wrong kind is refused by an error of ours that says what is expected. These raised Python's."""

from __future__ import annotations

import datetime as dt
import uuid
from collections.abc import Callable, Iterator
from typing import Any

import pandas as pd
import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex


class User(au.Row, key="id", indexes=[au.index("by_mail", "mail", unique=True)]):
    id: int
    mail: str | None = None
    seen: dt.datetime | None = None


@pytest.fixture
def db() -> Iterator[au.Cluster]:
    with au.open(memory=True) as cluster:
        cluster.insert_many(cluster.create_table("users", User), [User(1), User(2, "b@x")])
        yield cluster


WITH_A_TABLE: dict[str, Callable[[Any, Any], Any]] = {
    "get_many": lambda tx, of: tx.get_many(of, [1]),
    "insert": lambda tx, of: tx.insert(of, User(3)),
    "upsert": lambda tx, of: tx.upsert(of, User(3)),
    "insert_many": lambda tx, of: tx.insert_many(of, [User(3)]),
    "upsert_many": lambda tx, of: tx.upsert_many(of, [User(3)]),
    "update": lambda tx, of: tx.update(of, 1, mail="a@x"),
    "delete": lambda tx, of: tx.delete(of, 1),
}


@pytest.mark.parametrize("call", WITH_A_TABLE)
async def test_an_index_or_a_number_is_no_table(db: au.Cluster, call: str) -> None:
    users = db.table("users", User)
    for wrong, says in ((users.index("by_mail"), "only get and range accept an index"), (7, "its name, got int 7")):
        with db.transaction() as tx:
            with pytest.raises(ex.TypeMismatch, match=says):
                WITH_A_TABLE[call](tx, wrong)
            assert tx.get(users, 1) == User(1)
        async with db.aio.transaction() as awaited:
            with pytest.raises(ex.TypeMismatch, match=says):
                await WITH_A_TABLE[call](awaited, wrong)


@pytest.mark.parametrize(
    ("call", "error", "says"),
    [
        (lambda db: db.run(lambda tx: None, token=uuid.uuid4()), ex.TypeMismatch, "token: expected a str, got UUID"),
        (lambda db: db.transaction(token=7), ex.TypeMismatch, "token: expected a str, got int 7"),
        (lambda db: db.aio.transaction(token=7), ex.TypeMismatch, "token: expected a str"),
        (lambda db: db.run(lambda tx: tx.savepoint(1)), ex.TypeMismatch, "savepoint: expected a str"),
        (lambda db: db.run(lambda tx: tx.rollback_to(1)), ex.TypeMismatch, "savepoint: expected a str"),
        (lambda db: db.get_many(7, [1]), ex.TypeMismatch, "table: expected a table"),
        (lambda db: db.load(User, [User(3)]), ex.TypeMismatch, "table: expected a table"),
        (lambda db: db.create_index(7, "by_seen", "seen"), ex.TypeMismatch, "table: expected a table"),
        (lambda db: db.truncate(User), ex.TypeMismatch, "table: expected a table"),
        (lambda db: db.insert_many(db.table("users"), "users.csv"), ex.TypeMismatch, "use load for files"),
        (lambda db: db.insert_many(db.table("users"), {"id": 3}), ex.TypeMismatch, "an iterable of rows"),
        (lambda db: db.add_check("users", "known", "id > 0"), ex.SchemaError, "an expression, such as"),
        (lambda db: db.failover(db.instance("instance-1")), ex.InvalidOption, "an instance name"),
        (lambda db: db.add_replica(5), ex.InvalidOption, "an instance name"),
    ],
)
def test_what_is_expected_is_said(db: au.Cluster, call: Any, error: type[Exception], says: str) -> None:
    with pytest.raises(error, match=says):
        call(db)
    assert db.scan(db.table("users")).count() == 2


def test_what_pandas_has_for_null_is_null(db: au.Cluster) -> None:
    users = db.table("users", User)
    db.insert_many(users, [{"id": 3, "mail": pd.NA, "seen": pd.NaT}])
    assert db.get(users, 3) == User(3)
    with pytest.raises(ex.NullViolation, match='column "id"'):
        db.insert_many(users, [{"id": pd.NA}])


def test_it_has_a_row_numbered(db: au.Cluster) -> None:
    class Ticket(au.Row, key="id"):
        id: int = au.auto()

    tickets = db.create_table("tickets", Ticket)
    db.insert_many(tickets, [{"id": pd.NA}])
    assert list(db.scan(tickets)) == [Ticket(1)]


def test_a_column_of_mixed_types_is_named_with_its_row(db: au.Cluster) -> None:
    frame = pd.DataFrame({"id": [3, 4, 5, "six"], "mail": ["c@x", None, 5, "f@x"]})
    with pytest.raises(ex.StreamFailed, match='row 2, column "mail"') as refused:
        db.load(db.table("users"), frame)
    assert (refused.value.row, refused.value.column) == (2, "mail")


@pytest.mark.parametrize("key", [None, (None,), pd.NA])
def test_none_finds_nobody_in_a_unique_index(db: au.Cluster, key: Any) -> None:
    """It found the first row without a value: a look-up by a missing mail address or API key gave somebody's row."""
    by_mail = db.table("users", User).index("by_mail")
    assert db.get(by_mail, key) is None
    with db.transaction() as tx:
        assert (tx.get(by_mail, key), tx.get(by_mail, key, for_update=True)) == (None, None)
        assert list(tx.range(by_mail, prefix=(None,))) == [User(1)]
