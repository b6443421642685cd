"""The plans of costly queries: the order of joins, skewed keys, groups in two stages and shared WITH queries."""

import re
from collections.abc import Iterator

import duckdb
import pytest

import aurora_engine as au
from benches import star
from benches.tpch_sql import same_rows
from tests.sql.planning.test_access_paths import analyzed, operators

ROWS = 20_000
SETUP = [
    "CREATE TABLE facts (id int PRIMARY KEY, shop int, item int, day int, units int, price numeric(8, 2), note text)",
    # Shop 0 has half of the rows, item is often null, and each day fills more than a leaf.
    f"""INSERT INTO facts SELECT n, CASE WHEN n % 2 = 0 THEN 0 ELSE n % 199 END, CASE WHEN n % 5 > 0 THEN n % 301 END,
        n / 250, nullif(n % 7, 0), n % 1000 / 4.0, repeat('x', 200) FROM generate_series(1, {ROWS}) n""",
    "CREATE TABLE shops (id int PRIMARY KEY, name text, region int)",
    "INSERT INTO shops SELECT n, 'shop ' || n, n % 10 FROM generate_series(0, 209) n",
    "CREATE TABLE items (id int PRIMARY KEY, kind int)",
    "INSERT INTO items SELECT n, n % 4 FROM generate_series(0, 300) n",
    "CREATE TABLE regions (id int PRIMARY KEY, name text)",
    "INSERT INTO regions SELECT n, 'region ' || n FROM generate_series(0, 9) n",
]


@pytest.fixture(scope="module")
def db() -> Iterator[au.Cluster]:
    with au.open(memory=True) as db:
        for statement in SETUP:
            db.sql(statement)
        yield db


@pytest.fixture
def session(db) -> Iterator[au.SqlSession]:
    with db.sql_session() as session:
        yield session


def plan(session: au.SqlSession, query: str) -> str:
    return "\n".join(line for (line,) in session.sql(f"EXPLAIN {query}"))


def checked_plan(session: au.SqlSession, query: str) -> str:
    """The plan of a query, whose rows must be those of the plan without any choice."""
    text, rows = plan(session, query), session.sql(query).to_text()
    session.sql("SET aurora_access_paths = off")
    assert rows
    assert sorted(rows, key=repr) == sorted(session.sql(query).to_text(), key=repr)
    session.sql("RESET aurora_access_paths")
    return text


def estimate(session: au.SqlSession, query: str) -> int:
    return int(re.findall(r"estimated rows=(\d+)", plan(session, query))[0])


@pytest.mark.parametrize(
    ("query", "rows"),
    [
        ("SELECT 1 FROM facts JOIN shops s ON s.id = shop WHERE name = 'shop 0'", 10_050),
        ("SELECT 1 FROM facts JOIN shops s ON s.id = shop WHERE name = 'shop 5'", 50),
        ("SELECT 1 FROM facts a JOIN facts b USING (shop)", 101_500_000),
        ("SELECT 1 FROM facts WHERE units > 0 GROUP BY day", 81),
        ("SELECT 1 FROM shops GROUP BY id, name, region", 210),
        ("SELECT 1 FROM facts JOIN shops s ON s.id = shop GROUP BY s.id, name", 199),
        ("SELECT 1 FROM (SELECT shop FROM facts LIMIT 20000) f WHERE shop = 0", 10_050),
    ],
)
def test_estimates_see_common_values_and_runs(session, query, rows):
    assert rows / 1.6 <= estimate(session, query) <= rows * 1.6


@pytest.mark.parametrize(
    ("key", "groups"),
    [
        ("id % 3", 3),
        ("price > 100", 2),
        ("CASE WHEN price < 10 THEN 'low' WHEN price < 100 THEN 'middle' ELSE 'high' END", 3),
        ("extract(month FROM date '2020-01-01' + id)", 12),
        ("extract(dow FROM date '2020-01-01' + id)::int", 7),
    ],
)
def test_the_form_of_a_computed_key_limits_its_groups(session, key, groups):
    query = f"SELECT {key} FROM facts GROUP BY 1"
    assert estimate(session, query) == len(list(session.sql(query))) == groups


def test_a_large_divisor_does_not_raise_the_estimate_of_the_groups(session):
    assert estimate(session, "SELECT units % 1000000 FROM facts GROUP BY 1") < 100


def test_a_cube_of_computed_keys_starts_from_the_groups_of_all_keys(session):
    query = "SELECT count(*) FROM facts GROUP BY CUBE (units, id % 2, shop % 3, item % 2, price > 100)"
    assert checked_plan(session, query).count("HashAggregate") == 2


