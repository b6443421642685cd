"""Statements that differ only in their literals share a plan, and still get their own answers."""

import datetime as dt
import functools
import uuid
from decimal import Decimal

import psycopg
import psycopg2
import pytest

import aurora_engine as au
from tests.sql import access_generator, case_files, generator, postgres
from tests.sql.language import test_generated
from tests.support import count

ROWS = 3000
DAY = dt.date(2024, 1, 1)
FILL = f"""
    CREATE EXTENSION pg_stat_statements;
    CREATE TABLE orders (id int PRIMARY KEY, customer int, email text UNIQUE, day date, total numeric, token uuid);
    CREATE INDEX ON orders (customer, day);
    CREATE INDEX ON orders (token);
    CREATE TABLE customers (id int PRIMARY KEY, name text);
    INSERT INTO orders
        SELECT n, n % 500, n || '@example.com', date '{DAY}' + n % 90, n / 4.0, lpad(to_hex(n), 32, '0')::uuid
        FROM generate_series(1, {ROWS}) n;
    INSERT INTO customers SELECT n, 'name ' || n FROM generate_series(0, 499) n;
"""
STATEMENTS = {
    "SELECT id FROM orders WHERE email = %s LIMIT 21": lambda n: [f"{n}@example.com"],
    "SELECT id FROM orders WHERE token = %s::uuid": lambda n: [str(uuid.UUID(int=n))],
    "SELECT id, 7 FROM orders WHERE customer = %s AND day >= %s ORDER BY 2, 1 DESC": lambda n: [
        n,
        DAY + dt.timedelta(n),
    ],
    "SELECT id %% 2, count(*) FROM orders WHERE id BETWEEN %s AND %s GROUP BY id %% 2 ORDER BY 1": lambda n: [n, 2 * n],
    "SELECT DISTINCT customer FROM orders WHERE email IN (%s, %s) ORDER BY 1": lambda n: [f"{n}@example.com", "x"],
    "SELECT name, total FROM orders o JOIN customers c ON c.id = customer WHERE o.id = %s": lambda n: [n],
    "SELECT total + %s FROM orders WHERE id = %s AND total > %s": lambda n: [Decimal(n) / 8 + Decimal("0.0"), n, 0.5],
}


@pytest.fixture(scope="module")
def cursor(served_module):
    with served_module.connect() as admin:
        admin.execute(FILL)
        connection = psycopg2.connect(admin.info.dsn, password=admin.info.password)
    connection.autocommit = True
    yield connection.cursor()
    connection.close()


def plans_made(cursor) -> int:
    cursor.execute("SELECT sum(plans) FROM pg_stat_statements WHERE query LIKE '%orders%'")
    return cursor.fetchone()[0]


@pytest.mark.parametrize("statement", STATEMENTS)
def test_a_short_query_is_planned_once_for_all_its_literals(served_module, cursor, statement):
    cursor.execute("SELECT pg_stat_statements_reset()")
    answers = {}
    for n in range(1, 31):
        cursor.execute(statement, STATEMENTS[statement](n))
        answers[cursor.query.decode()] = cursor.fetchall()
    assert plans_made(cursor) <= 3
    assert any(answers.values())
    for text, rows in answers.items():
        assert rows == served_module.db.sql(text).to_list(), text


@pytest.mark.parametrize("seed", range(int(count(quick=1, full=12))))
@pytest.mark.parametrize(
    "script",
    [generator.script, lambda seed, n: access_generator.PostgresStatements(seed).script(n)],
    ids=["any", "indexed"],
)
def test_generated_statements_get_the_answers_of_the_library_which_keeps_their_literals(connection, script, seed):
    connection.prepare_threshold = None
    with au.open(memory=True) as db, db.sql_session() as session:
        engines = {
            "library": functools.partial(case_files.ask_engine, session),
            "server": postgres.Session(connection).ask,
        }
        test_generated.compare(engines, script(seed, 100), test_generated.EXPECTED_ERRORS)


