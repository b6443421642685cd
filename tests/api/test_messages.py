"""The messages of common mistakes state the fault, then the remedy."""

from __future__ import annotations

import datetime as dt
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

import aurora_engine as au
from aurora_engine import col
from aurora_engine import exceptions as ex


class Book(au.Row, key="id"):
    id: int
    title: str


@pytest.fixture(scope="module")
def db() -> Iterator[au.Cluster]:
    with au.open(memory=True) as cluster:
        cluster.create_table("books", Book)
        yield cluster


def insert(rows: object) -> Callable[[Any, Any], object]:
    return lambda db, books: db.run(lambda tx: tx.insert(books, rows))


SEVERAL = "got a list of rows; use insert_many() to write several rows"
MISTAKES: list[tuple[Callable[[Any, Any], object], type[Exception], str]] = [
    (lambda db, _: db.backup_now(), ex.InvalidOption, "the cluster has no backup; open it with backup=..."),
    (lambda db, _: db.backtrack(), ex.InvalidOption, "no target was given; pass a point in time, or use_earliest=True"),
    (lambda db, _: db.set_backtrack_window(dt.timedelta(days=7)), ex.InvalidOption, "0 to 72 hours, got 168 hours"),
    (lambda db, _: db.set_backtrack_window(dt.timedelta(hours=-2)), ex.InvalidOption, "0 to 72 hours, got -2 hours"),
    (lambda db, _: db.create_table("books", Book), ex.TableExists, "already exists; pass exist_ok=True to open it"),
    (
        lambda db, _: db.faults.replica_failure().__enter__(),
        ex.InvalidOption,
        "no replicas; add one with add_replica()",
    ),
    (insert([Book(1, "a")]), ex.TypeMismatch, SEVERAL),
    (insert([Book(1, "a"), Book(2, "b")]), ex.TypeMismatch, SEVERAL),
    (insert([{"id": 1, "title": "a"}]), ex.TypeMismatch, SEVERAL),
    (insert([1]), ex.TypeMismatch, "expected 2 values (id, title), got 1 value"),
    (lambda db, books: db.run(lambda tx: tx.update(books, 1)), ex.InvalidOption, "needs at least one column to change"),
    (lambda db, books: db.scan(books).select(), ex.InvalidOption, "select: needs at least one column"),
    (lambda db, books: db.scan(books).agg(x=col("title").sum()).to_dicts(), ex.TypeMismatch, "a number, got text"),
    (lambda db, books: db.get(books, dt.date(2000, 1, 2)), ex.TypeMismatch, "got datetime.date(2000, 1, 2)"),
    (lambda db, books: db.get(books, int), ex.TypeMismatch, "got <class 'int'>"),
    (lambda db, _: db.set_backtrack_window(dt.time(1)), ex.InvalidOption, "got datetime.time(1, 0)"),
]


@pytest.mark.parametrize(("call", "error", "ending"), MISTAKES, ids=[ending for _, _, ending in MISTAKES])
def test_a_mistake_is_explained(
    db: au.Cluster, call: Callable[[Any, Any], object], error: type[Exception], ending: str
) -> None:
    with pytest.raises(error) as caught:
        call(db, db.table("books", Book))
    assert str(caught.value).endswith(ending)


@pytest.mark.parametrize("option", ["nodes", "backup", "restore_url"])
def test_a_type_error_names_its_option(tmp_path: Path, option: str) -> None:
    options: dict[str, Any] = {option: 3}
    with pytest.raises(TypeError, match=f"^option {option}: expected .*, got int 3$"):
        au.open(tmp_path / "db", **options)
    assert not (tmp_path / "db").exists()


def test_a_restore_says_what_it_lacks(tmp_path: Path) -> None:
    with pytest.raises(ex.BackupFailed, match=r"no such bucket or directory: check the path and its permissions$"):
        au.restore(tmp_path / "backup", memory=True)
    with au.open(memory=True, backup=tmp_path / "backup", backup_key=bytes(32)) as db:
        db.backup_now()
    with pytest.raises(ex.BackupFailed, match=r"the backup is encrypted; pass its key as key=$"):
        au.restore(tmp_path / "backup", memory=True, backup_key=bytes(32))


def test_one_of_a_kind_is_singular(db: au.Cluster) -> None:
    assert " 1 segment of " in repr(db.status())


@pytest.mark.parametrize(("name", "column"), [("a\udce9", "n"), ("a", "n\udce9")], ids=["index", "column"])
def test_a_lone_surrogate_in_an_index_is_named(name, column):
    with au.open(memory=True) as db:
        db.sql("create table t (id int primary key, n int)")
        with pytest.raises(au.exceptions.SchemaError, match="has a lone surrogate"):
            db.create_index("t", name, column)
