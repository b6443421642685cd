"""A correlated subquery or a nested loop without an index switches to a hash table, and gives the same rows."""

import random

import pytest

import aurora_engine as au
from tests.sql.execution.batch_tables import (
    KEY_GROUPS,
    SEEDS,
    answer,
    assert_same_on_all_paths,
    filled_cluster,
    plan_of,
    session_of,
)


@pytest.fixture(scope="module")
def db():
    with filled_cluster() as db:
        yield db


CORRELATED = [
    "(SELECT f.name FROM {rows} ORDER BY f.day DESC, f.id LIMIT 1)",
    "(SELECT f.id FROM {rows} ORDER BY f.id DESC LIMIT 1)",
    "(SELECT count(*) + sum(f.price) FROM {rows} AND f.id < m.id * 3)",
    "(SELECT f.id FROM {rows} AND f.id < m.id * 3 ORDER BY f.id DESC LIMIT 1)",
    "(SELECT string_agg(f.code, '') FROM {rows})",
    "ARRAY(SELECT f.any_scale FROM {rows} AND f.flag)",
    "m.code NOT IN (SELECT f.code FROM {rows})",
    "m.price > ALL (SELECT f.price FROM {rows} AND f.k IN (SELECT k FROM small))",
    "EXISTS (SELECT FROM {rows} AND f.id > m.id)",
    "(SELECT max(l.id) FROM small s, LATERAL (SELECT f.id + s.id AS id FROM {rows} LIMIT 2) l WHERE s.id < 3)",
]


@pytest.mark.parametrize("seed", range(SEEDS))
def test_correlated_subqueries_give_the_same_values_through_a_hash_table(db, seed):
    rng, hashed = random.Random(seed), 0
    for subquery in CORRELATED:
        groups = rng.sample(KEY_GROUPS, rng.choice([1, 1, 2]))
        keys = " AND ".join(f"f.{rng.choice(group)} = m.{rng.choice(group)}" for group in groups)
        rows = f"{rng.choice(['facts', 'facts', 'shared'])} f WHERE {keys}{rng.choice(['', ' AND f.id > 40'])}"
        value = subquery.format(rows=rows)
        query = f"WITH shared AS MATERIALIZED (SELECT * FROM medium) SELECT id, {value} FROM medium m WHERE id < 60"
        assert_same_on_all_paths(db, query)
        hashed += "Rows Hashed" in plan_of(db, query, batch_execution="force", parallel_query="off")
    assert hashed


@pytest.mark.parametrize("scans", ["force", "off"])
@pytest.mark.parametrize("subquery", CORRELATED)
def test_a_correlated_subquery_without_an_index_stops_reading_its_table(db, subquery, scans):
    # Every other outer row has no match, so even a run with a limit reads far.
    value = subquery.format(rows="facts f WHERE f.day = m.day + m.id % 2")
    query = f"SELECT {value} FROM medium m"
    assert "Rows Hashed" in plan_of(db, query, parallel_query=scans)
    assert answer(db, query, parallel_query=scans) == answer(db, query, batch_execution="off") is not None
    assert "Rows Hashed" not in plan_of(db, f"SELECT {value} FROM medium m WHERE id = 1", parallel_query=scans)


@pytest.mark.parametrize(
    "value",
    [
        # No outer row has the key of the row that would fail.
        "ARRAY(SELECT f.id FROM facts f WHERE f.k = m.k AND 9 / (f.k - 7) > 0)",
        "ARRAY(SELECT f.id FROM facts f WHERE f.k < m.k % 7 AND 90 / (f.k - 7) = -m.id)",
        "ARRAY(SELECT f.id FROM facts f WHERE f.k < m.k % 7 - 9 AND f.k = 9 / (m.id - 20))",
        "(SELECT id FROM shared s WHERE s.id + 0 = m.id LIMIT 1)",
    ],
)
def test_a_hash_table_for_a_correlated_subquery_adds_no_error(db, value):
    shared = "shared AS MATERIALIZED (SELECT id + 0 / (id - 200) AS id FROM medium)"
    query = f"WITH {shared} SELECT {value} FROM medium m WHERE id < 99 AND k <> 7"
    expected = answer(db, query, batch_execution="off", parallel_query="off")
    assert answer(db, query, batch_execution="force", parallel_query="off") == expected is not None


