"""The memory budget: a real server stays within it whatever its clients ask for, and small commits go on."""

from __future__ import annotations

import contextlib
import os
import resource
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psycopg
import pymysql
import pytest

from tests.cli.serving import PROGRAM, ask, connect, serving
from tests.server.watched import BUDGET, FLAGS, MIB, Watched, at_once, status_bytes
from tests.support import QUICK, eventually, size

MYSQL_OUT_OF_MEMORY = 1037


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Watched]:
    with serving(tmp_path_factory.mktemp("memory") / "db", *FLAGS, "--memory-bytes", str(BUDGET)) as served:
        yield Watched(served)


WIDE = "SELECT n, repeat('x', 20000) || n AS v FROM generate_series(1, 15000) n"
TOO_LARGE = {
    "repeat": "SELECT length(repeat('x', 1000000000))",
    "pad": "SELECT length(lpad('x', 200000000))",
    "string_agg": f"SELECT length(string_agg(v, ',')) FROM ({WIDE}) w",
    "array_agg": f"SELECT cardinality(array_agg(v)) FROM ({WIDE}) w",
    "jsonb_agg": f"SELECT jsonb_agg(v) IS NULL FROM ({WIDE}) w",
    "jsonb": "WITH RECURSIVE r (j) AS (SELECT '[1]'::jsonb UNION ALL SELECT j || j FROM r) SELECT count(j) FROM r",
    "doubling": "WITH RECURSIVE r (s) AS (SELECT 'x' UNION ALL SELECT s || s FROM r) SELECT max(length(s)) FROM r",
    "wide row": f"SELECT {', '.join(['v'] * 100)} FROM (SELECT repeat('x', 5000000) AS v OFFSET 0) w",
    "text of a row": f"SELECT length(ROW({', '.join(['v'] * 100)})::text) FROM repeat('x', 5000000) v",
    "scrolling cursor": f"DECLARE c SCROLL CURSOR WITH HOLD FOR {WIDE}",
    "variable": "DO $$ DECLARE v text := 'x'; BEGIN LOOP v := v || v; END LOOP; END $$",
    "elements": "DO $$ DECLARE v text[]; BEGIN FOR i IN 1..1e6 LOOP v[i] := repeat(i::text, 99999); END LOOP; END $$",
    "long statement": f"SELECT 0 IN ({'1,' * 1_000_000} 1)",
}


@pytest.mark.parametrize("kind", TOO_LARGE)
def test_a_statement_that_does_not_fit_fails_alone(server: Watched, kind: str) -> None:
    with server.within_budget(), server.guest() as connection:
        with pytest.raises(psycopg.errors.OutOfMemory):
            connection.execute(TOO_LARGE[kind])
        assert connection.execute("SELECT length(repeat('x', 10000000))").fetchone() == (10_000_000,)


@pytest.mark.parametrize(
    "statement",
    [
        "SELECT length(repeat('x', 60000000))",
        "SELECT length(concat(v, v, v, v, v, v, v, v, v, v)) FROM (SELECT repeat('x', 9000000) AS v) w",
    ],
)
def test_mysql_gets_its_own_error(server: Watched, statement: str) -> None:
    with server.within_budget(), server.mysql() as connection, connection.cursor() as cursor:
        with pytest.raises(pymysql.MySQLError) as raised:
            cursor.execute(statement)
        assert raised.value.args[0] == MYSQL_OUT_OF_MEMORY
        assert cursor.execute("SELECT 1") == 1


def test_a_window_spills(server: Watched) -> None:
    query = f"SELECT count(v) FROM (SELECT lag(v) OVER () AS v FROM ({WIDE}) w) l"
    with server.within_budget(), server.guest() as connection:
        assert connection.execute(query).fetchone() == (14_999,)


def test_many_sorts_spill(tmp_path: Path) -> None:
    rows = 2000
    query = f"""SELECT n FROM (SELECT n, repeat('x', 10000) || n AS v FROM generate_series(1, {rows}) n ORDER BY -n, v
                OFFSET {rows - 1}) s"""

    def sort(_: int) -> list:
        with server.guest() as connection:
            return connection.execute(query).fetchall()

    # Merging the runs of such rows takes a megabyte for each client. With less room, some would fail.
    clients, budget = size(quick=20, full=100), size(quick=BUDGET, full=2 * BUDGET)
    with serving(tmp_path / "db", *FLAGS, "--memory-bytes", str(budget)) as served:
        server = Watched(served, budget)
        with server.within_budget():
            assert at_once(clients, sort) == [[(1,)]] * clients


