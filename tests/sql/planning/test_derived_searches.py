"""Conditions that an index serves only once they are restated. Each reads few rows, and gives a full scan's answer."""

import json
from collections.abc import Iterator

import pytest

import aurora_engine as au
from tests.sql.planning.test_access_paths import FEW, analyzed, rows_read

POSTGRES_SETUP = [
    """CREATE TABLE t (id int PRIMARY KEY, hot int, a int, c char(8), s text, r real, n numeric(8, 2), ip inet,
        ok bool, state text, turn int)""",
    """INSERT INTO t SELECT n, CASE WHEN n % 10 > 0 THEN 0 ELSE n END, n / 4, 'c' || n, 's' || n, n / 10.0, n / 10.0,
        inet '10.0.0.0' + n, n < 4, CASE WHEN n > 900 THEN 'new' END, n FROM generate_series(1, 2000) n""",
    "INSERT INTO t (id, r, ip) VALUES (-1, '-0', '10.0.0.3/28'), (-2, 'NaN', '10.0.0.15/29'), (-3, 'inf', '::1')",
    *(f"CREATE INDEX ON t ({part})" for part in ("hot DESC", "a", "c", "s", "r", "n", "ip", "ok", "lower(trim(s))")),
    "CREATE INDEX ON t (turn) WHERE state IN ('new', 'retry')",
]
MYSQL_SETUP = [
    """CREATE TABLE m (id int PRIMARY KEY, s varchar(20), c char(8), p text, e enum('new', 'Done', 'busy'),
        n decimal(8, 2), at timestamp NULL, KEY (s), KEY (c), KEY (p(5)), KEY (e, n), KEY (n), KEY (at))""",
    "INSERT INTO m SELECT id, s, c, s, if(id < 4, 'new', 'done'), n, from_unixtime(id) FROM t WHERE id > 0",
    # In Berlin, the later of these two instants has the earlier local time.
    """INSERT INTO m VALUES (-1, 'S5', 'C5', 'S5', 'busy', -0.1, '2020-10-25 00:50'),
        (-2, 'é', 'é', 'é', 'busy', 0, '2020-10-25 01:10'), (-3, NULL, NULL, NULL, NULL, NULL, NULL)""",
]
POSTGRES_CONDITIONS = [
    *(f"hot = 0 AND hot {test}" for test in ("= 10", "> 0", "IN (10, 20)", "IS NULL")),
    *(f"hot IN (0, 10, 20) AND hot {test}" for test in ("IN (20, 30, NULL)", ">= 10", "BETWEEN 1 AND 10")),
    "id = 1 OR a = ANY (ARRAY(SELECT id FROM t WHERE id < 4))",
    "id = 1 OR a = (SELECT a FROM t WHERE id = 0)",
    """a < (SELECT a FROM t WHERE id = 501) OR a = (SELECT a FROM t WHERE id = 501) AND id < 501
    ORDER BY a DESC, id DESC LIMIT 5""",
    "(a, id) < (SELECT a, id FROM t WHERE id = 501) ORDER BY a DESC, id DESC LIMIT 5",
    "(a, id) < (SELECT a, id FROM t WHERE id = 0) ORDER BY a DESC, id DESC LIMIT 5",
    *("a < ANY ('{1, NULL, 2}')", "id >= ANY ('{1999, 1997}')", "a <= ANY ('{}')", "a > ANY (NULL::int[])"),
    *("s > ANY ('{s997, t}')", "r >= ANY ('{NaN, 199.9}')", "c <= ANY ('{c1, c10}')"),
    "(a, s) = (SELECT 1, 's5')",
    *("c LIKE 'c123%'", "c LIKE 'c123  %'", "c ~ '^c123 '", "s SIMILAR TO 's123?%' AND s > 's128'", "s ~ '^(s123)$'"),
    *("r < 0.3", "r <= 0.7", "r = 0.5", "r = 0.1", "r = 0", "r > 199.9", "r > 1e300"),
    *("n = 0.3::float8", "n > 199.7::float8"),
    *("ip << '10.0.0.0/28'", "ip <<= '10.0.0.5/28'", "cidr '::/64' >> ip", "ok <> false"),
    "state = 'new' OR state = 'retry' AND a > 5 ORDER BY turn LIMIT 1 FOR UPDATE SKIP LOCKED",
]
MYSQL_CONDITIONS = [
    *(
        f"{column} {test}"
        for column in "scp"
        for test in ("IS NULL", "= BINARY 'S5'", "= 'é' COLLATE utf8mb4_bin", "LIKE BINARY 's123%'", "= x'ff'")
    ),
    *("e = 'NEW'", "e = 'none'", "e IN ('new', 'BUSY', 'none', NULL)", "e <=> 'new'", "e <=> NULL", "e <=> 'none'"),
    "e = 'busy' ORDER BY n DESC LIMIT 1 FOR UPDATE SKIP LOCKED",
    *("n = '0.3'", "n <= '-0.1'", "row_count() < 9 AND id = last_insert_id()"),
]


