"""``follow-postgres`` with a server of this engine as its source."""

import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psycopg
import pytest

import aurora_engine as au
from aurora_engine.exceptions import ReplicationStopped
from aurora_engine.replication.postgres import mirror, source
from tests.logical.consumers import ServerProcess, create_slot, value
from tests.logical.source import query_of, texts
from tests.logical.test_follow_postgres import SHOP, dumped, run
from tests.server.running import Running, serving
from tests.support import PATIENCE_S, eventually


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
    for statement in (
        "SELECT 1",
        "ALTER TABLE t ADD m int",
        "ALTER TABLE t ALTER n TYPE int USING n * 2",
        "TRUNCATE t",
    ):
        sql.execute(statement)
        files.append(value(sql, "SELECT relfilenode FROM pg_class WHERE relname = 't'"))
        assert value(sql, "SELECT pg_relation_filenode('t')") == files[-1]
        assert value(sql, "SELECT pg_filenode_relation(0, %s::oid)::text", files[-1]) == "t"
    assert (files[0] == files[1], len(set(files))) == (True, 3)


@pytest.mark.parametrize(
    ("change", "row"), [("ALTER n TYPE int USING n * 2", "(1,2)"), ("DROP n; ALTER TABLE t ADD n int", "(1,)")]
)
def test_new_values_in_a_column_that_looks_the_same_are_followed(
    old: Running, sql: psycopg.Connection, db: au.Cluster, change: str, row: str
) -> None:
    sql.execute("CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 1)")
    db.follow_postgres(old.url())
    sql.execute(f"ALTER TABLE t {change}")
    eventually(lambda: texts(query_of(db), "t") == [row], every_s=0.1)


def test_the_retained_log_is_counted_in_bytes(old: Running, sql: psycopg.Connection) -> None:
    sql.execute("CREATE TABLE t (id int PRIMARY KEY, note text)")
    create_slot(sql)
    for number in range(20):
        sql.execute(f"INSERT INTO t SELECT {number} * 100 + n, repeat(md5(n::text), 30) FROM generate_series(1, 100) n")
    with source.connection(mirror.login_of(old.url(), None).connect) as link:
        assert 1_000_000 < source.retained_bytes(link, "feed") < 8_000_000


def test_a_promotion_is_refused_while_a_transaction_has_written(
    old: Running, sql: psycopg.Connection, db: au.Cluster
) -> None:
    sql.execute("CREATE TABLE t (id int PRIMARY KEY)")
    db.follow_postgres(old.url())
    with sql.transaction():
        sql.execute("INSERT INTO t VALUES (1)")
        with pytest.raises(ReplicationStopped, match="still takes writes"):
            db.promote()
    db.promote()
    assert texts(query_of(db), "t") == ["(1)"]


def test_a_fence_stops_open_transactions_and_every_interface(db: au.Cluster) -> None:
    with au.open(memory=True) as own, serving(own) as old, old.connect() as early:
        own.sql("CREATE TABLE t (id int PRIMARY KEY)")
        table = own.table("t")
        db.follow_postgres(old.url())
        early.execute("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
        db.promote(fence_source=True)
        with pytest.raises(psycopg.Error):
            early.execute("INSERT INTO t VALUES (1); COMMIT")
        early.execute("ROLLBACK")
        with pytest.raises(psycopg.errors.ReadOnlySqlTransaction), early.cursor().copy("COPY t FROM STDIN") as copy:
            copy.write_row([1])
        with pytest.raises(au.AuroraError, match="has moved"), own.transaction() as tx:
            tx.insert(table, {"id": 1})
        with pytest.raises(au.AuroraError, match=r"has moved|trigger"):
            own.load(table, [{"id": 1}])
        assert texts(query_of(own), "t") == []


def test_a_server_is_replaced_under_load_with_nothing_lost(tmp_path: Path) -> None:
    """The procedure of the manual's page on upgrades."""
    new, done, placed = tmp_path / "new", threading.Event(), []

    def place_orders() -> None:
        with old.connect() as connection:
            while not done.wait(0.01):
                with connection.transaction():
                    order = value(connection, "INSERT INTO sales.orders (customer, units) VALUES (1, 1) RETURNING id")
                    connection.execute("UPDATE customers SET ticket = ticket + 1 WHERE id = 1")
                placed.append(order)

    def await_orders() -> None:
        goal = len(placed) + 20
        eventually(lambda: load.done() or len(placed) >= goal)

    with ServerProcess(tmp_path) as old, old.connect() as sql, ThreadPoolExecutor(1) as pool:
        sql.execute(f"CREATE ROLE shop_owner; CREATE ROLE shop_app LOGIN; {SHOP}")
        load = pool.submit(place_orders)
        try:
            await_orders()
            started = run("follow-postgres", new, old.url)
            assert started.returncode == 0, started.stderr
            await_orders()
            checked = run("follow-postgres", new, "--check")
            assert (checked.returncode, checked.stdout[:6]) == (0, "Equal:"), checked.stderr
            await_orders()
            promoted = run("promote", new, "--fence-source")
            assert "is writable" in promoted.stdout, promoted.stderr
            with pytest.raises(psycopg.errors.ReadOnlySqlTransaction) as raised:
                load.result(PATIENCE_S)
        finally:
            done.set()
        sql.execute(raised.value.diag.message_hint.partition(": ")[2])
        assert (
            sql.execute("TABLE pg_replication_slots").fetchall() == sql.execute("TABLE pg_publication").fetchall() == []
        )
        with au.open(new) as db, serving(db) as served:
            query = query_of(db)
            assert [order for (order,) in query("SELECT id FROM sales.orders WHERE id > 50 ORDER BY 1")] == placed
            tables = (
                "SELECT format('%I.%I', schemaname, tablename) FROM pg_tables WHERE schemaname IN ('public', 'sales')"
            )
            for (table,) in sql.execute(tables).fetchall():
                assert texts(query, table) == texts(lambda text: sql.execute(text).fetchall(), table), table
            assert dumped(served.url()) == dumped(old.url)
            insert = "WITH new AS (INSERT INTO sales.orders (customer, units) VALUES (1, 1) RETURNING id) TABLE new"
            assert query(insert)[0][0] > placed[-1]
