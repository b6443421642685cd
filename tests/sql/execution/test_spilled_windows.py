"""Window functions and IN subqueries give the same answers beyond the memory limit as within it."""

from collections.abc import Iterator

import pytest

import aurora_engine as au

ROWS = 2000
SMALL_MEMORY = "SET aurora_query_memory = '64kB'"


@pytest.fixture(scope="module")
def db() -> Iterator[au.Cluster]:
    with au.open(memory=True) as db:
        db.sql("CREATE TABLE t (id int PRIMARY KEY, x int, name text)")
        db.sql(f"INSERT INTO t SELECT n, nullif(n * 7 % 701, 5), 'name ' || n FROM generate_series(1, {ROWS}) n")
        yield db


def assert_same_when_spilled(db: au.Cluster, query: str) -> None:
    with db.sql_session() as session:
        expected = list(session.sql(query))
        session.sql(SMALL_MEMORY)
        assert expected
        assert list(session.sql(query)) == expected


@pytest.mark.parametrize(
    "window",
    [
        "",
        "ORDER BY x",
        "ORDER BY id / 900",
        # Small partitions come before and after a large one.
        "PARTITION BY CASE WHEN id BETWEEN 50 AND 1900 THEN 50 ELSE id END ORDER BY x DESC",
        "ORDER BY x ROWS BETWEEN 2 PRECEDING AND 1 FOLLOWING EXCLUDE CURRENT ROW",
        "ORDER BY x DESC RANGE BETWEEN 1 PRECEDING AND 2 FOLLOWING EXCLUDE TIES",
        "ORDER BY x GROUPS BETWEEN 1 FOLLOWING AND 2 FOLLOWING",
    ],
)
def test_a_partition_may_exceed_the_limit(db, window):
    calls = [
        *("row_number()", "rank()", "dense_rank()", "percent_rank()", "cume_dist()", "ntile(7)"),
        *("lag(name)", "lead(id, 900, -1)", "lag(id, x)", "first_value(name)", "last_value(id)", "nth_value(id, 3)"),
        *("count(*)", "sum(x)", "avg(id / 3.0)", "max(name) FILTER (WHERE id % 5 = 0)"),
    ]
    columns = ", ".join(f"{call} OVER w" for call in calls)
    assert_same_when_spilled(db, f"SELECT id, {columns} FROM t WINDOW w AS ({window})")


@pytest.mark.parametrize(
    "query",
    [
        "SELECT row_number() OVER (), count(*) OVER () FROM generate_series(1, 5000)",
        "SELECT id, rank() OVER (ORDER BY x), lag(id) OVER (ORDER BY name), sum(x) OVER () FROM t ORDER BY id",
        "SELECT (SELECT sum(x + n) OVER (ORDER BY name) FROM t OFFSET 1500 LIMIT 1) FROM generate_series(1, 3) n",
    ],
    ids=["no columns", "several windows", "restarted"],
)
def test_windows_spill_in_any_plan(db, query):
    assert_same_when_spilled(db, query)


@pytest.mark.parametrize(
    "condition",
    [
        "id NOT IN (SELECT id * 2 - 2000 FROM t)",
        "x IN (SELECT (2000 - id) / 2 * 3 FROM t)",
        "id NOT IN (SELECT nullif(id, 1999) FROM t)",
        "id::numeric IN (SELECT id * 0.750 FROM t)",
        "(x, name) IN (SELECT nullif(x, 9), name FROM t WHERE id % 3 > 0)",
    ],
)
def test_the_rows_of_a_subquery_may_exceed_the_limit(db, condition):
    assert_same_when_spilled(db, f"SELECT id, {condition} FROM t ORDER BY id")
    assert_same_when_spilled(db, f"SELECT count(*), sum(id) FROM t WHERE {condition}")


def test_a_backfill_and_a_purge(db):
    with db.sql_session() as session:
        session.sql("CREATE TABLE u AS SELECT id, 0 AS n FROM t")
        session.sql(SMALL_MEMORY)
        numbered = "SELECT id, row_number() OVER (ORDER BY id DESC) n FROM u"
        session.sql(f"WITH s AS MATERIALIZED ({numbered}) UPDATE u SET n = s.n FROM s WHERE s.id = u.id")
        session.sql("DELETE FROM u WHERE id NOT IN (SELECT id FROM t WHERE id % 10 > 0)")
        expected = [(key, ROWS + 1 - key) for key in range(1, ROWS + 1) if key % 10]
        assert list(session.sql("SELECT id, n FROM u ORDER BY id")) == expected
