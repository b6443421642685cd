"""Handles of tables: whose they are, and what they are after a change of the definition."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import ExitStack
from typing import Any

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex


class User(au.Row, key="id"):
    id: int
    name: str = "nobody"


@pytest.fixture
def two() -> Iterator[tuple[au.Cluster, au.Cluster]]:
    with ExitStack() as stack:
        yield stack.enter_context(au.open(memory=True)), stack.enter_context(au.open(memory=True))


IN_A_TRANSACTION: dict[str, Callable[[Any, Any], object]] = {
    "get": lambda tx, table: tx.get(table, 1),
    "get_many": lambda tx, table: tx.get_many(table, [1]),
    "insert": lambda tx, table: tx.insert(table, User(2)),
    "upsert": lambda tx, table: tx.upsert(table, User(1, "other")),
    "insert_many": lambda tx, table: tx.insert_many(table, [User(2)]),
    "upsert_many": lambda tx, table: tx.upsert_many(table, [User(1, "other")]),
    "update": lambda tx, table: tx.update(table, 1, name="other"),
    "delete": lambda tx, table: tx.delete(table, 1),
    "range": lambda tx, table: list(tx.range(table)),
    "scan": lambda tx, table: list(tx.scan(table)),
    "index get": lambda tx, table: tx.get(table.index("by_name"), "x"),
    "index range": lambda tx, table: list(tx.range(table.index("by_name"))),
}
OF_THE_CLUSTER: dict[str, Callable[[Any, Any], object]] = {
    "get": lambda db, table: db.get(table, 1),
    "get_many": lambda db, table: db.get_many(table, [1]),
    "insert_many": lambda db, table: db.insert_many(table, [User(2)]),
    "load": lambda db, table: db.load(table, [User(2)]),
    "scan": lambda db, table: list(db.scan(table)),
    "view": lambda db, table: db.view().get(table, 1),
    "changes": lambda db, table: db.changes(table, db.vdl),
    "create_index": lambda db, table: db.create_index(table, "by_id", "id"),
    "drop_index": lambda db, table: db.drop_index(table, "by_name"),
    "truncate": lambda db, table: db.truncate(table),
    "analyze": lambda db, table: db.analyze(table),
    "add_column": lambda db, table: db.add_column(table, "age", int | None),
    "add_check": lambda db, table: db.add_check(table, "positive", au.col("id") > 0),
    "add_foreign_key": lambda db, table: db.add_foreign_key(db.table("users"), "id", parent=table),
    "drop_constraint": lambda db, table: db.drop_constraint(table, "positive"),
    "rename_table": lambda db, table: db.rename_table(table, "others"),
}


def foreign(two: tuple[au.Cluster, au.Cluster]) -> tuple[au.Cluster, au.Table[User]]:
    """A cluster with one user, and the handle of another cluster's table that has the same number."""
    mine, other = two
    mine.insert_many(mine.create_table("users", User, indexes=[au.index("by_name", "name")]), [User(1, "x")])
    return mine, other.create_table("audit", User, indexes=[au.index("by_name", "name")])


def unharmed(db: au.Cluster) -> None:
    users = db.table("users", User)
    assert list(db.scan(users)) == [User(1, "x")]
    assert db.tables() == ["users"]
    assert [index.name for index in users.indexes] == ["by_name"]


@pytest.mark.parametrize("call", IN_A_TRANSACTION.values(), ids=IN_A_TRANSACTION)
def test_a_transaction_refuses_the_table_of_another_cluster(
    two: tuple[au.Cluster, au.Cluster], call: Callable[[Any, Any], object]
) -> None:
    """A table's number says which of one cluster's tables it is: users were read and deleted as another's audit."""
    db, audit = foreign(two)
    with pytest.raises(ex.InvalidOption, match='"audit" belongs to another cluster'), db.transaction() as tx:
        call(tx, audit)
    unharmed(db)


@pytest.mark.parametrize("call", OF_THE_CLUSTER.values(), ids=OF_THE_CLUSTER)
def test_a_cluster_refuses_the_table_of_another(
    two: tuple[au.Cluster, au.Cluster], call: Callable[[Any, Any], object]
) -> None:
    db, audit = foreign(two)
    with pytest.raises(ex.InvalidOption, match='"audit" belongs to another cluster'):
        call(db, audit)
    unharmed(db)


async def test_an_event_loop_is_no_way_around_it(two: tuple[au.Cluster, au.Cluster]) -> None:
    db, audit = foreign(two)
    with pytest.raises(ex.InvalidOption):
        await db.aio.get(audit, 1)
    with pytest.raises(ex.InvalidOption):
        async with db.aio.transaction() as tx:
            await tx.delete(audit, 1)
    unharmed(db)


def test_a_clone_has_tables_of_its_own(two: tuple[au.Cluster, au.Cluster]) -> None:
    db, _ = two
    users = db.create_table("users", User)
    db.insert_many(users, [User(1, "x")])
    with db.clone(memory=True) as clone:
        with pytest.raises(ex.InvalidOption):
            clone.get(users, 1)
        assert clone.get(clone.table("users", User), 1) == User(1, "x")


def test_a_change_that_leaves_the_columns_leaves_the_row_class(two: tuple[au.Cluster, au.Cluster]) -> None:
    """The handle that ``add_check`` returned took no rows of the program's own class, and forgot its defaults."""
    db, _ = two
    users = db.create_table("users", User)
    users = db.add_check(users, "positive", au.col("id") > 0)
    users = db.add_foreign_key(users, "id", parent=users, name="self")
    users = db.drop_constraint(users, "self")
    users = db.rename_table(users, "people")
    assert users.row is User
    with db.transaction() as tx:
        tx.insert(users, User(1))
        tx.insert(users, {"id": 2})
        assert tx.get(users, 2) == User(2, "nobody")
    dicts = db.add_check(db.table("people", rows="dict"), "small", au.col("id") < 9)
    assert db.get(dicts, 1) == {"id": 1, "name": "nobody"}
    # What the class does not describe any more gets one of its own.
    wider = db.add_column(users, "age", int | None)
    assert wider.row is not User
    assert db.get(wider, 1) == wider.row(1, "nobody", None)
