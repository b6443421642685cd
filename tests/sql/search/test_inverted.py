"""Inverted indexes stay equal to their tables on every write path and in every copy of a cluster."""

import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

import aurora_engine as au
from aurora_engine.verifier import rebuild
from tests.changes.workload import catch_up
from tests.spilling import SPILLING
from tests.sql.statements import run, state
from tests.support import PATIENCE_S, eventually

TABLE = "CREATE TABLE docs (id int PRIMARY KEY, n int, body jsonb)"
INDEX = "CREATE INDEX by_body ON docs USING gin (body)"
SEARCHES = ["""body @> '{"a": 1}'""", """body @> '{"a": 2, "l": [3]}'""", "body ? 'new'"]
CHANGES = [
    "DELETE FROM docs WHERE id % 11 = 0",
    """UPDATE docs SET body = body || '{"a": 1, "new": true}' WHERE body @> '{"l": [4]}'""",
    "UPDATE docs SET n = n + 1 WHERE id % 5 = 0",
]


def insert(first: int, last: int) -> str:
    body = "jsonb_build_object('a', i % 3, 'l', jsonb_build_array(i % 7, i % 10))"
    return f"INSERT INTO docs SELECT i, 0, {body} FROM generate_series({first}, {last}) i"


def found(source) -> list[list[tuple[int]]]:
    """The rows of each search, after checking that the index finds those that a scan does."""
    answers = []
    for search in SEARCHES:
        query = f"SELECT id FROM docs WHERE {search} ORDER BY id"
        assert "using by_body" in str(source.sql(f"EXPLAIN {query}").to_list())
        answers.append(source.sql(query).to_list())
        scanned = source.sql(f"SELECT id, {search} FROM docs ORDER BY id")
        assert answers[-1] == [(key,) for key, matches in scanned if matches]
    return answers


def verify(path) -> None:
    with au.verify(path, tables=["docs"]) as report:
        assert report.problems == []
        assert "by_body" in report.tables["docs"].indexes


@pytest.fixture
def db():
    with au.open(memory=True) as db:
        run(db, TABLE, INDEX, insert(1, 200))
        yield db


@pytest.mark.parametrize("options", [{}, SPILLING, {"shared": True}], ids=["small", "spilled", "shared"])
def test_a_transaction_sees_its_own_changes_and_commits_them(tmp_path, options):
    with au.open(tmp_path / "db", **options) as db, db.sql_session() as session:
        run(session, TABLE, INDEX)
        undone = ["SAVEPOINT s", insert(301, 600).replace("i % 3", "1"), "ROLLBACK TO s"]
        for statements in [insert(1, 300)], [*undone, insert(301, 600)], [insert(601, 700), *CHANGES]:
            before = found(db)
            run(session, "BEGIN", *statements)
            own = found(session)
            assert found(db) == before != own
            session.sql("COMMIT")
            assert found(db) == own
    verify(tmp_path / "db")


@pytest.mark.parametrize("key", ["i", "i * 7919 % 6007 - 3000"], ids=["ascending", "scattered"])
def test_posting_lists_grow_over_many_leaves(tmp_path, key):
    with au.open(tmp_path / "db") as db:
        run(db, TABLE, INDEX)
        for first in range(0, 6000, 1000):
            db.sql(insert(first, first + 999).replace("SELECT i,", f"SELECT {key},"))
        assert len(found(db)[0]) == 2000
    verify(tmp_path / "db")


@pytest.mark.parametrize("key_type", ["int", "bigint", "text"])
def test_batches_add_rare_and_common_keys_between_those_of_a_build(tmp_path, key_type):
    def scattered(first: int) -> str:
        rows = insert(first, first + 499).replace("SELECT i,", "SELECT i * 7919 % 6007 - 3000,")
        return rows.replace("i % 10", "repeat('x', i % 90) || i % 701")

    with au.open(tmp_path / "db", shared=True) as db:
        run(db, TABLE.replace("id int", f"id {key_type}"), scattered(0), INDEX, scattered(500), scattered(1000))
        assert len(found(db)[0]) == 500
    verify(tmp_path / "db")


def test_the_row_api_and_loads_maintain_the_index(tmp_path):
    with au.open(tmp_path / "db") as db:
        run(db, TABLE, INDEX)
        db.load("docs", [{"id": n, "n": 0, "body": {"a": n % 3}} for n in range(300)])
        db.load("docs", [{"id": n, "n": 0, "body": {"new": n}} for n in range(290, 310)], on_conflict="replace")
        docs = db.table("docs")
        db.insert_many(docs, [{"id": 400, "n": 0, "body": {"a": 2, "l": list(range(9000))}}])
        with db.transaction() as tx:
            tx.update(docs, 1, body={"new": "x" * 100_000})
            tx.delete(docs, 4)
        assert [len(rows) for rows in found(db)] == [95, 1, 21]
        with db.view() as view, pytest.raises(au.AuroraError, match="search it with SQL"):
            list(view.range(docs.index("by_body")))
    verify(tmp_path / "db")


def test_the_row_api_lists_an_index_of_more_columns_than_its_tree_has(db):
    db.sql("CREATE INDEX wide ON docs USING gin ((body -> 'a'), (body -> 'l'), body)")
    index = db.table("docs").index("wide")
    assert "expression, expression, body" in repr(index)
    with db.view() as view, pytest.raises(au.AuroraError):
        view.get(index, (1, 2, 3))