def test_a_hundred_clients_sort_a_large_table(tmp_path: Path) -> None:
    rows, budget = size(quick=3_000, full=120_000), 2048 * MIB

    def sort(_: int) -> list:
        with server.guest() as connection:
            return connection.execute(f"SELECT id FROM notes ORDER BY body OFFSET {rows - 1}").fetchall()

    with serving(tmp_path / "db", *FLAGS, "--memory-bytes", str(budget)) as served:
        server = Watched(served, budget)
        with server.guest() as guest:
            guest.execute(f"INSERT INTO notes SELECT n, lpad(n::text, 100, '0') FROM generate_series(1, {rows}) n")
        with server.within_budget():
            assert at_once(100, sort) == [[(rows,)]] * 100


STORED_ROWS = 12_000
READS_OF_WIDE_ROWS = {
    "scan": "SELECT count(reverse(left(body, 3))) FROM notes",
    "sort": f"SELECT id FROM notes ORDER BY id + 1, body OFFSET {STORED_ROWS - 1}",
    "groups": "SELECT count(*) FROM (SELECT body, count(*) FROM notes GROUP BY body) g",
    "distinct": "SELECT count(DISTINCT body) FROM notes",
    "join": "SELECT count(*) FROM notes a JOIN notes b USING (body)",
}


@pytest.mark.parametrize("kind", ["sort"] if QUICK else READS_OF_WIDE_ROWS)
def test_many_scans_divide_the_memory_for_their_batches(tmp_path: Path, kind: str) -> None:
    def read(_: int) -> list:
        with server.guest() as connection:
            return connection.execute(READS_OF_WIDE_ROWS[kind]).fetchall()

    with serving(tmp_path / "db", *FLAGS, "--memory-bytes", str(2 * BUDGET)) as served:
        server = Watched(served, 2 * BUDGET)
        with server.guest() as guest, guest.cursor().copy("COPY notes FROM STDIN") as copy:
            copy.write("".join(f"{row + 1}\t{row:01000}\n" for row in range(STORED_ROWS)))
        with server.within_budget():
            assert at_once(20, read) == [[(STORED_ROWS,)]] * 20


def test_parallel_query_leaves_long_texts_to_the_executor(tmp_path: Path) -> None:
    with serving(tmp_path / "db", *FLAGS, "--memory-bytes", str(BUDGET)) as served:
        server = Watched(served)
        with server.guest() as guest:
            guest.execute("SET aurora_parallel_query = force")
            guest.execute("INSERT INTO notes SELECT n, n::text FROM generate_series(1, 3000) n")
            with server.within_budget():
                query = "SELECT length(max(body || repeat('y', 200000))) FROM notes"
                assert guest.execute(query).fetchone() == (200_001,)
            guest.execute("TRUNCATE notes")
            for row in range(100):
                guest.execute("INSERT INTO notes VALUES (%s, repeat('x', 100000))", [row])
            query = f"SELECT length(max({' || '.join(['body'] * 20)})) FROM notes"

            with server.within_budget():
                assert guest.execute(query).fetchone() == (2_000_000,)


def test_idle_connections_leave_the_budget_to_statements(server: Watched) -> None:
    with server.within_budget(), contextlib.ExitStack() as stack:
        connections = [stack.enter_context(server.guest()) for _ in range(400)]
        assert connections[0].execute("SELECT length(repeat('x', 20000000))").fetchone() == (20_000_000,)


def test_large_values_wait_for_each_other(server: Watched) -> None:
    def build(_: int) -> int:
        with server.guest() as connection:
            return connection.execute("SELECT length(repeat('x', 20000000))").fetchone()[0]

    with server.within_budget():
        assert at_once(16, build) == [20_000_000] * 16


def test_wide_rows_are_streamed(server: Watched) -> None:
    query = "SELECT repeat('x', 1000000) || n FROM generate_series(1, 200) n"
    with server.within_budget(), server.guest() as connection:
        assert sum(len(value) > 1_000_000 for (value,) in connection.cursor().stream(query)) == 200


