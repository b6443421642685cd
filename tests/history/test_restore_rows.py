"""Rows that come back, and what became of a table, where the table itself is not what it was."""

from __future__ import annotations

import datetime as dt
import time

import pyarrow as pa
import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from tests.readings import Reading


class Measured(au.Row, key="id"):
    id: int
    value: int
    unit: str


class Name(au.Row, key="id", indexes=[au.index("by_name", "name", unique=True)]):
    id: int
    name: str


class ByDocument(au.Row, key="key"):
    key: au.Json
    value: int


class ByNumber(au.Row, key="key"):
    key: float
    value: int


def content(db: au.Cluster, name: str) -> list[tuple[object, ...]]:
    return [au.astuple(row) for row in db.scan(db.table(name))]


def counts(changes: au.Changes) -> tuple[int, int, int]:
    return changes.count("insert"), changes.count("update"), changes.count("delete")


@pytest.mark.parametrize("is_dropped", [False, True])
@pytest.mark.parametrize("kind", ["class", "dict", "tuple"])
def test_a_table_that_was_recreated_gets_the_rows_of_the_one_before(
    db: au.Cluster, kind: str, is_dropped: bool
) -> None:
    """A program that was started since has a handle of the new table only."""
    readings = db.create_table("readings", Reading)
    db.insert_many(readings, [Reading(n, n) for n in range(5)])
    before = db.vdl
    if is_dropped:
        db.drop_table("readings")
        db.create_table("readings", Reading)
    else:
        db.truncate(readings)
    table = db.table("readings", Reading) if kind == "class" else db.table("readings", rows=kind)
    db.insert_many(table, [(1, 100), (9, 9)])

    def asked(row: object) -> bool:
        return (row.id if kind == "class" else row["id"] if kind == "dict" else row[0]) < 3

    assert db.run(lambda tx: tx.restore_rows(table, before, asked)) == {"insert": 2, "update": 1, "delete": 0}
    assert db.run(lambda tx: tx.restore_rows(table, before)) == {"insert": 2, "update": 0, "delete": 1}
    assert content(db, "readings") == [(n, n) for n in range(5)]


def test_rows_of_other_columns_are_refused(db: au.Cluster) -> None:
    db.insert_many(db.create_table("things", Reading), [Reading(1, 1)])
    before = db.vdl
    db.drop_table("things")
    things = db.create_table("things", Name)
    with pytest.raises(
        ex.SchemaMismatch, match=r"\(id int64, name text; key id\), got \(id int64, value int64; key id\)"
    ):
        db.run(lambda tx: tx.restore_rows(things, from_=before))
    changes = db.changes(things, since=before)
    assert [change.before.value for change in changes] == [1]
    with pytest.raises(ex.SchemaMismatch, match=r"\(id, name\), got \(id, value\)"):
        pa.table(changes)
    later = db.create_table("later", Reading)
    with pytest.raises(ex.UnknownTable, match="at LSN"):
        db.run(lambda tx: tx.restore_rows(later, from_=before))


def test_a_column_that_came_since_changes_no_row(db: au.Cluster) -> None:
    readings = db.create_table("readings", Reading)
    db.insert_many(readings, [Reading(n, n) for n in range(5)])
    before = db.vdl
    db.run(lambda tx: (tx.delete(readings, 1), tx.update(readings, 2, value=20)))
    db.rename_column("readings", "value", "amount")
    readings = db.add_column("readings", "unit", str, default="kWh")
    changes = db.changes(readings, since=before)
    assert counts(changes) == (0, 1, 1)
    assert pa.table(changes).to_pylist() == [
        {"_change": "delete", "id": 1, "amount": 1, "unit": "kWh"},
        {"_change": "update_preimage", "id": 2, "amount": 2, "unit": "kWh"},
        {"_change": "update_postimage", "id": 2, "amount": 20, "unit": "kWh"},
    ]
    assert {name: counts(found) for name, found in db.preview_backtrack(before).items()} == {"readings": (1, 1, 0)}
    assert db.run(lambda tx: tx.restore_rows(readings, from_=before)) == {"insert": 1, "update": 1, "delete": 0}
    assert content(db, "readings") == [(n, n, "kWh") for n in range(5)]


