"""``pg_stat_statements`` through ``aurora-engine serve``, beside a real PostgreSQL, and in the Python API."""

import asyncio
import statistics
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import urlsplit

import asyncpg
import mysql.connector
import pytest
from psycopg import errors

import aurora_engine as au
from tests.cli.serving import ask, connect, serving
from tests.server import running
from tests.sql import postgres

HIDDEN = "<insufficient privilege>"
SETUP = [
    "CREATE EXTENSION pg_stat_statements",
    "CREATE TABLE items (id int PRIMARY KEY, name varchar(20), price numeric, sold bool)",
]
WORK = [
    "INSERT INTO items VALUES (1, 'pen', 1.5, true)",
    "insert  into items values (2, 'it''s', -2.5e1, false);",
    "INSERT INTO items SELECT n, 'x', n, NULL FROM generate_series(3, 2500) n",
    "SELECT name FROM items WHERE id = 1",
    "select NAME from items /* again */ where id = -7",
    "SELECT * FROM items",
    "SELECT id - 1, price::numeric(8, 2) FROM items WHERE name IS NOT NULL ORDER BY 1, 2 DESC LIMIT 3",
    "SELECT sold, count(*) FROM items WHERE name IN (E'a\\'b', $$x$$) AND sold IS NOT TRUE GROUP BY 1",
    "SELECT now() - interval '1 day' < date '2020-01-01' FROM items WHERE id BETWEEN -1 AND 2",
    "/* app */ UPDATE items SET price = price + -1 WHERE id <= 10",
    "SELECT ARRAY[1, 2], ARRAY[3], ARRAY[id, 4] FROM items WHERE id IN (1, -2, 3) AND id NOT IN (5)",
    "SELECT ARRAY[1, 2, 3], ARRAY[4], ARRAY[id, 5] FROM items WHERE id IN (1, 2) AND id NOT IN (6)",
    "BEGIN",
    "DELETE FROM items WHERE id > 2400 RETURNING id",
    "COMMIT",
    "SELECT 1 / (id - 2000) FROM items",
    "SELECT missing FROM items",
]


@pytest.fixture(scope="module")
def served(tmp_path_factory):
    with serving(tmp_path_factory.mktemp("stats") / "cluster", "--trust", "--mysql-port", "0") as served:
        for statement in [*SETUP, "CREATE ROLE ann LOGIN", "CREATE ROLE bob LOGIN"]:
            ask(served.url, statement)
        yield served


@pytest.fixture
def admin(served):
    with connect(served.url) as connection:
        connection.execute("TRUNCATE items")
        connection.execute("SELECT pg_stat_statements_reset()")
        yield connection


def counted(connection, pattern="%", columns="query, calls, rows"):
    query = f"SELECT {columns} FROM pg_stat_statements WHERE query LIKE %s AND query NOT LIKE '%%pg_stat_statements%%'"
    return sorted(connection.execute(query, [pattern]).fetchall())


def after_work(connection):
    connection.execute("SELECT pg_stat_statements_reset()")
    for statement in WORK:
        try:
            connection.execute(statement)
        except (errors.DivisionByZero, errors.UndefinedColumn):
            continue
    for key in range(3):
        connection.execute("SELECT price + 5 FROM items WHERE id = %s::int", [str(key)], prepare=True)
    shapes = [
        [(column.name, column.type_code) for column in connection.execute(f"SELECT * FROM {source}").description]
        for source in ("pg_stat_statements", "pg_stat_statements(false)", "pg_stat_statements_info")
    ]
    return counted(connection), shapes


def test_texts_calls_rows_and_columns_are_those_of_postgresql(admin):
    with postgres.running_server(shared_preload_libraries="pg_stat_statements") as real, real.connect() as theirs:
        for statement in SETUP:
            theirs.execute(statement)
        assert after_work(admin) == after_work(theirs)


def test_times_are_those_of_the_calls(admin):
    pauses = [10, 20, 60]
    for ms in pauses:
        admin.execute(f"SELECT pg_sleep({ms / 1000})")
    names = ", ".join(f"{name}_exec_time" for name in ("total", "min", "max", "mean", "stddev"))
    [(total, least, most, mean, deviation)] = counted(admin, "%pg_sleep%", names)
    assert least >= 10
    assert most >= 60
    assert total >= sum(pauses)
    assert mean == pytest.approx(total / 3)
    assert deviation == pytest.approx(statistics.pstdev([least, most, total - least - most]))


