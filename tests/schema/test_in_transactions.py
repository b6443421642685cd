"""``tx.schema``: schema changes that commit or roll back with their transaction."""

import asyncio

import pytest

import aurora_engine as au
from aurora_engine import col
from aurora_engine import exceptions as ex


class Owner(au.Row, key="id"):
    name: str
    id: int = au.auto()


class Pet(au.Row, key="id", constraints=[au.foreign_key("owner", parent="owners", on_delete="cascade")]):
    id: int
    owner: int


@pytest.fixture
def db():
    with au.open(memory=True) as db:
        db.insert_many(db.create_table("owners", Owner), [Owner("ann", 1), Owner("bob", 2)])
        yield db


def migrate(schema):
    pets = schema.create_table("pets", Pet)
    schema.add_column("owners", "age", au.Int16 | None, default=7)
    schema.alter_column("owners", "age", int)
    schema.set_not_null("owners", "age")
    schema.set_default("owners", "age", 8)
    schema.add_check("owners", "born", col("age") >= 0)
    schema.create_index("owners", "by_name", "name", unique=True)
    schema.rename_column("owners", "name", "called")
    schema.rename_table("owners", "people")
    return pets


def describe(db):
    tables = {name: db.table(name, rows="tuple") for name in db.tables()}
    return {
        name: (str(table.schema), repr(table.indexes), repr(table.constraints), list(db.scan(table)))
        for name, table in tables.items()
    }


def test_others_see_a_migration_when_it_commits(db):
    before, owners = describe(db), db.table("owners")
    with db.transaction() as tx:
        pets = migrate(tx.schema)
        tx.insert(pets, Pet(1, owner=2))
        assert tx.schema.tables() == ["people", "pets"]
        assert [key.parent for key in pets.constraints] == ["people"]
        assert tx.get(tx.schema.table(name="people").index("by_name"), "bob").age == 7
        assert describe(db) == before
    assert db.tables() == ["people", "pets"]
    assert (owners.name, owners.id) == ("people", db.table("people").id)
    assert db.get(pets, 1) == Pet(1, 2)
    assert db.get(pets.index("owner_fk").table, 1) == Pet(1, 2)
    with db.transaction() as tx:
        assert tx.insert("people", {"called": "cy"}).age == 8
        with pytest.raises(ex.CheckViolation):
            tx.update("people", 1, age=-1)
        tx.delete("people", 2)
        assert tx.get(pets, 1) is None


def test_a_rollback_leaves_nothing(db):
    before = describe(db)
    with db.transaction() as tx:
        pets = migrate(tx.schema)
        tx.insert(pets, Pet(1, 1))
        tx.rollback()
    assert describe(db) == before
    with pytest.raises(ex.UnknownTable):
        db.get(pets, 1)
    db.create_table("pets", Pet)
    with pytest.raises(ex.UnknownTable):
        db.get(pets, 1)


def test_drops_are_undone_with_their_savepoint(db):
    db.run(lambda tx: migrate(tx.schema))
    before = describe(db)
    with db.transaction() as tx:
        with tx.savepoint("before"):
            tx.schema.truncate("people", "pets")
            assert tx.insert("people", {"called": "first"}).id == 1
            tx.schema.drop_constraint("pets", "owner_fk")
            tx.schema.drop_constraint("people", "born")
            tx.schema.drop_index("people", "by_name")
            tx.schema.drop_not_null("people", "age")
            tx.schema.drop_column("people", "age")
            tx.schema.drop_table("pets")
            assert tx.schema.tables() == ["people"]
            tx.rollback_to("before")
        assert len(list(tx.range("people"))) == 2
    assert describe(db) == before


def test_a_failed_change_leaves_the_transaction_usable(db):
    with db.transaction() as tx:
        with pytest.raises(ex.TableExists):
            tx.schema.create_table("owners", Owner)
        with pytest.raises(ex.SchemaMismatch):
            tx.schema.create_table("owners", Pet, exist_ok=True)
        owners = tx.schema.create_table("owners", Owner, exist_ok=True)
        tx.schema.add_column(owners, "friend", int | None, default=9)
        with pytest.raises(ex.ForeignKeyViolation):
            tx.schema.add_foreign_key("owners", "friend", parent="owners")
        assert owners.indexes == ()
        tx.insert("owners", {"id": 9, "name": "cy"})
        tx.schema.add_foreign_key("owners", "friend", parent="owners")
    assert [key.name for key in owners.constraints] == ["friend_fk"]


@pytest.mark.parametrize("name", ["aurora.sql.other.t", "aurora.internal.objects", ""])
def test_reserved_names_are_refused(db, name):
    db.create_table("pets", Pet)
    with pytest.raises(ex.InvalidOption):
        db.rename_table("owners", name)
    with db.transaction() as tx:
        with pytest.raises(ex.InvalidOption):
            tx.schema.create_table(name, Owner)
        with pytest.raises(ex.InvalidOption):
            tx.schema.rename_table("owners", name)


def test_a_change_and_a_writer_wait_for_each_other(db):
    with db.transaction() as writer, db.transaction(lock_timeout=0.01) as tx:
        writer.update("owners", 1, name="anna")
        with pytest.raises(ex.LockTimeout, match="owners"):
            tx.schema.drop_table("owners")
    with db.transaction() as tx, db.transaction(lock_timeout=0.01) as writer:
        tx.schema.drop_table("owners")
        assert writer.get("owners", 1).name == "anna"
        with pytest.raises(ex.LockTimeout):
            writer.delete("owners", 1)
    assert db.tables() == []


def test_a_change_needs_an_open_transaction_that_writes(db):
    with db.transaction(read_only=True) as tx, pytest.raises(ex.ReadOnlyTransaction):
        tx.schema.drop_table("owners")
    with pytest.raises(ex.TransactionClosed):
        tx.schema.add_column("owners", "age", int | None)
    assert db.tables() == ["owners"]


def test_linked_tables_are_renamed_and_truncated_and_keep_their_ids(db):
    pets, number = db.create_table("pets", Pet), db.table("owners").id
    db.insert_many(pets, [Pet(1, 1)])
    people = db.rename_table("owners", "people")
    with pytest.raises(ex.TableReferenced):
        db.truncate(people)
    db.truncate(people, pets)
    assert (db.table("people").id, list(db.scan(pets))) == (number, [])
    assert number != pets.id
    with pytest.raises(ex.ForeignKeyViolation, match="people"):
        db.insert_many(pets, [Pet(1, 1)])


def test_a_task_changes_the_schema(db):
    async def main():
        async with db.aio.transaction() as tx:
            await tx.lock_table("owners")
            pets = await tx.change_schema(migrate)
            await tx.set_constraints(deferred=True)
            await tx.insert(pets, Pet(1, 1))
            await tx.update_key(pets, 1, 5)
            return await tx.get(pets, 5, for_share=True)

    assert asyncio.run(main()) == Pet(5, 1)
    assert db.tables() == ["people", "pets"]