def test_changes_from_a_moment_that_a_backtrack_has_left(db: au.Cluster) -> None:
    readings = db.create_table("readings", Reading)
    db.insert_many(readings, [Reading(1, 1)])
    first = db.vdl
    db.insert_many(readings, [Reading(2, 2)])
    left = db.vdl
    db.backtrack(to=first)
    db.insert_many(readings, [Reading(3, 3)])
    assert [(change.kind, (change.after or change.before).id) for change in db.changes(readings, since=left)] == [
        ("delete", 2),
        ("insert", 3),
    ]
    later = db.create_table("later", Reading)
    with pytest.raises(ex.UnknownTable):
        db.changes(later, since=first, until=left)


@pytest.mark.parametrize(("row", "keys"), [(ByDocument, [[1, 2], {"a": 1}]), (ByNumber, [float("nan"), 1.5])])
def test_a_condition_on_rows_whose_keys_no_set_finds(db: au.Cluster, row: type[au.Row], keys: list[object]) -> None:
    table = db.create_table("table", row)
    db.insert_many(table, [(key, 1) for key in keys])
    before = db.vdl
    db.run(lambda tx: [tx.update(table, key, value=2) for key in keys])
    done = db.run(lambda tx: tx.restore_rows(table, from_=before, where=au.col("value") > 0))
    assert done == {"insert": 0, "update": 2, "delete": 0}


def test_a_row_that_goes_takes_no_other_along(db: au.Cluster) -> None:
    """Its children were deleted with it, and theirs never came back."""

    class Node(
        au.Row,
        key="id",
        constraints=[au.foreign_key("up", parent="tree", on_delete="cascade")],
        indexes=[au.index("by_name", "name", unique=True)],
    ):
        id: int
        up: int | None
        name: str

    tree = db.create_table("tree", Node)
    rows = [(1, None, "root"), (2, 1, "branch"), (3, 2, "leaf")]
    db.insert_many(tree, rows)
    before = db.vdl

    def replant(tx: au.Transaction) -> None:
        tx.insert(tree, Node(9, None, "new"))
        tx.update(tree, 2, up=9)
        tx.delete(tree, 1)
        tx.update(tree, 9, name="root")

    db.run(replant)
    assert db.run(lambda tx: tx.restore_rows(tree, from_=before)) == {"insert": 1, "update": 1, "delete": 1}
    assert content(db, "tree") == rows


def test_rows_that_refer_to_each_other_go_together(db: au.Cluster) -> None:
    class Node(au.Row, key="id", constraints=[au.foreign_key("up", parent="tree")]):
        id: int
        up: int | None

    tree = db.create_table("tree", Node)
    db.insert_many(tree, [Node(1, None)])
    before = db.vdl
    db.insert_many(tree, [Node(2, 1), Node(3, 2)])
    assert db.run(lambda tx: tx.restore_rows(tree, from_=before)) == {"insert": 0, "update": 0, "delete": 2}
    assert content(db, "tree") == [(1, None)]


def test_what_is_refused_has_changed_nothing(db: au.Cluster) -> None:
    """Rows that were to go had gone, for whoever caught the error and went on."""
    names = db.create_table("names", Name)
    db.insert_many(names, [Name(1, "a"), Name(2, "b")])
    before = db.vdl
    db.run(lambda tx: (tx.delete(names, 1), tx.insert(names, Name(3, "a")), tx.insert(names, Name(4, "d"))))
    with db.transaction() as tx:
        with pytest.raises(ex.DuplicateKey):
            tx.restore_rows(names, from_=before, where=lambda row: row.id in (1, 4))
        with pytest.raises(ex.InvalidOption, match="where"):
            tx.restore_rows(names, from_=before, where=True)
    assert content(db, "names") == [(2, "b"), (3, "a"), (4, "d")]


def is_in_window(db: au.Cluster, lsn: int) -> bool:
    try:
        db.view(at=lsn).close()
    except ex.OutsideWindow:
        return False
    return True


