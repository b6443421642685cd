"""A transaction whose changes are in a temporary file reads them, takes them back and checks them like any other."""

import asyncio
import contextlib
import itertools
import os
import random
import resource
import signal
import tempfile
from pathlib import Path

import pyarrow as pa
import pytest

import aurora_engine as au
from aurora_engine import col
from aurora_engine import exceptions as ex
from tests.limits.child import MIB, in_child, peak_below
from tests.spilling import temporary_bytes
from tests.support import size

KEYS = 400


class Item(au.Row, key="id", indexes=[au.index("by_code", "code", unique=True), au.index("by_kind", "kind")]):
    id: int
    code: str
    kind: int = 0
    note: str = ""


def items(keys, note=""):
    return (Item(key, str(key), key % 7, note) for key in keys)


@pytest.fixture
def db(cluster_dir):
    with au.open(cluster_dir, transaction_spill_bytes=2048) as db:
        yield db


def write_at_random(tx, table, model, dice):
    key, code = dice.randrange(KEYS), str(dice.randrange(4 * KEYS))
    [length] = dice.choices([3, 300, 9000, 70_000], [90, 8, 1, 1])
    row = Item(key, code, dice.randrange(7), "n" * length)
    if dice.random() < 0.3:
        assert tx.delete(table, key) == (model.pop(key, None) is not None)
    elif any(other.code == code and other.id != key for other in model.values()):
        with pytest.raises(ex.DuplicateKey):
            tx.upsert_many(table, [*items(range(-dice.randrange(20), 0)), row])
    elif key in model:
        tx.update(table, key, code=code, kind=row.kind, note=row.note)
        model[key] = row
    else:
        tx.insert(table, row)
        model[key] = row


def check_reads(tx, table, model, dice):
    rows = [model[key] for key in sorted(model)]
    keys = dice.sample(range(KEYS), 10)
    assert tx.get_many(table, keys) == [model.get(key) for key in keys]
    (low, high), limit = sorted(keys[:2]), dice.randrange(1, 90)
    within = [row for row in rows if low <= row.id < high]
    assert list(tx.range(table)) == rows
    assert list(tx.range(table, low, high, limit=limit)) == within[:limit]
    assert list(tx.range(table, low, high, reverse=True, limit=limit)) == within[::-1][:limit]
    assert list(tx.range(table.index("by_code"))) == sorted(rows, key=lambda row: row.code)
    assert list(tx.range(table.index("by_kind"), reverse=True)) == sorted(rows, key=lambda row: row.kind)[::-1]
    assert tx.scan(table).filter(col("kind") == 3).count() == sum(row.kind == 3 for row in rows)


@pytest.mark.parametrize("threshold", [1, 1500, 12_000])
@pytest.mark.parametrize("seed", range(size(quick=1, full=8)))
def test_writes_and_savepoints_agree_with_a_dictionary(cluster_dir, threshold, seed):
    dice = random.Random(seed + threshold)
    with au.open(cluster_dir, transaction_spill_bytes=threshold) as db:
        table, model = db.create_table("items", Item), {row.id: row for row in items(range(0, KEYS, 2))}
        db.insert_many(table, model.values())
        with db.transaction() as tx:
            savepoints = []
            for step in range(1200):
                choice = dice.random()
                if choice < 0.1:
                    savepoints.append((tx.savepoint(), dict(model)))
                elif choice < 0.15 and savepoints:
                    del savepoints[dice.randrange(len(savepoints)) + 1 :]
                    if choice < 0.12:
                        savepoints[-1][0].rollback()
                        model = dict(savepoints[-1][1])
                    else:
                        savepoints.pop()[0].release()
                else:
                    write_at_random(tx, table, model, dice)
                if step % 200 == 199:
                    check_reads(tx, table, model, dice)
        with db.view() as view:
            check_reads(view, table, model, dice)


def test_thousands_of_nested_savepoints_unwind(db):
    table = db.create_table("items", Item)
    with db.transaction() as tx:
        savepoints = []
        for row in items(range(2000)):
            savepoints.append(tx.savepoint())
            tx.insert(table, row)
        for depth in range(1999, 0, -37):
            savepoints[depth].rollback()
            assert [row.id for row in tx.range(table, reverse=True, limit=1)] == [depth - 1]
    assert list(db.scan(table)) == list(items([0]))


