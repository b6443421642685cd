"""PL/pgSQL as clients see it: notices, commits, concurrent sessions, and bodies that never end."""

import random
import re
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest
from psycopg import errors

import aurora_engine as au
from tests.sql import case_files
from tests.support import eventually, size


def value(connection, query):
    return connection.execute(query).fetchone()[0]


def function(head: str, body: str) -> str:
    return f"CREATE OR REPLACE FUNCTION {head} LANGUAGE plpgsql AS $body$ {body} $body$"


def notices_of(connection) -> list[tuple]:
    seen = []
    connection.add_notice_handler(
        lambda of: seen.append((of.severity, of.sqlstate, of.message_primary, of.message_hint))
    )
    return seen


def test_notices_reach_the_client_with_their_fields(connection):
    seen = notices_of(connection)
    body = "BEGIN RAISE DEBUG 'd'; RAISE INFO 'i'; RAISE NOTICE 'n %', 1 USING HINT = 'h'; RAISE WARNING 'w'; END"
    connection.execute(function("talk() RETURNS void", body))
    connection.execute("SELECT talk()")
    assert seen == [("INFO", "00000", "i", None), ("NOTICE", "00000", "n 1", "h"), ("WARNING", "01000", "w", None)]
    seen.clear()
    connection.execute("SET client_min_messages = error")
    connection.execute("SELECT talk() FROM generate_series(1, 1500)")
    assert seen == [("INFO", "00000", "i", None)] * 1500


def test_an_error_names_each_routine_and_line_on_its_way(connection):
    connection.execute("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)")
    connection.execute(function("put(n int) RETURNS void", "BEGIN\n\nINSERT INTO t VALUES (n); END"))
    with pytest.raises(errors.UniqueViolation) as raised:
        connection.execute("DO $$ BEGIN\nPERFORM put(1); END $$")
    assert raised.value.diag.constraint_name == "t_pkey"
    assert raised.value.diag.context.splitlines() == [
        'SQL statement "INSERT INTO t VALUES (n)"',
        "PL/pgSQL function put(integer) line 3 at SQL statement",
        'SQL statement "SELECT put(1)"',
        "PL/pgSQL function inline_code_block line 2 at PERFORM",
    ]


def test_a_running_block_shows_its_commits_and_notices_and_can_be_canceled(served, connection):
    connection.execute("CREATE TABLE t (id int)")
    seen = notices_of(connection)
    block = """DO $$ BEGIN
        INSERT INTO t VALUES (1); COMMIT; INSERT INTO t VALUES (2); RAISE NOTICE 'looping'; LOOP END LOOP;
    END $$"""
    with served.connect() as other, ThreadPoolExecutor() as pool:
        running = pool.submit(connection.execute, block)
        try:
            assert eventually(lambda: seen)
            assert value(other, "SELECT array_agg(id) FROM t") == [1]
        finally:
            connection.cancel()
        assert isinstance(running.exception(), errors.QueryCanceled)
    assert value(connection, "SELECT array_agg(id) FROM t") == [1]


@pytest.mark.parametrize(
    "body",
    [
        "LOOP END LOOP;",
        "LOOP PERFORM 1; END LOOP;",
        "LOOP BEGIN LOOP END LOOP; EXCEPTION WHEN query_canceled OR OTHERS THEN END; END LOOP;",
        "SET statement_timeout = 0; LOOP PERFORM pg_sleep(100); END LOOP;",
        "IF n > 60 THEN RETURN 0; END IF; RETURN spin(n + 1) + spin(n + 1);",
    ],
)
def test_an_endless_loop_stops_at_the_timeout(connection, body):
    connection.execute(function("spin(n int) RETURNS int", f"BEGIN {body} END"))
    connection.execute("SET statement_timeout = 100")
    with pytest.raises(errors.QueryCanceled, match="statement timeout"):
        connection.execute("SELECT spin(0)")