def test_the_extremes_can_be_reset_alone(admin):
    admin.execute("SELECT pg_sleep(0.01)")
    [(reset,)] = admin.execute("SELECT pg_stat_statements_reset(minmax_only => true)")
    columns = "calls, min_exec_time, max_exec_time, minmax_stats_since, stats_since < minmax_stats_since"
    assert counted(admin, "%pg_sleep%", columns) == [(1, 0, 0, reset, True)]
    admin.execute("SELECT pg_sleep(0.01)")
    assert counted(admin, "%pg_sleep%", "calls, min_exec_time = max_exec_time, min_exec_time >= 10") == [
        (2, True, True)
    ]


def test_plans_pages_and_temporary_files_are_measured(admin):
    admin.execute("INSERT INTO items SELECT n, 'x' FROM generate_series(1, 100) n")
    for key in range(20):
        admin.execute(f"SELECT sold FROM items WHERE id = {key}")
    [(plans, planning, pages)] = counted(admin, "SELECT sold%", "plans, total_plan_time, shared_blks_hit")
    assert 1 <= plans < 20 <= pages
    assert planning > 0
    admin.execute("SET aurora_query_memory = '1MB'")
    admin.execute("SELECT repeat(n::text, 50) FROM generate_series(1, 20000) n ORDER BY 1 OFFSET 19999")
    assert counted(admin, "SELECT repeat%", "temp_blks_written > 100") == [(True,)]


def test_every_way_to_run_a_statement_shares_one_row(served, admin):
    admin.execute("INSERT INTO items (id) VALUES (1), (2)")
    admin.execute("SELECT id FROM items WHERE id >= 1")
    admin.execute("SELECT id FROM items WHERE id >= %s", [1])
    admin.execute("SELECT id FROM items WHERE id >= %b", [1], prepare=True)
    admin.execute("PREPARE above AS SELECT id FROM items WHERE id >= $1; EXECUTE above(1); DEALLOCATE above")

    async def in_parts():
        connection = await asyncpg.connect(served.url)
        # The portal is closed before its last row.
        await connection.fetchrow("SELECT id FROM items WHERE id >= $1", 1)
        await connection.close()

    asyncio.run(in_parts())
    assert counted(admin, "%id >=%", "query, calls") == [("SELECT id FROM items WHERE id >= $1", 5)]
    assert counted(admin, "%above%") == []


def test_no_call_of_concurrent_clients_is_lost(served, admin):
    def work(client):
        with connect(served.url) as connection:
            for key in range(100):
                connection.execute(f"INSERT INTO items (id) VALUES ({100 * client + key})")

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(work, range(4)))
    assert counted(admin) == [("INSERT INTO items (id) VALUES ($1)", 400, 400)]


def test_mysql_statements_have_question_marks(served, admin):
    port = urlsplit(served.announced["mysql_url"]).port
    with mysql.connector.connect(
        host="127.0.0.1", port=port, user="admin", database="aurora", autocommit=True, use_pure=True
    ) as client:
        plain, prepared = client.cursor(buffered=True), client.cursor(prepared=True)
        plain.execute("INSERT INTO items (id, name) VALUES (1, 'a\\'b')")
        plain.execute('insert into `items` (id, name) values (-2, "b")')
        prepared.execute("INSERT INTO items (id, name) VALUES (?, ?)", [3, "c"])
        plain.execute("SELECT id FROM items WHERE name <> X'61' ORDER BY 1 LIMIT 1, 5")
        plain.execute("CREATE USER 'eve'@'%' IDENTIFIED BY 'hunter2'")
        plain.execute("SELECT query, calls FROM pg_catalog.aurora_stat_statements WHERE query LIKE 'INSERT%'")
        assert plain.fetchall() == [("INSERT INTO items (id, name) VALUES (?, ?)", 3)]
    assert counted(admin, "SELECT id%") == [("SELECT id FROM items WHERE name <> ? ORDER BY 1 LIMIT ?, ?", 1, 2)]
    assert counted(admin, "CREATE%") == [("CREATE USER 'eve'@'%' IDENTIFIED BY ?", 1, 0)]


