"""When transactions keep their changes in order, through which interfaces, and at what cost."""

import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psycopg
import psycopg2
import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from tests.logical.consumers import ServerProcess, Stream, changes, create_slot, slot_column, value
from tests.logical.test_publication_order import cluster, published
from tests.server.running import Running, serving
from tests.support import PATIENCE_S, eventually

TABLE = "CREATE TABLE t (id int PRIMARY KEY, n int UNIQUE)"


@pytest.fixture
def served() -> Iterator[Running]:
    with au.open(memory=True) as db, serving(db) as running:
        db.sql(TABLE)
        yield running


@pytest.fixture
def sql(served: Running) -> Iterator[psycopg.Connection]:
    with served.connect() as connection:
        create_slot(connection)
        yield connection


def brief(connection: psycopg.Connection) -> list[str]:
    """The changes without the names of tables and types."""
    return [line.partition(": ")[2].replace("[integer]", "") for line in changes(connection)]


def test_the_python_api(served: Running, sql: psycopg.Connection) -> None:
    with served.db.transaction() as tx:
        tx.insert_many("t", [{"id": 2, "n": 2}, {"id": 1, "n": 1}])
        tx.upsert_many("t", [{"id": 3, "n": 3}, {"id": 1, "n": 4}])
        with pytest.raises(ex.DuplicateKey):
            tx.insert_many("t", [{"id": 5, "n": 5}, {"id": 6, "n": 2}])
        tx.upsert("t", {"id": 2, "n": 2})
        tx.update_key("t", 3, 0)
        tx.update("t", 0, n=7)
        tx.delete("t", 1)
    served.db.truncate("t")
    assert brief(sql) == [
        "INSERT: id:2 n:2",
        "INSERT: id:1 n:1",
        "INSERT: id:3 n:3",
        "UPDATE: id:1 n:4",
        "UPDATE: id:2 n:2",
        "UPDATE: old-key: id:3 new-tuple: id:0 n:3",
        "UPDATE: id:0 n:7",
        "DELETE: id:1",
        "TRUNCATE: (no-flags)",
    ]


def test_the_dialect_of_mysql(served: Running, sql: psycopg.Connection) -> None:
    with served.db.sql_session(dialect="mysql") as session:
        for statement in ("BEGIN", "INSERT INTO t VALUES (2, 2), (1, 1)", "SELECT * FROM t"):
            session.sql(statement)
        with pytest.raises(au.SqlError):
            session.sql("INSERT INTO t VALUES (5, 5), (6, 1)")
        session.sql("INSERT INTO t VALUES (3, 1) ON DUPLICATE KEY UPDATE id = 4")
        session.sql("DELETE FROM t WHERE id = 2")
        session.sql("COMMIT")
    moved = "UPDATE: old-key: id:1 new-tuple: id:4 n:1"
    assert brief(sql) == ["INSERT: id:2 n:2", "INSERT: id:1 n:1", moved, "DELETE: id:2"]


def test_rows_that_swap_unique_values_are_sent_as_a_unique_key_accepts_them(
    served: Running, sql: psycopg.Connection
) -> None:
    served.db.load("t", [{"id": 2, "n": 2}, {"id": 1, "n": 1}])
    assert brief(sql) == ["INSERT: id:1 n:1", "INSERT: id:2 n:2"]
    served.db.upsert_many("t", [{"id": 1, "n": 2}, {"id": 2, "n": 1}])
    assert brief(sql) == ["DELETE: id:1", "UPDATE: id:2 n:1", "INSERT: id:1 n:2"]


def test_a_copy_that_cannot_load_sends_each_row_once(served: Running, sql: psycopg.Connection) -> None:
    sql.execute("CREATE TABLE wide (id int PRIMARY KEY, text text)")
    keys = range(1300, 0, -1)
    with served.connect() as other:
        other.execute("BEGIN; INSERT INTO wide VALUES (0, '')")
        with sql.cursor().copy("COPY wide FROM STDIN") as rows:
            for key in keys:
                rows.write_row([key, "x" * 40_000])
        other.execute("COMMIT")
    assert [int(line.split()[1][3:]) for line in brief(sql)] == [*keys, 0]


