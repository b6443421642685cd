"""A row's ``xmin`` changes with each committed write of it, so optimistic locking misses none."""

from concurrent.futures import ThreadPoolExecutor

import psycopg
import pyarrow as pa
import pytest
import sqlalchemy as sa
from sqlalchemy import orm

import aurora_engine as au
from tests.cli.serving import ask, connect, serving
from tests.sql.schema.test_schema import rows, state
from tests.support import PATIENCE_S, eventually


def create(db):
    db.sql("CREATE TABLE t (id int PRIMARY KEY, v int)")
    db.sql("INSERT INTO t VALUES (1, 0), (2, 0)")


def upsert(db, **row):
    with db.transaction() as tx:
        tx.upsert("t", row)


def versions(db):
    return dict(rows(db, "SELECT id, xmin::text FROM t"))


def test_every_write_changes_it_in_that_row_alone(members):
    db, other = members
    create(db)
    db.sql("CREATE TABLE parent (id int PRIMARY KEY)")
    db.sql("INSERT INTO parent VALUES (0), (1)")
    db.sql("ALTER TABLE t ADD FOREIGN KEY (v) REFERENCES parent ON UPDATE CASCADE ON DELETE SET NULL")
    first = versions(db)
    seen = {first[1]}

    def check():
        now = versions(other)
        assert now[1] not in seen
        assert now[2] == first[1]
        seen.add(now[1])

    for write in [
        "UPDATE t SET v = v WHERE id = 1",
        "UPDATE t SET id = id WHERE id = 1",
        "DELETE FROM t WHERE id = 1; INSERT INTO t VALUES (1, 0)",
        "INSERT INTO t VALUES (1, 0) ON CONFLICT (id) DO UPDATE SET v = 1",
        "UPDATE parent SET id = 2 WHERE id = 1",
        "DELETE FROM parent WHERE id = 2",
        "ALTER TABLE t RENAME v TO w; UPDATE t SET w = 0 WHERE id = 1",
    ]:
        with db.transaction() as tx:
            for statement in write.split(";"):
                tx.sql(statement)
        check()
    upsert(db, id=1, w=0)
    check()
    with db.sql_session(dialect="mysql") as mysql:
        mysql.sql("UPDATE t SET w = NULL WHERE id = 1")
    check()


def test_it_is_the_id_of_the_writer(members):
    db, other = members
    with db.transaction() as tx:
        create(tx)
        [(own,)] = rows(tx, "SELECT txid_current()::text")
        assert rows(tx, "INSERT INTO t VALUES (3, 0) RETURNING xmin::text") == [(own,)]
    assert versions(other) == {1: own, 2: own, 3: own}
    db.sql("CREATE VIEW shown AS SELECT id, v, xmin AS version FROM t")
    [(new,)] = rows(db, f"UPDATE shown SET id = 4 WHERE id = 1 AND version = '{own}' RETURNING version::text")
    assert int(new) > int(own)
    assert rows(db, "DELETE FROM t WHERE id = 2 RETURNING xmin::text") == [(own,)]
    assert versions(other) == {3: own, 4: new}
    assert rows(db, "SELECT b.xmin FROM t a LEFT JOIN t b ON b.id = -a.id") == [(None,), (None,)]


def test_the_first_use_neither_waits_for_open_transactions_nor_misses_their_writes(members):
    db, other = members
    create(db)
    with other.sql_session() as writer, db.sql_session() as old:
        old.sql("BEGIN ISOLATION LEVEL REPEATABLE READ")
        rows(old, "SELECT * FROM t")
        db.sql("UPDATE t SET v = 1 WHERE id = 2")
        writer.sql("BEGIN")
        writer.sql("UPDATE t SET v = 1 WHERE id = 1")
        before = versions(db)
        writer.sql("COMMIT")
        assert versions(db)[1] != before[1]
        assert versions(db)[2] == before[2] != versions(old)[2]


