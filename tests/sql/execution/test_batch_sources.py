"""A shared WITH query, a DISTINCT and a table of groups give morsels, with the rows that they give one by one."""

import pytest

import aurora_engine as au
from tests.sql.execution.batch_tables import (
    FACTS,
    answer,
    assert_same_on_all_paths,
    filled_cluster,
    listed,
    session_of,
)

MANY_BATCHES = {"query_memory": "512kB", "query_threads": 3}
NUMBERS = "SELECT n, n % 50 AS k, 'row ' || n % 700 AS name FROM generate_series(1, 9000) n"


@pytest.fixture(scope="module")
def db():
    with filled_cluster() as db:
        yield db


@pytest.mark.parametrize(
    "shared",
    [
        "SELECT id, k, name, any_scale FROM facts",
        "SELECT f.id, m.k, m.name, f.any_scale FROM facts f JOIN medium m ON m.id = f.k WHERE f.id / 3 <> 7",
        "SELECT id, k, name, any_scale FROM facts ORDER BY day, id",
        "SELECT id, id AS k, name, 1.50 AS any_scale FROM medium UNION ALL SELECT id, k, name, price FROM facts",
    ],
)
@pytest.mark.parametrize(
    "reader",
    [
        "SELECT * FROM s WHERE k > (SELECT avg(k) FROM s)",
        "SELECT id, name FROM s UNION ALL SELECT k, any_scale::text FROM s",
        "SELECT count(*), (SELECT count(*) FROM s) FROM s",
        "SELECT (SELECT name FROM s LIMIT 1), sum(id), max(name) FROM s",
        "SELECT count(*), sum(a.id * b.k), max(b.name) FROM s a JOIN s b ON a.id = b.k",
        "SELECT sum((SELECT b.id FROM s b WHERE b.id > a.id LIMIT 1)) FROM s a WHERE a.id % 100 = 0",
    ],
)
def test_the_readers_of_a_shared_query_get_all_its_rows(db, shared, reader):
    assert_same_on_all_paths(db, f"WITH s AS MATERIALIZED ({shared}) {reader}")


def test_a_shared_query_goes_on_in_a_file(db):
    # Its columns would take twice the memory.
    rows = "SELECT n, repeat('x', 100) || n AS body FROM generate_series(1, 9000) n"
    query = listed(f"WITH s AS ({rows}) SELECT n, right(body, 5), (SELECT sum(n) FROM s) FROM s")
    found = answer(db, query, batch_execution="force", query_memory="512kB")
    assert found == answer(db, query, batch_execution="off") is not None


@pytest.mark.parametrize(
    "query",
    [
        "WITH s AS MATERIALIZED (SELECT 1 / (id - 9) FROM facts) SELECT * FROM s LIMIT 3",
        """WITH RECURSIVE r (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r),
            s AS MATERIALIZED (SELECT n FROM r JOIN small ON id = n) SELECT * FROM s LIMIT 3""",
        """WITH RECURSIVE r (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r)
            SELECT * FROM (SELECT DISTINCT n % 5 FROM r) d LIMIT 5""",
        # The search of the subquery collects all rows after some runs, and goes on without them after the error.
        """WITH s AS MATERIALIZED (SELECT id % 2 AS odd, 1 / (id - 100) AS x FROM facts)
            SELECT (SELECT x FROM s WHERE odd = m.id % 2 AND x < m.id LIMIT 1) FROM medium m""",
    ],
)
def test_rows_that_are_not_needed_are_not_computed(db, query):
    assert answer(db, query, batch_execution="force") == answer(db, query, batch_execution="off") is not None


@pytest.mark.parametrize("offset", [0, 5000])
def test_a_limit_does_not_wait_for_the_rest_of_a_selective_join(offset):
    # Only the first left row has partners, and trying all others would take minutes.
    pairs = "SELECT b.id FROM t a JOIN t b ON a.k = b.k WHERE a.id <= 1 OR b.id < a.k"
    query = f"WITH w AS ({pairs}) (SELECT 1 FROM w OFFSET {offset} LIMIT 1) UNION ALL (SELECT 2 FROM w LIMIT 1)"
    with au.open(memory=True) as db:
        db.sql("CREATE TABLE t (id int PRIMARY KEY, k int)")
        db.insert_many("t", [(n, 0) for n in range(1, 200_000)])
        db.sql("ANALYZE")
        assert answer(db, query, query_threads=2) == ["(1)", "(2)"]


