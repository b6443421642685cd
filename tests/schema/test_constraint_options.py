"""Partial indexes, deferred constraints, foreign keys to unique indexes, and changes of keys."""

import pytest

import aurora_engine as au
from aurora_engine import col
from aurora_engine import exceptions as ex


class Country(au.Row, key="id", indexes=[au.index("by_code", "code", unique=True)]):
    id: int
    code: str


class City(au.Row, key=("country", "name")):
    country: int
    name: str
    code: str | None = None
    capital: bool = False


@pytest.fixture
def db():
    with au.open(memory=True) as db:
        db.insert_many(db.create_table("countries", Country), [(1, "de"), (2, "fr")])
        db.insert_many(db.create_table("cities", City), [(1, "Berlin", "de", True), (1, "Bonn", "de", False)])
        yield db


def cities(db):
    return list(db.scan(db.table("cities", rows="tuple")))


def test_a_partial_index_has_only_its_rows(db):
    capitals = db.create_index("cities", "capitals", "country", unique=True, where=col("capital"))
    db.rename_column("cities", "capital", "rules")
    assert (str(capitals.where), db.table("countries").index("by_code").where) == (str(col("rules")), None)
    with db.transaction() as tx:
        with pytest.raises(ex.DuplicateKey):
            tx.update("cities", (1, "Bonn"), rules=True)
        tx.update("cities", (1, "Berlin"), rules=False)
        assert tx.get(capitals, 1) is None
        tx.update("cities", (1, "Bonn"), rules=True)
    db.load("cities", [(2, "Lyon", None, False), (2, "Nice", None, False), (2, "Paris", None, True)])
    assert [city.name for city in db.scan(capitals)] == ["Bonn", "Paris"]
    assert db.scan("cities").filter(col("country") == 2).count() == 3


def test_rows_follow_a_key_that_changes(db):
    db.add_foreign_key("cities", "country", parent="countries", on_update="cascade")
    db.add_foreign_key("cities", "code", parent="countries", parent_index="by_code", on_update="set null")
    assert db.table("cities").constraints == (
        au.foreign_key("country", parent="countries", on_update="cascade"),
        au.foreign_key("code", parent="countries", parent_index="by_code", on_update="set null"),
    )
    with db.transaction() as tx:
        tx.update_key("countries", 1, 7)
        tx.update_key("cities", (7, "Bonn"), (2, "Metz"))
    assert cities(db) == [(2, "Metz", "de", False), (7, "Berlin", "de", True)]
    db.upsert_many("countries", [(7, "DE")])
    assert cities(db) == [(2, "Metz", None, False), (7, "Berlin", None, True)]
    with pytest.raises(ex.ForeignKeyViolation):
        db.load("cities", [(2, "Lyon", "xx", False)])
    with pytest.raises(ex.SchemaError, match="code_fk"):
        db.drop_index("countries", "by_code")


@pytest.mark.parametrize(
    ("key", "to", "error"),
    [
        (1, 7, ex.ForeignKeyViolation),
        (2, 1, ex.DuplicateKey),
        (3, 4, ex.RowNotFound),
        (2, "x", ex.TypeMismatch),
        (2, (3, 4), ex.TypeMismatch),
        (2, None, ex.NullViolation),
    ],
)
def test_a_failed_change_of_a_key_changes_nothing(db, key, to, error):
    db.add_foreign_key("cities", "country", parent="countries")
    with db.transaction() as tx, pytest.raises(error):
        tx.update_key("countries", key, to)
    assert [country.id for country in db.scan("countries")] == [1, 2]


def test_a_linked_table_that_is_dropped_meanwhile_is_a_retryable_error(db):
    db.add_foreign_key("cities", "country", parent="countries", name="in_country", timing="deferred")
    with pytest.raises(ex.SchemaChanged), db.transaction() as tx:  # noqa: PT012
        tx.insert("cities", (3, "Rome", None, True))
        db.drop_constraint("cities", "in_country")
        db.drop_table("countries")


def test_deferred_constraints_are_checked_at_the_commit(db):
    db.add_foreign_key("cities", "country", parent="countries", timing="deferred")
    assert db.create_index("cities", "by_name", "name", unique=True, timing="deferrable").timing == "deferrable"
    with db.transaction() as tx:
        tx.insert("cities", (3, "Rome", None, True))
        with pytest.raises(ex.DuplicateKey):
            tx.insert("cities", (2, "Bonn", None, False))
        with pytest.raises(ex.ForeignKeyViolation):
            tx.set_constraints(deferred=False)
        tx.set_constraints(deferred=True)
        tx.insert("cities", (2, "Bonn", None, False))
        tx.delete("cities", (1, "Bonn"))
        tx.insert("countries", (3, "it"))
    before = cities(db)
    assert [city[:2] for city in before] == [(1, "Berlin"), (2, "Bonn"), (3, "Rome")]
    for row, error in [((4, "Oslo", None, True), ex.ForeignKeyViolation), ((1, "Rome", None, False), ex.DuplicateKey)]:
        with db.transaction() as tx:
            tx.set_constraints(deferred=True)
            tx.insert("cities", row)
            with pytest.raises(error):
                tx.commit()
    assert cities(db) == before


def test_bad_options_are_refused(db):
    with pytest.raises(ex.InvalidOption, match="on_update"):
        db.add_foreign_key("cities", "country", parent="countries", on_update="follow")
    with pytest.raises(ex.SchemaError, match="unique index"):
        db.add_foreign_key("cities", "code", parent="countries", parent_index="missing")
    with pytest.raises(ex.InvalidOption, match="timing"):
        db.create_index("cities", "i", "name", unique=True, timing="later")
    for options in ({"timing": "deferred"}, {"where": "capital"}, {"where": col("name")}, {"where": col("missing")}):
        with pytest.raises((ex.SchemaError, ex.UnknownColumn)):
            db.create_index("cities", "i", "name", **options)
    assert db.table("cities").indexes == ()


def test_a_key_of_3000_bytes_is_stored_and_indexed(db):
    names = [f"{'x' * 2990}{number:03}" for number in range(100)]
    index = db.create_index("cities", "by_name", "name", unique=True)
    db.insert_many("cities", [(2, name, None, False) for name in reversed(names)])
    assert [city.name for city in db.scan(index, "x")] == names
    assert db.get("cities", (2, names[50])).name == names[50]