@pytest.mark.parametrize("end", ["", "ORDER BY f.wide", "ORDER BY f.wide DESC LIMIT 2"])
def test_a_hash_table_keeps_the_order_of_an_index_whose_range_depends_on_the_outer_row(db, end):
    query = f"SELECT ARRAY(SELECT f.id FROM facts f WHERE f.k = m.k AND f.wide < m.wide {end}) FROM medium m"
    with session_of(db, access_paths="force") as session:
        session.sql("BEGIN")
        session.sql("CREATE INDEX by_wide ON facts (wide)")
        plan = "\n".join(line for (line,) in session.sql(f"EXPLAIN ANALYZE {query}"))
        assert "by_wide" in plan
        assert "Rows Hashed" in plan
        found = session.sql(query).to_list()
        session.sql("SET aurora_batch_execution = off")
        assert found == session.sql(query).to_list()
        session.sql("ROLLBACK")


def test_a_correlated_subquery_goes_on_without_a_hash_table_that_does_not_fit(db):
    query = "SELECT (SELECT f::text FROM facts f WHERE f.k = m.k ORDER BY f.day, f.id LIMIT 1) FROM medium m"
    assert "Rows Hashed" in plan_of(db, query, parallel_query="off")
    assert "Rows Hashed" not in plan_of(db, query, parallel_query="off", query_memory="96kB")
    assert answer(db, query, query_memory="96kB") == answer(db, query, batch_execution="off") is not None


def test_a_hash_table_for_a_correlated_subquery_has_the_rows_from_before_the_statement(db):
    results = []
    for mode in ("off", "on"):
        with session_of(db, batch_execution=mode) as session:
            session.sql("BEGIN")
            session.sql("DELETE FROM medium WHERE id % 7 = 0")
            session.sql("UPDATE medium m SET k = (SELECT count(*) FROM medium f WHERE f.k = m.k AND f.id <> m.id)")
            results.append(session.sql("SELECT id, k FROM medium ORDER BY id").to_list())
            session.sql("ROLLBACK")
    assert results[0] == results[1]


# No plain equality ties `f` to `m`. The columns {a} and {b} can be compared with {x} and {y}.
WITHOUT_EQUALITY = [
    "f.{a} IS NOT DISTINCT FROM m.{x}",
    "(f.{a}, f.flag) IS NOT DISTINCT FROM (m.{x}, m.flag)",
    "(f.{a} = m.{x} OR f.{a} IS NULL AND m.{x} IS NULL)",
    "(f.{a} = m.{x} OR f.{b} IS NULL OR m.{y} IS NULL)",
    "(f.{a} = m.{x} OR f.day = m.day)",
    "(f.{a} = m.{x} AND f.flag OR f.name = m.name AND f.{b} = m.{y} AND f.id > m.id)",
    "(f.{a} = m.{x} OR f.code = m.code) AND (f.{b} = m.{y} OR f.stamp = m.stamp)",
    "f.{a} IN (m.{x}, m.{y}, NULL)",
    "f.{a} IN (m.{x}, m.{y}) AND f.k IN (m.k, m.id)",
    "m.{x} IN (f.{a}, f.{b})",
    "m.{x} = ANY (CASE WHEN f.flag THEN ARRAY[f.{a}, f.{b}, f.{a}] WHEN NOT f.flag THEN '{{}}' END)",
    "m.{x} = ANY ((ARRAY[f.{a}, f.{b}])[1:]) AND f.flag IS NOT DISTINCT FROM m.flag",
    "(m.{x} = ANY ((ARRAY[f.{a}])[1:]) AND m.flag AND f.flag OR f.day = m.day)",
    "f.{a} = ANY (CASE WHEN m.flag THEN ARRAY[[m.{x}], [m.{y}]] WHEN NOT m.flag THEN '{{}}' END)",
]
USES = [
    "SELECT m.id, f.id, f.name FROM medium m JOIN {right} f ON {condition}",
    "SELECT m.id, f.any_scale FROM medium m LEFT JOIN {right} f ON {condition}",
    "SELECT m.id FROM medium m WHERE EXISTS (SELECT FROM {right} f WHERE {condition})",
    "SELECT m.id FROM medium m WHERE NOT EXISTS (SELECT FROM {right} f WHERE {condition})",
    "SELECT m.id, ARRAY(SELECT f.id FROM {right} f WHERE {condition}) FROM medium m",
]