@pytest.fixture(scope="module")
def db() -> Iterator[au.Cluster]:
    with au.open(memory=True) as db:
        for statement in POSTGRES_SETUP:
            db.sql(statement)
        for statement in MYSQL_SETUP:
            db.sql(statement, dialect="mysql")
        yield db


def assert_answer_of_full_scan(session: au.SqlSession, query: str) -> None:
    found = session.sql(query).to_text()
    session.sql("SET aurora_access_paths = 'off'")
    assert sorted(found, key=str) == sorted(session.sql(query).to_text(), key=str)


@pytest.mark.parametrize(
    "query",
    [
        *(f"SELECT * FROM t WHERE {condition}" for condition in POSTGRES_CONDITIONS),
        "SELECT * FROM t LEFT JOIN t u ON u.a = t.id WHERE u.id = 4 AND u.hot = 0 OR u.s = 's9'",
        "SELECT * FROM (SELECT lower(trim(s)) k, count(*) FROM t GROUP BY 1) v WHERE k = 's5'",
        "SELECT * FROM (SELECT id FROM t UNION ALL SELECT a FROM t) v WHERE id = (SELECT 5)",
        "SELECT bool_or(ok), bool_and(ok) FROM t",
    ],
)
def test_a_query_reads_few_rows(db, query):
    with db.sql_session() as session:
        assert rows_read(analyzed(session, query)) <= FEW
        assert_answer_of_full_scan(session, query)


@pytest.mark.parametrize(
    "query",
    [
        *(f"SELECT * FROM m WHERE {condition}" for condition in MYSQL_CONDITIONS),
        "SELECT * FROM m ORDER BY e, n LIMIT 6",
        "SELECT * FROM m ORDER BY e DESC, n DESC LIMIT 6",
        "SELECT min(at), max(at) FROM m",
        "SELECT k FROM (SELECT s, count(*) k FROM m GROUP BY s) v WHERE s = 's5'",
        "SELECT count(*) FROM (SELECT s FROM m UNION SELECT s FROM m) v WHERE s = 's5'",
        "SELECT * FROM (SELECT s, rank() OVER (PARTITION BY s ORDER BY id) k FROM m) v WHERE s IN ('s5', 'e')",
    ],
)
def test_a_mysql_query_reads_few_rows(db, query):
    with db.sql_session(dialect="mysql") as session:
        session.sql("SELECT last_insert_id(7)").to_list()
        [[plan]] = session.sql(f"EXPLAIN ANALYZE FORMAT=JSON {query}").to_text()
        assert rows_read(json.loads(plan)[0]["Plan"]) <= FEW
        assert_answer_of_full_scan(session, query)