def test_a_table_is_filtered_by_its_own_dimension_before_it_filters_the_facts(session):
    query = """SELECT facts.id FROM facts JOIN shops s ON s.id = shop JOIN regions r ON r.id = region
        JOIN items i ON i.id = item WHERE r.name = 'region 3'"""
    assert re.findall(r"Scan on (\w+)", checked_plan(session, query))[0] == "facts"
    scans = {scan.get("Relation Name"): scan for scan in operators(analyzed(session, query))}
    assert scans["facts"]["Actual Rows"] < ROWS / 10


def test_a_semi_join_comes_before_the_join_that_multiplies_its_rows(session):
    query = """SELECT facts.id FROM facts JOIN shops s ON s.region = units
        WHERE EXISTS (SELECT FROM items WHERE items.id - 200 = s.id
            AND items.id BETWEEN 201 AND 203 AND kind + 5 > s.region)"""
    assert re.findall(r"Hash (?:Semi )?Join", checked_plan(session, query)) == ["Hash Join", "Hash Semi Join"]


def test_few_rows_look_up_a_subquery_whose_scans_no_filter_can_spare(session):
    query = """SELECT id FROM items s WHERE id < 280 AND EXISTS (
        SELECT FROM facts a WHERE a.id = s.id AND EXISTS (SELECT FROM facts b WHERE b.id = a.item AND b.units > 1))"""
    assert "Seq Scan on facts" not in checked_plan(session, query)


def test_columns_that_are_all_equal_give_each_join_one_key(session):
    query = """SELECT a.id FROM facts a, facts b, facts c WHERE a.id = b.id AND b.id = c.id AND c.id = a.id
        AND a.units < c.units + b.day"""
    assert [" AND " in keys for keys in re.findall("Hash Cond: .*", checked_plan(session, query))] == [False, False]


def test_two_columns_of_one_table_stay_equal_through_another(session):
    query = """SELECT facts.id FROM facts, items i, shops s
        WHERE shop = i.id AND item = i.id AND s.id = shop AND s.id = item"""
    assert "Join" in checked_plan(session, query)


@pytest.mark.parametrize("count", [12, 30])
def test_many_tables_are_joined_with_or_without_the_search(session, count):
    joins = " ".join(f"JOIN items i{n} ON i{n}.id = item + {n % 2}" for n in range(1, count))
    assert session.sql(f"SELECT count(*) FROM facts {joins} WHERE facts.day + 0 = 0").to_list() == [(200,)]


CALLS = "count(*), count(units), sum(units), sum(facts.id::int8), sum(price * 2), avg(units), avg(price), min(price)"


@pytest.mark.parametrize(
    "query",
    [
        f"SELECT region, {CALLS} FROM facts JOIN shops s ON s.id = shop WHERE day > 2 GROUP BY 1",
        f"SELECT name, {CALLS} FROM shops s LEFT JOIN facts ON s.id = shop AND day > 2 GROUP BY 1",
        f"SELECT kind, {CALLS} FROM facts LEFT JOIN items i ON i.id = item AND item > 9 GROUP BY 1",
        f"SELECT {CALLS}, max(day) FILTER (WHERE units = 1) FROM facts JOIN items i ON i.id = item",
        f"SELECT day, units, grouping(day, units), {CALLS} FROM facts GROUP BY CUBE (day, units)",
        f"SELECT day, {CALLS} FROM facts WHERE units * units <> units ^ 2 GROUP BY CUBE (day, units, note)",
    ],
)
def test_groups_in_two_stages_have_the_same_results(session, query):
    assert len(re.findall(r"Aggregate  \(", checked_plan(session, query))) == 2


@pytest.mark.parametrize(
    "query",
    [
        "SELECT region, count(DISTINCT day) FROM facts JOIN shops s ON s.id = shop GROUP BY 1",
        "SELECT region, sum(100 / shop) FROM facts JOIN shops s ON s.id = shop WHERE region > 0 GROUP BY 1",
        "SELECT name, count(coalesce(units, 1)) FROM shops s LEFT JOIN facts ON s.id = shop GROUP BY 1",
    ],
)
def test_groups_keep_one_stage_where_two_would_change_the_outcome(session, query):
    assert len(re.findall(r"Aggregate  \(", checked_plan(session, query))) == 1


@pytest.mark.parametrize(
    "query",
    [
        "SELECT id, (SELECT count(*) + 1 FROM facts WHERE shop = s.id) FROM shops s WHERE id BETWEEN 196 AND 200",
        "SELECT id, coalesce((SELECT sum(price) FROM facts WHERE shop = s.id), 0) FROM shops s WHERE id > 205",
        "SELECT id FROM shops s WHERE id > 196 AND (SELECT count(units) FROM facts WHERE shop = s.id) = 0",
        "SELECT id FROM shops s WHERE id < 4 AND (id = 1 OR (SELECT min(day) FROM facts WHERE shop = s.id) = 0)",
    ],
)
def test_a_correlated_aggregate_without_an_index_reads_its_table_once(session, query):
    assert "SubPlan" not in checked_plan(session, query)