@pytest.mark.parametrize(
    "body",
    [
        "BEGIN RETURN again(); END",
        "BEGIN RETURN (SELECT max(again()) FROM t); EXCEPTION WHEN division_by_zero THEN RETURN 0; END",
        "BEGIN INSERT INTO t VALUES (again()); END",
        "BEGIN CALL deeper(); END",
        "DECLARE r record := ROW(1); BEGIN LOOP r := ROW(r); END LOOP; END",
        "DECLARE r record := ROW(1); BEGIN LOOP SELECT ARRAY[r] AS a INTO r; END LOOP; END",
    ],
)
def test_an_endless_recursion_is_an_error(connection, body):
    connection.execute("CREATE TABLE t (id int); INSERT INTO t VALUES (1)")
    connection.execute("CREATE PROCEDURE deeper() LANGUAGE plpgsql AS $$ BEGIN CALL deeper(); END $$")
    connection.execute(function("again() RETURNS int", body))
    with pytest.raises(errors.StatementTooComplex):
        connection.execute("SELECT again()")
    assert value(connection, "SELECT count(*) FROM t") == 1


def test_statements_that_are_nested_too_deeply_are_refused(connection):
    connection.execute("DO $$" + "BEGIN " * 100 + "END; " * 100 + "$$")
    with pytest.raises(errors.StatementTooComplex):
        connection.execute("DO $$" + "BEGIN " * 20_000 + "END; " * 20_000 + "$$")


@pytest.mark.parametrize(("volatility", "expected"), [("VOLATILE", [0, 1]), ("STABLE", [0, 0])])
def test_only_a_volatile_function_sees_a_commit_made_while_it_runs(served, connection, volatility, expected):
    connection.execute("CREATE TABLE t (id int)")
    body = """DECLARE before int := count(*) FROM t;
        BEGIN PERFORM pg_advisory_lock(1); RETURN ARRAY[before, (SELECT count(*) FROM t)]; END"""
    connection.execute(function(f"counts() RETURNS int[] {volatility}", body))
    with ThreadPoolExecutor() as pool, served.connect() as other:
        other.execute("SELECT pg_advisory_lock(1)")
        counted = pool.submit(value, connection, "SELECT counts()")
        assert eventually(lambda: value(other, "SELECT count(*) FROM pg_locks WHERE NOT granted"))
        other.execute("INSERT INTO t VALUES (1)")
        other.execute("SELECT pg_advisory_unlock(1)")
        assert counted.result() == expected


def test_a_handler_takes_back_locks_and_notifications(served, connection):
    connection.execute("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)")
    body = """BEGIN
        DELETE FROM t; NOTIFY news, 'lost'; RAISE 'stop';
    EXCEPTION WHEN raise_exception THEN PERFORM pg_notify('news', 'kept');
    END"""
    connection.execute(function("attempt() RETURNS void", body))
    with served.connect() as other:
        other.execute(function("subscribe() RETURNS void", "BEGIN LISTEN news; END"))
        other.execute("SELECT subscribe()")
        with connection.transaction():
            connection.execute("SELECT attempt()")
            assert value(other, "SELECT id FROM t FOR UPDATE NOWAIT") == 1
        assert [of.payload for of in other.notifies(timeout=60, stop_after=1)] == ["kept"]


def test_concurrent_procedures_recover_from_duplicates_and_deadlocks(served, connection):
    connection.execute("CREATE TABLE t (id int PRIMARY KEY, n int)")
    connection.execute(
        """CREATE PROCEDURE bump(ids int[]) LANGUAGE plpgsql AS $$
        DECLARE one int;
        BEGIN LOOP BEGIN
            FOREACH one IN ARRAY ids LOOP
                UPDATE t SET n = n + 1 WHERE id = one;
                IF NOT found THEN INSERT INTO t VALUES (one, 1); END IF;
            END LOOP;
            RETURN;
        EXCEPTION WHEN unique_violation OR deadlock_detected THEN
        END; END LOOP; END $$"""
    )

    def work(sign):
        with served.connect() as own:
            for key in range(1, 21):
                own.execute("CALL bump(%s::int[])", [[sign * key, -sign * key]])

    with ThreadPoolExecutor() as pool:
        list(pool.map(work, [1, -1, 1]))
    assert connection.execute("SELECT n, count(*) FROM t GROUP BY n").fetchall() == [(3, 40)]


def test_another_sessions_new_body_takes_effect_at_once(served, connection):
    connection.execute(function("outside() RETURNS int", "BEGIN RETURN inside() + 1; END"))
    with served.connect() as other:
        for number in range(3):
            other.execute(function("inside() RETURNS int", f"BEGIN RETURN {number}; END"))
            assert connection.execute("SELECT outside()", prepare=True).fetchone() == (number + 1,)


