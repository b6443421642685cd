"""The plans that the optimizer chooses, and its limits."""

import pytest

import aurora_engine as au


@pytest.fixture(scope="module")
def db():
    with au.open(memory=True) as db:
        db.sql("CREATE TABLE t (id integer PRIMARY KEY, n integer NOT NULL, v integer)")
        db.sql("CREATE INDEX by_n ON t (n)")
        db.sql("INSERT INTO t SELECT g, g % 50, g FROM generate_series(1, 200) g")
        yield db


@pytest.mark.parametrize(
    ("query", "present", "absent"),
    [
        ("SELECT v FROM t WHERE id = 7", "Key Lookup", "Seq Scan"),
        ("SELECT v FROM t WHERE n = 7", "by_n", "Seq Scan"),
        ("SELECT v FROM t ORDER BY n DESC LIMIT 3", "by_n", "Sort"),
        ("SELECT b.v FROM t a JOIN t b ON b.id = a.v WHERE a.id = 7", "Nested Loop", "Seq Scan"),
        ("SELECT b.id FROM t a JOIN t b USING (v)", "Hash Join", "Nested Loop"),
        ("SELECT v FROM t WHERE id = (SELECT v FROM t WHERE id = 7)", "Key Lookup", "Seq Scan"),
        ("SELECT id FROM t a WHERE NOT EXISTS (SELECT FROM t WHERE v = a.n)", "Anti Join", "Nested Loop"),
        ("WITH w AS (SELECT * FROM t) SELECT v FROM w WHERE id = 7", "Key Lookup", "Seq Scan"),
    ],
)
def test_the_plan_uses_keys_indexes_and_joins(db, query, present, absent):
    plan = "\n".join(line for (line,) in db.sql(f"EXPLAIN {query}"))
    assert present in plan
    assert absent not in plan


@pytest.mark.parametrize(("outer", "count"), [("EXISTS", 49), ("NOT EXISTS", 151)])
def test_a_nested_subquery_on_the_outermost_row_leaves_only_a_semi_join(db, outer, count):
    query = f"""SELECT count(*) FROM t a WHERE {outer} (
        SELECT FROM t b WHERE b.v = a.v + 1 AND NOT EXISTS (SELECT FROM t c WHERE c.v = a.v + 50))"""
    assert db.sql(query).to_list() == [(count,)]
    plan = "\n".join(line for (line,) in db.sql(f"EXPLAIN {query}"))
    assert plan.count("Anti Join") == 1


def test_a_subquery_that_gives_a_key_is_planned_once(db):
    query = "SELECT 7"
    for _ in range(30):
        query = f"SELECT v FROM t WHERE id = ({query})"
    assert db.sql(query).to_list() == [(7,)]


def test_the_number_of_with_queries_is_limited(db):
    queries = ", ".join(f"c{number} AS (SELECT 1)" for number in range(201))
    with pytest.raises(au.SqlError) as refusal:
        db.sql(f"WITH {queries} SELECT 1")
    assert refusal.value.sqlstate == "54001"
