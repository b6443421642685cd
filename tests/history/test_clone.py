"""Clones: copy-on-write, of clones, at a moment, deleted in any order; and the fixture that tests get one from."""

from __future__ import annotations

import datetime as dt
import shutil
from importlib.metadata import entry_points
from pathlib import Path

import pyarrow as pa
import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from tests.readings import Reading, content, put
from tests.support import eventually

pytest_plugins = ["pytester"]


def test_a_clone_goes_its_own_way(db: au.Cluster) -> None:
    table = db.create_table("readings", Reading)
    first = put(db, table, {1: 1})
    snapshot = db.snapshot("one")
    put(db, table, {1: 2})
    with (
        db.clone(memory=True) as now,
        db.clone(memory=True, at=first) as then,
        db.clone(memory=True, at=snapshot) as one,
    ):
        assert (content(now), content(then), content(one)) == ({1: 2}, {1: 1}, {1: 1})
        put(now, now.table("readings", Reading), {2: 2})
        with now.clone(memory=True) as again:
            db.close()
            now.close()
            assert content(again) == {1: 2, 2: 2}
            assert again.status().cluster != then.status().cluster
    with pytest.raises(ex.ClusterClosed):
        db.clone(memory=True)


def test_a_moment_that_a_backtrack_has_left(db: au.Cluster) -> None:
    table = db.create_table("readings", Reading)
    first = put(db, table, {1: 1})
    left = put(db, table, {1: 2, 2: 2})
    db.backtrack(to=first)
    put(db, table, {3: 3})
    with db.clone(memory=True, at=left) as then:
        assert content(then) == {1: 2, 2: 2}
    assert content(db) == {1: 1, 3: 3}


def test_on_disk(tmp_path: Path) -> None:
    home, other, third = (tmp_path / name for name in ("home", "other", "third"))
    db = au.open(home)
    table = db.create_table("readings", Reading)
    put(db, table, {n: n for n in range(100)})
    clone = db.clone(other)
    memory = db.clone(memory=True)
    with pytest.raises(ex.AlreadyOpen):
        db.clone(other)
    au.open(third).close()
    with pytest.raises(ex.NotACluster):
        db.clone(third)
    (home.parent / "notes").mkdir()
    (home.parent / "notes" / "todo").touch()
    # The directory of a cluster was asked for, which would be refused too.
    with pytest.raises(ex.NotACluster, match=r"with 1 other file \(todo.*; pass a new or empty directory"):
        db.clone(home.parent / "notes")
    shutil.rmtree(third)
    with pytest.raises(ex.InvalidOption):
        db.clone()
    with pytest.raises(ex.InvalidOption, match="memory=True"):
        memory.clone(third)
    with pytest.raises(ex.InvalidOption, match="a directory outside"):
        db.clone(home / "inside")
    assert not (home / "inside").exists()
    put(clone, clone.table("readings", Reading), {1000: 1})
    db.close()
    shutil.rmtree(home)
    assert len(content(memory)) == 100
    memory.close()
    clone.close()
    with au.open(other) as clone, clone.clone(third) as last:
        assert content(last) == content(clone) == {**{n: n for n in range(100)}, 1000: 1}
    shutil.rmtree(other)
    with au.open(third) as last:
        put(last, last.table("readings", Reading), {7: 70})
        assert content(last)[7] == 70


def test_changes_and_preview(db: au.Cluster) -> None:
    pyarrow = pytest.importorskip("pyarrow")
    table = db.create_table("readings", Reading)
    first = put(db, table, {1: 1, 2: 2, 3: 3})
    with db.transaction() as tx:
        tx.delete(table, 1)
        tx.update(table, 2, value=20)
        tx.insert(table, Reading(4, 4))
    changes = db.changes(table, first)
    plain = [(c.kind, *(row and au.astuple(row) for row in (c.before, c.after))) for c in changes]
    assert set(plain) == {
        ("delete", (1, 1), None),
        ("update", (2, 2), (2, 20)),
        ("insert", None, (4, 4)),
    }  # fmt: skip
    arrow = pyarrow.table(changes)
    assert arrow.column_names == ["_change", "id", "value"]
    assert sorted(arrow.to_pylist(), key=str) == sorted(
        [
            {"_change": "delete", "id": 1, "value": 1},
            {"_change": "update_preimage", "id": 2, "value": 2},
            {"_change": "update_postimage", "id": 2, "value": 20},
            {"_change": "insert", "id": 4, "value": 4},
        ],
        key=str,
    )
    preview = db.preview_backtrack(first)
    assert {name: (c.count("insert"), c.count("update"), c.count("delete")) for name, c in preview.items()} == {
        "readings": (1, 1, 1)
    }
    assert len(db.changes(table, db.vdl)) == 0
    with pytest.raises(ex.UnknownTable):
        db.changes("none", first)


