"""Materialized views beside other sessions, restarts, the Python API and PostgreSQL's client programs."""

import re
from concurrent.futures import ThreadPoolExecutor

import pytest
from psycopg import errors

import aurora_engine as au
from tests.server.twins import twins_of

SETUP = [
    "CREATE TABLE t (id int PRIMARY KEY, n int)",
    "INSERT INTO t VALUES (1, 10)",
    "CREATE MATERIALIZED VIEW m AS SELECT id, n FROM t",
    "CREATE UNIQUE INDEX ON m (id)",
    "UPDATE t SET n = 20",
]


def test_a_concurrent_refresh_blocks_no_reader(served, connection):
    connection.execute(";".join(SETUP))
    with served.connect() as reader, served.connect() as earlier:
        earlier.execute("BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE m")
        for session in (connection, reader):
            session.execute("SET lock_timeout = '10s'")
        with connection.transaction():
            connection.execute("REFRESH MATERIALIZED VIEW CONCURRENTLY m")
            assert reader.execute("TABLE m", prepare=True).fetchall() == [(1, 10)]
        assert reader.execute("TABLE m", prepare=True).fetchall() == [(1, 20)]
        assert earlier.execute("TABLE m").fetchall() == [(1, 10)]


def test_refreshes_take_turns(served, connection):
    connection.execute(";".join(SETUP))

    def refresh(how):
        with served.connect() as own:
            for _ in range(5):
                own.execute(f"REFRESH MATERIALIZED VIEW {how} m")
                assert own.execute("SELECT n FROM m WHERE id = 1").fetchall() == [(20,)]

    with ThreadPoolExecutor() as pool:
        list(pool.map(refresh, ["", "CONCURRENTLY", "CONCURRENTLY"]))


def test_copy_cannot_fill_one(connection):
    connection.execute(";".join(SETUP))
    with pytest.raises(errors.WrongObjectType), connection.cursor().copy("COPY m FROM STDIN") as copy:
        copy.write_row((2, 2))


def test_a_routine_and_a_trigger_can_refresh_one(connection):
    connection.execute(";".join(SETUP))
    body = "BEGIN REFRESH MATERIALIZED VIEW CONCURRENTLY m; RETURN NULL; END"
    connection.execute(f"CREATE FUNCTION renew() RETURNS trigger LANGUAGE plpgsql AS '{body}'")
    connection.execute("CREATE TRIGGER renew AFTER UPDATE ON t EXECUTE FUNCTION renew()")
    connection.execute("DO 'BEGIN FOR i IN 1..3 LOOP UPDATE t SET n = i; ASSERT i = n FROM m; END LOOP; END'")
    assert connection.execute("TABLE m").fetchall() == [(1, 3)]


def test_it_survives_a_restart_and_a_copy_of_its_database(tmp_path):
    with au.open(tmp_path) as db:
        for statement in [*SETUP, "CREATE DATABASE copied TEMPLATE aurora"]:
            db.sql(statement)
    with au.open(tmp_path) as db, db.sql_session(database="copied") as copied:
        copied.sql("UPDATE t SET n = 30")
        for session, expected in [(copied, 30), (db, 20)]:
            assert session.sql("TABLE m").to_list() == [(1, 10)]
            session.sql("REFRESH MATERIALIZED VIEW m")
            assert session.sql("TABLE m").to_list() == [(1, expected)]


def test_the_python_api_only_reads_it():
    with au.open(memory=True) as db:
        for statement in SETUP:
            db.sql(statement)
        assert list(db.scan(db.table("m", rows="tuple"))) == [(1, 10)]
        with pytest.raises(au.exceptions.AuroraError, match="materialized view"):
            db.insert_many(db.table("m"), [(2, 2)])


def test_pg_dump_and_psql_treat_it_as_in_postgresql(served, tmp_path):
    more = [
        "ALTER SCHEMA public OWNER TO clerk",
        "CREATE VIEW v WITH (security_barrier = true, security_invoker = true) AS SELECT id, n FROM m",
        "ALTER VIEW v ALTER n SET DEFAULT 5",
        "CREATE MATERIALIZED VIEW above WITH (fillfactor = 70) AS SELECT sum(n) AS total FROM v",
        "CREATE MATERIALIZED VIEW unfilled AS SELECT id FROM t WITH NO DATA",
        "COMMENT ON MATERIALIZED VIEW m IS 'kept'",
        "GRANT SELECT ON m TO clerk",
    ]
    with twins_of(served) as twins:

        def dump(url):
            return re.sub(r"(?m)^\\(un)?restrict .*$", "", twins.run("pg_dump", url))

        def load(side, script):
            url, file = twins.new_database(side), tmp_path / "script"
            file.write_text(script)
            twins.psql(url, "--file", file)
            return url

        theirs = load("theirs", ";".join(SETUP + more))
        ours = load("ours", dump(theirs))
        assert twins.query(ours, "TABLE above") == [(20,)]
        assert dump(load("theirs", dump(ours))) == dump(theirs)
        for command in [r"\dm", r"\d m", r"\d v", r"\dp m"]:
            assert twins.psql(ours, "-c", command) == twins.psql(theirs, "-c", command)


@pytest.mark.parametrize("change", ["ALTER COLLATION plain RENAME TO other", "ALTER TYPE pair RENAME ATTRIBUTE a TO c"])
def test_a_change_that_would_break_its_query_is_refused(connection, change):
    connection.execute('CREATE COLLATION plain FROM "C"; CREATE TYPE pair AS (a int, b int)')
    connection.execute("CREATE MATERIALIZED VIEW m AS SELECT ('(1,2)'::pair).a WHERE 'a' < 'b' COLLATE plain")
    with pytest.raises(errors.FeatureNotSupported):
        connection.execute(change)
