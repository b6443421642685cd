"""A function in an index delays only the client that needs its result.

A debug build also asserts that no function is entered under the commit lock, so every test here checks that too.
"""

import itertools
import threading
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

import aurora_engine as au
from tests.server.running import HOST, Running, serving
from tests.server.wire import Wire, has_input, query
from tests.support import PATIENCE_S, eventually

LARGE = 4200
"""A commit of so many rows builds its pages without the commit lock."""


def function(name: str, body: str, returns: str = "int") -> str:
    return f"CREATE FUNCTION {name}(v int) RETURNS {returns} IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN {body}; END $$"


def count(connection, rows: str) -> int:
    return connection.execute(f"SELECT count(*) FROM {rows}").fetchone()[0]


def check_index(connection, condition: str) -> None:
    """Checks that an index finds the same rows of ``t`` as a scan of the table."""
    select = f"SELECT id FROM t WHERE {condition}"
    connection.execute("SET enable_seqscan = off")
    assert "by_f" in str(connection.execute(f"EXPLAIN {select}").fetchall())
    found = sorted(connection.execute(select).fetchall())
    connection.execute("RESET enable_seqscan")
    expected = connection.execute(f"SELECT id FROM t WHERE ({condition})::int + 0 = 1").fetchall()
    assert found == sorted(expected) != []


@pytest.fixture(params=["exclusive", "owner", "member"])
def server(request, processes) -> Running:
    """A server in a process of its own, which is killed after the test."""
    if request.param == "member":
        processes.open()
    process = processes.open(shared=request.param != "exclusive")
    source = "server = db.serve(host, 0, trust=True, login_timeout=patience); server.port"
    return Running(None, process.run(source, host=HOST, patience=PATIENCE_S), None)


@pytest.fixture
def connection(server):
    with server.connect() as opened:
        yield opened


@pytest.mark.parametrize("index", ["(stuck(v))", "(id) WHERE stuck(v) > 0"], ids=["key", "predicate"])
def test_a_function_that_never_returns_delays_no_other_commit(server, connection, index):
    connection.execute(function("stuck", "IF v < 0 THEN PERFORM pg_sleep(100000); END IF; RETURN v"))
    connection.execute(f"""
        CREATE TABLE other (id int PRIMARY KEY);
        CREATE TABLE parent (id int PRIMARY KEY);
        CREATE TABLE t (id int PRIMARY KEY, v int, parent int REFERENCES parent ON DELETE CASCADE);
        INSERT INTO parent VALUES (1);
        INSERT INTO t VALUES (-3, -1, NULL), (-2, -1, 1), (-1, -1, NULL);
        INSERT INTO t SELECT n, -1 FROM generate_series(1, {LARGE}) n
    """)
    ids = itertools.count(LARGE + 1)
    statements = (
        f"CREATE INDEX CONCURRENTLY by_f ON t {index}",
        # Only their commits need the function, to find the entries of the deleted rows.
        "DELETE FROM t WHERE id = -1",
        "DELETE FROM parent",
        f"DELETE FROM t WHERE id BETWEEN 1 AND {LARGE}",
    )
    with Wire(server.port) as build, Wire(server.port) as one, Wire(server.port) as cascade, Wire(server.port) as many:
        build.send(query(statements[0]))
        assert eventually(lambda: count(connection, "pg_index WHERE NOT indisvalid") == 1)
        for wire, statement in zip((one, cascade, many), statements[1:], strict=True):
            assert wire.ask(query(f"BEGIN; {statement}"))[-1] == "Z T"
            wire.send(query("COMMIT"))
        assert eventually(
            lambda: count(connection, "pg_stat_activity WHERE state = 'active' AND query = 'COMMIT'") == 3
        )
        for number in itertools.islice(ids, 20):
            connection.execute(f"INSERT INTO other VALUES ({number})")
            connection.execute(f"INSERT INTO t VALUES ({number}, 1)")
        connection.execute(f"CREATE TABLE large AS SELECT n FROM generate_series(1, {LARGE}) n")
        connection.execute("DELETE FROM large")
        assert not any(has_input(wire.socket) for wire in (build, one, cascade, many))
    assert count(connection, "t") == 3 + LARGE + 20


def test_a_slow_build_can_be_canceled_while_others_commit(server, connection):
    connection.execute(function("slow", "PERFORM pg_sleep(0.01); RETURN v"))
    connection.execute("CREATE TABLE t (id int PRIMARY KEY, v int); CREATE TABLE other (id int PRIMARY KEY)")
    connection.execute("INSERT INTO t SELECT n, n FROM generate_series(1, 20000) n")
    with server.connect() as builder, ThreadPoolExecutor() as pool:
        build = pool.submit(builder.execute, "CREATE INDEX CONCURRENTLY by_f ON t (slow(v))")
        assert eventually(lambda: count(connection, "pg_index WHERE NOT indisvalid") == 1)
        builder.cancel()
        ids = itertools.count()
        assert eventually(lambda: connection.execute(f"INSERT INTO other VALUES ({next(ids)})") and build.done())
        assert isinstance(build.exception(), psycopg.errors.QueryCanceled)
    assert eventually(lambda: count(connection, "pg_class WHERE relname = 'by_f'") == 0)