@pytest.mark.parametrize(
    "statement",
    [
        "ALTER ROLE bob PASSWORD 'hunter2'",
        "ALTER ROLE bob PASSWORD $x$hunter2$x$ -- it was hunter2",
        "DO $$ BEGIN EXECUTE 'ALTER ROLE bob PASSWORD ''hunter2'''; END $$",
        "DO $$ BEGIN ALTER ROLE bob PASSWORD 'hunter2'; END $$",
        "SET app.key = hunter2",
        "SET SESSION app.a.b TO hunter2",
        'ALTER ROLE bob SET "app.key" = hunter2',
        "SET app.key = a, hunter2",
        "EXPLAIN SELECT 'hunter2'",
    ],
)
def test_the_text_has_no_password(admin, statement):
    admin.execute(statement)
    [(text, calls, _)] = counted(admin)
    assert "hunter2" not in text
    assert calls == 1


@pytest.mark.parametrize(
    "statement",
    [
        "SELECT definer FROM (SELECT 'a' AS definer) t WHERE definer = 'hunter2'",
        "SELECT 1 /*!99999 , 'hunter2' */ + 1",
        "CREATE PROCEDURE p() BEGIN DROP USER u; SELECT 1, 'hunter2'; END",
    ],
)
def test_a_value_of_mysql_is_not_kept_as_an_account_or_a_comment(statement):
    with au.open(memory=True) as db:
        db.sql(statement, dialect="mysql")
        [(text,)] = db.sql("SELECT query FROM aurora_stat_statements")
    assert "hunter2" not in text


def test_only_permitted_roles_see_the_text_of_others_and_reset(served, admin):
    query = "SELECT query, queryid IS NULL FROM pg_stat_statements WHERE userid = 'bob'::regrole"
    ask(served.url, "SELECT 1 AS of_bob", user="bob")
    with connect(served.url, user="ann") as ann:
        assert ann.execute(query).fetchall() == [(HIDDEN, True)]
        admin.execute("GRANT pg_read_all_stats TO ann")
        assert ann.execute(query).fetchall() == [("SELECT $1 AS of_bob", False)]
        for function in ("pg_stat_statements_reset", "aurora_stat_statements_reset"):
            with pytest.raises(errors.InsufficientPrivilege):
                ann.execute(f"SELECT {function}()")
        admin.execute("GRANT EXECUTE ON FUNCTION pg_stat_statements_reset TO ann")
        ann.execute("SELECT pg_stat_statements_reset(userid => 'bob'::regrole)")
        assert ann.execute(query).fetchall() == []
    assert counted(admin, "GRANT%") == [("GRANT pg_read_all_stats TO ann", 1, 0)]


def test_a_reset_removes_one_query_or_all(admin):
    admin.execute("SELECT 1 AS a; SELECT 1 AS b")
    [(before,)] = admin.execute("SELECT stats_reset FROM pg_stat_statements_info")
    admin.execute("SELECT pg_stat_statements_reset(0, dbid, queryid) FROM pg_stat_statements WHERE query LIKE '% AS a'")
    assert counted(admin) == [("SELECT $1 AS b", 1, 1)]
    admin.execute("SELECT pg_stat_statements_reset(); SELECT 1 AS a")
    assert counted(admin) == [("SELECT $1 AS a", 1, 1)]
    assert admin.execute("SELECT stats_reset FROM pg_stat_statements_info").fetchone()[0] > before


def test_a_query_id_is_the_same_in_every_process_and_release():
    with au.open(memory=True) as db:
        db.sql("SELECT 1")
        assert db.sql("SELECT queryid FROM aurora_stat_statements").to_list() == [(-8830551703179955569,)]