def test_rows_come_back_as_an_ordinary_transaction(db: au.Cluster) -> None:
    table = db.create_table("readings", Reading)
    before = put(db, table, {n: n for n in range(2_500)})
    with db.transaction() as tx:
        for n in range(0, 2_500, 2):
            tx.delete(table, n)
    put(db, table, {1: 100, 9_999: 1})
    with db.transaction() as tx:
        done = tx.restore_rows(table, from_=before, where=lambda row: row.id % 4 == 0)
    assert done == {"insert": 625, "update": 0, "delete": 0}
    with db.transaction() as tx:
        assert tx.restore_rows(table, from_=before) == {"insert": 625, "update": 1, "delete": 1}
    assert content(db) == {n: n for n in range(2_500)}
    with pytest.raises(ex.OutsideWindow), db.transaction() as tx:
        tx.restore_rows(table, from_=db.vdl + 1_000_000)


def test_rows_come_back_by_a_condition_that_bounds_what_is_read(db: au.Cluster) -> None:
    class Part(au.Row, key=("name", "n")):
        name: str
        n: int
        value: int

    table, parts = db.create_table("readings", Reading), db.create_table("parts", Part)
    before = put(db, table, {n: n for n in range(20_000)})
    with db.transaction() as tx:
        for n in range(300):
            tx.insert(parts, Part(f"name {n % 30:02}", n, n))
    then = db.vdl
    with db.transaction() as tx:
        for n in range(0, 20_000, 10):
            tx.delete(table, n)
        tx.update(table, 15_001, value=-1)
        tx.update(table, 7, value=7_000)
        tx.insert(table, Reading(30_000, 30_000))
        for n in range(300):
            tx.update(parts, (f"name {n % 30:02}", n), value=0)

    def back(condition: object, of: object = table, at: object = before) -> tuple[dict[str, int], int]:
        """What was changed, which is taken back, and how many pages were looked at."""
        cache = db.status().cache
        with db.transaction() as tx:
            done = tx.restore_rows(of, from_=at, where=condition)
            looked = db.status().cache
            tx.rollback()
        return done, looked.hits + looked.misses - cache.hits - cache.misses

    key, value = au.col("id"), au.col("value")
    every, all_pages = back(None)
    assert every == {"insert": 2_000, "update": 2, "delete": 1}
    for condition, expected in (
        (key == 10, {"insert": 1, "update": 0, "delete": 0}),
        (key == 11, {"insert": 0, "update": 0, "delete": 0}),
        ((key >= 15_000) & (key < 15_011), {"insert": 2, "update": 1, "delete": 0}),
        ((key > 15_000) & (key <= 15_010), {"insert": 1, "update": 1, "delete": 0}),
        (key > 29_000, {"insert": 0, "update": 0, "delete": 1}),
        ((au.lit(20) >= key) & (value > 100), {"insert": 0, "update": 1, "delete": 0}),
        ((key > 20) & (key < 10), {"insert": 0, "update": 0, "delete": 0}),
    ):
        done, pages = back(condition)
        assert done == expected, condition
        assert pages < all_pages / 20, (condition, pages, all_pages)
    for condition, expected in (
        # As they are now, or as they were then.
        (value == 7_000, {"insert": 1, "update": 1, "delete": 0}),
        (value == 7, {"insert": 0, "update": 1, "delete": 0}),
        ((key == 7) | (key == 15_001), {"insert": 0, "update": 2, "delete": 0}),
        (key != 7, {"insert": 2_000, "update": 1, "delete": 1}),
        (key > 1 << 70, {"insert": 0, "update": 0, "delete": 0}),
    ):
        assert back(condition)[0] == expected, condition
    assert back(au.col("name") == "name 07", parts, then)[0] == {"insert": 0, "update": 10, "delete": 0}
    assert back(au.col("name") > "name 28", parts, then)[0] == {"insert": 0, "update": 10, "delete": 0}
    assert back(au.col("name") <= "name 01", parts, then)[0] == {"insert": 0, "update": 19, "delete": 0}
    with pytest.raises(ex.UsageError):
        back(au.col("none") == 1)


