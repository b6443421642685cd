"""``follow-postgres`` with a server of this engine as its source."""

from collections.abc import Iterator

import psycopg
import pytest

import aurora_engine as au
from aurora_engine.replication.postgres import mirror, source
from tests.logical.consumers import value
from tests.logical.source import query_of, texts
from tests.server.running import Running, serving
from tests.support import eventually


@pytest.fixture
def old() -> Iterator[Running]:
    with au.open(memory=True) as db, serving(db) as running:
        yield running


@pytest.fixture
def sql(old: Running) -> Iterator[psycopg.Connection]:
    with old.connect() as connection:
        yield connection


def test_relfilenode_follows_rewrites(sql: psycopg.Connection) -> None:
    sql.execute("CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 1)")
    files = []
    for statement in ("SELECT 1", "ALTER TABLE t ADD m int", "ALTER TABLE t ALTER n TYPE int USING n * 2", "TRUNCATE t"):
        sql.execute(statement)
        files.append(value(sql, "SELECT relfilenode FROM pg_class WHERE relname = 't'"))
        assert value(sql, "SELECT pg_relation_filenode('t')") == files[-1]
        assert value(sql, "SELECT pg_filenode_relation(0, %s::oid)::text", files[-1]) == "t"
    assert (files[0] == files[1], len(set(files))) == (True, 3)


def test_a_rewrite_that_keeps_the_type_is_followed(old: Running, sql: psycopg.Connection, db: au.Cluster) -> None:
    sql.execute("CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 1)")
    db.follow_postgres(old.url())
    sql.execute("ALTER TABLE t ALTER n TYPE int USING n * 2")
    eventually(lambda: texts(query_of(db), "t") == ["(1,2)"], every_s=0.1)


def test_the_retained_log_is_counted_in_bytes(old: Running, sql: psycopg.Connection) -> None:
    sql.execute("CREATE TABLE t (id int PRIMARY KEY, note text); SELECT pg_create_logical_replication_slot('feed', 'pgoutput')")
    for number in range(20):
        sql.execute(f"INSERT INTO t SELECT {number} * 100 + n, repeat(md5(n::text), 30) FROM generate_series(1, 100) n")
    with source.connection(mirror.login_of(old.url(), None).connect) as link:
        assert 1_000_000 < source.retained_bytes(link, "feed") < 8_000_000