@pytest.mark.parametrize("seed", range(SEEDS))
@pytest.mark.parametrize("use", USES)
def test_conditions_without_a_plain_equality_find_the_same_rows_in_the_same_order(db, use, seed):
    rng, hashed = random.Random(f"{use}{seed}"), 0
    for template in WITHOUT_EQUALITY:
        condition = template.format(**dict(zip("abxy", rng.choices(rng.choice(KEY_GROUPS), k=4), strict=True)))
        right = rng.choice(["medium", "shared", "(SELECT * FROM facts WHERE id < 400 AND id % 3 > 0)"])
        query = f"WITH shared AS MATERIALIZED (SELECT * FROM medium) {use.format(right=right, condition=condition)}"
        expected = answer(db, query, batch_execution="off")
        assert expected is not None, query
        for memory in ("96kB", "64MB"):
            assert answer(db, query, batch_execution="force", query_memory=memory) == expected, query
        hashed += "Rows Hashed" in plan_of(db, query, batch_execution="force", parallel_query="off")
    assert hashed


@pytest.mark.parametrize("use", USES)
@pytest.mark.parametrize(
    "condition",
    [
        "f.day + 1 IS NOT DISTINCT FROM m.day + m.id % 2",
        "(f.day = m.day + m.id % 2 OR f.day IS NULL AND m.day IS NULL)",
        "(f.day = m.day + m.id % 2 OR f.price = m.id + 50)",
        "f.day IN (m.day + m.id % 2, m.day + 5)",
        "m.id + 0 IN (f.k, f.price::int)",
        "m.id + 0 = ANY (array_fill(f.id, ARRAY[f.id % 3]))",
        "m.code::varchar IN (f.name::varchar, (f.k + 30)::varchar)",
    ],
)
def test_a_condition_without_a_plain_equality_stops_testing_every_pair(db, use, condition):
    query = use.format(right="facts", condition=condition)
    assert "Rows Hashed" in plan_of(db, query)
    assert answer(db, query) == answer(db, query, batch_execution="off") is not None


@pytest.mark.parametrize(
    "condition",
    [
        "f.k = m.k OR f.id < m.id",
        "f.k = m.k OR f.id = m.id + (random() * 0)::int",
        "f.k = m.k OR f.id = (SELECT max(id) FROM small WHERE k = m.k)",
    ],
)
def test_a_branch_that_no_key_serves_has_every_pair_tested(db, condition):
    query = f"SELECT m.id, f.id FROM small m LEFT JOIN medium f ON {condition}"
    lines = plan_of(db, query, batch_execution="force").split("SubPlan")[0]
    assert "Rows Hashed" not in lines


@pytest.mark.parametrize(
    "condition",
    [
        "f.k = m.k OR f.k <> 7 AND f.id > m.id AND 90 / (f.k - 7) = m.id",
        "f.k = m.k OR f.id < -m.id AND current_setting(f.name) = m.name",
        "f.k = m.k OR f.id < -m.id AND has_database_privilege(f.name, 'connect') = m.flag",
        "f.k = m.k OR f.id < m.id - 20 AND f.id = 900 / (m.id - 20)",
        "f.k = m.k OR f.id < m.id - 20 AND 900 / (m.id - 20) > 9 AND f.code = m.code",
    ],
)
def test_a_hash_table_for_a_join_adds_no_error(db, condition):
    query = f"SELECT m.id, f.id FROM small m LEFT JOIN medium f ON {condition}"
    assert answer(db, query, batch_execution="force") == answer(db, query, batch_execution="off") is not None