def test_a_dropped_cluster_leaves_a_final_snapshot(tmp_path: Path) -> None:
    home = tmp_path / "bank"
    with au.open(home) as db:
        put(db, db.create_table("readings", Reading), {1: 1})
        with pytest.raises(ex.InvalidOption, match="'bank'"):
            au.drop_cluster(home, name="bonk")
        with pytest.raises(ex.AlreadyOpen):
            au.drop_cluster(home, name="bank")
    kept = au.drop_cluster(home, name="bank")
    assert not home.exists()
    assert kept is not None
    assert list(tmp_path.iterdir()) == [kept]
    with au.open(kept) as db:
        assert content(db) == {1: 1}
    assert au.drop_cluster(kept, name=kept.name, skip_final_snapshot=True) is None
    assert list(tmp_path.iterdir()) == []


async def test_for_asyncio(db: au.Cluster) -> None:
    table = db.create_table("readings", Reading)
    first = put(db, table, {1: 1})
    await db.aio.snapshot("one")
    put(db, table, {1: 2})
    clone = await db.aio.clone(memory=True)
    with clone:
        assert content(clone) == {1: 2}
    assert len(await db.aio.changes(table, first)) == 1
    assert list(await db.aio.preview_backtrack("one")) == ["readings"]
    assert (await db.aio.backtrack("one")).lsn == first.lsn
    assert content(db) == {1: 1}


def test_the_fixture(pytester: pytest.Pytester) -> None:
    pytester.makeconftest(
        """
        import aurora_engine as au
        import pytest

        class Account(au.Row, key="id"):
            id: int

        @pytest.fixture(scope="session")
        def aurora_fill():
            def fill(db):
                table = db.create_table("accounts", Account)
                with db.transaction() as tx:
                    tx.insert(table, Account(1))
            return fill
        """
    )
    pytester.makepyfile(
        """
        import pytest

        @pytest.mark.parametrize("n", range(3))
        def test_each_has_its_own(aurora_db, n):
            table = aurora_db.table("accounts")
            assert [row.id for row in aurora_db.scan(table)] == [1]
            with aurora_db.transaction() as tx:
                tx.delete(table, 1)
        """
    )
    # An installed package brings it; where it is only on the path, it is named.
    brought = any(plugin.name == "aurora_engine" for plugin in entry_points(group="pytest11"))
    named = () if brought else ("-p", "aurora_engine.pytest_plugin")
    result = pytester.runpytest_subprocess(*named, "-p", "no:cacheprovider")
    result.assert_outcomes(passed=3)


def test_a_clone_in_memory_has_clones_of_what_was_loaded(tmp_path: Path) -> None:
    """Only small tables could be cloned again: blobs were looked for on the clone's own disk. Found by a user."""

    def clone_again_and_again(db: au.Cluster) -> None:
        with db.clone(memory=True) as first, first.clone(memory=True) as second, second.clone(memory=True) as third:
            first.close()
            put(third, third.table("readings", Reading), {1: 0})
            assert len(third.changes("readings", since=second.vdl)) == 1
            assert len(content(second)) == len(content(third)) == 3_000

    with au.open(tmp_path / "db") as db:
        db.load(db.create_table("readings", Reading), [Reading(n, n) for n in range(3_000)])
        clone_again_and_again(db)
        assert [path.name for path in tmp_path.iterdir()] == ["db"]


def test_a_clone_in_memory_outlives_the_directory_of_its_source(tmp_path: Path) -> None:
    """What was loaded in bulk had its names in that directory, and was gone with it."""
    with au.open(tmp_path / "db") as db:
        db.load(db.create_table("readings", Reading), [Reading(n, n) for n in range(3_000)])
        clone = db.clone(memory=True)
    au.drop_cluster(tmp_path / "db", name="db", skip_final_snapshot=True)
    assert len(content(clone)) == 3_000
    with clone.clone(memory=True) as second:
        clone.close()
        assert len(content(second)) == 3_000
    assert list(tmp_path.iterdir()) == []