def test_a_volatile_shared_query_runs_once(db):
    db.sql("CREATE SEQUENCE calls")
    query = "WITH s AS (SELECT nextval('calls') n FROM facts) SELECT max(n), (SELECT count(*) FROM s) FROM s"
    assert answer(db, query, batch_execution="force") == [f"({FACTS},{FACTS})"]


def test_a_cursor_keeps_its_place_in_a_shared_query(db):
    query = "WITH s AS (SELECT id FROM facts) SELECT id FROM s UNION ALL SELECT -id FROM s"
    with session_of(db, batch_execution="force", **MANY_BATCHES) as session:
        session.sql("BEGIN")
        session.sql(f"DECLARE c CURSOR FOR {query}")
        found = [n for count in (3, 200, "ALL") for (n,) in session.sql(f"FETCH {count} c")]
        session.sql("ROLLBACK")
    assert found == [*range(1, FACTS + 1), *range(-1, -FACTS - 1, -1)]


@pytest.mark.parametrize(
    "query",
    [
        "SELECT DISTINCT f.any_scale, m.name FROM facts f JOIN medium m USING (k)",
        'SELECT id % 400, name, ratio FROM facts UNION SELECT k, folded COLLATE "C", ratio FROM medium',
        f"SELECT DISTINCT name, k % 4 FROM ({NUMBERS}) n",
        "SELECT DISTINCT ON (k) k, id FROM facts",
        "SELECT DISTINCT day, code FROM facts ORDER BY code DESC, day",
        "SELECT (SELECT count(*) FROM (SELECT DISTINCT s.k, m.flag FROM medium m WHERE m.id > s.id) d) FROM small s",
    ],
)
def test_distinct_keeps_the_first_rows_in_their_order(db, query):
    assert_same_on_all_paths(db, query)


@pytest.mark.parametrize("keys", ["id / 2", "name, k", "ROLLUP (code, day)"])
@pytest.mark.parametrize(
    "calls",
    [
        "count(*), sum(k), sum(price), max(name), count(DISTINCT k)",
        "sum(wide), sum(any_scale), sum(huge), avg(price), sum(k) FILTER (WHERE flag), sum(ratio)",
    ],
)
def test_groups_go_on_in_batches(db, keys, calls):
    key = keys.removeprefix("ROLLUP (").removesuffix(")")
    query = listed(f"SELECT {key}, grouping({key}), {calls} FROM facts GROUP BY {keys} HAVING count(*) < 99")
    expected = answer(db, query, batch_execution="off", parallel_query="off")
    rows = answer(db, query, batch_execution="force", parallel_query="off", query_memory="8MB")
    assert sorted(rows) == sorted(expected) != []


@pytest.mark.parametrize(
    "source",
    [
        f"WITH s AS MATERIALIZED ({NUMBERS}) SELECT * FROM s",
        f"SELECT DISTINCT * FROM ({NUMBERS}) n",
        f"SELECT n, count(*) k, max(name) AS name FROM ({NUMBERS}) n WHERE n < 2000 GROUP BY n",
    ],
)
def test_groups_above_spill_alike_on_any_number_of_threads(db, source):
    query = f"SELECT n + 1, sum(k), max(name) FROM ({source}) s GROUP BY 1"
    small = {"batch_execution": "force", "query_memory": "900kB"}
    assert answer(db, query, query_threads=8, **small) == answer(db, query, query_threads=1, **small) is not None


def test_an_error_in_a_shared_query_reaches_its_reader(db):
    query = "WITH s AS (SELECT 1 / (id - 99) x FROM facts) SELECT sum(x), (SELECT max(x) FROM s) FROM s"
    with session_of(db, batch_execution="force") as session, pytest.raises(au.SqlError, match="division by zero"):
        session.sql(query).to_list()
