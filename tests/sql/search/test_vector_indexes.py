"""Vector indexes follow their tables on every write path and in every copy of a cluster."""

import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import numpy as np
import pytest

import aurora_engine as au
from aurora_engine.verifier import rebuild
from tests.changes.workload import catch_up
from tests.server.conftest import serving
from tests.sql.search.vectors import (
    INDEXES,
    SEARCH,
    check_recall,
    columns,
    create,
    ids,
    plan,
    points,
    verify,
    wait_until_linked,
)
from tests.sql.statements import run, state
from tests.support import PATIENCE_S, eventually

HNSW = INDEXES["hnsw"]
INSERT = "INSERT INTO items VALUES ($1, 0, $2)"
CHANGES = [
    "DELETE FROM items WHERE id % 3 = 0",
    "UPDATE items SET v = v + l2_normalize(v) WHERE id % 7 = 0",
    "UPDATE items SET v = NULL WHERE id % 31 = 0",
    "UPDATE items SET id = id + 5000 WHERE id % 37 = 0",
]


@pytest.mark.parametrize("method", INDEXES)
@pytest.mark.parametrize("spill_bytes", [None, 4096])
def test_changes_are_found_before_and_after_they_are_linked(tmp_path, method, spill_bytes):
    with au.open(tmp_path / "db", transaction_spill_bytes=spill_bytes) as db, db.sql_session() as session:
        create(db, 1100)
        db.sql(INDEXES[method])
        assert "Queued Changes: 0" in plan(db, SEARCH, points([0])[0])
        for end in ("ROLLBACK", "COMMIT"):
            run(session, "BEGIN", *CHANGES)
            check_recall(session)
            run(session, end)
            check_recall(db)
        db.load("items", columns(range(0, 1100, 3)))
        wait_until_linked(db)
        check_recall(db)
        assert db.status().background.last_error is None
    verify(tmp_path / "db")


def test_a_snapshot_keeps_its_rows_after_the_linker_has_removed_them(members):
    first, second = members
    create(first, 300)
    first.sql(HNSW)
    query = points([5])[0]
    with first.sql_session() as old:
        old.sql("BEGIN ISOLATION LEVEL REPEATABLE READ")
        before = ids(old, SEARCH, query)
        second.sql("DELETE FROM items WHERE id = ANY($1)", [before])
        second.sql(INSERT, [999, query])
        wait_until_linked(second)
        assert ids(old, SEARCH, query) == before
    assert ids(first, SEARCH, query)[0] == 999


def test_inserters_do_not_wait_for_each_other(members):
    create(members[0], 100)
    members[0].sql(HNSW)

    def insert(writer):
        for n in range(100 + writer, 220, 4):
            members[writer % 2].sql(INSERT, [n, points([n])[0]])
            assert ids(members[writer % 2], SEARCH, points([n])[0])[0] == n

    with members[0].sql_session() as idle, ThreadPoolExecutor() as pool:
        idle.sql("BEGIN ISOLATION LEVEL SERIALIZABLE")
        idle.sql(INSERT, [999, points([999])[0]])
        list(pool.map(insert, range(4), timeout=PATIENCE_S))
        wait_until_linked(members[1])
        idle.sql("COMMIT")
    check_recall(members[1])


def test_a_serializable_search_conflicts_with_a_nearer_row():
    with au.open(memory=True) as db, db.sql_session() as first, db.sql_session() as second:
        create(db, 200)
        db.sql(HNSW)
        for n, session in enumerate((first, second), 1000):
            session.sql("BEGIN ISOLATION LEVEL SERIALIZABLE")
            ids(session, SEARCH, points([999])[0])
            session.sql(INSERT, [n, points([999])[0]])
        first.sql("COMMIT")
        assert state(second, "COMMIT") == "40001"


def test_an_index_serves_the_transaction_that_creates_it(tmp_path):
    with au.open(tmp_path / "db") as db, db.sql_session() as session:
        create(db, 400)
        run(session, "BEGIN", CHANGES[0], HNSW, *CHANGES[1:])
        check_recall(session)
        session.sql("COMMIT")
        check_recall(db)
    verify(tmp_path / "db")