@pytest.mark.parametrize(
    "statement",
    [
        "SELECT -id, id FROM orders WHERE id < 5 ORDER BY (SELECT 1 WHERE id > 0), 1",
        "SELECT -id AS where, id FROM orders WHERE id < 5 GROUP BY id ORDER BY count(*) FILTER (WHERE id > 0), 1",
        "SELECT DISTINCT ON ((SELECT 1 WHERE id > 0), 2) 7, id % 2 FROM orders WHERE id < 5",
        "SELECT id FROM orders WHERE id IN (SELECT -id + 9 FROM orders WHERE id < 5 ORDER BY 1 LIMIT 1) AND id > 2",
        "SELECT email FROM orders WHERE id < 9 AND email <> 'it''s' AND email < '3' || '@' ORDER BY 1 OFFSET 1",
        "SELECT id FROM orders WHERE id = 4 AND to_jsonb(orders) ->> 'id' = '4' AND to_jsonb(orders) @> '{}'",
        "SELECT total * 1.50, -0.0, 12345678901234567890123456789012.5 FROM orders WHERE id = 3",
    ],
)
def test_literals_that_name_a_column_or_belong_to_an_expression_keep_their_meaning(served_module, cursor, statement):
    cursor.execute(statement)
    assert repr(cursor.fetchall()) == repr(served_module.db.sql(statement).to_list()) != "[]"


def test_the_condition_of_a_conflict_still_names_its_partial_index(connection):
    connection.execute("CREATE TABLE t (a int, b int, n int); CREATE UNIQUE INDEX ON t ((a % 2)) WHERE b = 3")
    for a in (1, 3, 5):
        connection.execute(f"INSERT INTO t VALUES ({a}, 3, 0) ON CONFLICT ((a % 2)) WHERE b = 3 DO UPDATE SET n = {a}")
    assert connection.execute("TABLE t").fetchall() == [(1, 3, 5)]


def test_a_change_with_decimals_and_dates_is_planned_once(cursor):
    cursor.execute("SELECT pg_stat_statements_reset(); BEGIN")
    for n in range(1, 31):
        values = [Decimal(f"{n}.25"), DAY - dt.timedelta(n), f"{n}@example.com"]
        cursor.execute("UPDATE orders SET total = total - %s, day = %s WHERE email = %s RETURNING total, day", values)
        assert cursor.fetchall() == [(Decimal(n) / 4 - values[0], values[1])]
    cursor.execute("ROLLBACK")
    assert plans_made(cursor) <= 3


@pytest.mark.parametrize("end", ["ORDER BY id", "LIMIT 3"])
def test_a_literal_stays_where_an_index_needs_it(connection, end):
    connection.execute("CREATE EXTENSION pg_stat_statements; CREATE TABLE wide (id int PRIMARY KEY, filler text)")
    connection.execute("INSERT INTO wide SELECT n, repeat('x', 100) FROM generate_series(1, 60000) n")
    connection.execute("CREATE INDEX by_rest ON wide ((id % 20000))")
    for rest in (1, 2, 3):
        found = connection.execute(f"SELECT id FROM wide WHERE id % 20000 = {rest} {end}").fetchall()
        assert found == [(rest,), (rest + 20000,), (rest + 40000,)]
    used = connection.execute("SELECT idx_scan FROM pg_stat_user_indexes WHERE indexrelname = 'by_rest'")
    assert used.fetchone() == (3,)


def test_a_string_is_read_as_each_type_that_it_meets(connection):
    connection.execute(
        "CREATE TABLE t AS SELECT true AS open, date '2024-01-01' AS d, timestamp '2024-01-05 06:00' AS ts"
    )
    assert connection.execute("SELECT * FROM t WHERE open AND '2024-01-05 12:00' BETWEEN d AND ts").fetchall() == []


def test_one_costly_value_does_not_end_the_sharing_of_a_plan(connection):
    connection.execute("CREATE EXTENSION pg_stat_statements")
    connection.execute("CREATE TABLE t AS SELECT n, greatest(201 - n, 0) AS k FROM generate_series(1, 70000) n")
    connection.execute("CREATE INDEX ON t (k)")
    connection.execute("SELECT sum(n) FROM t WHERE k = 0")
    for k in range(1, 201):
        assert connection.execute(f"SELECT sum(n) FROM t WHERE k = {k}").fetchone() == (201 - k,)
    (plans,) = connection.execute("SELECT plans FROM pg_stat_statements WHERE query LIKE 'SELECT sum%'").fetchone()
    assert 50 < plans < 100


def test_a_new_statement_with_literals_reports_lost_temporary_tables(served, connection):
    connection.execute("CREATE TABLE t (id int PRIMARY KEY)")
    served.db.snapshot("before")
    connection.execute("CREATE TEMP TABLE t (id int PRIMARY KEY)")
    served.db.backtrack(to="before")
    with pytest.raises(psycopg.OperationalError, match="lost its temporary objects"):
        connection.execute("INSERT INTO t VALUES (1)")
    assert served.db.sql("TABLE t").to_list() == []
