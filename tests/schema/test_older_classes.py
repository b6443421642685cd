"""A program keeps working with its row class after a nullable column is added, and never erases that column."""

import pyarrow as pa
import pydantic
import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex

LONG = "m" * 100_000


class User(au.Row, key="id", indexes=[au.index("by_name", "name", unique=True)]):
    id: int
    name: str


class UserModel(pydantic.BaseModel):
    id: int
    name: str


@pytest.fixture
def users(db):
    """A handle from before the column was added."""
    users = db.create_table("users", User)
    db.add_column("users", "mail", str | None, default="unknown")
    db.insert_many("users", [(1, "Ann", LONG), (2, "Bob", None)])
    return users


def everything(db):
    return [au.astuple(row) for row in db.scan("users")]


def test_it_reads(db, users):
    for table in (users, db.table("users", User), db.create_table("users", User, exist_ok=True)):
        assert table.row is User
        assert db.get(table, 1) == db.get(table.index("by_name"), "Ann") == User(1, "Ann")
        assert list(db.scan(table)) == db.get_many(table, [1, 2]) == [User(1, "Ann"), User(2, "Bob")]
        assert db.get(table, 1, columns=["mail"]).mail == LONG
    assert db.get(db.table("users", UserModel), 2) == UserModel(id=2, name="Bob")


def test_its_new_rows_get_the_default(db, users):
    assert db.run(lambda tx: tx.insert(users, User(3, "Cy"))) == User(3, "Cy")
    db.insert_many(users, [User(4, "Di"), (5, "Ed")])
    db.load(users, [User(6, "Flo")])
    assert [mail for _, _, mail in everything(db)[2:]] == ["unknown"] * 4


@pytest.mark.parametrize(
    "form", [User, lambda *row: row, lambda n, name: {"id": n, "name": name}, lambda n, s: UserModel(id=n, name=s)]
)
@pytest.mark.parametrize("many", [False, True])
def test_its_upserts_keep_the_new_column(db, users, form, many):
    rows = [form(1, "Anna"), form(2, "Bobby"), form(3, "Cy")]
    db.run(lambda tx: tx.upsert_many(users, rows) if many else [tx.upsert(users, row) for row in rows])
    assert everything(db) == [(1, "Anna", LONG), (2, "Bobby", None), (3, "Cy", "unknown")]


def test_so_do_upserts_by_name_and_from_arrow(db, users):
    db.upsert_many("users", [User(1, "Anna"), (2, "Bob", "b@x")])
    db.upsert_many(users, pa.table({"id": [2], "name": ["Bobby"]}))
    assert everything(db) == [(1, "Anna", LONG), (2, "Bobby", "b@x")]


def test_a_row_that_gives_the_column_sets_it(db, users):
    db.upsert_many(users, [User(2, "Bobby"), {"id": 1, "name": "Ann", "mail": None}, (2, "Bo", "b@x")])
    assert everything(db) == [(1, "Ann", None), (2, "Bo", "b@x")]


def test_an_upsert_does_not_undo_a_concurrent_change_of_the_column(db, users):
    def upsert_after_a_change():
        with db.transaction() as tx:
            tx.get(users, 2)
            db.run(lambda other: other.update("users", 2, mail="b@x"))
            tx.upsert(users, User(2, "Bobby"))

    with pytest.raises(ex.WriteConflict):
        upsert_after_a_change()
    assert db.get("users", 2).mail == "b@x"


def test_restored_rows_are_whole(db, users):
    before, start = everything(db), db.vdl
    db.run(lambda tx: tx.delete(users, 1))
    db.run(lambda tx: tx.restore_rows(users, start))
    assert everything(db) == before


def test_a_load_does_not_replace_rows_that_it_knows_in_part(db, users):
    for table in (users, "users"):
        with pytest.raises(ex.SchemaMismatch, match='lacks column "mail"'):
            db.load(table, [User(1, "Anna")], on_conflict="replace")
    assert db.get("users", 1).mail == LONG


def test_other_changes_are_still_a_mismatch(db, users):
    db.rename_column("users", "name", "title")
    for refused in (lambda: db.get(users, 1), lambda: db.table("users", User)):
        with pytest.raises(ex.SchemaMismatch):
            refused()