def test_values_are_compared_as_they_are_stored(db: au.Cluster) -> None:
    """A row with a NaN was told as changed, and ``1`` in the place of ``True`` was not put back. Found by a user."""

    class Fact(au.Row, key="id"):
        id: int
        x: float
        doc: au.Json

    facts = db.create_table("facts", Fact)
    db.insert_many(facts, [Fact(1, float("nan"), 0), Fact(2, 0.0, {"paid": True})])
    before = db.vdl
    db.run(lambda tx: tx.update(facts, 2, doc={"paid": 1}))
    assert [change.after.id for change in db.changes(facts, since=before)] == [2]
    assert db.run(lambda tx: tx.restore_rows(facts, from_=before)) == {"insert": 0, "update": 1, "delete": 0}
    row = db.get(facts, 2)
    assert row is not None
    assert row.doc == {"paid": True}
    assert row.doc["paid"] is True


def test_rows_come_back_together_with_those_that_they_refer_to(db: au.Cluster) -> None:
    """They were put back one by one, and a child before its parent was refused. Found by a user."""

    class Node(au.Row, key="id", constraints=[au.foreign_key("up", parent="tree", on_delete="cascade")]):
        id: int
        up: int | None

    class Name(au.Row, key="id", indexes=[au.index("by_name", "name", unique=True)]):
        id: int
        name: str

    tree, names = db.create_table("tree", Node), db.create_table("names", Name)
    db.insert_many(tree, [Node(5, None), Node(1, 5), Node(7, 1)])
    db.insert_many(names, [Name(1, "a"), Name(2, "b")])
    before = db.vdl
    db.run(lambda tx: tx.delete(tree, 5))
    assert db.run(lambda tx: tx.restore_rows(tree, from_=before)) == {"insert": 3, "update": 0, "delete": 0}
    assert [(row.id, row.up) for row in db.scan(tree)] == [(1, 5), (5, None), (7, 1)]
    # A new row has what an old one had.
    db.run(lambda tx: (tx.delete(names, 1), tx.insert(names, Name(3, "a"))))
    db.run(lambda tx: tx.restore_rows(names, from_=before))
    assert [(row.id, row.name) for row in db.scan(names)] == [(1, "a"), (2, "b")]


@pytest.mark.parametrize("kind", ["dict", "tuple"])
def test_rows_of_every_kind_come_back(db: au.Cluster, kind: au.RowKind) -> None:
    """``restore_rows`` knew typed rows only. Found by a user."""
    put(db, db.create_table("readings", Reading), {1: 1, 2: 2})
    table, before = db.table("readings", rows=kind), db.vdl
    db.run(lambda tx: (tx.delete(table, 1), tx.update(table, 2, value=3)))
    assert pa.table(db.changes(table, since=before))["value"].to_pylist() == [1, 2, 3]
    assert db.run(lambda tx: tx.restore_rows(table, from_=before)) == {"insert": 1, "update": 1, "delete": 0}
    assert content(db) == {1: 1, 2: 2}


def test_a_drop_leaves_other_files_in_the_directory(tmp_path: Path) -> None:
    home = tmp_path / "bank"
    with au.open(home) as db:
        put(db, db.create_table("readings", Reading), {1: 1})
    (home / "bank.key").write_text("mine")
    au.drop_cluster(home, name="bank", skip_final_snapshot=True)
    assert [entry.name for entry in home.iterdir()] == ["bank.key"]


def test_the_present_is_a_point_in_time_after_a_backtrack_below_the_gc_horizon(tmp_path: Path) -> None:
    with au.open(tmp_path / "db", window=dt.timedelta(milliseconds=200)) as db:
        table = db.create_table("readings", Reading)
        put(db, table, {1: 1})
        db.snapshot("old")
        collected = put(db, table, {1: 2})
        last = put(db, table, {1: 3})
        eventually(lambda: db.status().points.gc_horizon >= last.lsn)
        db.set_backtrack_window(dt.timedelta(hours=1))
        db.backtrack("old")
        assert db.vdl < db.status().points.gc_horizon
        for at in (db.vdl, dt.datetime.now(dt.UTC)):
            with db.clone(memory=True, at=at) as clone:
                assert content(clone) == {1: 1}
        assert len(db.changes(table, since=db.vdl)) == 0
        assert db.backtrack(use_earliest=True).lsn == db.vdl
        for at in (collected.lsn, collected.time):
            with pytest.raises(ex.OutsideWindow):
                db.clone(memory=True, at=at)