def test_long_values_that_exceed_the_cache(tmp_path: Path) -> None:
    text = "0123456789" * 600_000
    with au.open(tmp_path / "data", cache_bytes=4 << 20) as db, serving(db) as served, served.connect() as sql:
        sql.execute("CREATE TABLE long (id int PRIMARY KEY, n int, text text); ALTER TABLE long REPLICA IDENTITY FULL")
        sql.execute("INSERT INTO long VALUES (1, 0, %s)", [text])
        create_slot(sql)
        sql.execute("UPDATE long SET n = 1; DELETE FROM long")
        assert [line.replace(f" text[text]:'{text}'", "+") for line in brief(sql)] == [
            "UPDATE: old-key: id:1 n:0+ new-tuple: id:1 n:1+",
            "DELETE: id:1 n:1+",
        ]


@pytest.mark.parametrize("mode", ["exclusive", "member"])
@pytest.mark.parametrize(
    "earlier",
    [
        "INSERT INTO t VALUES (1, 1)",
        "LOCK t; INSERT INTO t VALUES (1, 1)",
        "CREATE TABLE new (id int); INSERT INTO new VALUES (1)",
    ],
)
def test_the_only_slot_waits_for_open_writers(tmp_path: Path, mode: str, earlier: str) -> None:
    with (
        cluster(mode, tmp_path) as db,
        serving(db) as served,
        served.connect() as sql,
        ThreadPoolExecutor() as pool,
        served.connect() as writer,
    ):
        sql.execute(TABLE)
        create_slot(sql, "dropped")
        sql.execute("SELECT pg_drop_replication_slot('dropped')")
        writer.execute(f"BEGIN; {earlier}")
        sql.execute("SET statement_timeout = '300ms'")
        with pytest.raises(psycopg.errors.QueryCanceled):
            create_slot(sql)
        sql.execute("RESET statement_timeout")
        created = pool.submit(create_slot, sql)
        with served.connect() as other:
            eventually(lambda: value(other, "SELECT count(*) FROM pg_replication_slots") == 1)
        writer.execute("INSERT INTO t VALUES (2, 2); COMMIT")
        created.result(PATIENCE_S)
        writer.execute("INSERT INTO t VALUES (3, 3); DELETE FROM t WHERE id = 3")
        assert brief(sql) == ["INSERT: id:3 n:3", "DELETE: id:3"]


def test_a_transaction_that_has_not_written_is_sent_whole(served: Running) -> None:
    with served.connect() as sql, served.connect() as writer:
        writer.execute("BEGIN; TABLE t; SELECT pg_logical_emit_message(true, 'early', '')")
        writer.execute("SAVEPOINT a; INSERT INTO t VALUES (1, 1); ROLLBACK TO a")
        create_slot(sql)
        writer.execute("INSERT INTO t VALUES (2, 2); DELETE FROM t; COMMIT")
        message = "transactional: 1 prefix: early, sz: 0 content:"
        assert brief(sql) == [message, "INSERT: id:2 n:2", "DELETE: id:2"]


def test_a_backtrack_to_before_the_first_slot_keeps_the_order(served: Running) -> None:
    served.db.enable_change_log()
    served.db.sql("INSERT INTO t VALUES (1, 1)")
    served.db.snapshot("before")
    served.db.sql("SELECT pg_create_logical_replication_slot('feed', 'test_decoding')")
    served.db.backtrack("before")
    with served.connect() as sql:
        sql.execute("INSERT INTO t VALUES (2, 2); DELETE FROM t WHERE id = 2")
        assert brief(sql) == ["INSERT: id:2 n:2", "DELETE: id:2"]


@pytest.mark.parametrize(
    ("statement", "repeats"),
    [
        ("INSERT INTO wide SELECT n, repeat('x', 1000) FROM generate_series({0} + 1, {0} + 3000) n", 1),
        ("INSERT INTO wide SELECT n, repeat('x', 1000) FROM generate_series({0} + 100, {0} + 1, -1) n", 30),
    ],
)
def test_the_log_has_each_image_once(sql: psycopg.Connection, statement: str, repeats: int) -> None:
    sql.execute("CREATE TABLE wide (id int PRIMARY KEY, text text); INSERT INTO t VALUES (0, 0)")
    before = slot_column(sql, "safe_wal_size")
    for number in range(repeats):
        sql.execute(statement.format(100 * number))
    assert 2_500_000 < before - slot_column(sql, "safe_wal_size") < 4_500_000