def test_an_index_range_returns_a_row_once_although_it_moves_back(db):
    table = db.create_table("items", Item)
    db.insert_many(table, items(range(KEYS)))
    with db.transaction() as tx:
        for key in range(KEYS):
            tx.update(table, key, kind=-1)
        seen = []
        for row in tx.range(table.index("by_kind")):
            seen.append(row.id)
            tx.update(table, row.id, kind=row.id % 7)
        assert seen == list(range(KEYS))


def test_a_rollback_frees_the_file(db, cluster_dir):
    table = db.create_table("items", Item)
    before = temporary_bytes(os.getpid(), cluster_dir)
    with db.transaction() as tx:
        for rollback in (tx.savepoint().rollback, tx.rollback):
            tx.insert_many(table, items(range(KEYS), "n" * 1000))
            assert temporary_bytes(os.getpid(), cluster_dir) > before + KEYS * 900
            rollback()
            assert temporary_bytes(os.getpid(), cluster_dir) == before


@in_child
def test_a_full_disk_fails_only_the_write() -> None:
    signal.signal(signal.SIGXFSZ, signal.SIG_IGN)
    limits = resource.getrlimit(resource.RLIMIT_FSIZE)
    with tempfile.TemporaryDirectory() as scratch, au.open(memory=True, transaction_spill_bytes=20_000) as db:
        os.environ["AURORA_TEMP_DIR"] = scratch
        table = db.create_table("items", Item)
        with db.transaction() as tx:
            tx.insert_many(table, items(range(100)))
            resource.setrlimit(resource.RLIMIT_FSIZE, (200_000, limits[1]))
            with pytest.raises(ex.DiskFull, match="AURORA_TEMP_DIR"):
                tx.upsert_many(table, items(range(KEYS), "n" * 1000))
            with pytest.raises(ex.DiskFull) as raised:
                db.sql("INSERT INTO items SELECT n, n, 0, repeat('n', 1000) FROM generate_series(1000, 1400) n")
            assert raised.value.sqlstate == "53100"
            resource.setrlimit(resource.RLIMIT_FSIZE, limits)
        assert list(db.scan(table)) == list(items(range(100)))


def test_deferred_violations_and_actions_spill(db):
    session = db.sql_session()
    session.sql("CREATE TABLE parents (id int PRIMARY KEY, place int UNIQUE DEFERRABLE)")
    session.sql("CREATE TABLE children (parent int REFERENCES parents ON UPDATE CASCADE INITIALLY DEFERRED)")
    for missing in (150, 0):
        session.sql("BEGIN")
        session.sql("INSERT INTO children SELECT generate_series(1, 300)")
        session.sql(f"INSERT INTO parents SELECT n, n FROM generate_series(1, 300) n WHERE n <> {missing}")
        session.sql("UPDATE parents SET id = -id, place = place + 1")
        with pytest.raises(ex.ForeignKeyViolation) if missing else contextlib.nullcontext():
            session.sql("COMMIT")
    assert db.sql("SELECT count(*), max(parent) FROM children").to_list() == [(300, -1)]


def test_a_cascade_reaches_more_rows_than_one_batch(db):
    db.sql("CREATE TABLE tree (id int PRIMARY KEY, parent int REFERENCES tree ON DELETE CASCADE)")
    db.sql("INSERT INTO tree VALUES (0, NULL), (-1, NULL), (-2, -1)")
    db.sql("INSERT INTO tree SELECT n, greatest(0, n - 9000) FROM generate_series(1, 9500) n")
    db.sql("DELETE FROM tree WHERE id = 0")
    assert db.sql("SELECT id FROM tree ORDER BY 1").to_list() == [(-2,), (-1,)]


def test_a_parent_check_skips_deleted_children_until_they_return(db):
    session = db.sql_session()
    for statement in (
        "CREATE TABLE tree (id int PRIMARY KEY, parent int REFERENCES tree ON DELETE RESTRICT)",
        "INSERT INTO tree SELECT n, CASE WHEN n > 0 THEN 0 END FROM generate_series(0, 400) n",
        "BEGIN",
        "DELETE FROM tree WHERE id NOT IN (0, 50)",
        "SAVEPOINT s",
        "DELETE FROM tree WHERE id = 50",
        "DELETE FROM tree",
        "ROLLBACK TO s",
    ):
        session.sql(statement)
    with pytest.raises(ex.ForeignKeyViolation):
        session.sql("DELETE FROM tree WHERE id = 0")