@pytest.mark.parametrize(
    ("index", "condition"),
    [
        ("(f(v), f(w))", "f(v) = 3"),
        ("(f(v)) WHERE f(w) < 5", "f(v) = 3 AND f(w) < 5"),
        ("((f(v)::numeric))", "f(v)::numeric = 3"),
        ("USING gin ((ARRAY[f(v), f(w)]))", "ARRAY[f(v), f(w)] @> ARRAY[3]"),
    ],
    ids=["keys", "predicate", "sort key", "inverted"],
)
def test_every_kind_of_commit_keeps_the_index_right(index, condition):
    with au.open(memory=True) as db, serving(db) as served, served.connect() as connection:
        connection.execute(function("f", "RETURN v % 7"))
        connection.execute(f"CREATE TABLE t (id int PRIMARY KEY, v int, w int); CREATE INDEX by_f ON t {index}")
        for statement in (
            "INSERT INTO t SELECT n, n, n / 3 FROM generate_series(1, 200) n",
            "UPDATE t SET v = v + 1 WHERE id = 2",
            "UPDATE t SET w = w + 1",
            "DELETE FROM t WHERE id % 5 = 0",
            "ALTER TABLE t ADD z int; UPDATE t SET v = v + 2, z = 1; ALTER TABLE t ALTER z SET NOT NULL",
            "INSERT INTO t VALUES (1, 3, 3, 1), (5, 3, 3, 1) ON CONFLICT (id) DO UPDATE SET v = excluded.v",
        ):
            connection.execute(statement)
            check_index(connection, condition)


def test_a_build_finishes_while_its_rows_keep_changing(server, connection):
    connection.execute(function("f", "RETURN v % 600"))
    connection.execute("CREATE TABLE t (id int PRIMARY KEY, v int)")
    connection.execute("INSERT INTO t SELECT n, n FROM generate_series(0, 599) n")
    is_built = threading.Event()

    def update(first: int) -> None:
        with server.connect() as writer:
            while not is_built.is_set():
                # The key stays the same, so only the build adds these rows' entries.
                writer.execute(f"UPDATE t SET v = v + 600 WHERE id BETWEEN {first} AND {first + 4}")

    with ThreadPoolExecutor() as pool:
        writers = [pool.submit(update, first) for first in (0, 400)]
        try:
            assert eventually(lambda: count(connection, "t WHERE v <> id") == 10)
            connection.execute("CREATE INDEX CONCURRENTLY by_f ON t (f(v))")
        finally:
            is_built.set()
        for writer in writers:
            writer.result()
    for key in (0, 4, 5, 400, 402, 599):
        check_index(connection, f"f(v) = {key}")


def test_an_exclusion_constraint_on_a_function_holds_at_commit(server, connection):
    connection.execute(function("span", "RETURN int4range(v, v + 10)", "int4range"))
    connection.execute("CREATE TABLE t (id int PRIMARY KEY, v int, EXCLUDE USING gist (span(v) WITH &&))")
    connection.execute("INSERT INTO t SELECT n, 20 * n FROM generate_series(0, 99) n")
    connection.execute("INSERT INTO t SELECT 100 + n, 20 * n + 10 FROM generate_series(0, 98) n")
    with server.connect() as late:
        late.execute("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT FROM t")
        connection.execute("INSERT INTO t VALUES (200, 1990)")
        with pytest.raises((psycopg.errors.ExclusionViolation, psycopg.errors.SerializationFailure)):
            late.execute("INSERT INTO t VALUES (201, 1995); COMMIT")
    assert count(connection, "t") == 200


def test_other_schema_changes_do_not_fail_a_commit_that_computes(server, connection):
    connection.execute(function("slow", "PERFORM pg_sleep(0.02); RETURN v"))
    connection.execute("CREATE TABLE t (id int PRIMARY KEY, v int); CREATE INDEX by_f ON t (slow(v))")
    with server.connect() as writer, ThreadPoolExecutor() as pool:
        writer.execute("BEGIN ISOLATION LEVEL REPEATABLE READ; INSERT INTO t SELECT n, n FROM generate_series(1, 9) n")
        commit = pool.submit(writer.execute, "COMMIT")
        assert eventually(lambda: connection.execute("CREATE TABLE u (id int); DROP TABLE u") and commit.done())
        commit.result()
    assert count(connection, "t") == 9


def test_the_few_rows_of_a_table_in_a_spilled_commit_get_their_entries():
    opened = au.open(memory=True, transaction_spill_bytes=32 << 10)
    with opened as db, serving(db) as served, served.connect() as connection:
        connection.execute(function("f", "RETURN v % 7"))
        connection.execute("CREATE TABLE t (id int PRIMARY KEY, v int); CREATE INDEX by_f ON t (f(v))")
        connection.execute("CREATE TABLE big (id int PRIMARY KEY, v int); CREATE INDEX ON big (f(v))")
        connection.execute("""
            INSERT INTO big SELECT n, n FROM generate_series(1, 2000) n;
            INSERT INTO t SELECT n, n FROM generate_series(1, 10) n
        """)
        check_index(connection, "f(v) = 3")


def test_a_load_succeeds_although_the_table_keeps_changing():
    with au.open(memory=True) as db, serving(db) as served, served.connect() as connection:
        connection.execute(function("f", "RETURN v % 1000"))
        connection.execute("CREATE TABLE t (id int PRIMARY KEY, v int, padding text); CREATE INDEX by_f ON t (f(v))")
        ids = itertools.count(-1, -1)

        def insert() -> bool:
            connection.execute(f"INSERT INTO t VALUES ({next(ids)}, 3)")
            return False

        insert()
        # Rows that do not fit in the load's memory are merged with the table.
        rows = ((n, n, "x" * 300) for n in range(LARGE))
        assert db.load("t", rows, memory_bytes=1 << 20, is_cancelled=insert) == LARGE
        assert count(connection, "t") == LARGE - next(ids) - 1
        check_index(connection, "f(v) = 3")