def test_rare_statements_are_evicted():
    with au.open(memory=True) as db, db.sql_session() as session:
        for _ in range(5):
            session.sql("SHOW timezone")
        for number in range(5100):
            session.sql(f"RESET app.n{number}")
        [(rows, frequent)] = db.sql("SELECT count(*), max(calls) FROM aurora_stat_statements")
        assert 4500 < rows <= 5000
        assert frequent == 5
        assert db.sql("SELECT dealloc FROM aurora_stat_statements_info").to_list() == [(1,)]


def test_the_python_api_counts_each_statement_once():
    with au.open(memory=True) as db:
        query = "SELECT n FROM generate_series(1, $1::int) n"
        assert len(list(db.sql(query, [3000]))) == 3000
        with db.transaction() as tx:
            tx.sql(query, [1])
        db.sql("DO $$ BEGIN PERFORM 1; END $$")
        assert sorted(db.sql("SELECT query, calls, rows FROM aurora_stat_statements")) == [
            ("DO $$ BEGIN PERFORM $1; END $$", 1, 0),
            ("SELECT n FROM generate_series($2, $1::int) n", 2, 3001),
        ]


def test_counting_can_be_turned_off(tmp_path):
    count = "SELECT count(*) FROM aurora_stat_statements"
    with serving(tmp_path / "cluster", "--trust", "--no-statement-stats") as served:
        assert [ask(served.url, count), ask(served.url, count)] == [0, 0]
    with au.open(memory=True) as db, running.serving(db, statement_stats=False) as served:
        assert [ask(served.url(), count), ask(served.url(), count)] == [0, 0]


def test_an_update_replaces_the_views_of_version_1_10():
    version = "SELECT extversion FROM pg_extension WHERE extname = 'pg_stat_statements'"
    with au.open(memory=True) as db:
        db.sql("CREATE SCHEMA ext")
        db.sql("CREATE EXTENSION pg_stat_statements SCHEMA ext")
        columns = db.sql("TABLE ext.pg_stat_statements").columns
        # Release 0.3 selected every column.
        db.sql("CREATE OR REPLACE VIEW ext.pg_stat_statements AS TABLE aurora_stat_statements")
        assert db.sql(version).to_list() == [("1.10",)]
        db.sql("ALTER EXTENSION pg_stat_statements UPDATE")
        assert db.sql(version).to_list() == [("1.12",)]
        assert db.sql("TABLE ext.pg_stat_statements").columns == columns


def test_the_views_belong_to_the_extension():
    with au.open(memory=True) as db, running.serving(db) as served, served.connect() as admin:
        for statement in ["CREATE SCHEMA ext", "CREATE ROLE app LOGIN", "GRANT CREATE ON DATABASE aurora TO app"]:
            admin.execute(statement)
        with pytest.raises(errors.InsufficientPrivilege):
            ask(served.url(), "CREATE EXTENSION pg_stat_statements", user="app")
        with pytest.raises(errors.UndefinedTable):
            admin.execute("TABLE pg_stat_statements")
        admin.execute("CREATE EXTENSION pg_stat_statements")
        admin.execute("CREATE VIEW slowest AS SELECT query FROM pg_stat_statements ORDER BY total_exec_time DESC")
        admin.execute("ALTER EXTENSION pg_stat_statements SET SCHEMA ext")
        admin.execute("SELECT ext.pg_stat_statements_reset()")
        assert admin.execute("TABLE slowest").fetchall() == [("SELECT ext.pg_stat_statements_reset()",)]
        if postgres.find_programs() is not None:
            dump = served.run("pg_dump", "--schema-only").stdout
            assert "CREATE EXTENSION IF NOT EXISTS pg_stat_statements WITH SCHEMA ext" in dump
            assert "aurora_stat" not in dump
            admin.execute("CREATE DATABASE copy")
            assert served.run("psql", "--set=ON_ERROR_STOP=1", database="copy", input=dump).stderr == ""
        for statement in [
            "DROP VIEW ext.pg_stat_statements_info",
            "DROP FUNCTION ext.pg_stat_statements_reset",
            "DROP EXTENSION pg_stat_statements",
        ]:
            with pytest.raises(errors.DependentObjectsStillExist):
                admin.execute(statement)
        admin.execute("DROP EXTENSION pg_stat_statements CASCADE")
        admin.execute("DROP SCHEMA ext")