def test_routines_run_without_a_session():
    with au.open(memory=True) as db:
        db.sql("CREATE TABLE t (id int PRIMARY KEY)")
        db.sql(
            "CREATE PROCEDURE put(INOUT n int) LANGUAGE plpgsql AS $$ BEGIN INSERT INTO t VALUES (n); n := -n; END $$"
        )
        body = "BEGIN CREATE TEMP TABLE copy AS TABLE t; RETURN array_agg(id ORDER BY id) FROM copy; END"
        db.sql(function("ids() RETURNS int[]", body))
        assert db.sql("CALL put(1)").to_list() == [(-1,)]
        with db.transaction() as tx:
            tx.sql("CALL put(2)")
            with pytest.raises(au.exceptions.SqlError, match="invalid transaction termination") as raised:
                tx.sql("DO $$ BEGIN INSERT INTO t VALUES (3); COMMIT; END $$")
        assert raised.value.diagnostics["context"] == "PL/pgSQL function inline_code_block line 1 at COMMIT"
        assert [db.sql("SELECT ids()").to_list() for _ in range(2)] == [[([1, 2],)]] * 2


def test_mutated_bodies_cause_no_internal_error(connection):
    text = "".join(path.read_text() for path in case_files.paths(case_files.CASES / "plpgsql"))
    bodies = [re.findall(r"'[^']*'|\w+|:[:=]|[|<>.]+|\S", re.sub("--.*", "", body)) for body in text.split("$$")[1::2]]
    words, rng, ran = [word for body in bodies for word in body], random.Random(1), 0
    for statement in re.findall(r"^CREATE (?:TABLE|TYPE|DOMAIN) (?!codes).*", text, re.MULTILINE):
        connection.execute(statement)
    for _ in range(size(quick=150, full=5000)):
        body = list(rng.choice([body for body in bodies if body]))
        at = rng.randrange(len(body))
        body[at : at + rng.randrange(2)] = rng.choices(rng.choice([words, body]), k=rng.randrange(2))
        result = "SETOF text" if "NEXT" in body else "text" if "RETURN" in body else "void"
        try:
            with connection.transaction(force_rollback=True):
                connection.execute(function(f"f(given text, source int) RETURNS {result}", " ".join(body)))
                ran += 1
                connection.execute("SET LOCAL statement_timeout = 500; SELECT f('1', 1)")
        except psycopg.Error as error:
            if error.sqlstate in (None, "XX000"):
                pytest.fail(f"{error} in {' '.join(body)}")
    assert ran > 10


def test_a_replica_runs_a_volatile_function_until_it_writes(cluster_dir):
    with au.open(cluster_dir, shared=True) as db:
        db.sql("CREATE TABLE t AS SELECT 1 AS id")
        body = "BEGIN IF writes THEN DELETE FROM t; END IF; RETURN id FROM t; EXCEPTION WHEN no_data_found THEN END"
        db.sql(function("look(writes bool) RETURNS int", body))
        with au.open(cluster_dir, shared=True, role="replica") as replica:
            assert replica.sql("SELECT look(false)").to_list() == [(1,)]
            with pytest.raises(au.exceptions.AuroraError) as raised:
                replica.sql("SELECT look(true)")
            assert raised.value.sqlstate == "25006"


@pytest.mark.parametrize("options", ["VOLATILE", "STABLE SECURITY DEFINER"])
def test_a_function_reads_the_past_of_its_caller(served, connection, options):
    connection.execute("CREATE TABLE t AS SELECT 1 AS id")
    connection.execute(function(f"look() RETURNS int {options}", "BEGIN RETURN id FROM t; END"))
    before = served.db.vdl
    connection.execute("UPDATE t SET id = 2")
    assert value(connection, "SELECT look()") == 2
    connection.execute(f"SET aurora_read_at = {before}")
    assert value(connection, "SELECT look()") == 1


@pytest.mark.parametrize("binary", [False, True])
def test_a_client_sees_the_type_void(connection, binary):
    connection.execute(function("idle() RETURNS void", "BEGIN END"))
    cursor = connection.execute("SELECT idle(), n, n::text FROM idle() n", binary=binary)
    assert [column.type_code for column in cursor.description] == [2278, 2278, 25]
    assert [len(field) for field in cursor.fetchone()] == [0, 0, 0]