def test_schema_changes_convert_and_discard_spilled_rows(db):
    db.sql("CREATE TABLE t (id int PRIMARY KEY, unwanted text, v int)")
    session = db.sql_session()
    for statement in (
        "BEGIN",
        "INSERT INTO t SELECT n, 'x', n FROM generate_series(1, 300) n",
        "ALTER TABLE t DROP unwanted, ADD w int DEFAULT 2",
        "CREATE UNIQUE INDEX ON t (v)",
        "UPDATE t SET v = -v",
        "SAVEPOINT s",
        "DROP TABLE t",
        "ROLLBACK TO s",
        "COMMIT",
    ):
        session.sql(statement)
    assert db.sql("SELECT * FROM t WHERE v < 0 ORDER BY v DESC").to_list() == [(n, -n, 2) for n in range(1, 301)]


def test_mysqls_repeatable_read_sees_whole_rows_after_a_rollback(db):
    db.sql("CREATE TABLE t (id int PRIMARY KEY, own int, other int)")
    db.sql("INSERT INTO t SELECT n, 0, 0 FROM generate_series(1, 200) n")
    session, sums = db.sql_session(dialect="mysql"), "SELECT sum(own), sum(other) FROM t"
    session.sql("BEGIN")
    assert session.sql(sums).to_list() == [(0, 0)]
    db.sql("UPDATE t SET other = 1")
    session.sql("UPDATE t SET own = 1 WHERE id > 50")
    for statement in ("SAVEPOINT s", "ROLLBACK TO s"):
        session.sql(statement)
        assert session.sql(sums).to_list() == [(150, 150)]


@pytest.mark.parametrize(("changed", "conflicts"), [(100, True), (-1, False)])
def test_a_coarsened_read_set_still_finds_conflicts(db, changed, conflicts):
    table = db.create_table("items", Item)
    tx = db.transaction(isolation="serializable").__enter__()
    tx.get_many(table, range(20_000))
    tx.insert_many(table, items([-2]))
    db.insert_many(table, items([changed]))
    with pytest.raises(ex.SerializationFailure) if conflicts else contextlib.nullcontext():
        tx.commit()


@in_child
def test_one_call_writes_more_rows_than_fit_in_memory() -> None:
    def rows(count):
        return (Item(key, str(key), 0, "n" * 100_000 + str(key)) for key in range(count))

    with tempfile.TemporaryDirectory() as scratch, au.open(Path(scratch) / "db", memory_bytes=192 * MIB) as db:
        table = db.create_table("items", Item)
        with peak_below(192 * MIB):
            with db.transaction() as tx:
                with pytest.raises(ex.DuplicateKey) as raised:
                    tx.insert_many(table, itertools.chain(rows(800), rows(1)))
                assert raised.value.row == 800
                assert tx.get(table, 0) is None
            assert asyncio.run(db.aio.insert_many(table, rows(2500))) == 2500
        # The first rows take the unique values of the last ones, which are written in another batch.
        codes = [str(799 - key) for key in range(800)]
        swapped = pa.table({"id": range(800), "code": codes, "kind": [1] * 800, "note": ["m" * 100_000] * 800})
        assert db.upsert_many(table, swapped) == 800
        assert [row.code for row in db.get_many(table, [0, 799, 2499])] == ["799", "0", "2499"]


def test_an_index_keeps_the_newest_of_its_unsorted_entries(cluster_dir):
    """Few rows switch between few values, so keys repeat between spills. The values differ only after 16 bytes."""

    class Tag(au.Row, key="id", indexes=[au.index("by_name", "name")]):
        id: int
        name: str

    dice, model = random.Random(0), {}
    with au.open(cluster_dir, transaction_spill_bytes=4096) as db:
        table = db.create_table("tags", Tag)
        with db.transaction() as tx:
            for turn in range(40):
                savepoint, saved = tx.savepoint(), dict(model)
                for key in dice.choices(range(turn, turn + 12), k=dice.randrange(60)):
                    model[key] = Tag(key, "n" * 20 + dice.choice("abc"))
                    tx.upsert(table, model[key])
                if turn % 5 == 4:
                    savepoint.rollback()
                    model = saved
                assert list(tx.range(table.index("by_name"))) == sorted(model.values(), key=lambda it: (it.name, it.id))
                model[turn] = Tag(turn, "after a read")
                tx.upsert(table, model[turn])
    assert au.verify(cluster_dir).ok