def test_a_correlated_aggregate_does_not_fail_for_a_group_that_no_row_asks_for(session):
    query = "SELECT (SELECT max(100 / shop) FROM facts WHERE shop = s.id) FROM shops s WHERE id IN (1, 2, 4)"
    assert session.sql(query).to_list() == [(100,), (50,), (25,)]
    query = "SELECT id FROM shops s WHERE id IN (1, 2) AND (SELECT count(100 / shop) FROM facts WHERE shop = s.id) > 0"
    assert session.sql(query).to_list() == [(1,), (2,)]


@pytest.mark.parametrize("order", ["item, price DESC", "item DESC, units NULLS FIRST, note"])
def test_distinct_on_sorts_only_the_first_row_of_each_key(session, order):
    query = f"SELECT DISTINCT ON (item) item, id FROM facts ORDER BY {order}"
    checked_plan(session, query)
    assert [it["Actual Rows"] for it in operators(analyzed(session, query)) if it["Node Type"] == "Sort"] == [302]
    session.sql("SET aurora_query_memory = '64kB'")
    checked_plan(session, query)


DAILY = "WITH w AS (SELECT day, shop, sum(price) AS total, max(note) AS note FROM facts GROUP BY 1, 2)"


@pytest.mark.parametrize(
    "readers",
    [
        "SELECT a.total, b.total FROM w a JOIN w b USING (shop) WHERE a.day = 3 AND b.day = 4 AND b.total > 5",
        "SELECT a.total, b.total FROM w a LEFT JOIN w b ON b.shop = a.shop AND b.day = 4 WHERE a.day = 3",
        "SELECT total FROM w WHERE day = 3 AND total > (SELECT avg(total) FROM w WHERE day = 4)",
    ],
)
def test_a_shared_query_computes_only_what_its_readers_want(session, readers):
    shared = checked_plan(session, f"{DAILY} {readers}").partition("\nCTE 1")[2]
    assert "Filter: ((facts.day = " in shared
    assert "note" not in shared


@pytest.mark.parametrize(
    "readers",
    [
        "SELECT count(*) FROM w a JOIN w b USING (shop) WHERE a.day = 3",
        "SELECT count(*) FROM w a LEFT JOIN w b ON b.shop = a.shop AND b.day = 4 AND a.day = 3",
        "SELECT count(*) FROM w a LEFT JOIN w b USING (shop) WHERE a.day = 3 AND b.day IS NULL",
        "SELECT count(*) FROM w a, (SELECT day FROM w ORDER BY day LIMIT 5) b WHERE a.day = 3 AND b.day = 4",
    ],
)
def test_a_shared_query_keeps_its_rows_for_a_reader_that_depends_on_all(session, readers):
    assert "Filter" not in checked_plan(session, f"{DAILY} {readers}").partition("\nCTE 1")[2]


def test_a_shared_query_does_not_overflow_on_rows_that_its_join_drops(session):
    doubled = "SELECT i.id * 100000000 AS big FROM items i JOIN regions r ON r.id = i.id"
    query = f"WITH w AS ({doubled}) SELECT count(*) FROM w a, w b WHERE a.big > 0 AND b.big > 100000000"
    assert session.sql(query).to_list() == [(72,)]


def test_a_shared_query_keeps_its_errors_and_effects(session):
    readers = "SELECT a.id FROM w a, w b WHERE a.id = 1 AND b.id = 2"
    with pytest.raises(au.SqlError, match="division by zero"):
        session.sql(f"WITH w AS (SELECT id, 1 / (id - 5) FROM regions) {readers}").to_list()
    session.sql("CREATE TEMPORARY SEQUENCE calls")
    assert session.sql(f"WITH w AS (SELECT id, nextval('calls') FROM regions) {readers}").to_list() == [(1,)]
    assert session.sql("SELECT currval('calls')").to_list() == [(10,)]


def test_a_condition_that_an_or_implies_skips_no_volatile_call(session):
    session.sql("CREATE TEMPORARY SEQUENCE numbers")
    numbered = "SELECT nextval('numbers') AS n, id FROM regions"
    query = f"SELECT n FROM ({numbered}) r WHERE id = 3 AND n > 0 OR id = 5 AND n > 1"
    assert session.sql(query).to_list() == [(4,), (6,)]


def test_the_queries_of_the_star_schema_have_the_answers_of_duckdb(tmp_path):
    with au.open(memory=True) as db, duckdb.connect() as duck:
        for table, file in star.generate_files(tmp_path, 0.02).items():
            db.load(table, file, key=star.KEYS[table], show_progress=False)
            duck.read_parquet(str(file)).create_view(table)
        for number, query in star.QUERIES.items():
            assert same_rows(db.sql(query).to_list(), duck.execute(query).fetchall()), number