def test_a_write_of_the_same_values_conflicts_with_an_older_snapshot(members):
    db, other = members
    create(db)
    for write in (lambda: other.sql("UPDATE t SET v = v"), lambda: upsert(other, id=1, v=0)):
        with db.sql_session() as old:
            old.sql("BEGIN ISOLATION LEVEL REPEATABLE READ")
            version = versions(old)[1]
            write()
            assert state(old, f"DELETE FROM t WHERE id = 1 AND xmin = '{version}'") == "40001"


def test_it_is_read_again_after_a_lock_wait(members):
    db, other = members
    create(db)
    for statement in [
        "UPDATE t SET v = 1 WHERE id = 1 AND xmin = '{}'",
        "DELETE FROM t WHERE id = 1 AND xmin = '{}'",
        "SELECT * FROM t WHERE id = 1 AND xmin = '{}' FOR UPDATE",
        "WITH u AS (UPDATE t SET v = 1 WHERE id = 1 AND xmin = '{}' RETURNING id) SELECT * FROM u",
        "MERGE INTO t USING (SELECT 1 AS n) s ON id = n WHEN MATCHED AND t.xmin = '{}' THEN DELETE",
        "INSERT INTO t VALUES (1, 0) ON CONFLICT (id) DO UPDATE SET v = 1 WHERE t.xmin = '{}'",
    ]:
        with ThreadPoolExecutor(1) as pool, db.sql_session() as second, other.sql_session() as first:
            stale = statement.format(versions(db)[1])
            first.sql("BEGIN")
            [(new,)] = rows(first, "UPDATE t SET v = v WHERE id = 1 RETURNING xmin::text")
            waiting = pool.submit(rows, second, stale)
            assert eventually(lambda: rows(other, "SELECT 1 FROM pg_locks WHERE NOT granted"))
            first.sql("COMMIT")
            assert waiting.result(PATIENCE_S) == [], statement
            assert versions(db)[1] == new, statement


def test_large_commits_and_bulk_loads_change_it(members):
    db, _ = members
    create(db)
    first = versions(db)[1]
    db.sql("DELETE FROM t")
    db.load("t", pa.table({"id": range(50_000), "v": [0] * 50_000}))
    loaded = versions(db)[1]
    assert loaded != first
    db.sql("UPDATE t SET v = v WHERE id % 10 = 0")
    assert rows(db, f"SELECT count(*), max(id % 10) FROM t WHERE xmin <> '{loaded}'") == [(5000, 0)]


def test_sqlalchemy_finds_stale_rows_through_a_server_with_a_replica(cluster_dir):
    class Row(orm.declarative_base()):
        __tablename__ = "t"
        id = sa.Column(sa.Integer, primary_key=True)
        v = sa.Column(sa.Integer)
        xmin = sa.Column(sa.types.NullType, system=True, server_default=sa.FetchedValue())
        __mapper_args__ = {"version_id_col": xmin, "version_id_generator": False}  # noqa: RUF012

    with serving(cluster_dir, "--trust", "--replicas=1", "--reader-port=0", "--http-port=0") as served:
        served.instances("writer", "replica")
        engine = sa.create_engine(served.url.replace("postgresql:", "postgresql+psycopg:"), poolclass=sa.NullPool)
        Row.metadata.create_all(engine)
        assert eventually(lambda: ask(served.reader_url, "SELECT to_regclass('t')"))
        with pytest.raises(psycopg.errors.FeatureNotSupported, match="on the writer"):
            ask(served.reader_url, "SELECT xmin FROM t")
        with orm.Session(engine, expire_on_commit=False) as session, au.open(cluster_dir, shared=True) as db:
            session.add(row := Row(v=0))
            session.commit()
            row.v = 1
            session.commit()
            assert eventually(lambda: ask(served.reader_url, "SELECT max(v) FROM t") == 1)
            assert ask(served.reader_url, "SELECT xmin FROM t") == row.xmin
            db.sql("DELETE FROM t")
            with connect(served.url) as connection, connection.cursor().copy("COPY t FROM STDIN") as copy:
                copy.write_row((1, 1))
            row.v = 2
            with pytest.raises(orm.exc.StaleDataError):
                session.commit()