@pytest.mark.parametrize("collation", ["0900_ai_ci", "0900_as_cs", "0900_bin", "general_ci", "unicode_ci", "bin"])
def test_a_search_in_utf8mb4_bin_ignores_trailing_spaces(db, collation):
    table = f"in_{collation}"
    with db.sql_session(dialect="mysql") as session:
        session.sql(f"CREATE TABLE {table} (id int PRIMARY KEY, s varchar(20) COLLATE utf8mb4_{collation}, KEY (s))")
        session.sql(f"INSERT INTO {table} SELECT id, s FROM t WHERE id > 9")
        session.sql(f"INSERT INTO {table} VALUES (1, 'a b'), (2, 'a b  '), (3, 'A b'), (4, 'a bc'), (5, NULL)")
        for value, expected in [("'a b'", [(1,), (2,)]), ("'a b '", [(1,), (2,)]), ("nullif('a', 'a')", [])]:
            query = f"SELECT id FROM {table} WHERE s = {value} COLLATE utf8mb4_bin"
            [[plan]] = session.sql(f"EXPLAIN ANALYZE FORMAT=JSON {query}").to_text()
            assert rows_read(json.loads(plan)[0]["Plan"]) <= FEW
            assert sorted(session.sql(query).to_list()) == expected


def test_one_plan_serves_equal_and_different_values_for_a_column(db):
    query = "SELECT count(*) FROM t WHERE a = $1 AND a = $2"
    with db.sql_session() as session:
        assert rows_read(analyzed(session, query, (1, 2))) == 0
        assert [session.sql(query, (1, other)).to_list() for other in (2, 1, 3)] == [[(0,)], [(4,)], [(0,)]]


def test_an_or_that_accepts_nulls_keeps_the_unmatched_rows_of_a_left_join(db):
    query = "SELECT count(*) FROM t LEFT JOIN t u ON u.a = t.id WHERE u.id = 4 OR t.id = 1999"
    assert db.sql(query).to_list() == [(2,)]


@pytest.mark.parametrize(
    "condition",
    [
        "id = 1 AND ((SELECT count(*) FROM t) > 1 OR a = (SELECT a FROM t))",
        "id = 1 AND (hot = 0 OR a = (SELECT a FROM t))",
        "id = 1 AND (hot = 0 OR a = (SELECT 1 / hot FROM t WHERE id = 1))",
        "id = 1 OR (SELECT hot FROM t WHERE id = 1) <> 0 AND a = 10 / (SELECT hot FROM t WHERE id = 1)",
        "id = 0 AND (a, id) < (SELECT a, id FROM t) UNION ALL SELECT 1",
    ],
)
def test_a_guarded_subquery_does_not_run(db, condition):
    assert db.sql(f"SELECT id FROM t WHERE {condition}").to_list() == [(1,)]


def test_an_exact_comparison_does_not_split_a_partition(db):
    query = "SELECT k FROM (SELECT s, count(*) OVER (PARTITION BY s) k FROM m) v WHERE s = BINARY 's5'"
    assert db.sql(query, dialect="mysql").to_list() == [(2,)]


def test_the_latest_local_time_follows_the_time_zone(db):
    with db.sql_session(dialect="mysql") as session:
        for zone, time in [("+02:00", "03:10"), ("Europe/Berlin", "02:50")]:
            session.sql(f"SET time_zone = '{zone}'")
            assert session.sql("SELECT max(at) FROM m").to_text() == [(f"2020-10-25 {time}:00",)]


def test_a_change_finds_the_row_of_the_last_insert_id(db):
    with db.sql_session(dialect="mysql", autocommit=False) as session:
        for key in (7, 8):
            session.sql(f"SELECT last_insert_id({key})").to_list()
            session.sql("UPDATE m SET s = 'last' WHERE id = last_insert_id()")
        assert session.sql("SELECT id FROM m WHERE s = 'last' ORDER BY id").to_list() == [(7,), (8,)]
        session.rollback()


@pytest.mark.parametrize(
    "condition",
    [
        "hot IN (0, 10, 20) AND hot > 10.5",
        "a < (SELECT a FROM t WHERE id = o.id) OR id = (SELECT o.id + 99)",
        "(a, id) < (SELECT a, id FROM t WHERE id = o.id)",
        "(a, s) >= (SELECT a, s FROM t WHERE id = o.id)",
        "id = 1 OR a = ANY (ARRAY(SELECT a FROM t WHERE id = o.id))",
    ],
)
def test_a_search_follows_the_outer_row(db, condition):
    query = f"SELECT o.id, (SELECT sum(id) FROM t WHERE {condition}) FROM (VALUES (9), (0), (-1), (50)) o (id)"
    with db.sql_session() as session:
        assert_answer_of_full_scan(session, query)
