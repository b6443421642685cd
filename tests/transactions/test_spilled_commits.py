"""The commit of a transaction that has outgrown memory keeps every rule of a small one."""

import os
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

import aurora_engine as au
from aurora_engine import col
from aurora_engine import exceptions as ex
from tests.server.running import serving
from tests.storage.test_space import NO_WINDOW, Doc, stored_bytes
from tests.support import PATIENCE_S, eventually

ROWS = 3_000
SPILLING = {"transaction_spill_bytes": 32 << 10, "repack": False}
IDS = range(1, ROWS + 1)


def blobs(directory):
    return {path.name for path in directory.glob("*/*/blobs/*")}


def rows(scope, query):
    return [tuple(row) for row in scope.sql(query)]


@pytest.fixture(params=["exclusive", "shared"])
def db(request, cluster_dir, opened_as):
    with au.open(cluster_dir, shared=request.param == "shared", **SPILLING) as db:
        db.sql("CREATE TABLE t (id bigint PRIMARY KEY, v bigint UNIQUE DEFERRABLE, note text)")
        db.sql(f"INSERT INTO t SELECT i, i, '' FROM generate_series(1, {ROWS}) i")
        yield db
    if opened_as != "distributed":
        assert au.verify(cluster_dir).ok


def test_new_readers_see_all_of_it_and_old_readers_none(db, cluster_dir):
    totals, before = "SELECT count(*), sum(v), sum(length(note)) FROM t", blobs(cluster_dir)
    with db.view() as old:
        old_totals = rows(old, totals)
        with db.transaction() as tx:
            tx.sql("UPDATE t SET v = v + 1, note = repeat('x', CASE id % 500 WHEN 0 THEN 70000 ELSE 50 END)")
            tx.sql("DELETE FROM t WHERE id BETWEEN 400 AND 2000")
        assert blobs(cluster_dir) > before
        assert rows(old, totals) == old_totals
        assert rows(old, "SELECT id FROM t WHERE v = 1000") == [(1000,)]
    kept = [key for key in IDS if not 400 <= key <= 2000]
    assert rows(db, totals) == [(len(kept), sum(kept) + len(kept), 50 * (len(kept) - 2) + 2 * 70_000)]
    assert rows(db, "SELECT id FROM t WHERE v IN (3, 1000, 2500) ORDER BY v") == [(2,), (2499,)]


def test_it_commits_with_schema_changes_and_a_counter(db):
    with db.transaction() as tx:
        tx.sql("ALTER TABLE t ADD COLUMN twice bigint")
        tx.sql("CREATE INDEX ON t (twice)")
        tx.sql("UPDATE t SET twice = 2 * id")
        tx.sql("ALTER TABLE t ALTER twice SET NOT NULL")
        tx.sql("CREATE TABLE child (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, parent bigint REFERENCES t)")
        tx.sql("INSERT INTO child (parent) SELECT id FROM t")
        tx.sql("ALTER TABLE child ALTER id RESTART WITH 9000")
    assert rows(db, "SELECT id FROM t WHERE twice = 4000") == [(2000,)]
    assert rows(db, "SELECT sum(twice) FROM t JOIN child ON parent = t.id") == [(2 * sum(IDS),)]
    assert rows(db, "INSERT INTO child (parent) VALUES (1) RETURNING id") == [(9000,)]


def test_it_stores_its_token_and_the_xmin_of_its_rows(db):
    ((before,),) = rows(db, "SELECT DISTINCT xmin::text FROM t")
    with db.transaction(token="backfill") as tx:
        tx.sql("UPDATE t SET note = note WHERE id > 10")
    assert db.committed("backfill") is not None
    assert rows(db, f"SELECT count(*) FROM t WHERE xmin::text = '{before}'") == [(10,)]
    assert len(rows(db, "SELECT DISTINCT xmin::text FROM t")) == 2


def test_it_delivers_its_notifications(db):
    with serving(db) as running, running.connect() as listener, running.connect() as writer:
        listener.execute("LISTEN done")
        writer.execute("BEGIN; DELETE FROM t WHERE id > 5; NOTIFY done, 'purged'; COMMIT")
        assert [note.payload for note in listener.notifies(timeout=PATIENCE_S, stop_after=1)] == ["purged"]
        assert listener.execute("SELECT count(*) FROM t").fetchall() == [(5,)]


def test_an_older_writer_conflicts_only_on_its_rows(db):
    table = db.table("t")
    with db.transaction() as spared:
        loser = db.transaction().__enter__()
        assert spared.get(table, 8) == loser.get(table, 8)
        db.sql("UPDATE t SET note = 'odd' WHERE id % 2 = 1")
        with pytest.raises(ex.WriteConflict):
            loser.update(table, 7, note="lost")
        loser.rollback()
        spared.update(table, 8, note="even")
    assert rows(db, "SELECT note FROM t WHERE id IN (7, 8) ORDER BY id") == [("odd",), ("even",)]


def test_small_commits_in_its_table_are_not_lost(db):
    table, done = db.table("t"), threading.Event()

    def small():
        count = 0
        while not done.is_set():
            count += 1
            with db.transaction() as tx:
                tx.insert(table, (ROWS + count, None, "x" * 2000))
                tx.update(table, 1, v=col("v") - 1)
        return count

    with ThreadPoolExecutor(1) as pool:
        counted = pool.submit(small)
        try:
            for _ in range(2):
                db.sql(f"UPDATE t SET v = v + {ROWS}, note = note || repeat('y', 30) WHERE id BETWEEN 2 AND {ROWS}")
        finally:
            done.set()
    count = counted.result()
    assert rows(db, "SELECT count(*), sum(v) FROM t") == [(ROWS + count, sum(IDS) + 2 * ROWS * (ROWS - 1) - count)]


def test_a_commit_that_fails_in_its_last_step_leaves_no_blobs(db, cluster_dir):
    before = blobs(cluster_dir)
    tx = db.transaction(token="once").__enter__()
    tx.sql("UPDATE t SET note = 'lost'")
    with db.transaction(token="once"):
        pass
    with pytest.raises(ex.TokenUsed):
        tx.commit()
    assert eventually(lambda: blobs(cluster_dir) == before, every_s=0.1)
    assert rows(db, "SELECT DISTINCT note FROM t") == [("",)]


def test_the_pages_that_it_replaces_are_collected(cluster_dir, opened_as):
    # The new owner of a shared cluster collects nothing for one lease, which must end well before the wait below does.
    lease = {} if opened_as == "exclusive" else {"lease": PATIENCE_S / 6}
    with au.open(cluster_dir, window=NO_WINDOW, tails=False, **lease, **SPILLING) as db:
        table = db.create_table("docs", Doc)
        for version in range(6):
            with db.transaction() as tx:
                for key in range(2_000):
                    tx.upsert(table, Doc(key, version, os.urandom(1_000)))
        six_copies = 6 * 2_000 * 1_000
        assert eventually(lambda: stored_bytes(cluster_dir) < 2 * six_copies, every_s=0.1)
    with au.open(cluster_dir) as db:
        assert rows(db, "SELECT min(version), count(*) FROM docs") == [(5, 2_000)]