def test_an_online_build_includes_concurrent_changes(members):
    builder, writer = members
    run(writer, TABLE, insert(1, 1500))
    built = threading.Event()

    def write() -> None:
        for key in range(1, 1500):
            run(writer, f"""UPDATE docs SET body = '{{"new": 1}}' WHERE id = {key * 7 % 1500}""", insert(-key, -key))
            if built.is_set():
                return

    with ThreadPoolExecutor() as pool:
        writing = pool.submit(write)
        builder.sql(INDEX.replace("INDEX", "INDEX CONCURRENTLY"))
        built.set()
        writing.result()
    run(builder, insert(2000, 2100), *CHANGES)
    assert all(found(builder))


def test_serializable_transactions_conflict_only_on_the_keys_that_they_searched(members):
    run(members[0], TABLE, INDEX, insert(1, 200))

    def race(keys: list[int], searched: list[int]):
        with members[0].sql_session() as first, members[1].sql_session() as second:
            for session, key, other in zip([first, second], keys, searched, strict=True):
                session.sql("BEGIN ISOLATION LEVEL SERIALIZABLE")
                session.sql(f"""SELECT count(*) FROM docs WHERE body @> '{{"a": 1, "k": {other}}}'""").to_list()
                session.sql(f"""INSERT INTO docs VALUES ({key}, 0, '{{"a": {int(key in searched)}, "k": {key}}}')""")
            first.sql("COMMIT")
            second.sql("COMMIT")

    race([301, 302], [303, 304])
    with pytest.raises(au.AuroraError) as raised:
        race([401, 402], [402, 401])
    assert raised.value.sqlstate == "40001"


def test_an_update_that_waited_rechecks_its_search(db):
    with db.sql_session() as first, ThreadPoolExecutor() as pool:
        run(first, "BEGIN", """UPDATE docs SET body = '{"a": 2}' WHERE id = 1""", "UPDATE docs SET n = 5 WHERE id = 4")
        waiting = pool.submit(run, db, """UPDATE docs SET n = n + 1 WHERE body @> '{"a": 1}'""")
        eventually(lambda: first.sql("SELECT 1 FROM pg_locks WHERE NOT granted").to_list())
        first.sql("COMMIT")
        waiting.result(PATIENCE_S)
    assert db.sql("SELECT n FROM docs WHERE id IN (1, 4, 7) ORDER BY id").to_list() == [(0,), (6,), (1,)]


def test_replicas_clones_backtracks_and_restores_have_the_index(tmp_path):
    with au.open(tmp_path / "db", backup=tmp_path / "backup") as db:
        run(db, TABLE, insert(1, 1600), INDEX)
        db.add_replica("second")
        old = found(db)
        db.snapshot("old")
        with db.transaction() as tx:
            run(tx, *CHANGES)
        new = found(db)
        with db.reader.view(after=tx.committed, timeout=PATIENCE_S) as view:
            assert found(view) == new
        db.failover("second")
        assert found(db) == new != old
        with db.clone(tmp_path / "clone") as clone:
            assert found(clone) == new
        db.backtrack(to="old")
        assert found(db) == old
    verify(tmp_path / "backup")
    with au.restore(tmp_path / "backup", tmp_path / "restored") as restored:
        run(restored, *CHANGES)
        assert found(restored) == new


@pytest.mark.parametrize("index", [INDEX, INDEX.replace("INDEX", "INDEX CONCURRENTLY")], ids=["locking", "online"])
def test_a_region_replica_builds_and_maintains_the_index(tmp_path, index):
    with au.open(tmp_path / "us", region="us") as source:
        run(source, TABLE, insert(1, 100))
        with source.create_region_replica(tmp_path / "eu", region="eu") as replica:
            run(source, index, insert(101, 200), *CHANGES)
            catch_up(replica, source)
            assert found(replica) == found(source)
    verify(tmp_path / "eu")


def test_verify_reports_a_missing_entry(tmp_path, monkeypatch):
    with au.open(tmp_path / "db") as db:
        run(db, TABLE, "CREATE INDEX by_body ON docs USING gin ((body -> 'l'), body) WHERE id > 5", insert(1, 20))
    verify(tmp_path / "db")
    stored = rebuild.batches

    def without_first_entry(volume, tree):
        return ([cells[tree.name == "by_body" :] for cells in batch] for batch in stored(volume, tree))

    monkeypatch.setattr(rebuild, "batches", without_first_entry)
    with au.verify(tmp_path / "db") as report:
        assert [problem.object for problem in report.problems] == ["index docs.by_body"]


def test_a_value_with_too_many_keys_is_refused(db):
    huge = "INSERT INTO docs SELECT 0, 0, jsonb_agg(n) FROM generate_series(0, 500000) n"
    with pytest.raises(au.AuroraError, match="more than 500000 distinct index keys") as raised:
        db.sql(huge)
    assert raised.value.sqlstate == "54000"
    run(db, "DROP INDEX by_body", huge)
    assert state(db, INDEX) == "54000"


def test_verify_accepts_a_negative_zero_as_the_primary_key(tmp_path):
    with au.open(tmp_path / "db") as db:
        for table in ("inserted", "updated"):
            run(db, f"CREATE TABLE {table} (id float8 PRIMARY KEY, a text[])", f"CREATE INDEX ON {table} USING gin (a)")
            run(db, f"INSERT INTO {table} VALUES ('-0', '{{a}}')")
        run(db, "UPDATE updated SET a = '{a,b}'")
    with au.verify(tmp_path / "db") as report:
        assert not report.problems