def test_the_changes_and_messages_of_a_transaction_exceed_its_memory(tmp_path: Path) -> None:
    rounds, width = 3_000, 50_000
    with ServerProcess(tmp_path, f"--cache-bytes={16 << 20}") as server, server.connect() as sql:
        sql.execute("CREATE TABLE outbox (id int PRIMARY KEY, text text)")
        create_slot(sql)
        before = server.peak_bytes()
        sql.execute(f"""DO $$ BEGIN FOR n IN 1..{rounds} LOOP
            INSERT INTO outbox VALUES (n, repeat('x', {width})); DELETE FROM outbox;
            PERFORM pg_logical_emit_message(true, 'p', repeat('x', {width})); END LOOP; END $$""")
        with Stream(server.url) as stream:
            stream.start()
            assert sum(len(line) > width for line in iter(lambda: stream.read()[1], "COMMIT")) == 2 * rounds
        assert server.peak_bytes() - before < 3 * rounds * width / 2


def test_a_stream_keeps_its_slot_and_checks_its_role_within_a_commit(served: Running, sql: psycopg.Connection) -> None:
    sql.execute("CREATE ROLE app LOGIN REPLICATION; CREATE TABLE wide (text text); INSERT INTO t VALUES (1, 1)")
    sql.execute("INSERT INTO wide SELECT repeat('x', 10000) FROM generate_series(1, 6000)")
    with Stream(served.url().replace("admin@", "app@")) as stream:
        first = stream.start().commit()[0]
        stream.confirm(first)
        # The commit does not fit into the socket. A longer pause changes nothing.
        time.sleep(0.3)
        eventually(lambda: stream.read() and slot_column(sql, "confirmed_flush_lsn - '0/0'") == first, every_s=0)
        sql.execute("ALTER ROLE app NOREPLICATION")
        time.sleep(1.1)
        with pytest.raises(psycopg2.Error, match="permission denied"):
            stream.commit()


def test_the_changes_of_a_subscription_have_its_origin(served: Running) -> None:
    with au.open(memory=True) as db, serving(db) as middle, middle.connect() as sql:
        served.db.sql("INSERT INTO t VALUES (1, 1)")
        served.db.sql("CREATE PUBLICATION p FOR TABLE t")
        sql.execute(f"{TABLE}; CREATE PUBLICATION p FOR TABLE t")
        create_slot(sql, "p", "pgoutput")
        create_slot(sql)
        sql.execute(f"CREATE SUBSCRIPTION s CONNECTION '{served.url()}' PUBLICATION p")
        eventually(lambda: value(sql, "SELECT count(*) FROM t") == 1)
        served.db.sql("INSERT INTO t VALUES (2, 2)")
        eventually(lambda: value(sql, "SELECT count(*) FROM t") == 2)
        sql.execute("INSERT INTO t VALUES (3, 3)")
        peek = "SELECT data FROM pg_logical_slot_peek_binary_changes(%s, NULL, NULL, VARIADIC %s::text[])"
        options = ["proto_version", "1", "publication_names", "p"]
        name = value(sql, "SELECT roname FROM pg_replication_origin").encode()
        assert {data[9:-1] for (data,) in sql.execute(peek, ["p", options]) if data[:1] == b"O"} == {name}
        local = [data for (data,) in sql.execute(peek, ["p", [*options, "origin", "none"]]) if data[:1] in b"IO"]
        assert [data[-1:] for data in local] == [b"3"]
        lines = [data for (data,) in sql.execute(peek, ["feed", ["only-local", "on"]]) if b"INSERT" in data]
        assert lines == [b"table public.t: INSERT: id[integer]:3 n[integer]:3"]
        assert b"".join(message[:1] for message in published(sql, "p")) == b"BOICBOICBIC"


def test_a_subscriber_passes_on_an_update_that_changes_nothing(served: Running) -> None:
    schema = "CREATE TABLE link (a int, b int, PRIMARY KEY (a, b))"
    with au.open(memory=True) as db, serving(db) as middle, middle.connect() as sql:
        for statement in (schema, "INSERT INTO link VALUES (1, 2)", "CREATE PUBLICATION p FOR TABLE link"):
            served.db.sql(statement)
        sql.execute(schema)
        sql.execute(f"CREATE SUBSCRIPTION s CONNECTION '{served.url()}' PUBLICATION p")
        eventually(lambda: value(sql, "SELECT count(*) FROM link") == 1)
        create_slot(sql)
        served.db.sql("UPDATE link SET a = a")
        served.db.sql("INSERT INTO link VALUES (3, 4)")
        eventually(lambda: value(sql, "SELECT count(*) FROM link") == 2)
        lines = sql.execute(
            "SELECT data FROM pg_logical_slot_peek_changes('feed', NULL, NULL) WHERE data LIKE 'table%'"
        )
        assert lines.fetchall() == [
            ("table public.link: UPDATE: a[integer]:1 b[integer]:2",),
            ("table public.link: INSERT: a[integer]:3 b[integer]:4",),
        ]
