"""The collation of a database orders the texts within other values, as in PostgreSQL."""

import pytest

import aurora_engine as au

# Each list is in PostgreSQL's order, which is not that of the code points.
ORDERED = {
    "citext": ["a", "é", "Z"],
    "citext[]": ["{a}", "{é}", "{Z}"],
    "jsonb": ['"a"', '"B"', '["a"]', '["B"]', '{"a": 1}', '{"B": 1}'],
    "pair": ["(a,Y)", "(a,x)", "(B,x)"],
    "pair[]": ['{"(a,x)"}', '{"(B,x)"}'],
}


@pytest.fixture
def shop():
    with au.open(memory=True) as db:
        db.sql("CREATE DATABASE shop TEMPLATE template0 LOCALE_PROVIDER icu ICU_LOCALE 'en-US'")
        with db.sql_session(database="shop") as session:
            session.sql("CREATE EXTENSION citext")
            session.sql("CREATE TYPE pair AS (a text, b name)")
            yield session


def selected(session, query):
    return [row[0] for row in session.sql(query).to_list()]


@pytest.mark.parametrize("sql_type", ORDERED)
@pytest.mark.parametrize("index", ["CREATE INDEX ON t (v)", "ALTER TABLE t ADD UNIQUE (v)"])
def test_texts_within_a_value_have_it(shop, sql_type, index):
    values = ORDERED[sql_type]
    shop.sql(f"CREATE TABLE t (id int PRIMARY KEY, v {sql_type})")
    for number, value in enumerate(values):
        shop.sql(f"INSERT INTO t VALUES ({number}, '{value}')")
    ids, second = list(range(len(values))), f"'{values[1]}'::{sql_type}"
    assert selected(shop, "SELECT id FROM t ORDER BY v") == ids
    shop.sql(index)
    shop.sql("SET enable_seqscan = off")
    assert selected(shop, "SELECT id FROM t ORDER BY v DESC LIMIT 1") == ids[-1:]
    assert selected(shop, f"SELECT id FROM t WHERE v >= {second} ORDER BY id") == ids[1:]
    assert selected(shop, f"SELECT id FROM t WHERE v = {second}") == [1]


def test_an_index_finds_citext_in_any_case(shop):
    shop.sql("CREATE TABLE t (v citext)")
    shop.sql("CREATE UNIQUE INDEX ON t (v)")
    shop.sql("INSERT INTO t VALUES ('é'), ('Z')")
    assert selected(shop, "INSERT INTO t VALUES ('É') ON CONFLICT (v) DO NOTHING RETURNING v") == []
    assert selected(shop, "SELECT v::text FROM t WHERE v = 'z'") == ["Z"]
    assert selected(shop, "SELECT max(v)::text FROM t") == ["Z"]


@pytest.mark.parametrize("sql_type", ["citext", "pair"])
def test_the_ranges_of_partitions_have_it(shop, sql_type):
    first, second, last = ORDERED[sql_type]
    shop.sql(f"CREATE TABLE t (v {sql_type}) PARTITION BY RANGE (v)")
    shop.sql(f"CREATE TABLE low PARTITION OF t FOR VALUES FROM ('{first}') TO ('{last}')")
    shop.sql("CREATE TABLE rest PARTITION OF t DEFAULT")
    shop.sql(f"INSERT INTO t VALUES ('{second}'), ('{last}')")
    assert selected(shop, "SELECT v::text FROM low") == [second]
    assert selected(shop, f"SELECT v::text FROM t WHERE v < '{last}'::{sql_type}") == [second]


def test_a_text_from_a_name_keeps_the_order_of_code_points(shop):
    names = "(VALUES ('a'::name), ('B')) t (n)"
    assert selected(shop, f"SELECT x FROM (SELECT n || '' AS x FROM {names}) s ORDER BY x") == ["B", "a"]