def test_copy_fills_an_empty_index_and_then_adds_to_it(tmp_path):
    with au.open(tmp_path / "db") as db, serving(db) as server, server.connect() as connection:
        create(db, 0)
        db.sql(HNSW)
        for batch in (range(200), range(200, 400)):
            with connection.cursor().copy("COPY items (id, v) FROM STDIN") as copy:
                for n, point in zip(batch, points(batch).tolist(), strict=True):
                    copy.write_row((n, str(point)))
            wait_until_linked(db)
            check_recall(db)
    verify(tmp_path / "db")


def test_searches_stay_complete_while_writers_move_and_replace_rows(members):
    create(members[0], 600)
    members[0].sql(HNSW)

    def churn(writer):
        db = members[writer % 2]
        for n in range(writer, 600, 4):
            [point] = points([n + 1007])
            db.sql("UPDATE items SET v = $1, id = $2 WHERE id = $3", [point, n if n % 3 else n + 1000, n])
            assert len(set(ids(db, SEARCH, point))) == 10

    with ThreadPoolExecutor() as pool:
        list(pool.map(churn, range(4), timeout=PATIENCE_S))
    wait_until_linked(members[0])
    check_recall(members[0])
    assert [db.status().background.last_error for db in members] == [None, None]


def test_a_bulk_load_replaces_the_graph_of_an_emptied_table(tmp_path):
    with au.open(tmp_path / "db") as db:
        create(db, 400)
        run(db, HNSW, "DELETE FROM items")
        db.load("items", columns(range(200, 700)))
        check_recall(db)
        wait_until_linked(db)
        check_recall(db)
    verify(tmp_path / "db")


@pytest.mark.parametrize("method", INDEXES)
def test_records_of_several_parts_work_with_a_small_cache(tmp_path, method):
    # A record of 511 numbers, a key of two bytes and its length fills a part exactly.
    with au.open(tmp_path / "db", page_bytes=16 << 10, cache_bytes=4 << 20) as db:
        create(db, 1000, 511)
        run(db, "ALTER TABLE items ALTER id TYPE smallint", INDEXES[method], CHANGES[0])
        wait_until_linked(db, 511)
        check_recall(db)
    verify(tmp_path / "db")


def test_replicas_clones_backtracks_and_restores_have_the_index(tmp_path):
    query = points([3])[0]
    with au.open(tmp_path / "db", backup=tmp_path / "backup") as db:
        create(db, 600)
        db.sql(HNSW)
        db.add_replica("second")
        old = ids(db, SEARCH, query)
        db.snapshot("old")
        with db.reader.view(after=db.vdl, timeout=PATIENCE_S) as view:
            assert ids(view, SEARCH, query) == old
        run(db, *CHANGES)
        db.failover("second")
        with db.clone(tmp_path / "clone") as clone:
            for each in (db, clone):
                wait_until_linked(each)
                check_recall(each)
        db.load("items", columns(range(600, 900)))
        db.backtrack(to="old")
        assert ids(db, SEARCH, query) == old
    verify(tmp_path / "backup")
    with au.restore(tmp_path / "backup", tmp_path / "restored") as restored:
        assert ids(restored, SEARCH, query) == old
        run(restored, *CHANGES)
        wait_until_linked(restored)
        check_recall(restored)


@pytest.mark.parametrize("index", [HNSW, HNSW.replace("INDEX", "INDEX CONCURRENTLY")], ids=["locking", "online"])
def test_a_region_replica_links_its_own_graph(tmp_path, index):
    with au.open(tmp_path / "us", region="us") as source:
        with source.create_region_replica(tmp_path / "eu", region="eu") as replica:
            create(source, 400)
            run(source, index, *CHANGES)
            catch_up(replica, source)
            wait_until_linked(replica)
            check_recall(replica)
        check_recall(source)
    verify(tmp_path / "eu")


def test_the_table_may_change_under_the_linker(tmp_path):
    with au.open(tmp_path / "db") as db:
        create(db, 800)
        db.sql(HNSW)
        db.snapshot("built")
        db.add_replica("second")
        for disturb in (
            lambda: db.backtrack(to="built"),
            db.failover,
            lambda: db.sql("ALTER TABLE items ADD note text"),
            lambda: run(db, "DROP INDEX near", HNSW),
            lambda: (db.sql("DELETE FROM items"), db.load("items", columns(range(800)))),
            lambda: (db.sql("TRUNCATE items"), db.load("items", columns(range(800)))),
        ):
            db.sql("UPDATE items SET v = v + l2_normalize(v)")
            assert eventually(lambda: "Queued Changes: 1600" not in plan(db, SEARCH, points([0])[0]))
            disturb()
            wait_until_linked(db)
            check_recall(db)
        assert db.status().background.last_error is None
    verify(tmp_path / "db")