def test_held_cursors_are_charged(server: Watched) -> None:
    def declare_many(connection: psycopg.Connection) -> None:
        # Each has a plan of its own with a large constant, which the cache of plans must not keep either.
        for number in range(900):
            connection.execute(f"DECLARE c{number} CURSOR WITH HOLD FOR SELECT repeat('x', 200000 + {number})")

    with server.within_budget() as await_commit, server.guest() as connection:
        with pytest.raises(psycopg.errors.OutOfMemory):
            declare_many(connection)
        await_commit()
        connection.execute("CLOSE ALL")
        assert connection.execute("SELECT length(repeat('x', 10000000))").fetchone() == (10_000_000,)


def test_a_write_buffer_that_does_not_fit_spills(server: Watched) -> None:
    with server.within_budget(), server.guest() as connection, connection.transaction(force_rollback=True):
        rows = "SELECT n, repeat('x', 50000) || n FROM generate_series(1, 4000) n"
        assert connection.execute(f"INSERT INTO notes {rows} ON CONFLICT DO NOTHING").rowcount == 4000


def test_open_transactions_spill_when_together_they_exceed_the_budget(server: Watched) -> None:
    def write_in_many(stack: contextlib.ExitStack) -> None:
        for client in range(30):
            connection = stack.enter_context(contextlib.closing(server.guest()))
            connection.execute("BEGIN")
            for row in range(100):
                connection.execute("INSERT INTO notes VALUES (%s, repeat('x', 60000))", [client * 100 + row])

    with server.within_budget() as await_commit, contextlib.ExitStack() as stack:
        write_in_many(stack)
        await_commit()
    assert ask(server.served.url, "SELECT count(*) FROM notes") == 0


def test_a_commit_whose_pages_do_not_fit_spills(tmp_path: Path) -> None:
    with serving(tmp_path / "db", *FLAGS, "--memory-bytes", str(BUDGET)) as served:
        server = Watched(served)
        with server.within_budget(), connect(served.url) as connection:
            connection.execute("CREATE TABLE pages (id int PRIMARY KEY, n int, body text)")
            with connection.cursor().copy("COPY pages FROM STDIN") as copy:
                copy.write("".join(f"{row}\t0\t{row}{'x' * 3500}\n" for row in range(24_000)))
            # These few rows lie in all pages of the table.
            assert connection.execute("UPDATE pages SET n = 1 WHERE id % 9 = 0").rowcount == 2667
            assert connection.execute("SELECT sum(n) FROM pages").fetchone() == (2667,)


def test_a_message_that_does_not_fit_fails_alone(server: Watched) -> None:
    with server.within_budget(), server.guest() as connection:
        for message in [("SELECT length(%b)", [bytes(150 * MIB)]), (b"SELECT 1" + b" " * (100 * MIB),)]:
            with pytest.raises(psycopg.errors.OutOfMemory):
                connection.execute(*message)
            assert connection.execute("SELECT 1").fetchone() == (1,)


def test_mysql_tells_why_a_message_is_refused(server: Watched) -> None:
    with server.within_budget(), server.mysql() as connection, pytest.raises(pymysql.MySQLError) as raised:
        connection.query(b"SELECT 1" + b" " * (60 * MIB))
    assert raised.value.args[0] == MYSQL_OUT_OF_MEMORY


def test_only_a_superuser_goes_beyond_the_budget(server: Watched) -> None:
    with server.guest() as guest:
        assert guest.execute("SHOW aurora_query_memory").fetchone() == ("128MB",)
        guest.execute("SET aurora_query_memory = '1MB'; RESET aurora_query_memory")
        for statement in ("SET aurora_query_memory = '1GB'", "SELECT set_config('aurora_query_memory', '1GB', false)"):
            with pytest.raises(psycopg.errors.InsufficientPrivilege):
                guest.execute(statement)
    with pytest.raises(psycopg.OperationalError, match="permission denied"):
        connect(server.served.url, user="guest", options="-c aurora_query_memory=1GB")
    with server.mysql() as connection, connection.cursor() as cursor:
        cursor.execute("SET aurora_query_memory = DEFAULT")
        with pytest.raises(pymysql.MySQLError, match="1227"):
            cursor.execute("SET aurora_query_memory = '1GB'")
    with connect(server.served.url) as admin:
        with pytest.raises(psycopg.errors.OutOfMemory):
            admin.execute("SELECT length(repeat('x', 70000000))")
        admin.execute("SET aurora_query_memory = '1GB'")
        assert admin.execute("SELECT length(repeat('x', 70000000))").fetchone() == (70_000_000,)