def test_a_snapshot_gives_its_rows_however_old_it_is() -> None:
    with au.open(memory=True, window=dt.timedelta()) as db:
        readings, gone = db.create_table("readings", Reading), db.create_table("gone", Reading)
        for table in (readings, gone):
            db.insert_many(table, [Reading(n, n) for n in range(5)])
        snapshot = db.snapshot("before")
        db.truncate(gone)
        db.run(lambda tx: (tx.delete(readings, 1), tx.update(readings, 2, value=20)))
        db.insert_many(readings, [Reading(9, 9)])
        while is_in_window(db, snapshot.lsn):
            time.sleep(0.1)
            db.run(lambda tx: tx.upsert(gone, Reading(7, 7)))
        readings = db.add_column(readings, "unit", str, default="kWh")
        kwh = db.table("readings", Measured)

        def back(table: au.Table[au.Row], where: object = None, at: object = snapshot) -> dict[str, int]:
            return db.run(lambda tx: tx.restore_rows(table, at, where))

        assert back(kwh, au.col("id") == 1) == {"insert": 1, "update": 0, "delete": 0}
        assert back(kwh, lambda row: isinstance(row, Measured) and row.value == 20) == {
            "insert": 0,
            "update": 1,
            "delete": 0,
        }
        assert back(readings, at="before") == {"insert": 0, "update": 0, "delete": 1}
        assert content(db, "readings") == [(n, n, "kWh") for n in range(5)]
        assert back(db.table("gone", Reading)) == {"insert": 5, "update": 0, "delete": 1}
        with pytest.raises(ex.OutsideWindow):
            back(kwh, at=snapshot.lsn - 1)


def test_rows_come_from_a_history_that_a_backtrack_has_left(db: au.Cluster) -> None:
    readings = db.create_table("readings", Reading)
    first = db.vdl
    db.insert_many(readings, [Reading(1, 1), Reading(2, 2)])
    left = db.vdl
    db.backtrack(to=first)
    db.insert_many(readings, [Reading(2, 0), Reading(3, 3)])
    done = db.run(lambda tx: tx.restore_rows(readings, left, lambda row: row.id < 3))
    assert done == {"insert": 1, "update": 1, "delete": 0}
    assert content(db, "readings") == [(1, 1), (2, 2), (3, 3)]


@pytest.mark.parametrize("kind", [None, "dict"])
def test_a_handle_goes_on_when_its_table_has_changed(db: au.Cluster, kind: au.RowKind | None) -> None:
    db.insert_many(db.create_table("readings", Reading), [Reading(1, 1), Reading(2, 2)])
    readings, before = db.table("readings", rows=kind), db.vdl
    db.run(lambda tx: tx.delete(readings, 1))
    db.add_column("readings", "unit", str, default="kWh")
    assert db.run(lambda tx: tx.restore_rows(readings, from_=before)) == {"insert": 1, "update": 0, "delete": 0}
    assert content(db, "readings") == [(1, 1, "kWh"), (2, 2, "kWh")]


class ByPair(au.Row, key=("a", "b")):
    a: int
    b: int
    value: int


class ByOtherPair(au.Row, key=("b", "a")):
    a: int
    b: int
    value: int


class ByName(au.Row, key="a"):
    a: str


def test_a_table_with_another_key_is_another_one(db: au.Cluster) -> None:
    """Keys of the one were looked up in the other: rows that had not changed were deleted, or a type was refused."""
    pairs = db.create_table("pairs", ByPair)
    db.insert_many(pairs, [ByPair(3, 4, 34)])
    before = db.vdl
    db.drop_table("pairs")
    others = db.create_table("pairs", ByOtherPair)
    db.insert_many(others, [ByOtherPair(3, 4, 34)])
    with pytest.raises(ex.SchemaMismatch, match="key b, a"):
        db.run(lambda tx: tx.restore_rows(others, before))
    assert db.scan(others).count() == 1
    assert sorted(change.kind for change in db.changes(others, before)) == ["delete", "insert"]
    db.drop_table("pairs")
    names = db.create_table("pairs", ByName)
    db.insert_many(names, [ByName("x")])
    assert len(list(db.preview_backtrack(before)["pairs"])) == 2


class Part(
    au.Row,
    key="id",
    constraints=[au.foreign_key("whole", parent="parts")],
    indexes=[au.index("by_name", "name", unique=True)],
):
    id: int
    whole: int
    name: str


def test_references_that_must_be_there_are_no_hindrance(db: au.Cluster) -> None:
    """All of them were to be cleared for a moment, and a column that takes no ``None`` refused the whole."""
    parts = db.create_table("parts", Part)
    db.insert_many(parts, [Part(1, 1, "root"), Part(2, 1, "b")])
    before = db.vdl
    db.run(lambda tx: (tx.delete(parts, 2), tx.insert(parts, Part(3, 1, "b"))))
    assert db.run(lambda tx: tx.restore_rows(parts, before)) == {"insert": 1, "update": 0, "delete": 1}
    assert content(db, "parts") == [(1, 1, "root"), (2, 1, "b")]