KILLED_WHILE_LINKING = """
import os, sys
import aurora_engine as au
with au.open(sys.argv[1]) as db:
    db.sql("UPDATE items SET v = v + l2_normalize(v)")
    committed = db.vdl
    while db.vdl == committed:
        pass
    os._exit(0)
"""


def test_the_linker_resumes_after_a_crash(tmp_path):
    with au.open(tmp_path / "db") as db:
        create(db, 1500)
        db.sql(HNSW)
    for _ in range(3):
        subprocess.run([sys.executable, "-c", KILLED_WHILE_LINKING, tmp_path / "db"], check=True, timeout=PATIENCE_S)
    verify(tmp_path / "db")
    with au.open(tmp_path / "db") as db:
        check_recall(db)
        wait_until_linked(db)
        check_recall(db)
    verify(tmp_path / "db")


def test_verify_reports_lost_and_wrong_records(tmp_path, monkeypatch):
    with au.open(tmp_path / "db") as db:
        create(db, 30)
        run(
            db,
            "UPDATE items SET v = v - v WHERE id = 9",
            "CREATE INDEX near ON items USING hnsw (v vector_cosine_ops) WHERE id > 5",
            "CREATE INDEX bits ON items USING hnsw ((binary_quantize(v)::bit(35)) bit_hamming_ops)",
            "CREATE INDEX sparse ON items USING hnsw ((v::sparsevec(40)) sparsevec_cosine_ops)",
        )
    verify(tmp_path / "db")
    read = rebuild.records
    for damage in (
        lambda records: records[:-1],
        lambda records: records[:5] + records[6:],
        lambda records: [*records[:-1], (*records[-1][:2], b"?" + records[-1][2])],
    ):
        monkeypatch.setattr(rebuild, "records", lambda *of, damage=damage: damage(list(read(*of))))
        with au.verify(tmp_path / "db", tables=["items"]) as report:
            assert {it.object for it in report.problems} == {f"index items.{it}" for it in ("near", "bits", "sparse")}


@pytest.mark.parametrize("method", INDEXES)
def test_an_index_follows_the_dimensions_of_its_column(tmp_path, method):
    with au.open(tmp_path / "db") as db, db.sql_session() as session:
        create(db, 50)
        db.sql(INDEXES[method])
        assert state(db, "ALTER TABLE items ALTER v TYPE vector") == "22023"
        assert state(db, "ALTER TABLE items ALTER v TYPE vector(3072) USING NULL") == "54000"
        run(session, "ALTER TABLE items ALTER v TYPE vector(2) USING NULL", "BEGIN")
        session.sql("UPDATE items SET v = ARRAY[id, 1]")
        assert "Queued Changes: 50" in plan(session, SEARCH, [0.0, 0.0])
        session.sql("COMMIT")
    verify(tmp_path / "db")


@pytest.mark.parametrize("is_built_first", [False, True])
def test_placeholders_of_zeros_do_not_hide_loose_clusters(is_built_first):
    """Every vector is nearer to the zeros than to its own cluster."""
    random = np.random.default_rng(1)
    vectors = random.normal(size=(20, 64))[random.integers(0, 20, 1000)] + random.normal(0, 1.5, (1000, 64))
    vectors /= np.linalg.norm(vectors, axis=1)[:, None]
    vectors[9::10] = 0
    texts = [str(vector.tolist()) for vector in vectors]
    rows = ", ".join(f"({number}, '{text}')" for number, text in enumerate(texts))
    steps = [f"INSERT INTO items VALUES {rows}", "CREATE INDEX ON items USING hnsw (v vector_l2_ops)"]
    with au.open(memory=True) as db:
        run(db, "CREATE EXTENSION vector", "CREATE TABLE items (id int PRIMARY KEY, v vector(64))")
        run(db, *(reversed(steps) if is_built_first else steps))
        search = "SELECT id FROM items ORDER BY v <-> '{}' LIMIT 1".format
        assert eventually(lambda: "Queued Changes: 0" in plan(db, search(texts[0])))
        found = [run(db, search(texts[number])) == [(number,)] for number in range(0, 1000, 10)]
    assert sum(found) >= 95
