"""A table's name works wherever its handle does."""

import gc

import pytest

import aurora_engine as au
from aurora_engine import col
from aurora_engine import exceptions as ex


class Item(au.Row, key="id"):
    id: int
    n: int = 0


class Note(au.Row, key="id"):
    id: int
    text: str


@pytest.fixture
def db():
    with au.open(memory=True) as db:
        db.create_table("items", Item)
        db.insert_many("items", [Item(1, 10), Item(2, 20)])
        yield db


def values(rows):
    return [au.astuple(row) for row in rows]


def test_reads(db):
    db.add_replica()
    with db.view() as view, db.transaction() as tx, db.reader.view(after=db.vdl) as replica:
        for reader in (db, view, tx, replica, db.reader, *map(db.instance, db.instances), *db._instances()):
            assert reader.get("items", 1) == db.get(db.table("items"), 1)
            assert values(reader.get_many("items", [2])) == [(2, 20)]
            with pytest.raises(ex.UnknownTable, match='"nothing"'):
                reader.get("nothing", 1)
        for reader in (view, tx, replica):
            assert values(reader.range("items", 2)) == values(reader.scan("items", 2)) == [(2, 20)]


def test_writes(db):
    start = db.vdl
    with db.transaction() as tx:
        assert tx.insert("items", Item(3)).n == 0
        tx.upsert("items", {"id": 2, "n": 21})
        tx.insert_many("items", [(4, 40)])
        tx.upsert_many("items", [Item(4, 41)])
        tx.update("items", 3, n=col("n") + 30)
        assert tx.delete("items", 1)
    assert values(db.scan("items")) == [(2, 21), (3, 30), (4, 41)]
    db.run(lambda tx: tx.restore_rows("items", start))
    assert values(db.scan("items")) == [(1, 10), (2, 20)]


async def test_asyncio(db):
    start = db.vdl
    await db.aio.insert_many("items", [Item(3)])
    await db.aio.upsert_many("items", [Item(3, 30)])
    async with db.aio.transaction() as tx:
        await tx.insert("items", Item(4))
        await tx.upsert("items", Item(5))
        await tx.insert_many("items", [Item(6)])
        await tx.upsert_many("items", [Item(6, 60)])
        await tx.update("items", 4, n=40)
        await tx.delete("items", 5)
        assert values([await tx.get("items", 3), *await tx.get_many("items", [4])]) == [(3, 30), (4, 40)]
        assert [row.id async for row in tx.range("items", 4)] == [4, 6]
        assert await tx.scan("items").count() == 5
    assert values([await db.aio.get("items", 6), *await db.aio.get_many("items", [1])]) == [(6, 60), (1, 10)]
    async with db.aio.view(at=start) as view:
        assert await view.get("items", 3) is None
    async with db.aio.transaction() as tx:
        await tx.restore_rows("items", start)
    assert (await db.aio.create_index("items", "by_n", "n")).name == "by_n"
    await db.aio.drop_index("items", "by_n")
    assert await db.aio.scan("items").count() == 2


def test_indexes_foreign_keys_and_joins(db):
    notes = db.create_table("notes", Note)
    db.insert_many("notes", [Note(2, "two")])
    db.add_foreign_key("notes", "id", parent="items")
    assert db.get(db.create_index("notes", "by_text", "text", unique=True), "two").id == 2
    db.drop_index("notes", "by_text")
    assert [index.name for index in notes.indexes] == ["id_fk"]
    for other in ("notes", notes, db.scan("notes")):
        assert db.scan("items").join(other, on="id", how="semi").to_dicts() == [{"id": 2, "n": 20}]


def test_a_name_follows_schema_changes_and_the_past_keeps_its_own(db):
    start = db.vdl
    db.add_column("items", "note", str | None)
    assert au.astuple(db.get("items", 1)) == (1, 10, None)
    db.rename_table("items", "old")
    with pytest.raises(ex.UnknownTable):
        db.get("items", 1)
    db.create_table("items", Note)
    db.insert_many("items", [Note(1, "new")])
    assert values(db.scan("items")) == [(1, "new")]
    db.truncate("items")
    assert db.get("items", 1) is None
    db.drop_table("items")
    with pytest.raises(ex.UnknownTable):
        db.get("items", 1)
    db.create_table("items", Item)
    assert db.get("items", 1) is None
    assert values(db.scan("items", at=start)) == [(1, 10), (2, 20)]
    with pytest.raises(ex.UnknownTable):
        db.scan("old", at=start)
    db.backtrack(start)
    assert au.astuple(db.get("items", 1)) == (1, 10)


def test_a_transaction_resolves_names_at_its_snapshot(db):
    with db.transaction() as snapshot, db.transaction(isolation="read committed") as newest:
        assert snapshot.get("items", 1).n == newest.get("items", 1).n == 10
        db.drop_table("items")
        db.insert_many(db.create_table("items", Note), [Note(1, "new")])
        assert snapshot.get("items", 2).n == 20
        assert newest.get("items", 1).text == "new"


def test_a_name_does_not_fix_the_snapshot_before_the_first_lock(db):
    with db.transaction() as tx:
        db.upsert_many("items", [Item(1, 11)])
        tx.update("items", 1, n=col("n") + 1)
    assert db.get("items", 1).n == 12


def test_a_cluster_that_is_not_closed_still_releases_its_directory(cluster_dir):
    db = au.open(cluster_dir)
    db.create_table("items", Item)
    db.insert_many("items", [Item(1)])
    del db
    gc.collect()
    with au.open(cluster_dir) as again:
        assert again.get("items", 1).id == 1