def test_the_default_follows_a_limit_on_the_address_space(tmp_path: Path) -> None:
    limited = ("sh", "-c", f'ulimit -v {2 << 20} && exec "$@"', "sh", *PROGRAM)
    with serving(tmp_path / "db", "--trust", program=limited) as served, contextlib.ExitStack() as stack:
        connections = [stack.enter_context(connect(served.url)) for _ in range(40)]
        assert connections[0].execute("SHOW aurora_query_memory").fetchone() == ("1GB",)
        with pytest.raises(psycopg.errors.OutOfMemory):
            connections[0].execute("SELECT length(repeat('x', 1000000000))")
        assert at_once(40, lambda n: connections[n].execute(f"VALUES ({n})").fetchone()[0]) == list(range(40))


def test_a_worker_returns_the_stack_of_a_deep_recursion(tmp_path: Path) -> None:
    with serving(tmp_path / "db", *FLAGS) as served, connect(served.url) as connection:
        connection.execute("CREATE FUNCTION deep() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN deep() + 1; END'")
        before = status_bytes(served, "RssAnon")
        # A schema change runs on a large stack, which the process keeps.
        for statement in ("SELECT deep()", "CREATE TABLE t AS SELECT deep()"):
            with pytest.raises(psycopg.errors.StatementTooComplex):
                connection.execute(statement)
            assert eventually(lambda: status_bytes(served, "RssAnon") < before + 40 * MIB)


def test_lock_waits_cannot_take_the_last_thread(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("RUST_MIN_STACK", str(232 * MIB))
    with serving(tmp_path / "db", *FLAGS) as served, contextlib.ExitStack() as stack:
        crowd = 2 * len(os.sched_getaffinity(0)) + 8
        holder, *others = (stack.enter_context(connect(served.url)) for _ in range(1 + crowd))
        holder.execute("CREATE TABLE t (a int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0)")
        holder.execute("BEGIN; UPDATE t SET n = 1")
        # No further stack fits.
        room = status_bytes(served, "VmSize") + 200 * MIB
        resource.prlimit(served.process.pid, resource.RLIMIT_AS, (room, resource.RLIM_INFINITY))
        with ThreadPoolExecutor(crowd) as pool:
            updates = [pool.submit(other.execute, "UPDATE t SET n = n + 1") for other in others]
            assert eventually(lambda: any(update.done() for update in updates))
            holder.execute("COMMIT")
        failures = [error.sqlstate for update in updates if (error := update.exception())]
        assert set(failures) == {"53000"}
        assert holder.execute("SELECT n FROM t").fetchone() == (1 + crowd - len(failures),)


def test_the_plan_of_many_deep_views_fits_the_stacks(tmp_path: Path) -> None:
    with serving(tmp_path / "db", *FLAGS) as served, connect(served.url) as connection:
        connection.execute("CREATE TABLE v0 (a int); INSERT INTO v0 VALUES (1)")
        for level in range(1, 13):
            connection.execute(f"CREATE VIEW v{level} AS SELECT a{' + 0' * 1000} AS a FROM v{level - 1}")
        assert connection.execute("SELECT a FROM v12").fetchall() == [(1,)]
        # This frees the plan.
        connection.execute("ALTER TABLE v0 ADD b int")
        assert connection.execute("SELECT a FROM v12").fetchall() == [(1,)]


def test_recursive_triggers_that_each_need_much_of_the_budget_take_turns(server: Watched) -> None:
    body = "BEGIN IF new.n > 0 THEN INSERT INTO chain VALUES (new.n - 1); END IF; RETURN new; END"
    with connect(server.served.url) as admin:
        admin.execute(
            f"CREATE TABLE chain (n int); CREATE FUNCTION link() RETURNS trigger LANGUAGE plpgsql AS '{body}'"
        )
        admin.execute("CREATE TRIGGER link AFTER INSERT ON chain FOR EACH ROW EXECUTE FUNCTION link()")
    with server.within_budget():
        at_once(8, lambda _: ask(server.served.url, "INSERT INTO chain VALUES (300)"))
    assert ask(server.served.url, "SELECT count(*) FROM chain") == 8 * 301