@pytest.mark.parametrize("end", ["", "LIMIT 1", "LIMIT 30"])
def test_a_join_that_runs_again_finds_the_same_rows(db, end):
    left = "(SELECT * FROM medium WHERE id > s.id OFFSET 0)"
    join = f"SELECT f.id FROM {left} m LEFT JOIN medium f ON f.k = m.k OR f.day = m.day {end}"
    query = f"SELECT ARRAY({join}) FROM small s"
    assert answer(db, query) == answer(db, query, batch_execution="off") is not None
    assert end or "Rows Hashed" in plan_of(db, query)


@pytest.mark.parametrize(
    "test",
    [
        "7 IN (k, id)",
        "NOT 7 IN (k, id)",
        "7 <> ALL (ARRAY[k, id])",
        "k IN (id, wide)",
        "price IN (any_scale, huge)",
    ],
)
def test_the_storage_nodes_test_a_list_of_columns(db, test):
    query = f"SELECT id FROM facts WHERE {test}"
    assert sorted(answer(db, query)) == sorted(answer(db, query, parallel_query="off"))
    if test.startswith("7"):
        assert "scan and filter" in plan_of(db, query)


def test_a_list_of_columns_compares_each_pair_by_its_own_types(db):
    columns = "(VALUES ('a'::char(3), 'a '::varchar, 'a '::text, 0.1::float4, 0.1)) z (c, v, t, f, n)"
    query = f"SELECT v IN (c, c), c IN (t, t), n IN (f, f) FROM {columns}"
    assert db.sql(query).to_list() == [(True, False, False)]


def test_nested_lists_of_columns_are_not_expanded_for_the_storage_nodes(db):
    test = "(" * 40 + "flag" + ") IN (flag, flag)" * 40
    assert answer(db, f"SELECT count(*) FROM facts WHERE {test}") == answer(db, "SELECT count(*) FROM facts WHERE flag")


@pytest.mark.parametrize("scans", ["force", "off"])
@pytest.mark.parametrize("last_id", ["200", "200 + s.id * 0"])
def test_an_error_that_one_reader_of_a_with_query_ignores_leaves_the_rows_to_the_others(db, last_id, scans):
    # The scan tests `max` in advance, but no row of it needs that value. The second WITH query depends on an outer row.
    query = f"""SELECT ARRAY(WITH c AS MATERIALIZED (SELECT id + 0 / (id - ({last_id})) AS id FROM medium)
        SELECT c.id + (SELECT count(*) FROM facts WHERE k = -c.id AND (SELECT max(id) FROM c) > 0) FROM c LIMIT {{}})
        FROM small s WHERE id = 1"""
    assert answer(db, query.format(3), parallel_query=scans) == ['("{1,2,3}")']
    assert answer(db, query.format(200), parallel_query=scans) is None


def test_a_null_safe_join_of_mysql_keeps_its_collation():
    with au.open(memory=True) as db, db.sql_session(dialect="mysql") as session:
        session.sql("CREATE TABLE names (id INT PRIMARY KEY, name VARCHAR(20), alias VARCHAR(20))")
        rows = (f"({n}, NULLIF('{'nN'[n % 2]}ame {n // 2}', 'name 0'), 'Náme {n}')" for n in range(300))
        session.sql(f"INSERT INTO names VALUES {', '.join(rows)}")
        for condition, pairs in {"a.name <=> b.name": 600, "a.name = b.name OR a.name = b.alias": 894}.items():
            query = f"SELECT COUNT(*) FROM names a JOIN names b ON {condition}"
            assert session.sql(query).to_list() == [(pairs,)]
            assert "Rows Hashed" in str(session.sql(f"EXPLAIN ANALYZE {query}").to_list())
